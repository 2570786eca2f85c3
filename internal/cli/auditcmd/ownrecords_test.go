package auditcmd

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/iam"
	"github.com/aws/aws-sdk-go-v2/service/kms"

	"github.com/trentkms/trent/api/sigv4"
	"github.com/trentkms/trent/internal/cli/clitest"
	"github.com/trentkms/trent/internal/cli/iamcmd"
	"github.com/trentkms/trent/internal/cli/operatorcmd"
	"github.com/trentkms/trent/internal/client/awsclient"
	"github.com/trentkms/trent/internal/service/operator"
)

// lookup calls CloudTrail's LookupEvents as the AWS CLI does.
func lookup(s *clitest.Served, id, secret, body string) (status int, answer map[string]any) {
	s.T.Helper()
	s.T.Setenv("AWS_REGION", s.File.Region)
	s.T.Setenv("AWS_ACCESS_KEY_ID", id)
	s.T.Setenv("AWS_SECRET_ACCESS_KEY", secret)
	c, err := awsclient.New(s.URL)
	if err != nil {
		s.T.Fatal(err)
	}
	for range 40 { // two a second are allowed
		r, err := http.NewRequestWithContext(context.Background(), http.MethodPost, s.URL+"/", strings.NewReader(body))
		if err != nil {
			s.T.Fatal(err)
		}
		r.Header.Set("Content-Type", "application/x-amz-json-1.1")
		r.Header.Set("X-Amz-Target", "com.amazonaws.cloudtrail.v20131101.CloudTrail_20131101.LookupEvents")
		signer, err := sigv4.NewSigner(c.Credentials, c.Region, "cloudtrail")
		if err != nil {
			s.T.Fatal(err)
		}
		if err := signer.Sign(r, sha256.Sum256([]byte(body)), time.Now()); err != nil {
			s.T.Fatal(err)
		}
		resp, err := http.DefaultClient.Do(r)
		if err != nil {
			s.T.Fatal(err)
		}
		b, err := io.ReadAll(resp.Body)
		resp.Body.Close()
		answer = nil
		if err != nil || json.Unmarshal(b, &answer) != nil {
			s.T.Fatalf("%v: %s", err, b)
		}
		if answer["__type"] != "ThrottlingException" {
			return resp.StatusCode, answer
		}
		time.Sleep(100 * time.Millisecond)
	}
	s.T.Fatal("throttled for ever")
	return 0, nil
}

// TestOwnRecords: an account reads only its own records, page by page.
func TestOwnRecords(t *testing.T) {
	s := clitest.Serve(t, Command, iamcmd.Command, operatorcmd.Command)
	ann, annSecret := s.Operator("ann")
	const tenant = "444455556666"
	out, err := s.Trent(ann, annSecret, "operator", "account", "create", tenant, "--format", "json")
	var account struct{ AccessKeyID, SecretAccessKey string }
	if err != nil || json.Unmarshal([]byte(out), &account) != nil {
		t.Fatal(err, out)
	}
	for range 3 {
		if out, err := s.Trent(account.AccessKeyID, account.SecretAccessKey, "iam", "users"); err != nil {
			t.Fatal(err, out)
		}
	}
	seen, token := 0, ""
	for {
		status, page := lookup(s, account.AccessKeyID, account.SecretAccessKey,
			`{"LookupAttributes":[{"AttributeKey":"EventSource","AttributeValue":"iam.amazonaws.com"}],"MaxResults":2`+token+`}`)
		if status != http.StatusOK {
			t.Fatal(status, page)
		}
		for _, e := range page["Events"].([]any) {
			e := e.(map[string]any)
			seen++
			if e["Username"] != "root" || e["ReadOnly"] != "true" || !strings.Contains(e["CloudTrailEvent"].(string), `"recipientAccountId":"`+tenant+`"`) {
				t.Errorf("event %v", e)
			}
		}
		if page["NextToken"] == nil {
			break
		}
		token = `,"NextToken":"` + page["NextToken"].(string) + `"`
	}
	if seen < 3 || token == "" {
		t.Errorf("%d events on one page or several (%q), want at least 3 on several", seen, token)
	}
	for body, want := range map[string]string{
		`{"MaxResults":51}`: "InvalidMaxResultsException",
		`{"LookupAttributes":[{"AttributeKey":"Nothing","AttributeValue":"x"}]}`: "InvalidLookupAttributesException",
		`{"StartTime":2,"EndTime":1}`:                                            "InvalidTimeRangeException",
		`{"EventCategory":"data"}`:                                               "InvalidEventCategoryException",
		`{"MaxResults":3` + token + `}`:                                          "InvalidNextTokenException", // of another question
	} {
		if status, answer := lookup(s, s.ID, s.Secret, body); status != http.StatusBadRequest || answer["__type"] != want {
			t.Errorf("%s: %d %v, want %s", body, status, answer, want)
		}
	}
	admin, name := s.IAM(s.ID, s.Secret), "without-rights"
	if _, err := admin.CreateUser(t.Context(), &iam.CreateUserInput{UserName: &name}); err != nil {
		t.Fatal(err)
	}
	made, err := admin.CreateAccessKey(t.Context(), &iam.CreateAccessKeyInput{UserName: &name})
	if err != nil {
		t.Fatal(err)
	}
	if status, answer := lookup(s, *made.AccessKey.AccessKeyId, *made.AccessKey.SecretAccessKey, `{}`); answer["__type"] != "AccessDeniedException" {
		t.Errorf("without cloudtrail:LookupEvents: %d %v", status, answer)
	}
}

// TestKeyUses: the uses of a key are counted over the logs of all nodes.
func TestKeyUses(t *testing.T) {
	s := clitest.Serve(t, Command, iamcmd.Command, operatorcmd.Command)
	c := kms.New(kms.Options{Region: s.File.Region, BaseEndpoint: &s.URL, Credentials: aws.CredentialsProviderFunc(func(context.Context) (aws.Credentials, error) {
		return aws.Credentials{AccessKeyID: s.ID, SecretAccessKey: s.Secret}, nil
	})})
	made, err := c.CreateKey(t.Context(), &kms.CreateKeyInput{})
	if err != nil {
		t.Fatal(err)
	}
	for range 3 {
		if _, err := c.Encrypt(t.Context(), &kms.EncryptInput{KeyId: made.KeyMetadata.KeyId, Plaintext: []byte("a")}); err != nil {
			t.Fatal(err)
		}
	}
	out, err := s.Trent(s.ID, s.Secret, "audit", "uses", *made.KeyMetadata.KeyId, "--format", "json")
	var got operator.KeyUses
	if err != nil || json.Unmarshal([]byte(out), &got) != nil || len(got.Uses) != 2 {
		t.Fatal(err, out)
	}
	for _, u := range got.Uses {
		if want := map[string]uint64{"Encrypt": 3, "CreateKey": 1}[u.EventName]; u.Count != want || u.Principal != "arn:aws:iam::111122223333:root" || u.Last.IsZero() {
			t.Errorf("use %+v", u)
		}
	}
}
