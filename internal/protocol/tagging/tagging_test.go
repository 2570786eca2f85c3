package tagging_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/kms"
	"github.com/aws/aws-sdk-go-v2/service/kms/types"

	"github.com/trentkms/trent/internal/cli/clitest"
	"github.com/trentkms/trent/internal/cli/operatorcmd"
	"github.com/trentkms/trent/internal/testing/testutil"
)

func TestAPI(t *testing.T) {
	s := clitest.Serve(t, operatorcmd.Command)
	testutil.Must(s.KMS().CreateKey(t.Context(), &kms.CreateKeyInput{}))(t)
	var arn string
	for _, team := range []string{"a", "b", ""} {
		tags := []types.Tag{{TagKey: aws.String("team"), TagValue: &team}, {TagKey: aws.String("x" + team), TagValue: &team}}
		arn = *testutil.Must(s.KMS().CreateKey(t.Context(), &kms.CreateKeyInput{Tags: tags}))(t).KeyMetadata.Arn
	}
	// call returns the texts of all pages, of a resource its team.
	call := func(id, secret, operation, members string) string {
		var all []string
		for token := ""; ; {
			var page struct {
				PaginationToken        string
				TagKeys, TagValues     []string
				ResourceTagMappingList []struct{ Tags []struct{ Value string } }
			}
			body := fmt.Sprintf(`{%s"PaginationToken":%q}`, members, token)
			if err := s.JSON(id, secret, "tagging", "ResourceGroupsTaggingAPI_20170126."+operation, body, &page); err != nil {
				return err.Error()
			}
			all = slices.Concat(all, page.TagKeys, page.TagValues)
			for _, r := range page.ResourceTagMappingList {
				all = append(all, r.Tags[0].Value)
			}
			if token = page.PaginationToken; token == "" {
				return fmt.Sprintf("%q", slices.Sorted(slices.Values(all)))
			}
		}
	}
	byARN := fmt.Sprintf(`"ResourceARNList":[%q,%[1]q,"arn:aws:s3:::bucket"],`, arn)
	for _, c := range []struct{ operation, members, want string }{
		{"GetResources", `"ResourcesPerPage":1,"ResourceTypeFilters":["kms:key"],`, `["" "a" "b"]`},
		{"GetResources", `"ResourceTypeFilters":["s3"],`, `[]`},
		{"GetResources", `"TagFilters":[{"Key":"team","Values":["a","b"]},{"Key":"xb"}],`, `["b"]`},
		{"GetResources", byARN, `[""]`},
		{"GetResources", byARN + `"ResourcesPerPage":1,`, "InvalidParameterException"},
		{"GetResources", `"ResourcesPerPage":0,`, "InvalidParameterException"},
		{"GetTagKeys", ``, `["team" "x" "xa" "xb"]`},
		{"GetTagValues", `"Key":"team",`, `["" "a" "b"]`},
	} {
		if got := call(s.ID, s.Secret, c.operation, c.members); !strings.HasPrefix(got, c.want) {
			t.Errorf("%s with %s = %s, want %s", c.operation, c.members, got, c.want)
		}
	}
	id, secret := s.User("reader", "tag:GetTagKeys")
	if keys, resources := call(id, secret, "GetTagKeys", ""), call(id, secret, "GetResources", ""); keys[0] != '[' || !strings.HasPrefix(resources, "AccessDenied") {
		t.Errorf("a user with tag:GetTagKeys gets the keys %s and the resources %s, want only the keys", keys, resources)
	}
	id, secret = s.Tenant("444455556666")
	if got := call(id, secret, "GetResources", "") + call(id, secret, "GetResources", byARN) + call(id, secret, "GetTagKeys", ""); got != "[][][]" {
		t.Errorf("another account sees %s, want nothing", got)
	}
}
