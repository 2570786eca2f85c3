package vault_test

import (
	"crypto/sha256"
	"encoding/hex"
	"net/url"
	"testing"

	"github.com/trentkms/trent/internal/client/vaultenrol"
	"github.com/trentkms/trent/internal/testing/testutil"
)

// TestSharedRules: what protects a secret or a keyring in other protocols holds here too.
func TestSharedRules(t *testing.T) {
	t.Parallel()
	l := newLab(t)
	admin := l.admin()
	call := func(operation string, in map[string]any) {
		t.Helper()
		if err := l.root.KMS(t.Context(), operation, in, nil); err != nil {
			t.Fatalf("%s: %v", operation, err)
		}
	}
	call("CreateSecret", map[string]any{
		"KeyId": "alias/kv/secret", "SecretId": "kept", "Type": "KeyValue", "Value": []byte("{}"),
		"Attributes": []map[string]string{{"Name": "Extractable", "Type": "Boolean", "Value": "false"}},
	})
	admin.want(`PUT secret/metadata/kept {"cas_required":false,"custom_metadata":{"Extractable":"true"}} => 204`)
	admin.want(`GET secret/data/kept => 403 not extractable`)

	// The route's own check looks for secrets, and a keyring can be without any.
	admin.want(`PUT transit/keys/ring => 204`)
	admin.want(`PUT transit/keys/ring/config {"deletion_allowed":true} => 204`)
	call("GuardKeyring", map[string]any{"KeyId": "alias/ring"})
	admin.want(`DELETE transit/keys/ring => 403 secrets:DestroySecret`)
}

func TestLastUseAndEndOfLogins(t *testing.T) {
	t.Parallel()
	l, ctx := newLab(t), t.Context()
	if err := l.Node.Service().RunDue(ctx); err != nil { // it begins the tracking
		t.Fatal(err)
	}
	provider, _ := l.role(l.root)
	secret := testutil.Must((&vaultenrol.Client{User: "app", Mounts: []string{"secret"}}).Enrol(ctx, l.root))(t)
	if all := testutil.Must(l.root.UserCredentials(ctx))(t); len(all) != 1 || all[0].LastUsed() != "never" {
		t.Errorf("UserCredentials = %+v, want a token that was never used", all)
	}
	app := l.client("").login("approle", appRole("app", secret.Secret))
	if all := testutil.Must(l.root.UserCredentials(ctx))(t); len(all) != 1 || all[0].LastUse.IsZero() {
		t.Errorf("UserCredentials after a login = %+v, want a last use", all)
	}

	pod := l.client("").login("kubernetes", withJWT("api", jwt(t)))
	pod.want(`GET secret/data/a => 404`)
	var role struct {
		LastUsed string `xml:"Role>RoleLastUsed>LastUsedDate"`
	}
	if err := l.root.IAM(ctx, "GetRole", url.Values{"RoleName": {"api"}}, &role); err != nil || role.LastUsed == "" {
		t.Errorf("GetRole after a read by Vault's API = %+v, %v, want a last use", role, err)
	}

	l.iam(l.root, "DeleteServiceSpecificCredential", "UserName", "app", "ServiceSpecificCredentialId", secret.ID)
	l.iam(l.root, "DeleteOpenIDConnectProvider", "OpenIDConnectProviderArn", provider)
	for _, c := range []*client{app, pod} {
		digest := sha256.Sum256([]byte(c.token))
		if left := l.Node.Service().State().Login(hex.EncodeToString(digest[:])); left != nil {
			t.Errorf("the login of %s keeps its slot without %s, want it removed", left.Principal, left.Origin)
		}
	}
}
