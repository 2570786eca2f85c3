// Package clitest runs commands against a real node, for tests.
package clitest

import (
	"bytes"
	"context"
	"fmt"
	"path/filepath"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/iam"
	"github.com/spf13/cobra"

	"github.com/trentkms/trent/api/audit"
	"github.com/trentkms/trent/api/sigv4"
	"github.com/trentkms/trent/internal/cli"
	"github.com/trentkms/trent/internal/cli/admin"
	"github.com/trentkms/trent/internal/server/node/nodetest"
)

// AuditLog writes an audit log whose records have the given Raft indexes.
func AuditLog(t *testing.T, node string, records map[uint64]string) string {
	t.Helper()
	dir := filepath.Join(t.TempDir(), node)
	log, err := audit.Open(audit.Config{Dir: dir, NodeID: node, SegmentSize: 1 << 20, Reserve: 1 << 20})
	if err != nil {
		t.Fatal(err)
	}
	for index := uint64(1); index <= 100; index++ {
		if body := records[index]; body != "" {
			rec := fmt.Sprintf(`{"eventVersion":"1.11","eventTime":"2026-01-02T03:04:05Z","eventID":"event-%d",%s}`, index, body)
			if err := log.AppendCommitted(index, []byte(rec)); err != nil {
				t.Fatal(err)
			}
		}
	}
	if err := log.Close(t.Context()); err != nil {
		t.Fatal(err)
	}
	return dir
}

// Served is a running node, with methods that run commands against it.
type Served struct {
	*nodetest.Served
	// Commands make the subcommands of trent that the test needs.
	Commands []func() *cobra.Command
}

// Serve serves a new region until the test ends.
func Serve(t *testing.T, commands ...func() *cobra.Command) *Served {
	t.Helper()
	return &Served{nodetest.Serve(t, nodetest.Config(t)), commands}
}

// Trent runs a command with credentials and returns all that it prints.
func (s *Served) Trent(id, secret string, args ...string) (string, error) {
	s.T.Helper()
	for name, value := range map[string]string{
		admin.EndpointEnv: s.URL, "AWS_ENDPOINT_URL_IAM": s.URL, "AWS_REGION": s.File.Region, "AWS_ACCESS_KEY_ID": id, "AWS_SECRET_ACCESS_KEY": secret,
		"AWS_SESSION_TOKEN": "", "AWS_CA_BUNDLE": "",
	} {
		s.T.Setenv(name, value)
	}
	var commands []*cobra.Command
	for _, command := range s.Commands {
		commands = append(commands, command())
	}
	cmd := cli.Root(commands...)
	cmd.SetArgs(args)
	var out bytes.Buffer
	cmd.SetOut(&out)
	cmd.SetErr(&out)
	ctx, cancel := context.WithTimeout(s.T.Context(), 30*time.Second)
	defer cancel()
	err := cmd.ExecuteContext(ctx)
	return out.String(), err
}

// Operator adds a named operator, as the admin socket does.
func (s *Served) Operator(name string) (id, secret string) {
	s.T.Helper()
	o, err := s.Node.Service().AddOperator(s.T.Context(), name)
	if err != nil {
		s.T.Fatal(err)
	}
	return o.AccessKeys[0].AccessKeyID, o.AccessKeys[0].SecretAccessKey
}

// IAM returns a client of IAM with credentials.
func (s *Served) IAM(id, secret string) *iam.Client {
	return iam.New(iam.Options{Region: s.File.Region, BaseEndpoint: &s.URL, Credentials: aws.CredentialsProviderFunc(func(context.Context) (aws.Credentials, error) {
		return aws.Credentials{AccessKeyID: id, SecretAccessKey: secret}, nil
	})})
}

// Credentials returns an access key in the form that signers take.
func Credentials(id, secret, token string) sigv4.Credentials {
	return sigv4.Credentials{AccessKeyID: id, SecretAccessKey: []byte(secret), SessionToken: token}
}
