package api_test

import (
	"fmt"
	"maps"
	"os"
	"path"
	"slices"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/iam"
	"github.com/aws/aws-sdk-go-v2/service/kms"
	"github.com/aws/aws-sdk-go-v2/service/kms/types"

	"github.com/trentkms/trent/api"
	apiiam "github.com/trentkms/trent/api/iam"
	apists "github.com/trentkms/trent/api/sts"
	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/internal/testing/testutil"
	"github.com/trentkms/trent/region"
	"github.com/trentkms/trent/region/policy"
)

// documented is what the reference says about an action.
type documented struct{ resources, keys []string }

// readReference reads the extract of AWS's reference.
func readReference(t *testing.T) map[string]documented {
	t.Helper()
	text, err := os.ReadFile("testdata/authorization.tsv")
	if err != nil {
		t.Fatal(err)
	}
	ref := make(map[string]documented)
	for line := range strings.Lines(string(text)) {
		if f := append(strings.Split(strings.TrimSpace(line), "\t"), "", ""); f[0][0] != '#' {
			ref[f[0]] = documented{strings.Fields(f[1]), strings.Fields(f[2])}
		}
	}
	return ref
}

// dependent are the actions that an operation asks for beside its own, when the request uses what they are for. The reference does not have
// them; AWS's guides do, where they describe the operation.
var dependent = map[string]string{
	"iam:AddRoleToInstanceProfile":    "iam:PassRole",
	"iam:CreateInstanceProfile":       "iam:TagInstanceProfile",
	"iam:CreateOpenIDConnectProvider": "iam:TagOpenIDConnectProvider",
	"iam:CreatePolicy":                "iam:TagPolicy",
	"iam:CreateRole":                  "iam:TagRole",
	"iam:CreateUser":                  "iam:TagUser",
	"kms:CreateCustomKeyStore":        "cloudhsm:DescribeClusters iam:CreateServiceLinkedRole",
	"kms:CreateKey":                   "iam:CreateServiceLinkedRole kms:TagResource",
	"kms:ReEncrypt":                   "kms:ReEncryptFrom kms:ReEncryptTo",
	"sts:AssumeRole":                  "sts:SetSourceIdentity sts:TagSession",
	"sts:AssumeRoleWithWebIdentity":   "sts:SetSourceIdentity sts:TagSession",
	"sts:GetFederationToken":          "sts:TagSession",
}

// ofResources are the condition keys that the reference lists with types of resources and not with actions.
var ofResources = map[string]string{
	"key":              "aws:ResourceTag/${TagKey} kms:KeyOrigin kms:KeySpec kms:KeyUsage kms:MultiRegion kms:MultiRegionKeyType kms:ResourceAliases",
	"instance-profile": "aws:ResourceTag/${TagKey}",
	"oidc-provider":    "aws:ResourceTag/${TagKey}",
	"policy":           "aws:ResourceTag/${TagKey}",
	"role":             "aws:ResourceTag/${TagKey} iam:ResourceTag/${TagKey}",
	"user":             "aws:ResourceTag/${TagKey} iam:ResourceTag/${TagKey}",
}

// differences are those that are meant, each as path.Match finds it, with the reason.
var differences = []struct{ what, why string }{
	{"kms:* kms:RecipientAttestation:*", "the call of this test has no attestation document; TestAttestationConditions has"},
	{"kms:CreateGrant kms:*ServicePrincipal", "a grant is for a principal or for a service; TestServiceGrants has the other"},
	{"cloudhsm:*", "it is another service's, which AWS's guide wants allowed for a key store in its clusters"},
	{"kms:*capsulate*", "they are newer than the reference"},
	{"iam:* iam:RoleTemplateARN*", "there are no role templates"},
	{"???:* ???:ResourceTag/${TagKey} of a new one", "what is made has no tags yet, only the request has"},
	{"kms:TagResource kms:ResourceAliases of a new one", "what is made has no alias yet"},
	{"iam:List* ???:ResourceTag/${TagKey} of a list", "the list is not one resource"},
	{"iam:*InstanceProfile* iam:ResourceTag/${TagKey}", "IAM's own name for the tags works for all identities"},
	{"iam:PassRole iam:AssociatedResourceArn", "there are no instances"},
	{"iam:List*s on", "AWS's refusals name the path as the resource: …:user/"},
	{"kms:ListRetirableGrants on", "the retiring principal is the resource, as in AWS's refusals"},
	{"iam:SimulatePrincipalPolicy on", "it is one of the three"},
	{"kms:RetireGrant kms:*", "the table of permissions in the KMS Developer Guide does not have the properties of the key"},
	{"kms:UntagResource aws:RequestTag/${TagKey}", "the KMS Developer Guide has a policy that allows to remove a tag by its value"},
	{"sts:TagSession on", "AWS tags sessions of federated users too"},
	{"sts:TagSession sts:*", "one request has one context, so that a trust policy can allow both actions in one statement"},
	{"sts:SetSourceIdentity sts:*", "the same"},
	{"sts:SetSourceIdentity aws:TagKeys", "the same"},
	{"sts:SetSourceIdentity aws:RequestTag/${TagKey}", "the same"},
	{"iam:CreateServiceLinkedRole ???:ResourceTag/${TagKey}", "what is made has no tags yet"},
	{"iam:GetServiceLinkedRoleDeletionStatus ???:ResourceTag/${TagKey}", "the role is gone"},
	{"iam:PutOpenIDConnectProviderKeys", "an addition of this service"},
	{"sts:GetCallerIdentity asks", "nobody needs a permission for it"},
	{"sts:GetSessionToken asks", "nobody needs a permission for it"},
}

// TestAuthorizationReference compares every operation with AWS's reference: the permissions that it needs, on what type of resource, and
// the condition keys that a policy can use for them.
func TestAuthorizationReference(t *testing.T) {
	l := newReferenceLab(t)
	for _, op := range api.Operations() {
		l.hold("kms", op.Name)
	}
	for _, door := range []struct {
		service string
		names   []string
	}{{"iam", names(apiiam.API().Operations)}, {"sts", names(apists.API().Operations)}} {
		for _, name := range door.names {
			l.hold(door.service, name)
		}
	}
	for i, d := range differences {
		if !l.met[i] {
			t.Errorf("the difference %q is none any more", d.what)
		}
	}
}

func names[T any](m map[string]T) []string {
	var list []string
	for name := range m {
		list = append(list, name)
	}
	slices.Sort(list)
	return list
}

// referenceLab has one of everything, with all properties that condition keys can ask for.
type referenceLab struct {
	*grantLab
	ref     map[string]documented
	keys    []string // all condition keys that the reference names
	members map[string]any
	caller  *region.Caller
	met     map[int]bool // the differences that were seen
}

func newReferenceLab(t *testing.T) *referenceLab {
	l := &referenceLab{grantLab: newGrantLab(t), ref: readReference(t), met: make(map[int]bool)}
	for _, doc := range l.ref {
		l.keys = append(l.keys, doc.keys...)
	}
	for _, keys := range ofResources {
		l.keys = append(l.keys, strings.Fields(keys)...)
	}
	slices.Sort(l.keys)
	l.keys = slices.Compact(l.keys)
	ctx, admin, keys := t.Context(), l.root(owner), l.as(owner)
	key := l.key(func(in *kms.CreateKeyInput) {
		in.MultiRegion, in.Tags = aws.Bool(true), []types.Tag{{TagKey: aws.String("team"), TagValue: aws.String("red")}}
	})
	testutil.Must(keys.CreateAlias(ctx, &kms.CreateAliasInput{AliasName: aws.String("alias/app"), TargetKeyId: key}))(t)
	sealed := testutil.Must(keys.Encrypt(ctx, &kms.EncryptInput{KeyId: key, Plaintext: []byte("x")}))(t).CiphertextBlob
	user := l.newUser(owner, "app", "")
	role := l.newRole(owner, "app", rootOf(owner), "")
	testutil.Must(admin.iam.CreateGroup(ctx, &iam.CreateGroupInput{GroupName: aws.String("app")}))(t)
	testutil.Must(admin.iam.CreateInstanceProfile(ctx, &iam.CreateInstanceProfileInput{InstanceProfileName: aws.String("app"), Tags: tag("team", "red")}))(t)
	managed := *testutil.Must(admin.iam.CreatePolicy(ctx, &iam.CreatePolicyInput{PolicyName: aws.String("app"), PolicyDocument: aws.String(allKMS), Tags: tag("team", "red")}))(t).Policy.Arn
	testutil.Must(admin.iam.TagUser(ctx, &iam.TagUserInput{UserName: aws.String("app"), Tags: tag("team", "red")}))(t)
	testutil.Must(admin.iam.TagRole(ctx, &iam.TagRoleInput{RoleName: aws.String("app"), Tags: tag("team", "red")}))(t)
	testutil.Must(admin.iam.PutUserPermissionsBoundary(ctx, &iam.PutUserPermissionsBoundaryInput{UserName: aws.String("app"), PermissionsBoundary: &managed}))(t)
	testutil.Must(admin.iam.PutRolePermissionsBoundary(ctx, &iam.PutRolePermissionsBoundaryInput{RoleName: aws.String("app"), PermissionsBoundary: &managed}))(t)
	provider := *testutil.Must(admin.iam.CreateOpenIDConnectProvider(ctx, &iam.CreateOpenIDConnectProviderInput{Url: aws.String("https://idp.example"), Tags: tag("team", "red")}))(t).OpenIDConnectProviderArn
	grant := l.grant(key, func(in *kms.CreateGrantInput) {
		in.Constraints = &types.GrantConstraints{EncryptionContextSubset: map[string]string{"tenant": "acme"}}
	}, types.GrantOperationEncrypt)
	app := l.node.State().IdentityNamed(owner, fsm.IdentityUser, "app")
	l.caller = &region.Caller{
		Kind: region.PrincipalUser, Account: owner, ARN: userARN("app"), UserName: "app", Standing: l.service.Standing(l.node.State(), app, nil),
	}
	pairs := map[string]any{"tenant": "acme"}
	l.members = map[string]any{
		"CustomKeyStoreId": "cks-1234567890abcdef0", "CustomKeyStoreName": "mine",
		"KeyId": *key, "TargetKeyId": *key, "SourceKeyId": "alias/app", "DestinationKeyId": "alias/app", "AliasName": "alias/app",
		"CiphertextBlob": sealed, "Plaintext": "eA==", "Message": "eA==", "Mac": "eA==", "Signature": "eA==", "PublicKey": "eA==",
		"EncryptionContext": pairs, "SourceEncryptionContext": pairs, "DestinationEncryptionContext": pairs,
		"SigningAlgorithm": "ECDSA_SHA_256", "MacAlgorithm": "HMAC_SHA_256", "KeyAgreementAlgorithm": "ECDH", "EncapsulationAlgorithm": "ML_KEM", "SharedSecretCiphertextBlob": "eA==", "KeyPairSpec": "RSA_2048",
		"WrappingAlgorithm": "RSAES_OAEP_SHA_256", "WrappingKeySpec": "RSA_2048", "ImportToken": "eA==", "EncryptedKeyMaterial": "eA==",
		"ExpirationModel": "KEY_MATERIAL_EXPIRES", "ValidTo": 4102444800, "BypassPolicyLockoutSafetyCheck": true, "MultiRegion": true,
		"PendingWindowInDays": 7, "RotationPeriodInDays": 180, "ReplicaRegion": "eu-west-1", "PrimaryRegion": "eu-west-1", "NumberOfBytes": 32,
		"GranteePrincipal": rootOf(owner), "RetiringPrincipal": rootOf(owner), "Operations": []any{"Encrypt"}, "GrantId": *grant.GrantId,
		"Constraints": map[string]any{"EncryptionContextSubset": pairs, "SourceArn": "arn:aws:s3:us-east-1:111122223333:b"}, "Policy": allKMS, "TagKeys": []any{"team"}, "Description": "x",

		"InstanceProfileName": "app", "UserName": "app", "RoleName": "app", "GroupName": "app", "PolicyName": "app", "PolicyArn": managed, "PolicyDocument": allKMS,
		"PermissionsBoundary": managed, "AssumeRolePolicyDocument": allKMS, "AccessKeyId": user.id, "Status": "Active", "VersionId": "v1",
		"OpenIDConnectProviderArn": provider, "Url": "https://idp.example", "ClientID": "app", "KeySet": "{}", "ThumbprintList": []any{strings.Repeat("0", 40)},
		"CertificateId": strings.Repeat("A", 32), "CertificateBody": "x",
		"ServiceName": "vault", "ServiceSpecificCredentialId": strings.Repeat("A", 20),
		"PolicySourceArn": userARN("app"), "ActionNames": []any{"kms:Encrypt"}, "PolicyInputList": []any{allKMS},

		"RoleArn": role, "RoleSessionName": "s1", "Name": "guest", "ExternalId": "x1", "SourceIdentity": "alice", "TransitiveTagKeys": []any{"team"},
		"WebIdentityToken": "token",

		"AWSServiceName": "autoscaling.amazonaws.com", "DeletionTaskId": "task/aws-service-role/autoscaling.amazonaws.com/AWSServiceRoleForAutoScaling/AROA1",
	}
	return l
}

// ask resolves a call of an operation that uses all its members, and shows what the policy engine is asked.
func (l *referenceLab) ask(service, name string, look func(api.Question)) error {
	call := region.Call{
		State: l.node.State(), Now: l.node.Now(), Operation: name, Caller: l.caller,
		Service: &region.ServiceFacts{Name: "ec2", Via: "ec2.us-east-1.amazonaws.com"},
	}
	members := maps.Clone(l.members)
	members["Tags"] = []any{map[string]any{"Key": "team", "Value": "red"}}
	if service == "kms" {
		members["Tags"] = []any{map[string]any{"TagKey": "team", "TagValue": "red"}}
	}
	if name == "AssumeRoleWithWebIdentity" {
		call.Caller = &region.Caller{Kind: region.PrincipalWebIdentity, Web: &region.WebIdentity{
			Provider: l.node.State().OIDCProvider(owner, "idp.example"), SourceIdentity: "alice", Transitive: []string{"team"},
			Tags: []region.IAMTag{{Key: "team", Value: "red"}},
		}}
	}
	if slices.Contains(l.ref[service+":"+name].keys, "kms:RequestAlias") {
		members["KeyId"] = "alias/app"
	}
	return l.server.Questions(call, service, name, members, look)
}

// hold compares one operation with the reference.
func (l *referenceLab) hold(service, name string) {
	l.t.Helper()
	op := service + ":" + name
	asked, resources := make(map[string]bool), make(map[string][]string)
	err := l.ask(service, name, func(q api.Question) {
		doc, known := l.ref[q.Action]
		asked[q.Action] = true
		if !known {
			l.differ(q.Action, "not in the reference")
			return
		}
		of := resourceOf(q.ARN)
		resources[q.Action] = append(resources[q.Action], of)
		want, which := append(strings.Fields(ofResources[of]), doc.keys...), ""
		switch {
		case service != "sts" && strings.Contains(dependent[op], ":Tag"):
			which = " of a new one"
		case len(doc.resources) == 0 && of != "":
			which = " of a list"
		}
		for _, key := range l.keys {
			has, should := present(l.t, q.Request, key), slices.Contains(want, key)
			if has != should {
				l.differ(q.Action+" "+key+which, fmt.Sprintf("on %q: in the context %t, in the reference %t", of, has, should))
			}
		}
	})
	if err != nil {
		l.t.Errorf("%s: %v", op, err)
		return
	}
	want := strings.Fields(dependent[op])
	if op != "kms:ReEncrypt" {
		want = append(want, op)
	}
	slices.Sort(want)
	if got := names(asked); !slices.Equal(got, want) {
		l.differ(op+" asks", fmt.Sprintf("%v, want %v", got, want))
	}
	for action, got := range resources {
		slices.Sort(got)
		if got, want := strings.Join(slices.Compact(got), " "), strings.Join(l.ref[action].resources, " "); got != want {
			l.differ(action+" on", fmt.Sprintf("%q, want %q", got, want))
		}
	}
}

// resourceOf is the type of a resource in the reference's words, "" for no particular one.
func resourceOf(arn string) string {
	if arn == "*" {
		return ""
	}
	parts := strings.SplitN(arn, ":", 6)
	of, _, _ := strings.Cut(parts[len(parts)-1], "/")
	return of
}

// present reports whether a condition key exists for a question: a Deny that depends on it then applies.
func present(t testing.TB, req *policy.Request, key string) bool {
	t.Helper()
	key = strings.NewReplacer("${TagKey}", "team", "${EncryptionContextKey}", "tenant").Replace(key)
	doc, err := policy.Parse(statement("Deny", "*", "*", `"Condition":{"Null":{"`+key+`":"false"}}`), policy.IdentityPolicy)
	if err != nil {
		t.Fatal(err)
	}
	with := *req
	with.Identity, with.Boundary, with.Session, with.Guardrails, with.ResourcePolicy = []*policy.Policy{doc}, nil, nil, nil, nil
	return policy.Decide(&with).Outcome == policy.ExplicitDeny
}

// differ reports a difference that is not meant.
func (l *referenceLab) differ(what, how string) {
	l.t.Helper()
	for i, d := range differences {
		if ok, err := path.Match(d.what, what); err != nil {
			l.t.Fatal(err)
		} else if ok {
			l.met[i] = true
			return
		}
	}
	l.t.Errorf("%s: %s", what, how)
}
