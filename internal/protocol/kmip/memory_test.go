package kmip_test

import (
	"crypto/tls"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"

	"golang.org/x/sync/errgroup"

	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/internal/protocol/kmip"
	"github.com/trentkms/trent/internal/testing/memorytest"
	"github.com/trentkms/trent/internal/testing/testutil"
)

const (
	newAES = "ObjectType=e2 TemplateAttribute{@Cryptographic+Algorithm=e3 @Cryptographic+Length=256 " +
		"@Cryptographic+Usage+Mask=28 @Activation+Date=d-1}"
	newRSA = "CommonTemplateAttribute{@Cryptographic+Algorithm=e4 @Cryptographic+Length=2048}"
	cbc    = " CryptographicParameters{BlockCipherMode=e1 PaddingMethod=e1} IVCounterNonce=z16"
)

// largest has the payload that gets the largest answer of each row. $1 is a key, $2 has the longest
// value and the most attributes. CreateKeyPair is refused: its answer is small, and the queue
// bounds its garbage.
var largest = map[string]string{
	"Create": newAES, "CreateKeyPair": "", "ReKey": "UID=$1",
	"Register": "ObjectType=e7 SecretData{SecretDataType=e1 KeyBlock{KeyFormatType=e2 KeyValue{KeyMaterial=z65536}}}",
	"Locate":   "", "Get": "UID=$2", "GetAttributes": "UID=$2", "GetAttributeList": "UID=$2",
	"AddAttribute": "UID=$2 @x-b=1", "ModifyAttribute": "UID=$2 @x-b=2", "DeleteAttribute": "UID=$2 AttributeName='x-c",
	"Activate": "UID=$2", "Revoke": "UID=$2 RevocationReason{RevocationReasonCode=e1}", "Destroy": "UID=$1",
	"Query": "QueryFunction=e1 QueryFunction=e2 QueryFunction=e3", "DiscoverVersions": "",
	"Encrypt": "UID=$1 Data=z128000" + cbc, "Decrypt": "UID=$1 Data=z128000" + cbc,
	"Check": "UID=$2", "ObtainLease": "UID=$2",
}

// dense are payloads with as many of the lists of KMIP 1.4 as a message holds.
var dense = map[string]string{
	"attributes":            "UID=$2 " + strings.Repeat("@x-a=1 ", 3000),
	"a template":            "UID=$1 ObjectType=e2 TemplateAttribute{" + strings.Repeat("@x-a=1 ", 3000) + "}",
	"a common template":     "CommonTemplateAttribute{" + strings.Repeat("@x-a=1 ", 3000) + "}",
	"names of attributes":   "UID=$2 " + strings.Repeat("AttributeName='x-a ", 8000),
	"a structure of values": "UID=$2 @x-s{" + strings.Repeat("Unknown{} ", 16_000) + "}",
	"names of templates":    "UID=$1 ObjectType=e2 TemplateAttribute{" + strings.Repeat("Name{NameValue='t} ", 5000) + "}",
	"a wrapping": "UID=$2 KeyWrappingSpecification{WrappingMethod=e1 EncryptionKeyInformation{UID=$1} " +
		strings.Repeat("AttributeName='x-a ", 8000) + "}",
	"a new template": "ObjectType=e6 Template{" + strings.Repeat("@x-a=1 ", 3000) + "}",
	"functions":      strings.Repeat("QueryFunction=e1 ", 8000),
}

// fill stores secrets with the longest identifiers.
func (l *lab) fill(keyring string, n int) {
	var g errgroup.Group
	g.SetLimit(128)
	for first := 0; first < n; first += fsm.MaxSecretChanges {
		body := &fsm.PutSecrets{}
		for i := range fsm.MaxSecretChanges {
			body.Changes = append(body.Changes, fsm.SecretChange{Secret: fsm.Secret{
				Account: l.node.Config().Account, KeyID: keyring[len(keyring)-36:], ID: fmt.Sprintf("%0*d", fsm.MaxSecretID, first+i),
				Type: "SymmetricKey", State: fsm.SecretActive, CreatedAt: 1,
			}})
		}
		g.Go(func() error {
			res, err := l.node.Cluster().Propose(l.Context(), fsm.Command{Attempt: 1, Body: body})
			if err == nil && res.Code != fsm.OK {
				err = fmt.Errorf("PutSecrets: %+v", res)
			}
			return err
		})
	}
	l.must(g.Wait())
}

// cost measures a message, and returns the size of its answer too.
func (s *session) cost(request []byte) (cost memorytest.Cost, size int64) {
	cost = memorytest.Measure(s.node.Server().Pipeline().Reserved, func() {
		testutil.Must(s.conn.Write(request))(s)
		var header [8]byte
		testutil.Must(io.ReadFull(s.conn, header[:]))(s)
		size = testutil.Must(io.CopyN(io.Discard, s.conn, int64(binary.BigEndian.Uint32(header[4:]))))(s)
	})
	return cost, size
}

// TestMemory asks each row for its largest answer and sends it the densest inputs. What a request
// allocates, it must have reserved.
func TestMemory(t *testing.T) {
	testutil.OnlyComputes(t)
	l := newLab(t)
	c, _, dir := l.enrol("nas")
	s, nobody := l.connect(dir, 4), l.identity()
	s.want("Create "+newAES, created)
	var attributes strings.Builder
	for i := range 240 { // equal ones would be stored once
		fmt.Fprintf(&attributes, "@x-%d='%0200d ", i, i)
	}
	s.want("Register "+largest["Register"]+" TemplateAttribute{"+attributes.String()+"}", "ok UID=$2")
	l.fill(c.Keyring, 4000)
	var rows []string
	for event := range kmip.Events() {
		rows = append(rows, event.Name)
	}
	slices.Sort(rows)
	rows = append(slices.DeleteFunc(rows, func(row string) bool { return row == "Destroy" }), "Destroy") // it ends an object
	encoded := map[string][]byte{}
	for kind, payload := range dense {
		encoded[kind] = s.encode("Get " + payload)
	}
	// The operation is the first enumeration of a message, after a header of the same length in all.
	at := strings.Index(string(encoded["functions"]), "\x42\x00\x5c\x05") + 11
	for _, row := range rows {
		payload, ok := largest[row]
		if !ok || operations[row] == 0 {
			t.Errorf("%s has no payload in largest, or no number in operations", row)
		}
		for kind, request := range encoded {
			request[at] = byte(operations[row]) //nolint:gosec // at most 0x20
			memorytest.Check(t, row+" with "+kind, func() memorytest.Cost {
				cost, _ := s.cost(request)
				return cost
			})
			if row == "Locate" { // a stranger's row is not looked at
				memorytest.CheckStranger(t, kind, len(request), func() memorytest.Cost {
					cost, _ := l.connect(nobody, 4).cost(request)
					return cost
				})
			}
		}
		request, large := s.encode(row+" "+payload), false
		memorytest.Check(t, row, func() memorytest.Cost {
			cost, size := s.cost(request)
			t.Logf("%-20s answer %7d %+v", row, size, cost)
			if size > 64<<10 && int64(cost.Reserved) < size || row == "Locate" && size < 2e6 {
				t.Errorf("%s answers %d bytes and reserves %d, want all of a large answer reserved", row, size, cost.Reserved)
			}
			large = size > memorytest.Large
			return cost
		})
		if large {
			l.node.Server().Pipeline().WithoutResponses(func() {
				memorytest.Check(t, row+" without memory", func() memorytest.Cost {
					cost, _ := s.cost(request)
					return cost
				})
				s.want(row+" "+payload, "GeneralFailure")
			})
		}
	}

	cfg := l.tls(nobody)
	cfg.Certificates = []tls.Certificate{memorytest.Certificate(t, "a", 60_000)}
	if conn, err := tls.Dial("tcp", l.kmip, cfg); err == nil {
		_, _ = conn.Write(s.encode("Query"))
		if n, _ := conn.Read(make([]byte, 1)); n > 0 {
			t.Error("a client whose certificate has 60,000 names gets an answer, want none")
		}
		_ = conn.Close()
	}
}

// halfClosing ends its side of the connection after one message.
type halfClosing struct{ *tls.Conn }

func (c halfClosing) Write(message []byte) (int, error) {
	n, err := c.Conn.Write(message)
	return n, errors.Join(err, c.CloseWrite())
}

// TestClientLeaves: the rest of a batch is not performed. A client that waits keeps its connection,
// and gets its answer also if it has ended its own side.
func TestClientLeaves(t *testing.T) {
	t.Parallel()
	l := newLab(t)
	_, _, dir := l.enrol("nas")
	s := l.connect(dir, 4)
	pairs := func(n int) string {
		return strings.Repeat("CreateKeyPair "+newRSA+" | ", n-1) + "CreateKeyPair " + newRSA
	}
	half := l.connect(dir, 4)
	half.conn = halfClosing{half.conn.(*tls.Conn)}
	for _, waiting := range []*session{s, half} {
		if got := waiting.ask(pairs(4)); strings.Count(got, "ok ") != 4 {
			t.Errorf("four CreateKeyPair on a %T = %s, want success", waiting.conn, got)
		}
	}
	testutil.Must(s.conn.Write(s.encode(pairs(64))))(t)
	l.must(s.conn.Close())
	l.logs("context canceled")
}
