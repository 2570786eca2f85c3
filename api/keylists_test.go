package api_test

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/kms"
	"github.com/aws/aws-sdk-go-v2/service/kms/types"

	"github.com/trentkms/trent/internal/testing/testutil"
)

// TestWhatKeysShow: what a key can be used with, and all lists of KMS.
func TestWhatKeysShow(t *testing.T) {
	l := newGrantLab(t)
	t.Run("lists", l.checkKeyLists)
	t.Run("algorithms", l.checkAlgorithms)
}

func (l *grantLab) checkAlgorithms(t *testing.T) {
	for _, c := range []struct{ spec, usage, want string }{
		{"SYMMETRIC_DEFAULT", "ENCRYPT_DECRYPT", `"EncryptionAlgorithms":["SYMMETRIC_DEFAULT"]`},
		{"ECC_NIST_P256", "SIGN_VERIFY", `"SigningAlgorithms":["ECDSA_SHA_256"]`},
		{"ECC_NIST_P256", "KEY_AGREEMENT", `"KeyAgreementAlgorithms":["ECDH"]`},
		{"HMAC_256", "GENERATE_VERIFY_MAC", `"MacAlgorithms":["HMAC_SHA_256"]`},
	} {
		key := l.key(func(in *kms.CreateKeyInput) {
			in.KeySpec, in.KeyUsage = types.KeySpec(c.spec), types.KeyUsageType(c.usage)
		})
		answer := l.raw(l.root(owner), "kms", now(), "TrentService.DescribeKey", fmt.Sprintf(`{"KeyId":%q}`, *key))
		if !strings.Contains(answer, c.want) || strings.Count(answer, "Algorithms") != 1 {
			t.Errorf("%s for %s: %s", c.spec, c.usage, answer)
		}
	}
}

// checkKeyLists: each list has everything once and in its order, however many pages it takes, and takes no marker of another list.
func (l *grantLab) checkKeyLists(t *testing.T) {
	ctx, c, root := t.Context(), l.as(owner), l.root(owner)
	key := l.key(func(in *kms.CreateKeyInput) {
		for _, k := range []string{"c", "a", "b"} {
			in.Tags = append(in.Tags, types.Tag{TagKey: &k, TagValue: aws.String("")})
		}
	})
	l.key()
	l.key()
	for _, name := range []string{"z", "x", "y"} {
		testutil.Must(c.CreateAlias(ctx, &kms.CreateAliasInput{AliasName: aws.String("alias/" + name), TargetKeyId: key}))(t)
		testutil.Must(c.RotateKeyOnDemand(ctx, &kms.RotateKeyOnDemandInput{KeyId: key}))(t)
		l.grant(key, func(in *kms.CreateGrantInput) { in.Name, in.RetiringPrincipal = &name, aws.String(rootOf(owner)) }, "Encrypt")
	}
	about := fmt.Sprintf(`"KeyId":%q,`, *key)
	markers := map[string]string{}
	for _, list := range []struct{ operation, parameters, items, name, want string }{
		{"ListKeys", "", "Keys", "KeyId", ""},
		{"ListAliases", about, "Aliases", "AliasName", "alias/x alias/y alias/z"},
		{"ListResourceTags", about, "Tags", "TagKey", "a b c"},
		{"ListGrants", about, "Grants", "Name", "z x y"},
		{"ListRetirableGrants", fmt.Sprintf(`"RetiringPrincipal":%q,`, rootOf(owner)), "Grants", "Name", "z x y"},
		{"ListKeyRotations", about + `"IncludeKeyMaterial":"ROTATIONS_ONLY",`, "Rotations", "RotationType", "ON_DEMAND ON_DEMAND ON_DEMAND"},
	} {
		pages := func(limit int) string {
			var names []string
			for marker := ""; ; {
				status, answer, _ := strings.Cut(l.raw(root, "kms", now(), "TrentService."+list.operation, fmt.Sprintf(`{%s"Limit":%d%s}`, list.parameters, limit, marker)), "\n")
				var page map[string]any
				if err := json.Unmarshal([]byte(answer), &page); err != nil || !strings.HasPrefix(status, "200") {
					t.Fatalf("%s: %s %s", list.operation, status, answer)
				}
				items, _ := page[list.items].([]any)
				for _, item := range items {
					names = append(names, fmt.Sprint(item.(map[string]any)[list.name]))
				}
				next, more := page["NextMarker"].(string)
				if len(items) > limit || page["Truncated"] != more {
					t.Fatalf("%s: %s", list.operation, answer)
				}
				if !more || len(names) > 10 {
					return strings.Join(names, " ")
				}
				markers[list.operation] = next
				marker = fmt.Sprintf(`,"Marker":%q`, next)
			}
		}
		one, all := pages(1), pages(50)
		if one != all || list.want != "" && all != list.want || len(strings.Fields(all)) != 3 {
			t.Errorf("%s: one by one %q, together %q, want %q", list.operation, one, all, list.want)
		}
		for of, marker := range markers {
			answer := l.raw(root, "kms", now(), "TrentService."+list.operation, fmt.Sprintf(`{%s"Marker":%q}`, list.parameters, marker))
			if (of == list.operation) != strings.HasPrefix(answer, "200") {
				t.Errorf("%s with a marker of %s: %s", list.operation, of, answer)
			}
		}
	}
}
