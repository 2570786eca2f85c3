package main

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/trentkms/trent/api"
	"github.com/trentkms/trent/api/sigv4"
	"github.com/trentkms/trent/internal/cli/clitest"
	"github.com/trentkms/trent/internal/cli/iamcmd"
)

const (
	tenantRoot = "arn:aws:iam::111122223333:root"
	allowAll   = `{"Effect":"Allow","Action":"*","Resource":"*"}`
	// folded is a key that exists thousands of times, with differences only in case.
	folded = "abcdefghijklm"
)

// newHeavyLab is a region with an account whose lists are long and whose documents are as large as they may be.
func newHeavyLab(t *testing.T) *heavyLab {
	s := clitest.Serve(t, iamcmd.Command)
	l := &heavyLab{Served: s, handler: s.Node.Server().HandlerVia(&api.Endpoint{}), made: make(map[string]string)}
	l.root = clitest.Credentials(s.ID, s.Secret, "")
	named, secret := s.Operator("ann")
	l.operator = clitest.Credentials(named, secret, "")
	l.iam("CreateUser", append([]string{"UserName", "heavy"}, tags("Tags", 50)...)...)
	for i := range 10 {
		arn := fromXML(l.iam("CreatePolicy", "PolicyName", fmt.Sprintf("p%d", i), "PolicyDocument", managedPolicy(i)), "Arn")
		l.iam("AttachUserPolicy", "UserName", "heavy", "PolicyArn", arn)
		l.made["policy"] = arn
	}
	k := l.iam("CreateAccessKey", "UserName", "heavy")
	l.user = sigv4.Credentials{AccessKeyID: fromXML(k, "AccessKeyId"), SecretAccessKey: []byte(fromXML(k, "SecretAccessKey"))}

	// Roles with as much white space in their policies as they may have: more than one answer holds.
	blank := strings.TrimSuffix(inline, "}") + strings.Repeat(" ", 90_000) + "}"
	for i := range 20 {
		name := fmt.Sprintf("r%02d", i)
		l.iam("CreateRole", append([]string{"RoleName", name, "AssumeRolePolicyDocument", trust}, tags("Tags", 50)...)...)
		l.iam("PutRolePolicy", "RoleName", name, "PolicyName", "p", "PolicyDocument", blank)
	}
	l.iam("CreateGroup", "GroupName", "g")
	l.iam("PutGroupPolicy", "GroupName", "g", "PolicyName", "p", "PolicyDocument", inline)
	l.iam("PutUserPolicy", "UserName", "heavy", "PolicyName", "p", "PolicyDocument", inline)
	l.iam("AddUserToGroup", "GroupName", "g", "UserName", "heavy")
	l.made["provider"] = l.provider()

	l.made["key"] = l.key(map[string]any{"Policy": keyPolicy(), "Description": strings.Repeat("d", 8192), "Tags": kmsTags()})
	for range 30 {
		l.must("kms", "CreateGrant", l.grant(l.made["key"]))
		l.must("kms", "CreateAlias", jsonOf(map[string]any{"AliasName": "alias/" + l.unique(240), "TargetKeyId": l.made["key"]}))
	}
	return l
}

const (
	inline = `{"Version":"2012-10-17","Statement":[` + allowAll + `]}`
	trust  = `{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Principal":{"AWS":"` + tenantRoot + `"},"Action":["sts:AssumeRole","sts:TagSession","sts:SetSourceIdentity"]}]}`
)

// managedPolicy allows everything, after as many conditions as a managed policy holds.
func managedPolicy(n int) string {
	b := `{"Version":"2012-10-17","Statement":[` + allowAll
	for i := 0; len(b) < 5900; i++ {
		b += fmt.Sprintf(`,{"Effect":"Deny","Action":"*","Resource":"*","Condition":{"StringLike":{"kms:EncryptionContext:%s":"%d-%d*"},"ForAnyValue:StringLike":{"aws:TagKeys":"*?%d"}}}`, folded, n, i, i)
	}
	return b + "]}"
}

// keyPolicy is as large as a key policy may be.
func keyPolicy() string {
	b := `{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Principal":{"AWS":"` + tenantRoot + `"},"Action":"kms:*","Resource":"*"}`
	for i := 0; len(b) < 32_500; i++ {
		b += fmt.Sprintf(`,{"Effect":"Deny","Principal":"*","Action":"kms:*","Resource":"*","Condition":{"StringLike":{"aws:PrincipalTag/k%d":"*%d?${aws:PrincipalArn}*"}}}`, i%50, i)
	}
	return b + "]}"
}

// collisions are pairs whose keys differ in nothing but case.
func collisions(n int) map[string]string {
	pairs := make(map[string]string, n)
	for i := range n {
		key := []byte(folded)
		for bit := range key {
			if i>>bit&1 != 0 {
				key[bit] -= 'a' - 'A'
			}
		}
		pairs[string(key)] = ""
	}
	return pairs
}

// tags are n tags of the largest size, as a form has them.
func tags(list string, n int) []string {
	var values []string
	for i := range n {
		at := fmt.Sprintf("%s.member.%d.", list, i+1)
		values = append(values, at+"Key", fmt.Sprintf("k%d", i), at+"Value", strings.Repeat("v", 256))
	}
	return values
}

// strs are the members of a list in a form.
func strs(list string, items ...string) []string {
	var values []string
	for i, item := range items {
		values = append(values, fmt.Sprintf("%s.member.%d", list, i+1), item)
	}
	return values
}

func kmsTags() []map[string]string {
	var list []map[string]string
	for i := range 50 {
		list = append(list, map[string]string{"TagKey": fmt.Sprintf("%0128d", i), "TagValue": strings.Repeat("v", 256)})
	}
	return list
}

// key makes a key and returns its id.
func (l *heavyLab) key(in map[string]any) string {
	l.T.Helper()
	var out struct{ KeyMetadata struct{ KeyId string } }
	if err := json.Unmarshal([]byte(l.must("kms", "CreateKey", jsonOf(in))), &out); err != nil {
		l.T.Fatal(err)
	}
	return out.KeyMetadata.KeyId
}

// grant is the input of CreateGrant with the largest constraint.
func (l *heavyLab) grant(key string) string {
	pairs := make(map[string]string)
	for i := range 8 {
		pairs[fmt.Sprintf("%02048d", i)] = strings.Repeat("v", 384)
	}
	return jsonOf(map[string]any{
		"KeyId": key, "GranteePrincipal": tenantRoot, "RetiringPrincipal": tenantRoot, "Name": l.unique(256),
		"Operations":  []string{"Encrypt", "Decrypt", "GenerateDataKey", "CreateGrant", "DescribeKey", "RetireGrant"},
		"Constraints": map[string]any{"EncryptionContextSubset": pairs},
	})
}

// provider makes an OpenID Connect provider with as many clients as it may have.
func (l *heavyLab) provider() string {
	values := append([]string{"Url", "https://" + l.unique(40) + ".example.com"}, strs("ThumbprintList", strings.Repeat("a", 40))...)
	return fromXML(l.iam("CreateOpenIDConnectProvider", append(values, tags("Tags", 50)...)...), "OpenIDConnectProviderArn")
}
