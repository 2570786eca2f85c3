package operatorcmd

import (
	"crypto/tls"
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/trentkms/trent/cmd/trent/config"
	"github.com/trentkms/trent/internal/cli"
	"github.com/trentkms/trent/internal/cli/clitest"
	"github.com/trentkms/trent/internal/client/awsclient"
	"github.com/trentkms/trent/internal/client/enrolapi"
	"github.com/trentkms/trent/internal/service/operator"
)

// TestEnvOfARealNode: what operator env prints is all that a client needs, with a certificate of the region's own authority.
func TestEnvOfARealNode(t *testing.T) {
	s := clitest.Serve(t, Command)
	if err := s.Node.ServeAdmin(); err != nil {
		t.Fatal(err)
	}
	l := config.Listener{Name: "tls", Address: "127.0.0.1:0", Serves: config.ServesAPI, MinVersion: "1.3", Issued: true, Names: []string{"kms.example.internal"}}
	opened, err := s.Node.OpenListener(&l)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = opened.Close() }()
	go func() { _ = opened.Serve() }()
	s.File.Listeners[0] = l

	t.Setenv("HOME", t.TempDir())
	run := func(args ...string) string {
		t.Helper()
		cmd := cli.Root(Command())
		var out strings.Builder
		cmd.SetOut(&out)
		cmd.SetArgs(append([]string{"operator", "env", "--socket", s.File.AdminSocket}, args...))
		if err := cmd.ExecuteContext(t.Context()); err != nil {
			t.Fatal(err)
		}
		return out.String()
	}
	if plain := run(); strings.Contains(plain, "SECRET") || !strings.Contains(plain, "https://kms.example.internal:") {
		t.Errorf("without credentials:\n%s", plain)
	}
	// A shell takes it, and the program's own client works with nothing else.
	script := run("--credentials", "--host", "127.0.0.1") + "\nenv -0"
	sh := exec.CommandContext(t.Context(), "sh", "-c", script)
	sh.Env = []string{"HOME=" + os.Getenv("HOME"), "PATH=" + os.Getenv("PATH")}
	out, err := sh.Output()
	if err != nil {
		t.Fatal(err)
	}
	for _, pair := range strings.Split(string(out), "\x00") {
		if name, value, ok := strings.Cut(pair, "="); ok && strings.HasPrefix(name, "AWS_") {
			t.Setenv(name, value)
		}
	}
	c, err := awsclient.FromEnvironment()
	if err != nil {
		t.Fatal(err)
	}
	if account, err := c.Account(t.Context()); err != nil || account != s.File.Account {
		t.Errorf("a client with this environment is of account %q: %v", account, err)
	}
	_, enrolling := enrolapi.List(t.Context(), c, "kmip")
	for code, err := range map[string]error{
		"InvalidClientTokenId": c.IAM(t.Context(), "ListUsers", nil, nil), "UnrecognizedClientException": enrolling,
	} {
		if !awsclient.IsCode(err, code) || !strings.Contains(err.Error(), "Unset AWS_SESSION_TOKEN") {
			t.Errorf("IAM with this environment = %v, want %s with the next step", err, code)
		}
	}
	var shown struct {
		Credentials operator.ClientCredentials `json:"credentials"`
	}
	if err := json.Unmarshal([]byte(run("--credentials", "--format", "json")), &shown); err != nil || !strings.HasPrefix(shown.Credentials.AccessKeyID, "ASIA") {
		t.Errorf("as JSON: %v", err)
	}
	if c, err := tls.Dial("tcp", opened.Addr().String(), &tls.Config{}); err == nil {
		_ = c.Close()
		t.Error("a client that does not know the region's authority trusts the listener")
	}
}

func TestFindConfiguration(t *testing.T) {
	dir := t.TempDir()
	t.Chdir(dir)
	t.Setenv(config.Env, "")
	named := filepath.Join(dir, "other.hcl")
	if got, err := config.Find(named); err != nil || got != named {
		t.Errorf("a named one: %s, %v", got, err)
	}
	if err := os.WriteFile("trent.hcl", nil, 0o600); err != nil {
		t.Fatal(err)
	}
	if got, err := config.Find(""); err != nil || got != "trent.hcl" {
		t.Errorf("the one in the folder: %s, %v", got, err)
	}
	t.Setenv(config.Env, named)
	if got, err := config.Find(""); err != nil || got != named {
		t.Errorf("the environment's: %s, %v", got, err)
	}
}
