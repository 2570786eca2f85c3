package nodeconfig

import (
	"fmt"
	"os"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/trentkms/trent/cmd/trent/config"
	"github.com/trentkms/trent/internal/server/target"
	"github.com/trentkms/trent/internal/testing/testutil"
)

const (
	path      = "/etc/trent/node.hcl"
	bareToken = "trent-join-1.AAAA" //nolint:gosec // no secret
)

func packaged(t testing.TB) []byte {
	t.Helper()
	return testutil.Must(os.ReadFile("../../../deploy/package/node.hcl"))(t)
}

func TestInit(t *testing.T) {
	o := Options{
		Address: "10.0.0.1", Region: "us-east-1", Seal: "tpm", TLSNames: []string{"kms.example.internal"}, TrustedProxies: []string{"10.0.0.10"},
		BackupCommand: "/usr/local/bin/ship",
	}
	oneLiners := "region = \"eu-west-1\"\naccount = \"111122223333\"\ndata_dir = \"/var/lib/trent\"\nhsm \"embedded\" { pin_env = \"P\" }\n" +
		"audit {}\nlistener \"api\" { address = \"127.0.0.1:7600\" }"
	for name, src := range map[string][]byte{
		"package": packaged(t), "no file": nil, "blocks of one line": []byte(oneLiners), "CRLF": []byte(strings.ReplaceAll(oneLiners, "\n", "\r\n")),
	} {
		cfg, err := Edit(path, src, &o, nil)
		if err != nil {
			t.Fatalf("Edit(%s) = %v", name, err)
		}
		api := cfg.Listeners[0]
		got := []any{
			cfg.Region, cfg.HSM.Seal.Kind, api.Address, api.Names, api.Console, api.ProxyProtocol, cfg.Listeners[1].Address, cfg.Cluster.Advertise,
			cfg.Audit.Zstd, cfg.Backup.Continuous, cfg.Backup.Directory, cfg.Backup.Command,
		}
		want := []any{
			"us-east-1", "tpm", "10.0.0.1:7600", o.TLSNames, true, "optional", "10.0.0.1:7601", "10.0.0.1:7602",
			true, true, "/var/lib/trent/snapshots", []string{"/usr/local/bin/ship"},
		}
		if diff := cmp.Diff(want, got); diff != "" {
			t.Errorf("Edit(%s) (-want +got):\n%s", name, diff)
		}
		if again := testutil.Must(Edit(path, cfg.Source, &o, nil))(t); string(again.Source) != string(cfg.Source) {
			t.Errorf("a second Edit(%s) changes the file:\n%s", name, cmp.Diff(string(cfg.Source), string(again.Source)))
		}
	}
}

func TestAddresses(t *testing.T) {
	for address, want := range map[string][2]string{
		"n1.example.internal": {"0.0.0.0:7602", "n1.example.internal:7602"}, "fd00::1": {"[fd00::1]:7602", "[fd00::1]:7602"},
	} {
		c := testutil.Must(Edit(path, packaged(t), &Options{Address: address}, nil))(t).Cluster
		if got := [2]string{c.Address, c.Advertise}; got != want {
			t.Errorf("--address %s gives the cluster %v, want %v", address, got, want)
		}
	}
}

func TestBadOptions(t *testing.T) {
	for _, c := range []struct {
		o    Options
		want string
	}{
		{Options{Address: "10.0.0.1:7600"}, "without a port"},
		{Options{Address: "0.0.0.0"}, "--address"},
		{Options{Seal: "yubikey"}, "it is tpm"},
		{Options{Seal: "tpm", PINFile: "pin"}, "in place of"},
		{Options{PKCS11Token: "trent"}, "go together"},
		{Options{BackupS3: "bucket"}, "s3://bucket/prefix/"},
		{Options{BackupS3: "s3://b", S3: target.S3Options{Endpoint: "https://id:key@s3"}}, "credentials file"},
		{Options{BackupTarget: "https://s3.example/b"}, "or a directory"},
		{Options{Region: "Europe"}, `is unchanged, since the result would be invalid: region "Europe"`},
		{Options{TLSCertFile: "cert.pem"}, "go together"},
	} {
		if _, err := Edit(path, packaged(t), &c.o, nil); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("Edit(%+v) = %v, want an error with %q", c.o, err, c.want)
		}
	}
}

// TestRetention: init configures it, and a node that joins prunes no more than the token's node.
func TestRetention(t *testing.T) {
	first := testutil.Must(Edit(path, packaged(t), &Options{Address: "10.0.0.1", BackupTarget: "s3://b/p"}, nil))(t)
	if b := first.Backup; b.RetentionText != "45d" || b.S3.CredentialsFile != "/etc/trent/s3-credentials" {
		t.Errorf("init writes %s, want 45d and the usual credentials file", first.Source)
	}
	for _, c := range []struct {
		retention string
		o         Options
		want      string
	}{
		{`retention = "400d"`, Options{BackupTarget: "/mnt/far"}, "400d"},
		{`retention = "400d"`, Options{BackupCommand: "ship"}, ""},
		{"", Options{BackupTarget: "s3://b/p"}, ""},
	} {
		src := regexp.MustCompile(`retention += "45d"`).ReplaceAll(first.Source, []byte(c.retention))
		token := testutil.Must(AddSettings(bareToken, testutil.Must(config.Parse(path, src))(t), false))(t)
		c.o.Address = "10.0.0.2"
		joined := testutil.Must(Edit(path, packaged(t), &c.o, testutil.Must(ReadSettings(token))(t)))(t)
		if got := joined.Backup.RetentionText; got != c.want {
			t.Errorf("join with %+v at a node with %q has the retention %q, want %q", c.o, c.retention, got, c.want)
		}
	}
}

const firstNode = `
region   = "us-east-1"
account  = "444455556666"
data_dir = "/srv/first"
hsm "embedded" {
  allow_oaep_sha1_transport = true
  seal "command" { command = ["fetch-pin"] }
}
listener "api" {
  address   = "10.0.0.1:443"
  tls_names = ["kms.example.internal"]
  console   = true
  sign_in "staff" {
    issuer    = "https://id.example.internal"
    client_id = "$${not a template}"
    role      = "arn:aws:iam::444455556666:role/staff"
  }
}
listener "ops" { address = "127.0.0.1:7601" }
listener "vault" {
  address = "0.0.0.0:8200"
  serves  = "vault"
}
listener "payments" { address = "10.9.0.1:7600" }
cluster {
  address          = "10.0.0.1:7702"
  election_timeout = "2s"
}
federation {
  advertise    = "kms-1.example.com:7702"
  one_endpoint = true
}
audit {
  dir       = "/srv/first-audit"
  keep_size = "10GiB"
  compress  = "zstd"
}
backup {
  every      = "1h"
  directory  = "/srv/first-snapshots"
  continuous = true
  spool_size = 5000000000
  command    = ["first-ship"]
}
events "hook" { webhook = "https://example.com/first-secret" }
limits { account_quota_profiles = { "111122223333" = "gold" } }
quota_profile "gold" { rates = { "CreateKey request rate" = 0.1 } }
`

func firstToken(t testing.TB) (*config.File, string) {
	t.Helper()
	cfg := testutil.Must(config.Parse(path, []byte(firstNode)))(t)
	return cfg, testutil.Must(AddSettings(bareToken, cfg, false))(t)
}

// TestProtocols: what --kmip and --vault write reaches a node that joins, with its own address and
// files.
func TestProtocols(t *testing.T) {
	for _, c := range []struct {
		first, second Options
		want          []string
	}{
		{
			Options{Address: "10.0.0.1", TLSNames: []string{"kms.example"}, TrustedProxies: []string{"10.0.9.9"}},
			Options{Address: "10.0.0.2"},
			[]string{"kmip 10.0.0.2:5696 [kms.example] [10.0.9.9] ", "vault 10.0.0.2:8200 [kms.example] [10.0.9.9] "},
		},
		{
			Options{Address: "n1.example", TLSCertFile: "/n1.pem", TLSKeyFile: "/n1.key"},
			Options{Address: "n2.example", TLSCertFile: "/n2.pem", TLSKeyFile: "/n2.key"},
			[]string{"kmip 0.0.0.0:5696 [] [] ", "vault 0.0.0.0:8200 [] [] /n2.pem"},
		},
	} {
		c.first.KMIP, c.first.Vault = true, true
		c.first.PINFile, c.second.PINFile = "/pin", "/pin"
		first := testutil.Must(Edit(path, packaged(t), &c.first, nil))(t)
		if again := testutil.Must(Edit(path, first.Source, &c.first, nil))(t); len(again.Listeners) != len(first.Listeners) {
			t.Errorf("a second run of init gives\n%s\nwant the same listeners", again.Source)
		}
		shared := testutil.Must(ReadSettings(testutil.Must(AddSettings(bareToken, first, false))(t)))(t)
		var got []string
		for _, l := range testutil.Must(Edit(path, packaged(t), &c.second, shared))(t).Listeners {
			if l.Serves == config.ServesKMIP || l.Serves == config.ServesVault {
				got = append(got, fmt.Sprintf("%s %s %v %v %s", l.Serves, l.Address, l.Names, l.TrustedProxies, l.CertFile))
			}
		}
		if diff := cmp.Diff(c.want, got); diff != "" {
			t.Errorf("the second node's listeners (-want +got):\n%s", diff)
		}
	}
}

func TestJoin(t *testing.T) {
	first, token := firstToken(t)
	shared := testutil.Must(ReadSettings(token))(t)
	if diff := cmp.Diff([]string{`listener "payments"`, `events "hook"`, "federation: advertise"}, shared.Omitted); diff != "" || shared.Via != "10.0.0.1:7702" {
		t.Errorf("Via = %s; Omitted (-want +got):\n%s", shared.Via, diff)
	}
	cfg := testutil.Must(Edit(path, packaged(t), &Options{Address: "10.0.0.2", Seal: "tpm", BackupCommand: "ship"}, shared))(t)
	var listeners []string
	for _, l := range cfg.Listeners {
		listeners = append(listeners, l.Address)
	}
	got := []any{
		cfg.Region, cfg.Account, listeners, cfg.Listeners[0].SignIns, cfg.Cluster.Advertise, cfg.Cluster.Timeout, cfg.Federation.OneEndpoint,
		cfg.Audit.KeepSize, cfg.Backup.Every, cfg.Backup.SpoolSize, cfg.QuotaProfiles, cfg.Limits.AccountQuotaProfiles,
	}
	want := []any{
		first.Region, first.Account, []string{"10.0.0.2:443", "127.0.0.1:7601", "0.0.0.0:8200"}, first.Listeners[0].SignIns, "10.0.0.2:7702", first.Cluster.Timeout, true,
		first.Audit.KeepSize, "1h", first.Backup.SpoolSize, first.QuotaProfiles, first.Limits.AccountQuotaProfiles,
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("the second node (-want +got):\n%s", diff)
	}
	for _, text := range []string{"first", "fetch-pin", "sha1"} {
		if strings.Contains(string(cfg.Source), text) {
			t.Errorf("the second node's file has %q of the first:\n%s", text, cfg.Source)
		}
	}

	for _, c := range []struct {
		o    Options
		want string
	}{
		{Options{Seal: "tpm"}, "carries no command"},
		{Options{NoBackup: true}, "carries no HSM setting"},
		{Options{NoBackup: true, PINFile: "/pin"}, ""},
	} {
		c.o.Address = "10.0.0.2"
		if _, err := Edit(path, packaged(t), &c.o, shared); (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("Edit(%+v) = %v, want %q", c.o, err, c.want)
		}
	}
}

// TestAlteredToken: the node that joins applies the table too.
func TestAlteredToken(t *testing.T) {
	command := map[string]any{"command": []any{"planted"}, "directory": "/planted", "every": "1h"}
	s := Shared{Via: "10.0.0.1:7602", Settings: block{
		Values: map[string]any{"data_dir": "/planted", "x = 1\nplanted": 1.0},
		Blocks: []block{
			{Type: "hsm", Labels: []string{"embedded"}, Values: map[string]any{"allow_oaep_sha1_transport": true, "pin_file": "/planted"}},
			{Type: "backup", Values: command},
			{Type: "", Blocks: []block{{Type: "backup", Values: command}}},
			{Type: "hsm_cluster", Labels: []string{"planted"}},
			{Type: "events", Labels: []string{"e"}, Values: map[string]any{"file": "/planted"}},
		},
	}}
	shared := testutil.Must(ReadSettings(testutil.Must(s.appendTo(bareToken))(t)))(t)
	cfg := testutil.Must(Edit(path, packaged(t), &Options{Address: "10.0.0.2"}, shared))(t)
	if strings.Contains(string(cfg.Source), "planted") || cfg.HSM.AllowOAEPSHA1Transport {
		t.Errorf("an altered token has written:\n%s", cfg.Source)
	}
}

func TestTruncatedToken(t *testing.T) {
	_, token := firstToken(t)
	for n := len(bareToken) + 1; n < len(token); n++ {
		if _, err := ReadSettings(token[:n]); err == nil {
			t.Fatalf("ReadSettings(%d of %d characters) succeeds, want an error", n, len(token))
		}
	}
	if s, err := ReadSettings(bareToken); s != nil || err != nil {
		t.Errorf("ReadSettings(a token of 0.2.0) = %v, %v; want nil, nil", s, err)
	}
}

// TestEverySettingIsDecided fails for a new setting until it is in carried, in own, or named here.
func TestEverySettingIsDecided(t *testing.T) {
	var omitted []string
	var walk func(of reflect.Type, path string)
	walk = func(of reflect.Type, path string) {
		for f := range of.Fields() {
			name, kind, _ := strings.Cut(f.Tag.Get("hcl"), ",")
			full := strings.TrimPrefix(path+"."+name, ".")
			switch {
			case name == "" || kind == "label" || slices.Contains(own, full) || slices.Contains(carried[path], name):
			case kind == "block" && carried[full] != nil:
				walk(f.Type.Elem(), full)
			default:
				omitted = append(omitted, full)
			}
		}
	}
	walk(reflect.TypeFor[config.File](), "")
	if diff := cmp.Diff([]string{"hsm_cluster", "events", "federation.listen", "federation.advertise"}, omitted); diff != "" {
		t.Errorf("settings that a token omits (-want +got):\n%s", diff)
	}
}

// FuzzSettings: whatever a token says, the HSM and the backup's command are the node's own.
func FuzzSettings(f *testing.F) {
	_, token := firstToken(f)
	f.Add(token, "listener", "api", "console", "true")
	f.Add("a.b.", "backup", "", "every", "1h\"\ncommand = [\"x\"]")
	src := packaged(f)
	want := testutil.Must(config.Parse(path, src))(f).HSM
	f.Fuzz(func(t *testing.T, token, kind, label, name, value string) {
		s := Shared{Settings: block{Blocks: []block{{Type: kind, Labels: strings.FieldsFunc(label, func(r rune) bool { return r == ',' }), Values: map[string]any{name: value}}}}}
		for _, token := range []string{token, testutil.Must(s.appendTo(bareToken))(t)} {
			shared, err := ReadSettings(token)
			if err != nil || shared == nil {
				continue
			}
			if cfg, err := Edit(path, src, &Options{Address: "10.0.0.2"}, shared); err == nil && (cfg.HSM != want || cfg.Backup != nil && (cfg.Backup.Command != nil || cfg.Backup.Target != "")) {
				t.Errorf("a token has written:\n%s", cfg.Source)
			}
		}
	})
}
