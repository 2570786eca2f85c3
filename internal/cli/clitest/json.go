package clitest

import (
	"encoding/json"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/iam"

	"github.com/trentkms/trent/internal/client/awsclient"
	"github.com/trentkms/trent/internal/testing/testutil"
)

// JSON calls an operation of the JSON 1.1 protocol with credentials, and decodes its answer.
func (s *Served) JSON(id, secret, service, target, body string, out any) error {
	s.T.Helper()
	if _, err := s.Trent(id, secret, "--help"); err != nil { // which sets the environment
		return err
	}
	answer, err := testutil.Must(awsclient.New(s.URL))(s.T).JSON(s.T.Context(), service, target, []byte(body))
	if err != nil {
		return err
	}
	return json.Unmarshal(answer, out)
}

// User makes a user who is allowed one action, and returns the access key.
func (s *Served) User(name, action string) (id, secret string) {
	s.T.Helper()
	t, c := s.T, s.IAM(s.ID, s.Secret)
	policy := `{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Action":"` + action + `","Resource":"*"}]}`
	testutil.Must(c.CreateUser(t.Context(), &iam.CreateUserInput{UserName: &name}))(t)
	testutil.Must(c.PutUserPolicy(t.Context(), &iam.PutUserPolicyInput{UserName: &name, PolicyName: aws.String("own"), PolicyDocument: &policy}))(t)
	key := testutil.Must(c.CreateAccessKey(t.Context(), &iam.CreateAccessKeyInput{UserName: &name}))(t).AccessKey
	return *key.AccessKeyId, *key.SecretAccessKey
}

// Tenant makes another account, and returns its root credentials. Commands must have trent operator.
func (s *Served) Tenant(account string) (id, secret string) {
	s.T.Helper()
	id, secret = s.Operator("maker-of-" + account)
	out, err := s.Trent(id, secret, "operator", "account", "create", account, "--format", "json")
	var made struct{ AccessKeyID, SecretAccessKey string }
	if err != nil || json.Unmarshal([]byte(out), &made) != nil {
		s.T.Fatalf("trent operator account create %s: %v", account, err)
	}
	return made.AccessKeyID, made.SecretAccessKey
}
