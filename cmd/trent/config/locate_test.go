package config

import (
	"strings"
	"testing"
)

func TestErrorsNameTheLine(t *testing.T) {
	for _, c := range []struct{ old, new, want string }{
		{`"us-east-1"`, `"account"`, "node.hcl:2: region"},
		{`"111122223333"`, `"1"`, "node.hcl:3: account"},
		{`"embedded"`, `"cloud"`, "node.hcl:5: hsm"},
		{`pin_file = "pin"`, "seal \"tpm\" {\n\n pcrs = [99]\n}", "node.hcl:8: hsm"},
		{`plain_http = true`, `tls_min_version = "1.0"`, "node.hcl:10: listener"},
		{`listener "api" {`, "listener \"api\" {\n address = \":1\"\n}\nlistener \"api\" {", "node.hcl:11: listener"},
		{`listener "api"`, `listener "ops"`, "node.hcl: there is no listener"},
		{`hsm "`, "audit {\n fsync = \"always\"\n keep_days = -1\n}\nhsm \"", "node.hcl:7: audit: keep_days"},
		{`hsm "`, "backup {\n directory = \"d\"\n every = \"1s\"\n}\nhsm \"", "node.hcl:7: backup: every"},
		{`hsm "`, "audit {\n keep_days = \"many\"\n}\nhsm \"", "a number is required"},
	} {
		_, err := Parse("node.hcl", []byte(strings.Replace(minimal, c.old, c.new, 1)))
		if err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("Parse(with %q) = %v, want %q", c.new, err, c.want)
		}
	}
}
