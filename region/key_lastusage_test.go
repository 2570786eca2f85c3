package region

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/internal/testing/testutil"
)

func use(key string, at time.Time, op string) Use {
	return Use{Account: labAccount, KeyID: key, Operation: op, At: at, EventID: "event-" + op, RequestID: "request-" + op}
}

var labTime = time.UnixMilli(1_800_000_000_000)

// TestUsageReports: what was used is reported once, the same key not again within ten minutes, and nothing is lost by waiting.
func TestUsageReports(t *testing.T) {
	u := NewUsage()
	now := labTime
	report := func() (keys []string) {
		due := u.due(now)
		for _, d := range due {
			keys = append(keys, d.last.KeyID+" "+d.last.Operation)
		}
		u.sent(due, now)
		return keys
	}
	expect := func(want ...string) {
		t.Helper()
		if got := report(); fmt.Sprint(got) != fmt.Sprint(want) {
			t.Errorf("reported %v, want %v", got, want)
		}
	}
	expect()
	u.Observe(use("b", now, "Encrypt"))
	u.Observe(use("a", now.Add(time.Millisecond), "Decrypt"))
	expect("b Encrypt", "a Decrypt") // in the order of use
	expect()
	u.Observe(use("b", now.Add(time.Second), "Sign"))
	u.Observe(use("b", now.Add(-time.Hour), "Verify")) // older: a call that ended late
	now = now.Add(usageAgain - time.Second)
	expect()
	now = now.Add(time.Second)
	expect("b Sign")
	if got, ok := u.last(fsm.KeyRef{Account: labAccount, ID: "b"}); !ok || got.Operation != "Sign" {
		t.Errorf("last use %+v", got)
	}
}

// TestUsageUsedWhileSent: a use that comes while its predecessor is on its way is reported later.
func TestUsageUsedWhileSent(t *testing.T) {
	u := NewUsage()
	u.Observe(use("a", labTime, "Encrypt"))
	due := u.due(labTime)
	u.Observe(use("a", labTime.Add(time.Second), "Decrypt"))
	u.sent(due, labTime)
	if got := u.due(labTime.Add(usageAgain)); len(got) != 1 || got[0].last.Operation != "Decrypt" {
		t.Errorf("due %d", len(got))
	}
}

// TestUsageReportsAreBounded: at most usageReportKeys at a time, those that waited longest first; the rest comes next.
func TestUsageReportsAreBounded(t *testing.T) {
	u := NewUsage()
	const keys = 3*usageReportKeys + 5
	for i := range keys {
		u.Observe(use(fmt.Sprintf("key-%05d", i), labTime.Add(time.Duration(i)*time.Millisecond), "Encrypt"))
	}
	seen := make(map[string]bool)
	for len(seen) < keys {
		due := u.due(labTime)
		if len(due) == 0 || len(due) > usageReportKeys {
			t.Fatalf("%d due, %d seen", len(due), len(seen))
		}
		if i := len(seen); due[0].last.KeyID != fmt.Sprintf("key-%05d", i) {
			t.Errorf("%s is first, not the one that waited longest", due[0].last.KeyID)
		}
		for _, d := range due {
			seen[d.last.KeyID] = true
		}
		u.sent(due, labTime)
	}
}

// TestUsageIsBounded: memory has a bound, and what was not reported is the last to go.
func TestUsageIsBounded(t *testing.T) {
	if testing.Short() {
		t.Skip("takes long under the race detector and has no concurrency of its own; make test runs it")
	}
	u := NewUsage()
	const most = usageShards * usageShardKeys
	for i := range most + most/8 {
		u.Observe(use(fmt.Sprintf("key-%d", i), labTime, "Encrypt"))
	}
	n := 0
	for i := range u.shards {
		if len(u.shards[i].keys) > usageShardKeys {
			t.Fatalf("a shard of %d keys", len(u.shards[i].keys))
		}
		n += len(u.shards[i].keys)
	}
	if n > most {
		t.Errorf("%d keys", n)
	}
}

// TestLastUsageMerges: a node answers with the later of the use that it knows itself and the use that the region knows.
func TestLastUsageMerges(t *testing.T) {
	l := newClockLab(t)
	other := New(Config{Partition: "aws", Region: "us-east-1", Cluster: l.node, HSM: l.service.cfg.HSM, Record: l.record})
	md := l.createKey()
	last := func(s *Service) *KeyLastUsageData {
		t.Helper()
		out, err := perform(l, "GetKeyLastUsage", func(_ *Service, ctx context.Context, c *Call, in *KeyInput) (*GetKeyLastUsageOutput, error) {
			return s.GetKeyLastUsage(ctx, c, in)
		}, &KeyInput{KeyID: md.KeyID})
		return testutil.Must(out, err)(l.t).KeyLastUsage
	}
	if got := last(l.service); got.Operation.Set || got.Timestamp.Set || got.CloudTrailEventID.Set || got.KmsRequestID.Set {
		t.Errorf("never used: %s", asJSON(got))
	}
	if _, err := l.encrypt(md.KeyID, "x"); err != nil {
		t.Fatal(err)
	}
	if got := last(l.service); got.Operation.Value != "Encrypt" || got.CloudTrailEventID.Value != "event-Encrypt" || got.KmsRequestID.Value != "request-Encrypt" {
		t.Errorf("its own use: %s", asJSON(got))
	}
	if got := last(other); got.Operation.Set {
		t.Errorf("another node, before the report: %s", asJSON(got))
	}
	if err := l.service.reportUsage(t.Context()); err != nil {
		t.Fatal(err)
	}
	if got := last(other); got.Operation.Value != "Encrypt" {
		t.Errorf("another node, after the report: %s", asJSON(got))
	}
	other.cfg.Usage.Observe(use(md.KeyID, l.service.Now().Add(time.Second), "Decrypt"))
	if got := last(other); got.Operation.Value != "Decrypt" {
		t.Errorf("its own later use: %s", asJSON(got))
	}
	if err := l.service.reportUsage(t.Context()); err != nil { // nothing is due, nothing is proposed
		t.Fatal(err)
	}
}

// TestLastUseOfCredentials: an access key and a role answer with their last use at any node, once the region was told.
func TestLastUseOfCredentials(t *testing.T) {
	l := newClockLab(t)
	other := New(Config{Partition: "aws", Region: "us-east-1", Cluster: l.node, HSM: l.service.cfg.HSM, Record: l.record})
	var key *fsm.AccessKey
	for key = range l.service.State().AccessKeys(labAccount, "") {
		break
	}
	root := &Caller{Kind: PrincipalRoot, Account: labAccount, AccessKeyID: key.ID}
	if u := l.service.LastCredentialUse(l.service.State(), key.ID); u != nil {
		t.Errorf("never used: %+v", u)
	}
	l.service.NoteCaller(root, "kms", labTime)
	l.service.NoteCaller(root, "iam", labTime) // the same second
	l.service.NoteCaller(&Caller{Kind: PrincipalService, AccessKeyID: "AKIASERVICE"}, "kms", labTime)
	if u := l.service.LastCredentialUse(l.service.State(), key.ID); u == nil || u.Service != "kms" || u.At != labTime.UnixMilli() {
		t.Errorf("its own use: %+v", u)
	}
	if u := other.LastCredentialUse(other.State(), key.ID); u != nil {
		t.Errorf("another node, before the report: %+v", u)
	}
	if err := l.service.reportCredentials(t.Context()); err != nil {
		t.Fatal(err)
	}
	if u := other.LastCredentialUse(other.State(), key.ID); u == nil || u.Service != "kms" {
		t.Errorf("another node, after the report: %+v", u)
	}
	if _, ok := l.service.credentials.last("AKIASERVICE"); ok {
		t.Error("the key of a service is remembered")
	}
}

// TestLastUseOfTokens: a use from before the region tracked tokens is reported once it does.
func TestLastUseOfTokens(t *testing.T) {
	l := newClockLab(t)
	s, ctx := l.service, t.Context()
	other := New(Config{Partition: "aws", Region: "us-east-1", Cluster: l.node, HSM: s.cfg.HSM, Record: l.record})
	user := fsm.Identity{
		Account: labAccount, Type: fsm.IdentityUser, ID: "AIDA1", Name: "app", Path: "/",
		Credentials: []fsm.Credential{{ID: "ACCA1", Kind: fsm.CredentialToken, Digest: make([]byte, 32), Active: true}},
	}
	s.NoteHolder(&Caller{Kind: PrincipalUser, PrincipalID: user.ID}, "ACCA1", "vault", labTime)
	err := errors.Join(s.ProposeSetup(ctx, &fsm.PutIdentity{Identity: user}), s.reportCredentials(ctx), s.RunDue(ctx), s.reportCredentials(ctx))
	if err != nil {
		t.Fatal(err)
	}
	want := fsm.CredentialUse{ID: fsm.HeldID(user.ID, "ACCA1"), At: labTime.UnixMilli(), Service: "vault"}
	if got := other.LastCredentialUse(other.State(), want.ID); got == nil || *got != want {
		t.Errorf("LastCredentialUse at another node = %+v, want %+v", got, want)
	}
}
