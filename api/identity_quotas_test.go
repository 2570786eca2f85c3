package api_test

import (
	"fmt"
	"net/url"
	"regexp"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/iam"

	"github.com/trentkms/trent/internal/testing/testutil"
)

// policyOf is a policy of as many characters as IAM counts: white space is free.
func policyOf(characters int, more ...string) string {
	p := statement("Allow", "kms:ListKeys", "*", append(more, `"Sid":"x"`)...)
	if len(more) > 0 {
		p = statement("Allow", "sts:AssumeRole", "", append(more, `"Sid":"x"`)...)
	}
	return strings.Replace(p, `"Sid":"x"`, "\"Sid\": \t\r\n\"x"+strings.Repeat("x", characters-len(p))+`"`, 1)
}

// numbered are the parameters of a list in a request: the same for each number up to n, which stands for #.
func numbered(parameters string, n int) string {
	var b strings.Builder
	for i := range n {
		b.WriteString(strings.ReplaceAll(parameters, "#", fmt.Sprint(i+1)))
	}
	return b.String()
}

// TestIdentityQuotas: each quota of one identity or policy can be used up, and not exceeded.
func TestIdentityQuotas(t *testing.T) {
	l := newGrantLab(t)
	c := l.root(owner).iam
	trusted := `"Principal":{"AWS":"` + rootOf(owner) + `"}`
	l.newRole(owner, "r", rootOf(owner), "")
	managed := make([]string, 11)
	for i := range managed {
		managed[i] = url.QueryEscape(*testutil.Must(c.CreatePolicy(t.Context(), &iam.CreatePolicyInput{PolicyName: aws.String(fmt.Sprint("m", i)), PolicyDocument: aws.String(emptyPolicy)}))(t).Policy.Arn)
		l.ask(fmt.Sprint("CreateGroup&GroupName=g", i))
	}
	l.ask("CreateUser&UserName=u&Tags.member.1.Key=first&Tags.member.1.Value=")
	provider := url.QueryEscape("arn:aws:iam::" + owner + ":oidc-provider/idp.example")
	l.ask("CreateOpenIDConnectProvider&Url=https://idp.example")
	refusal := regexp.MustCompile(`<Code>(.*?)</Code><Message>(.*?)</Message>`)

	for _, quota := range []struct {
		call  func(n int) string // uses n of the quota, or the n-th if each call uses one
		each  bool
		quota int
		want  string
	}{
		{func(n int) string {
			return "PutUserPolicy&UserName=u&PolicyName=p&PolicyDocument=" + url.QueryEscape(policyOf(n))
		}, false, 2048, "LimitExceeded: Maximum policy size of 2048 bytes exceeded for user u"},
		{func(n int) string {
			return "PutGroupPolicy&GroupName=g1&PolicyName=p&PolicyDocument=" + url.QueryEscape(policyOf(n))
		}, false, 5120, "LimitExceeded: Maximum policy size of 5120 bytes exceeded for group g1"},
		{func(n int) string {
			return "PutRolePolicy&RoleName=r&PolicyName=p&PolicyDocument=" + url.QueryEscape(policyOf(n))
		}, false, 10240, "LimitExceeded: Maximum policy size of 10240 bytes exceeded for role r"},
		{func(n int) string {
			return "UpdateAssumeRolePolicy&RoleName=r&PolicyDocument=" + url.QueryEscape(policyOf(n, trusted))
		}, false, 2048, "LimitExceeded: Cannot exceed quota for ACLSizePerRole: 2048"},
		{func(n int) string {
			return fmt.Sprint("CreatePolicy&PolicyName=p", n, "&PolicyDocument=", url.QueryEscape(policyOf(n)))
		}, false, 6144, "LimitExceeded: Cannot exceed quota for PolicySize: 6144"},
		{func(n int) string { return "AttachUserPolicy&UserName=u&PolicyArn=" + managed[n-1] }, true, 10, "LimitExceeded: Cannot exceed quota for PoliciesPerUser: 10"},
		{func(n int) string { return "AttachGroupPolicy&GroupName=g1&PolicyArn=" + managed[n-1] }, true, 10, "LimitExceeded: Cannot exceed quota for PoliciesPerGroup: 10"},
		{func(n int) string { return "AttachRolePolicy&RoleName=r&PolicyArn=" + managed[n-1] }, true, 10, "LimitExceeded: Cannot exceed quota for PoliciesPerRole: 10"},
		{func(n int) string { return fmt.Sprint("AddUserToGroup&UserName=u&GroupName=g", n-1) }, true, 10, "LimitExceeded: Cannot exceed quota for GroupsPerUser: 10"},
		{func(n int) string {
			return "TagRole&RoleName=r" + numbered("&Tags.member.#.Key=k#&Tags.member.#.Value=", n)
		}, false, 50, "LimitExceeded: The number of tags has reached the maximum limit."},
		{func(n int) string { // the user has one already
			return "TagUser&UserName=u" + numbered("&Tags.member.#.Key=k#&Tags.member.#.Value=", n)
		}, false, 49, "LimitExceeded: The number of tags has reached the maximum limit."},
		{func(n int) string {
			return "CreateOpenIDConnectProvider&Url=https://" + fmt.Sprint(n) + ".example" + numbered("&ClientIDList.member.#=c#", n)
		}, false, 100, "LimitExceeded: Cannot exceed quota for ClientIdsPerOpenIdConnectProvider: 100"},
		{func(n int) string {
			return "UpdateOpenIDConnectProviderThumbprint&OpenIDConnectProviderArn=" + provider + numbered("&ThumbprintList.member.#="+strings.Repeat("a", 39)+"#", n)
		}, false, 5, "InvalidInput: Thumbprint list must contain fewer than 6 entries."},
	} {
		try := func(n int) string {
			answer := l.ask(quota.call(n))
			if m := refusal.FindStringSubmatch(answer); m != nil {
				return m[1] + ": " + m[2]
			} else if !strings.HasPrefix(answer, "200") {
				return answer
			}
			return ""
		}
		first := quota.quota
		if quota.each {
			first = 1
		}
		for n := first; n <= quota.quota; n++ {
			if got := try(n); got != "" {
				t.Errorf("%.60s: %d: %s", quota.call(n), n, got)
			}
		}
		if got := try(quota.quota + 1); got != quota.want {
			t.Errorf("%.60s\ngot  %s\nwant %s", quota.call(quota.quota+1), got, quota.want)
		}
	}
}
