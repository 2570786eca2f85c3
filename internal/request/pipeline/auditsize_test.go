package pipeline

import (
	"crypto/rand"
	"fmt"
	mathrand "math/rand/v2"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/trentkms/trent/api/audit"
)

// maxBytesPerCall is what docs/operations/audit.md promises for closed segments with zstd.
const maxBytesPerCall = 150

// BenchmarkAuditSize fills a segment of the default size with a fleet's records, at 10,000 calls a
// second, and reports what it takes on the disk with its index and head. Run it with -benchtime 1x.
func BenchmarkAuditSize(b *testing.B) {
	for _, size := range [][2]int{{1, 1}, {2000, 500}, {20_000, 5000}} {
		b.Run(fmt.Sprintf("%d keys, %d sessions", size[0], size[1]), func(b *testing.B) {
			for b.Loop() {
				measureSegment(b, newFleet(size[0], size[1]))
			}
		})
	}
}

func measureSegment(b *testing.B, next func(at time.Time) []byte) {
	dir := b.TempDir()
	log, err := audit.Open(audit.Config{Dir: dir, NodeID: NewID(), Zstd: true})
	if err != nil {
		b.Fatal(err)
	}
	defer func() { _ = log.Close(b.Context()) }()
	first := func(suffix string) []string {
		names, _ := filepath.Glob(filepath.Join(dir, "audit-000000000001-*"+suffix)) // the pattern is valid
		return names
	}
	for at := time.Now(); log.Status().Segment == 1; at = at.Add(100 * time.Microsecond) {
		if err := log.Append(b.Context(), next(at)); err != nil {
			b.Fatal(err)
		}
	}
	calls := float64(log.Status().LastSeq - 1)
	if _, err := log.Rotate(b.Context()); err != nil { // a segment that waits ends the rests
		b.Fatal(err)
	}
	for len(first(".jsonl")) > 0 {
		time.Sleep(50 * time.Millisecond)
	}
	total := 0.0
	for _, suffix := range []string{".zst", ".index", ".head"} {
		info, err := os.Stat(first(suffix)[0])
		if err != nil {
			b.Fatal(err)
		}
		total += float64(info.Size()) / calls
		b.ReportMetric(float64(info.Size())/calls, "B"+suffix+"/call")
	}
	b.ReportMetric(64<<20/calls, "B.jsonl/call")
	if b.ReportMetric(total, "B/call"); total > maxBytesPerCall {
		b.Errorf("a closed segment takes %.1f bytes a call, want at most %d", total, maxBytesPerCall)
	}
}

// newFleet returns a source of records: sessions of 100 roles, each on an address of its own, use keys
// that are drawn uniformly. 60 % are Decrypt, 30 % GenerateDataKey and 10 % Encrypt.
func newFleet(keys, sessions int) func(time.Time) []byte {
	const account = "111122223333"
	var roles, arns, materials []string
	for range 100 {
		roles = append(roles, "AROA"+rand.Text()[:17])
	}
	for range keys {
		var id [32]byte
		_, _ = rand.Read(id[:]) // never fails
		arns, materials = append(arns, "arn:aws:kms:us-east-1:"+account+":key/"+NewID()), append(materials, fmt.Sprintf("%x", id))
	}
	var callers []audit.UserIdentity
	for i := range sessions {
		role, name := fmt.Sprint("role-", i%100), fmt.Sprint("session-", i)
		callers = append(callers, audit.UserIdentity{
			Type: audit.TypeAssumedRole, PrincipalID: roles[i%100] + ":" + name, ARN: "arn:aws:sts::" + account + ":assumed-role/" + role + "/" + name,
			AccountID: account, AccessKeyID: "ASIA" + rand.Text()[:16],
			Session: &audit.SessionContext{CreationDate: time.Now().Add(time.Duration(i) * 2 * time.Millisecond), Issuer: &audit.SessionIssuer{
				Type: "Role", PrincipalID: roles[i%100], ARN: "arn:aws:iam::" + account + ":role/" + role, AccountID: account, UserName: role,
			}},
		})
	}
	return func(at time.Time) []byte {
		key, caller := mathrand.IntN(keys), mathrand.IntN(sessions)
		context := fmt.Sprintf(`"encryptionContext":{"purpose":"orders","tenant":"tenant-%d"}`, key)
		name, parameters := "Decrypt", `{"encryptionAlgorithm":"SYMMETRIC_DEFAULT",`+context+`}`
		if n := mathrand.IntN(10); n == 0 {
			name, parameters = "Encrypt", fmt.Sprintf(`{"keyId":"alias/key-%d",%s,"encryptionAlgorithm":"SYMMETRIC_DEFAULT"}`, key, context)
		} else if n <= 3 {
			name, parameters = "GenerateDataKey", fmt.Sprintf(`{"keyId":"alias/key-%d",%s,"keySpec":"AES_256"}`, key, context)
		}
		r := audit.Record{
			UserIdentity: callers[caller], EventTime: at, EventName: name, AWSRegion: "us-east-1", SourceIPAddress: fmt.Sprintf("10.0.%d.%d", caller/250, caller%250),
			UserAgent:         "aws-sdk-go-v2/1.49.1 ua/2.1 os/linux lang/go#1.26.4 md/GOOS#linux md/GOARCH#amd64 api/kms#1.64.1 m/E,e",
			RequestParameters: []byte(parameters), AdditionalEventData: []byte(`{"keyMaterialId":"` + materials[key] + `"}`), ReadOnly: true,
			Resources: []audit.Resource{{AccountID: account, ARN: arns[key]}}, RecipientAccountID: account,
			TLSDetails: &audit.TLSDetails{TLSVersion: "TLSv1.3", CipherSuite: "TLS_AES_128_GCM_SHA256", ClientProvidedHostHeader: "kms.example.com", KeyExchange: "X25519MLKEM768"},
		}
		r.RequestID, r.EventID = newIDs(at)
		return r.AppendJSON(nil)
	}
}
