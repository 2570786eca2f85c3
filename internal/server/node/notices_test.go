package node_test

import (
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/trentkms/trent/cmd/trent/config"
	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/internal/server/node"
	"github.com/trentkms/trent/internal/server/node/nodetest"
	"github.com/trentkms/trent/internal/service/operator"
)

// TestNotices: a target receives one notice for each of its days, only the last one if several have passed, and one notice for an unused
// key. What a silent node knows follows when it answers, and a repeated notice has the same id.
func TestNotices(t *testing.T) {
	s := nodetest.Serve(t, nodetest.Config(t))
	const day = 24 * time.Hour
	start := s.Node.Service().Now()
	in := func(days float64) time.Time { return start.Add(time.Duration(days * float64(day))) }
	res, err := s.Node.Cluster().Propose(t.Context(), fsm.Command{Attempt: 1, Body: &fsm.CreateKey{Key: fsm.Key{
		Account: s.File.Account, ID: "k", Spec: "SYMMETRIC_DEFAULT", Usage: "ENCRYPT_DECRYPT", Origin: "EXTERNAL", Manager: "CUSTOMER",
		CreatedAt: start.UnixMilli(), Enabled: true, Policy: "{}", Materials: []fsm.Material{{
			ID: []byte("m"), Domain: s.Node.Cluster().State().ActiveDomainKey().Version, Blob: []byte("blob"), State: fsm.MaterialCurrent,
			AddedAt: start.UnixMilli(), Expires: true, ExpiresAt: in(100).UnixMilli(),
		}},
	}}})
	if err != nil || res.Code != fsm.OK {
		t.Fatal(res, err)
	}
	user := fsm.Identity{Account: s.File.Account, Type: fsm.IdentityUser, ID: "AIDA1", Name: "nas", Path: "/"}
	for i, active := range []bool{true, false} {
		user.Credentials = append(user.Credentials, fsm.Credential{
			ID: "AB"[i:], Kind: fsm.CredentialCertificate, Digest: slices.Repeat([]byte{byte(i)}, 32), Active: active, ExpiresAt: in(200).UnixMilli(),
		})
	}
	if res, err := s.Node.Cluster().Propose(t.Context(), fsm.Command{Attempt: 1, Body: &fsm.PutIdentity{Identity: user}}); err != nil || res.Code != fsm.OK {
		t.Fatal(res, err)
	}
	target := config.Events{Name: "t", File: filepath.Join(t.TempDir(), "events"), DaysBefore: []int{7, 30, 1}}
	store := map[string]*operator.StoreFacts{"cks-1": {CertificateUntil: in(300)}}
	answers := &operator.AllFacts{Nodes: []*operator.Facts{
		{ID: "a", CertificateUntil: in(100), External: store}, {ID: "b", CertificateUntil: in(100), CertificateRenews: true, External: store},
	}}
	silent := &operator.AllFacts{Nodes: answers.Nodes[1:], Silent: map[string]string{"a": "away"}}
	const expiry, certificate = "KMS Imported Key Material Approaching Expiration", "Certificate Approaching Expiration"
	var last node.KeyEvent
	for _, c := range []struct {
		day   float64
		nodes *operator.AllFacts
		want  []string
	}{
		{0, answers, nil}, {69.9, answers, nil}, {70.1, silent, []string{expiry}}, {70.2, answers, []string{certificate}}, {70.2, answers, nil},
		{92, answers, nil}, {99.5, answers, []string{expiry, certificate}}, {101, answers, nil}, {201, answers, []string{certificate}},
		{271, answers, []string{certificate}},
		{366, answers, []string{"KMS CMK Unused", certificate}}, {400, answers, nil},
	} {
		if err := s.Node.LookAhead(t.Context(), target, c.nodes, in(c.day)); err != nil {
			t.Fatal(err)
		}
		b, _ := os.ReadFile(target.File)
		_ = os.Remove(target.File)
		var got []string
		for line := range strings.Lines(string(b)) {
			if err := json.Unmarshal([]byte(line), &last); err != nil {
				t.Fatal(err)
			}
			got = append(got, last.DetailType)
		}
		if !slices.Equal(got, c.want) {
			t.Errorf("on day %v: %q, want %q", c.day, got, c.want)
		}
	}
	if last.ID == "" || last.Detail["custom-key-store-id"] != "cks-1" {
		t.Errorf("the last notice is %+v", last)
	}
	// A clock was ahead by those 400 days. Once time is set back, what comes is announced again.
	if res, err := s.Node.Cluster().Propose(t.Context(), fsm.Command{Attempt: 1, Body: &fsm.SetBackTime{To: in(-1).UnixMilli()}}); err != nil || res.Code != fsm.OK {
		t.Fatal(res, err)
	}
	for _, day := range []float64{0, 70.1} {
		if err := s.Node.LookAhead(t.Context(), target, answers, in(day)); err != nil {
			t.Fatal(err)
		}
	}
	if b, _ := os.ReadFile(target.File); !strings.Contains(string(b), expiry) {
		t.Errorf("after time was set back the notices are %q, want %q", b, expiry)
	}
	_ = os.Remove(target.File)
	// If its file is lost, a node sends the notices again, with the same ids.
	if err := os.Remove(filepath.Join(s.Node.Config().DataDir, "notices-t")); err != nil {
		t.Fatal(err)
	}
	if err := s.Node.LookAhead(t.Context(), target, answers, in(400)); err != nil {
		t.Fatal(err)
	}
	if b, _ := os.ReadFile(target.File); !strings.Contains(string(b), last.ID) {
		t.Errorf("told again is %s, without %s", b, last.ID)
	}
}
