// Package clientenv renders what a client of Trent needs as commands for a POSIX shell.
package clientenv

import (
	"fmt"
	"path/filepath"
	"strings"

	"github.com/trentkms/trent/cluster/durable"
)

// Env is what a client needs to reach a node.
type Env struct {
	Endpoint string
	Region   string
	KeyID    string // "" leaves the client's credentials as they are
	Secret   []byte
	Token    string // of temporary credentials
	CAFile   string // "" without TLS
	Host     string
	// VaultToken is for Vault's API at the same endpoint, "" if it is not served.
	VaultToken string
}

// Lines renders the environment as shell commands. It sets the endpoint only for the services that Trent has: the global variable would
// also redirect S3 and everything else. It unsets variables that would send requests to the real service.
func (e Env) Lines() string {
	var b strings.Builder
	export := func(name, value string) { fmt.Fprintf(&b, "export %s=%s\n", name, ShellQuote(value)) }
	for _, service := range []string{"KMS", "IAM", "STS", "CLOUDTRAIL"} {
		export("AWS_ENDPOINT_URL_"+service, e.Endpoint)
	}
	export("AWS_REGION", e.Region)
	export("AWS_DEFAULT_REGION", e.Region)
	if e.KeyID != "" {
		export("AWS_ACCESS_KEY_ID", e.KeyID)
		export("AWS_SECRET_ACCESS_KEY", string(e.Secret))
	}
	if e.CAFile != "" {
		export("AWS_CA_BUNDLE", e.CAFile)
		export("NODE_EXTRA_CA_CERTS", e.CAFile) // of the SDK for JavaScript
	}
	if e.VaultToken != "" {
		export("VAULT_ADDR", e.Endpoint)
		export("VAULT_TOKEN", e.VaultToken)
		if e.CAFile != "" {
			export("VAULT_CACERT", e.CAFile)
		}
	}
	unset := "AWS_SESSION_TOKEN AWS_SECURITY_TOKEN AWS_PROFILE AWS_DEFAULT_PROFILE AWS_IGNORE_CONFIGURED_ENDPOINT_URLS"
	if e.Token != "" {
		export("AWS_SESSION_TOKEN", e.Token)
		unset = strings.TrimPrefix(unset, "AWS_SESSION_TOKEN ")
	}
	if e.KeyID == "" {
		unset = "AWS_IGNORE_CONFIGURED_ENDPOINT_URLS"
	}
	b.WriteString("unset " + unset + "\n")
	b.WriteString("unset AWS_USE_FIPS_ENDPOINT AWS_USE_DUALSTACK_ENDPOINT\n") // SDKs refuse them together with an endpoint
	for _, name := range []string{"NO_PROXY", "no_proxy"} {
		fmt.Fprintf(&b, "case \",${%[1]s:-},\" in *,%[2]s,*) ;; *) export %[1]s=\"${%[1]s:+$%[1]s,}\"%[3]s ;; esac\n",
			name, e.Host, ShellQuote(e.Host))
	}
	return b.String()
}

// Write writes the environment to dir/env.sh.
func (e Env) Write(dir string) (string, error) {
	path := filepath.Join(dir, "env.sh")
	return path, durable.WriteFile(path, []byte("# What a client of this Trent node needs; source it:  . "+path+"\n"+e.Lines()))
}

// ShellQuote quotes a value for every POSIX shell.
func ShellQuote(v string) string {
	return "'" + strings.ReplaceAll(v, "'", `'\''`) + "'"
}
