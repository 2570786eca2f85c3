package operatorcmd

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/spf13/cobra"

	"github.com/trentkms/trent/api"
	"github.com/trentkms/trent/api/audit"
	"github.com/trentkms/trent/cmd/trent/config"
	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/internal/cli/admin"
	"github.com/trentkms/trent/internal/cli/clitest"
	"github.com/trentkms/trent/internal/client/awsclient"
	"github.com/trentkms/trent/internal/server/node/nodetest"
	"github.com/trentkms/trent/internal/server/restore"
	"github.com/trentkms/trent/internal/service/operator"
	"github.com/trentkms/trent/internal/testing/testutil"
	"github.com/trentkms/trent/region"
	"github.com/trentkms/trent/region/membership"
)

// lossLab is a node with continuous backup into a directory, and a tenant who loses things.
type lossLab struct {
	*clitest.Served
	tenant *region.NewAccount
}

type kmsMembers = map[string]any

func newLossLab(t *testing.T) *lossLab {
	f := nodetest.Config(t)
	f.Backup = &config.Backup{
		Interval: time.Hour, Directory: t.TempDir(), Keep: 2, Continuous: true, SpoolSize: 1 << 20, Target: t.TempDir(),
	}
	l := &lossLab{Served: &clitest.Served{Served: nodetest.Serve(t, f), Commands: []func() *cobra.Command{Command}}}
	l.work()
	l.tenant = testutil.Must(l.Node.Service().CreateAccount(t.Context(), "444455556666"))(t)
	return l
}

// work starts the node's own work, and waits for its first snapshot.
func (l *lossLab) work() {
	shipped := filepath.Join(l.File.DataDir, "snapshot-shipped")
	_ = os.Remove(shipped)
	l.Node.Work()
	if err := l.Node.ServeAdmin(); err != nil {
		l.T.Fatal(err)
	}
	nodetest.Wait(l.T, "a snapshot is shipped", func() bool { return testutil.ErrOf(os.Stat(shipped)) == nil })
}

// start serves the data directory again. Stopping has shipped every change.
func (l *lossLab) start() {
	t := l.T
	n := nodetest.Open(t, l.File, false)
	nodetest.Wait(t, "the node reads", func() bool { return n.Readable(t.Context()) == nil })
	listeners := testutil.Must(n.Listen(t.Context()))(t)
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		_ = n.Run(ctx, listeners...)
	}()
	l.Node, l.URL = n, "http://"+listeners[0].Addr().String()
	l.Stop = func() { cancel(); <-ended }
	t.Cleanup(l.Stop)
	l.work()
}

func (l *lossLab) try(operation string, in kmsMembers) (out kmsMembers, err error) {
	credentials := clitest.Credentials(l.tenant.AccessKeyID, l.tenant.SecretAccessKey, "")
	client := testutil.Must(awsclient.At(l.URL, l.File.Region, credentials, ""))(l.T)
	err = client.KMS(l.T.Context(), operation, in, &out)
	if _, empty := errors.AsType[*json.SyntaxError](err); empty { // some operations answer nothing
		return nil, nil
	}
	return out, err
}

func (l *lossLab) kms(operation string, in kmsMembers) kmsMembers {
	l.T.Helper()
	return testutil.Must(l.try(operation, in))(l.T)
}

func tenantPolicy(sid string) string {
	return `{"Version":"2012-10-17","Statement":{"Sid":"` + sid + `","Effect":"Allow","Principal":{"AWS":"444455556666"},` +
		`"Action":["kms:*","secrets:*"],"Resource":"*"}}`
}

func (l *lossLab) key() string {
	return l.kms("CreateKey", kmsMembers{"Policy": tenantPolicy("First")})["KeyMetadata"].(kmsMembers)["KeyId"].(string)
}

// encrypt returns the request that decrypts.
func (l *lossLab) encrypt(key string) kmsMembers {
	return kmsMembers{"CiphertextBlob": l.kms("Encrypt", kmsMembers{"KeyId": key, "Plaintext": "cGxhaW4="})["CiphertextBlob"]}
}

// remove deletes a key as the end of a waiting period does. Its policy changes at the last moment.
func (l *lossLab) remove(key string) {
	t, s := l.T, l.Node.Service()
	ref := fsm.KeyRef{Account: l.tenant.ID, ID: key}
	l.kms("PutKeyPolicy", kmsMembers{"KeyId": key, "Policy": tenantPolicy("Last")})
	k := s.State().Key(ref.Account, ref.ID)
	record := api.InternalRecord(l.File.Region, region.InternalEvent{Name: "DeleteKey", Key: k, KeyARN: s.KeyARN(k), At: s.Now()})
	testutil.Must(s.ProposeOwn(t.Context(), &fsm.ScheduleDeletion{Key: ref, DeletionAt: 1, WindowDays: 7}))(t)
	deletion := fsm.Command{Attempt: 1, Time: s.Now().UnixMilli(), Body: &fsm.DeleteKey{Key: ref, DeletionAt: 1}, Audit: record}
	testutil.Must(l.Node.Cluster().Propose(t.Context(), deletion))(t) // unless the scheduler was faster
	nodetest.Wait(t, "the secrets are purged", func() bool { return s.RunDue(t.Context()) == nil && s.State().Keyring(ref) == nil })
}

// socket runs bring-back over the admin socket.
func (l *lossLab) socket(args ...string) (string, error) {
	return l.Trent("", "", append([]string{"operator", "backup", "bring-back", "--socket", l.File.AdminSocket}, args...)...)
}

// says checks what bring-back prints, or else its error.
func (l *lossLab) says(want string, args ...string) {
	l.T.Helper()
	if out, err := l.socket(args...); !strings.Contains(fmt.Sprint(out, err), want) {
		l.T.Errorf("bring-back %v = %s, %v; want %q", args, out, err, want)
	}
}

func (l *lossLab) decrypts(in kmsMembers, wantError string) {
	l.T.Helper()
	out, err := l.try("Decrypt", in)
	if wantError == "" && out["Plaintext"] != "cGxhaW4=" || wantError != "" && !awsclient.IsCode(err, wantError) {
		l.T.Errorf("Decrypt = %v, %v; want the error %q", out, err, wantError)
	}
}

// pass returns a time between the last change and the next.
func (l *lossLab) pass() string {
	at := time.UnixMilli(l.Node.Cluster().State().Now() + 1)
	nodetest.Wait(l.T, "time passes", func() bool { return l.Node.Service().Now().After(at.Add(time.Millisecond)) })
	return at.Format(time.RFC3339Nano)
}

// TestBringBack follows the manual: a keyring is deleted and returns, a restore loses a rotation
// and a key, which return too, and --destroy-old ends it all.
func TestBringBack(t *testing.T) {
	if testing.Short() {
		t.Skip("opens tokens again and again, which takes long under the race detector")
	}
	l := newLossLab(t)
	key, gone := l.key(), l.key()
	old, oldOfGone := l.encrypt(key), l.encrypt(gone)
	l.kms("CreateAlias", kmsMembers{"AliasName": "alias/db", "TargetKeyId": key})
	l.kms("CreateGrant", kmsMembers{"KeyId": key, "GranteePrincipal": "arn:aws:iam::444455556666:root", "Operations": []string{"Decrypt"}})
	secret := kmsMembers{"KeyId": key, "SecretId": "db/password"}
	l.kms("CreateSecret", kmsMembers{"KeyId": key, "SecretId": "db/password", "Value": "cGxhaW4="})
	file := filepath.Join(t.TempDir(), "region.snapshot")
	testutil.Must(l.Trent(l.ID, l.Secret, "operator", "snapshot", "save", file))(t)
	beforeDeletion := l.pass()
	l.remove(key)
	l.remove(gone)
	l.decrypts(old, "AccessDeniedException") // as for any key that does not exist
	nodetest.Wait(t, "the deletion is shipped", func() bool {
		out, _ := l.socket(gone, "--dry-run")
		return strings.Contains(out, `"Last"`)
	})

	l.says(`"First"`, key, "--dry-run", "--until", beforeDeletion)
	l.says(`"First"`, key, "--dry-run", "--from", file)
	l.says("Without its 1 grant.\nWithout its aliases: alias/db.\nWithout its 1 secret", key, "--dry-run", "--from", l.File.Backup.Target)
	l.says("no backup in", "1234abcd-12ab-34cd-56ef-1234567890ab")
	l.says("no snapshot of cluster", key, "--cluster", "other")
	l.says("neither a file nor a directory", key, "--from", l.File.AdminSocket)
	l.says("a snapshot has one state", key, "--from", file, "--until", beforeDeletion)
	l.says("--secret is empty", key, "--secret", "")
	l.says("Key arn:aws:kms:us-east-1:444455556666:key/"+key, key, "--all-secrets")
	l.says("Nothing to bring back", key, "--all-secrets")
	l.decrypts(old, "DisabledException")
	l.kms("EnableKey", kmsMembers{"KeyId": key})
	l.decrypts(old, "")
	if out, err := l.try("GetSecretValue", secret); err == nil {
		t.Errorf("GetSecretValue before the secret is undeleted = %v, want an error", out)
	}
	l.kms("UndeleteSecret", secret)
	got := fmt.Sprint(l.kms("GetSecretValue", secret)["Value"], l.kms("ListGrants", kmsMembers{"KeyId": key})["Grants"])
	if policy := l.kms("GetKeyPolicy", kmsMembers{"KeyId": key})["Policy"].(string); got != "cGxhaW4=[]" || !strings.Contains(policy, "Last") {
		t.Errorf("the secret and the grants are %s, the policy %s; want the value, no grants and the last policy", got, policy)
	}

	l.kms("RotateKeyOnDemand", kmsMembers{"KeyId": key})
	later := l.key()
	rotated, ofLater := l.encrypt(key), l.encrypt(later)
	l.Stop()
	for _, event := range []string{"BringBackKey", "BringBackSecret"} {
		page := testutil.Must(audit.Search(t.Context(), l.File.Audit.Dir, audit.Filter{EventName: event, AccountID: l.tenant.ID, Limit: 10}))(t)
		if len(page.Entries) != 1 || !strings.Contains(string(page.Entries[0].Line), operator.SocketOfNode) {
			t.Errorf("the tenant's audit log has %d records of %s, want one that names the operator", len(page.Entries), event)
		}
	}
	l.restoreKeeping(beforeDeletion, key, gone)
	l.start()
	l.decrypts(old, "DisabledException")
	l.kms("EnableKey", kmsMembers{"KeyId": key})
	l.decrypts(rotated, "InvalidCiphertextException")
	l.says("for decryption only", key)
	l.decrypts(rotated, "")
	l.onlyTwoOperators(later, file)
	l.kms("EnableKey", kmsMembers{"KeyId": later})
	l.decrypts(ofLater, "")

	l.says("Nothing was done", gone, "--dry-run")
	testutil.Must(l.Node.Members().RotateDomainKey(t.Context(), membership.RotationRequest{DestroyOld: true}))(t)
	nodetest.Wait(t, "the rotation ends", func() bool { return !l.Node.Cluster().State().DomainRotation().Active() })
	l.says("--destroy-old", gone, "--dry-run")
	l.says("--destroy-old", gone, "--dry-run", "--from", file)
	l.decrypts(oldOfGone, "AccessDeniedException")
	for _, in := range []kmsMembers{old, rotated, ofLater} {
		l.decrypts(in, "")
	}
}

// restoreKeeping restores to a time before two keys were deleted, of which one was brought back.
func (l *lossLab) restoreKeeping(until, kept, gone string) {
	t := l.T
	conf := filepath.Join(t.TempDir(), "node.hcl")
	writeNodeConfig(t, conf, l.File)
	out, err := l.Trent("", "", "operator", "snapshot", "restore", l.File.Backup.Target, "--config", conf, "--replace",
		"--until", until, "--audit-log", l.File.Audit.Dir, "--format", "json")
	var report restore.Report
	if err := errors.Join(err, json.Unmarshal([]byte(out), &report)); err != nil {
		t.Fatal(err, out)
	}
	if left := fmt.Sprint(report.NotRevived); strings.Contains(left, kept) || strings.Contains(fmt.Sprint(report.LostMaterial), "BringBackKey") {
		t.Errorf("the restore leaves out %s and loses %v; want key %s in neither list, unlike %s", left, report.LostMaterial, kept, gone)
	}
	back := report.BroughtBack
	if len(back) != 1 || !strings.Contains(back[0], kept) || !strings.HasSuffix(back[0], "once it is enabled: 1") {
		t.Errorf("the restore lists %q as brought back, want key %s with its secret", back, kept)
	}
	if !strings.Contains(fmt.Sprint(report.NotRevived), gone) {
		t.Errorf("the restore leaves out %v, want key %s", report.NotRevived, gone)
	}
}

// onlyTwoOperators brings back a key under the two-person rule, after those who may not have tried.
func (l *lossLab) onlyTwoOperators(key, file string) {
	t := l.T
	_, err := l.Trent(l.ID, l.Secret, "operator", "backup", "bring-back", key, "--dry-run")
	if !strings.Contains(fmt.Sprint(err), "no policy can allow") {
		t.Errorf("bring-back by the first account's root user = %v, want a refusal", err)
	}
	ann, bob := twoPersons(t, l.Served)
	id := waitingID(t, testutil.ErrOf(ann("backup", "bring-back", key)))
	remote := operator.BringBackRequest{Key: key, Source: operator.BackupSource{Path: file}, DryRun: true}
	if err := operator.BringBack.Do(t.Context(), new(admin.Flags), remote); !strings.Contains(fmt.Sprint(err), "only the admin socket") {
		t.Errorf("BringBack of a path by a named operator = %v, want a refusal", err)
	}
	if l.Node.Cluster().State().Key(l.tenant.ID, key) != nil {
		t.Error("the key is back before the second operator has confirmed")
	}
	testutil.Must(bob("confirmations", "confirm", id))(t)
	id = waitingID(t, testutil.ErrOf(l.socket(key, "--from", l.File.Backup.Target)))
	testutil.Must(bob("confirmations", "confirm", id))(t)
}

func TestBringBackWaitsForUpgrade(t *testing.T) {
	t.Parallel()
	f := nodetest.Config(t)
	n := nodetest.Serve(t, f).Node
	older := &fsm.PutNode{Node: fsm.Node{ID: n.Cluster().Identity().NodeID, Address: "host:1", FeatureLevel: fsm.LevelBringBack - 1}}
	if err := errors.Join(n.Service().ProposeSetup(t.Context(), older), n.ServeAdmin()); err != nil {
		t.Fatal(err)
	}
	in := operator.BringBackRequest{Key: "1234abcd-12ab-34cd-56ef-1234567890ab"}
	if err := operator.BringBack.Do(t.Context(), &admin.Flags{Socket: f.AdminSocket}, in); !strings.Contains(fmt.Sprint(err), "upgrade them first") {
		t.Errorf("BringBack at level 14 = %v, want a refusal until the nodes are upgraded", err)
	}
}
