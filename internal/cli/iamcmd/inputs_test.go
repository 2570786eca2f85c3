package iamcmd

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"net/url"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/trentkms/trent/internal/cli/clitest"
	"github.com/trentkms/trent/internal/client/awsclient"
	"github.com/trentkms/trent/internal/client/iamfile"
	"github.com/trentkms/trent/internal/testing/inputtest"
	"github.com/trentkms/trent/internal/testing/testutil"
)

// TestInputs imports each member of an identity file, into an empty account and over the file that
// lacks the member. The result is the export, so a member that either direction loses is missed.
func TestInputs(t *testing.T) {
	t.Parallel()
	members := inputtest.Load(t, "../../client/iamfile").Members("identityFile", "json")
	s := clitest.Serve(t)
	inputtest.Matters(t, "testdata/inputs.txt", inputtest.Each(members, "create", "update"), func(trial inputtest.Trial) string {
		c, ctx := s.NewAccount(), t.Context()
		list, _, _ := strings.Cut(trial.Word(1), ".")
		file := func(members string) []byte {
			return []byte("{" + strings.ReplaceAll(members, "$list", list) + "}")
		}
		// An import removes nothing, so only the half with the input has a file before it.
		var result, exported bytes.Buffer
		if trial.Word(0) == "update" && trial.With {
			if err := iamfile.Import(ctx, c, file(trial.Opposite), &exported); err != nil {
				t.Errorf("%s: importing %s: %v", trial.Input, trial.Opposite, err)
			}
			exported.Reset()
		}
		if err := iamfile.Import(ctx, c, file(trial.Text), &result); err != nil {
			fmt.Fprintln(&result, "refused:", err)
		}
		if err := iamfile.Export(ctx, c, &exported); err != nil {
			t.Fatal(err)
		}
		if err := json.Compact(&result, exported.Bytes()); err != nil {
			t.Fatal(err)
		}
		return strings.ReplaceAll(result.String(), testutil.Must(c.Account(ctx))(t), "OWN")
	})
}

// TestPermissionsOfEarlierReleases: who could export and import still can, and is told what is left
// out. A file that agrees with the account gives no remark.
func TestPermissionsOfEarlierReleases(t *testing.T) {
	t.Parallel()
	s, ctx := clitest.Serve(t), t.Context()
	root := s.NewAccount()
	file := []byte(`{"policies":[{"name":"p","path":"/","document":{"Statement":[{"Effect":"Deny","Action":"kms:*","Resource":"*"}]}}],
		"users":[{"name":"u","path":"/","inline":{"own":{"Statement":[{"Effect":"Allow","Action":"iam:*","Resource":"*"},
		{"Effect":"Deny","Action":["iam:ListPolicyTags","iam:TagPolicy","iam:GetUser"],"Resource":"*"}]}}}]}`)
	imports := func(c *awsclient.Client, want string) {
		t.Helper()
		var said strings.Builder
		if err := iamfile.Import(ctx, c, file, &said); err != nil || said.String() != want {
			t.Fatalf("Import = %v and says %q, want %q", err, &said, want)
		}
	}
	imports(root, "created policy p\ncreated user u\n")
	imports(root, "")
	var key struct {
		ID     string `xml:"AccessKey>AccessKeyId"`
		Secret string `xml:"AccessKey>SecretAccessKey"`
	}
	if err := root.IAM(ctx, "CreateAccessKey", url.Values{"UserName": {"u"}}, &key); err != nil {
		t.Fatal(err)
	}
	user := testutil.Must(awsclient.At(s.URL, s.File.Region, clitest.Credentials(key.ID, key.Secret, ""), ""))(t)
	imports(user, "not compared: the path of the user u, for lack of iam:GetUser\n")
	var exported strings.Builder
	if err := iamfile.Export(ctx, user, &exported); err != nil || !strings.Contains(exported.String(), "tags of the policy p: ") {
		t.Errorf("Export = %v, %s; want the policy's tags among the omissions", err, &exported)
	}
}

// TestImportOfServiceLinkedRoles: KMS makes such a role unasked, so many exports have one.
func TestImportOfServiceLinkedRoles(t *testing.T) {
	t.Parallel()
	s, ctx := clitest.Serve(t), t.Context()
	from, to := s.NewAccount(), s.NewAccount()
	if err := from.KMS(ctx, "CreateKey", map[string]any{"MultiRegion": true}, nil); err != nil {
		t.Fatal(err)
	}
	for operation, in := range map[string]url.Values{
		"CreateServiceLinkedRole": {"AWSServiceName": {"autoscaling.amazonaws.com"}, "CustomSuffix": {"a_b"}, "Description": {"d"}},
		"TagRole": {
			"RoleName": {"AWSServiceRoleForKeyManagementServiceMultiRegionKeys"}, "Tags.member.1.Key": {"a"}, "Tags.member.1.Value": {"b"},
		},
	} {
		if err := from.IAM(ctx, operation, in, nil); err != nil {
			t.Fatalf("%s: %v", operation, err)
		}
	}
	export := func(c *awsclient.Client) string {
		var file strings.Builder
		if err := iamfile.Export(ctx, c, &file); err != nil {
			t.Fatal(err)
		}
		return strings.ReplaceAll(file.String(), testutil.Must(c.Account(ctx))(t), "999988887777")
	}
	for _, into := range []string{"an empty account", "an account that has them"} {
		if err := iamfile.Import(ctx, to, []byte(export(from)), io.Discard); err != nil {
			t.Errorf("importing into %s: %v", into, err)
		}
		if diff := cmp.Diff(export(from), export(to)); diff != "" {
			t.Errorf("after importing into %s (-want +got):\n%s", into, diff)
		}
	}
}

// TestRefusedTrustPolicyLeavesTheRole: a mistake in a file neither locks out those who use a role,
// nor gives them what was meant for others.
func TestRefusedTrustPolicyLeavesTheRole(t *testing.T) {
	t.Parallel()
	c, ctx := clitest.Serve(t).NewAccount(), t.Context()
	file := func(principal, more string) []byte {
		return fmt.Appendf(nil, `{"account":"999988887777","roles":[{"name":"r","path":"/","trust":{"Statement":[
			{"Effect":"Allow","Action":"sts:AssumeRole","Principal":{"AWS":"arn:aws:iam::999988887777:%s"}}]}%s}]}`,
			principal, more)
	}
	export := func() string {
		var file strings.Builder
		if err := iamfile.Export(ctx, c, &file); err != nil {
			t.Fatal(err)
		}
		return file.String()
	}
	if err := iamfile.Import(ctx, c, file("root", ""), io.Discard); err != nil {
		t.Fatal(err)
	}
	before := export()
	const inline = `,"inline":{"p":{"Statement":[{"Effect":"Allow","Action":"kms:*","Resource":"*"}]}}`
	err := iamfile.Import(ctx, c, file("role/mistyped", inline), io.Discard)
	if !awsclient.IsCode(err, "MalformedPolicyDocument") {
		t.Errorf("Import of a role that trusts an unknown one = %v, want MalformedPolicyDocument", err)
	}
	if diff := cmp.Diff(before, export()); diff != "" {
		t.Errorf("the refused import changes the role (-before +after):\n%s", diff)
	}
}
