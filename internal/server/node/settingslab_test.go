package node_test

import (
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/kms"
	"github.com/aws/aws-sdk-go-v2/service/kms/types"

	"github.com/trentkms/trent/api"
	"github.com/trentkms/trent/api/audit"
	"github.com/trentkms/trent/cmd/trent/config"
	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/hsm/hsmtest/publishedrsa"
	"github.com/trentkms/trent/hsm/hsmtest/softhsm"
	"github.com/trentkms/trent/internal/server/node"
	"github.com/trentkms/trent/internal/server/node/nodetest"
	"github.com/trentkms/trent/internal/testing/inputtest"
	"github.com/trentkms/trent/internal/testing/testutil"
	"github.com/trentkms/trent/region"
	"github.com/trentkms/trent/region/attest/attesttest"
)

// settingsLab has what the cases of TestSettings share.
type settingsLab struct {
	files    map[string]string // beside each configuration
	module   string            // SoftHSM2, with the token "trent"
	document []byte            // an attestation by the authority in roots.pem
}

func newSettingsLab(t *testing.T) *settingsLab {
	authority, tokens := testutil.Must(attesttest.NewAuthority())(t), t.TempDir()
	conf := filepath.Join(t.TempDir(), "softhsm.conf")
	if err := softhsm.Configure(conf, tokens); err != nil {
		t.Fatal(err)
	}
	if err := softhsm.Init(t.Context(), conf, "trent", "a test PIN", "officer1"); err != nil {
		t.Fatal(err)
	}
	t.Setenv("SOFTHSM2_CONF", conf)
	t.Setenv("TRENT_TEST_PIN", "a test PIN")
	key := testutil.Must(publishedrsa.Generate(2048))(t)
	return &settingsLab{
		module:   testutil.Must(softhsm.Module())(t),
		document: testutil.Must(authority.Document(&key.PublicKey, map[int][]byte{0: make([]byte, 48)}, nil))(t),
		files: map[string]string{
			"pin": "a test PIN", "token": "marked\n", "roots.pem": string(authority.PEM), "other.pem": selfSigned(t),
			"vpc.json": `{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Principal":"*","Action":"*","Resource":"*",` +
				`"Condition":{"StringEquals":{"aws:SourceVpc":"vpc-01234567"}}}]}`,
		},
	}
}

// usualSettings are added to a case that has no line that begins with the same word.
var usualSettings = []string{
	`region = "us-east-1"`, `account = "111122223333"`, `data_dir = "data"`, `hsm "embedded" { pin_file = "pin" }`,
	`listener "api" {; address = "127.0.0.1:0"; plain_http = true; }`, `audit { segment_size = 1048576 }`,
}

// settingsTrial is one configuration, and the node that runs with it.
type settingsTrial struct {
	*settingsLab
	*nodetest.Served
	t         *testing.T
	f         *config.File
	dir, hook string
	with      bool
	delivered chan string // to the webhook: the header Authorization, and the body
}

// run loads the configuration of a trial, and returns what the probe after the question mark finds.
func (l *settingsLab) run(t *testing.T, trial inputtest.Trial) string {
	s := &settingsTrial{settingsLab: l, t: t, dir: t.TempDir(), with: trial.With, delivered: make(chan string, 8)}
	for name, content := range l.files {
		if err := os.WriteFile(filepath.Join(s.dir, name), []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	hook := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		s.delivered <- r.Header.Get("Authorization") + " " + string(body)
	}))
	t.Cleanup(hook.Close)
	s.hook = hook.URL
	text, probe, _ := strings.Cut("\n"+trial.Text, "\n? ")
	for _, usual := range usualSettings {
		if !strings.Contains(text, "\n"+strings.Fields(usual)[0]+" ") {
			text += "\n" + usual
		}
	}
	_, port, _ := net.SplitHostPort(clusteredConfig(t).Cluster.Address)
	t.Setenv("TRENT_TEST_ADDRESS", "localhost:"+port)
	expand := strings.NewReplacer(";", "\n", "@module", l.module, "@port", port, "@dir", s.dir,
		"@hook", hook.Listener.Addr().String()).Replace
	s.f = testutil.Must(config.Parse(filepath.Join(s.dir, "node.hcl"), []byte(expand(text))))(t)
	name, argument, _ := strings.Cut(expand(probe), " ")
	if look := probesOfParts[name]; look != nil {
		return look(s)
	}
	s.Served = nodetest.Serve(t, s.f)
	return probesOfNodes[name](s, argument)
}

// probesOfParts open only a part of a node.
var probesOfParts = map[string]func(*settingsTrial) string{
	"hsm": func(s *settingsTrial) string {
		m, err := node.OpenHSM(s.f, true, slog.New(slog.DiscardHandler))
		if err != nil {
			return err.Error()
		}
		defer func() { _ = m.Close() }()
		can := m.Capabilities()
		can.Keys = nil // which are many
		return fmt.Sprintf("opened %s %+v %+v", node.Protection(s.f.HSM), m.Info(), can)
	},
	"open": func(s *settingsTrial) string {
		n, err := node.Open(s.f, slog.New(slog.DiscardHandler), true)
		if err == nil {
			n.Close(context.Background())
		}
		return fmt.Sprint(err)
	},
	"logger": func(s *settingsTrial) string {
		log := node.NewLogger(s.f.Log)
		return fmt.Sprintf("%T debug=%t", log.Handler(), log.Enabled(s.t.Context(), slog.LevelDebug))
	},
	// What the node hands to the key stores, whose own tests show the rest.
	"clusters": func(s *settingsTrial) string {
		c := node.Clusters(s.f, slog.New(slog.DiscardHandler))[s.f.HSMClusters[0].ID]
		roots := s.files["roots.pem"]
		return fmt.Sprintf("anchor=%t certificate=%t prefix=%s %+v", string(c.TrustAnchor) == roots,
			string(c.Certificate) == roots, c.Cluster.PINPrefix, c.HSMs)
	},
}

// probesOfNodes ask a running node.
var probesOfNodes = map[string]func(s *settingsTrial, argument string) string{
	"key": func(s *settingsTrial, _ string) string {
		made, err := s.KMS().CreateKey(s.t.Context(), &kms.CreateKeyInput{})
		if err != nil {
			return err.Error()
		}
		return *made.KeyMetadata.Arn
	},
	"operator": func(s *settingsTrial, path string) string {
		s.Node.KeepMembership()
		answer, _ := bySocket(s.t, s.Node).want(s.t, http.StatusOK, "GET "+path, "")
		return answer
	},
	"console": func(s *settingsTrial, _ string) string {
		r := testutil.Must(http.NewRequestWithContext(s.t.Context(), http.MethodGet, s.URL+"/console/node.json", nil))(s.t)
		resp := testutil.Must(http.DefaultClient.Do(r))(s.t)
		defer func() { _ = resp.Body.Close() }()
		return string(testutil.Must(io.ReadAll(resp.Body))(s.t))
	},
	// Only the half with the setting waits for its files.
	"files": func(s *settingsTrial, pattern string) string {
		bySocket(s.t, s.Node).want(s.t, http.StatusOK, "GET /v1/status", "")
		found := func() bool { return len(testutil.Must(filepath.Glob(filepath.Join(s.dir, pattern)))(s.t)) > 0 }
		if s.with {
			nodetest.Wait(s.t, "there is "+pattern, found)
		}
		return fmt.Sprint("found=", found())
	},
	"listens": func(s *settingsTrial, address string) string {
		ln, err := new(net.ListenConfig).Listen(s.t.Context(), "tcp", address)
		if err == nil {
			err = ln.Close()
		}
		return fmt.Sprint(err)
	},
	"tls1.2": func(s *settingsTrial, _ string) string {
		//nolint:gosec // only the version counts
		d := tls.Dialer{Config: &tls.Config{MaxVersion: tls.VersionTLS12, InsecureSkipVerify: true}}
		c, err := d.DialContext(s.t.Context(), "tcp", s.Addresses[0])
		if err == nil {
			err = c.Close()
		}
		return fmt.Sprint(err)
	},
	"passed": func(s *settingsTrial, _ string) string {
		return fmt.Sprint(testutil.ErrOf(s.Node.Server().ServePassed(s.t.Context(), "eu-west-1", []byte("{"))))
	},
	"loaded": func(s *settingsTrial, _ string) string {
		for range 3 {
			testutil.Must(s.KMS().Encrypt(s.t.Context(), &kms.EncryptInput{KeyId: s.newKey(), Plaintext: []byte("a")}))(s.t)
		}
		return fmt.Sprint("loaded=", s.Node.Service().CachedKeys())
	},
	"attest": func(s *settingsTrial, _ string) string {
		out, err := s.KMS().GenerateRandom(s.t.Context(), &kms.GenerateRandomInput{
			NumberOfBytes: aws.Int32(16),
			Recipient: &types.RecipientInfo{
				AttestationDocument: s.document, KeyEncryptionAlgorithm: types.KeyEncryptionMechanismRsaesOaepSha256,
			},
		})
		if err != nil {
			return err.Error()
		}
		return fmt.Sprint("sealed=", len(out.CiphertextForRecipient) > 0)
	},
	"audit": func(s *settingsTrial, _ string) string {
		const calls = 20
		before := s.Node.AuditStatus().Syncs
		if err := s.call(calls); err != nil {
			s.t.Fatal(err)
		}
		status := s.Node.AuditStatus()
		return fmt.Sprintf("synced=%t room=%dMiB", status.Syncs-before >= calls, status.SegmentLeft>>20)
	},
	"flood": func(s *settingsTrial, _ string) string {
		s.Node.ShareAuditLog()
		return fmt.Sprint(s.call(500))
	},
	"event": (*settingsTrial).firstEvent,
}

func (s *settingsTrial) newKey() *string {
	return testutil.Must(s.KMS().CreateKey(s.t.Context(), &kms.CreateKeyInput{}))(s.t).KeyMetadata.KeyId
}

// call makes calls that only read, until one fails.
func (s *settingsTrial) call(times int) error {
	client := s.KMS()
	for range times {
		if _, err := client.ListKeys(s.t.Context(), &kms.ListKeysInput{}); err != nil {
			return err
		}
	}
	return nil
}

// firstEvent records a key's deletion in the node's account and then in another. It returns the
// first request to the webhook.
func (s *settingsTrial) firstEvent(string) string {
	s.f.Events[0].Webhook = s.hook // plain HTTP, since a node trusts only the machine's authorities
	if err := s.Node.DeliverFrom(s.f.Events[0].Name, audit.Position{}); err != nil {
		s.t.Fatal(err)
	}
	id, service := s.newKey(), s.Node.Service()
	k := *s.Node.Cluster().State().Key(s.f.Account, *id)
	for _, account := range []string{s.f.Account, "444455556666"} {
		k.Account = account
		event := region.InternalEvent{Name: "DeleteKey", Key: &k, KeyARN: service.KeyARN(&k), At: service.Now()}
		testutil.Must(s.Node.Cluster().Propose(s.t.Context(), fsm.Command{
			Attempt: 1, Time: service.Now().UnixMilli(), Body: &fsm.OperatorEvent{Name: "DeleteKey"},
			Audit: api.InternalRecord(s.f.Region, event),
		}))(s.t)
	}
	s.Node.SendEvents()
	nodetest.Wait(s.t, "the webhook gets an event", func() bool { return len(s.delivered) > 0 })
	return <-s.delivered
}
