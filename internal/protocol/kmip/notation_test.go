package kmip_test

import (
	"crypto/tls"
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"io"
	"net"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	ovh "github.com/ovh/kmip-go"
	_ "github.com/ovh/kmip-go/payloads" // registers them
	"github.com/ovh/kmip-go/ttlv"

	"github.com/trentkms/trent/internal/testing/testutil"
)

// session speaks the notation of testdata/clients.txt on one connection. kmip-go encodes and decodes.
type session struct {
	*lab
	conn   net.Conn
	minor  int
	header string   // further members of the header
	change []string // pairs of a text in the message and its replacement
	ids    []string // $1, $2, …
	random [][]byte // #1, #2, …
	sent   string
}

func (l *lab) connect(dir string, minor int) *session {
	l.Helper()
	conn := testutil.Must(tls.Dial("tcp", l.kmip, l.tls(dir)))(l)
	l.Cleanup(func() { _ = conn.Close() })
	return &session{lab: l, conn: conn, minor: minor}
}

var (
	tags = sync.OnceValue(func() map[string]int {
		all := map[string]int{"Unknown": 0x540001}
		for tag := 0x420001; tag <= 0x420124; tag++ {
			all[ttlv.TagString(tag)] = tag
		}
		return all
	})
	token = regexp.MustCompile(`[^\s{}]+\{?|\}`)
)

func (s *session) value(text string) any {
	n, _ := strconv.Atoi(text[1:])
	switch text[0] {
	case '\'':
		return strings.ReplaceAll(text[1:], "+", " ")
	case '$':
		return s.ids[n-1]
	case '#':
		return s.random[n-1]
	case 'e':
		return ttlv.Enum(testutil.Must(strconv.ParseUint(text[1:], 0, 32))(s))
	case 'x':
		return testutil.Must(hex.DecodeString(text[1:]))(s)
	case 'z':
		return make([]byte, n)
	case 'd':
		return time.Now().AddDate(0, 0, n)
	case 'i':
		return time.Duration(n) * time.Second
	case 't', 'f':
		return text == "true"
	}
	return int32(testutil.Must(strconv.ParseInt(text, 10, 32))(s))
}

// members reads items up to the end of their structure.
func (s *session) members(words *[]string) (all ttlv.Struct) {
	all = ttlv.Struct{}
	for len(*words) > 0 {
		word := (*words)[0]
		if *words = (*words)[1:]; word == "}" {
			break
		}
		var value any
		name, text, simple := strings.Cut(strings.TrimSuffix(word, "{"), "=")
		if simple {
			value = s.value(text)
		} else {
			value = s.members(words)
		}
		if name[0] == '@' {
			if name == "@Name" && simple {
				value = ttlv.Struct{{Tag: ovh.TagNameValue, Value: value}, {Tag: ovh.TagNameType, Value: ttlv.Enum(1)}}
			}
			name, value = "Attribute", ttlv.Struct{
				{Tag: ovh.TagAttributeName, Value: strings.ReplaceAll(name[1:], "+", " ")}, {Tag: ovh.TagAttributeValue, Value: value},
			}
		}
		tag := tags()[strings.Replace(name, "UID", "UniqueIdentifier", 1)]
		if tag == 0 {
			s.Fatalf("there is no tag %s", name)
		}
		all = append(all, ttlv.Value{Tag: tag, Value: value})
	}
	return all
}

var operations = map[string]int{
	"Create": 1, "CreateKeyPair": 2, "Register": 3, "ReKey": 4, "Locate": 8, "Get": 0xA, "GetAttributes": 0xB, "GetAttributeList": 0xC,
	"AddAttribute": 0xD, "ModifyAttribute": 0xE, "DeleteAttribute": 0xF, "Activate": 0x12, "Revoke": 0x13, "Destroy": 0x14, "Archive": 0x15,
	"Query": 0x18, "DiscoverVersions": 0x1E, "Encrypt": 0x1F, "Decrypt": 0x20, "Check": 9, "ObtainLease": 0x10,
}

// encode makes a message of operations with their payloads, between which stands " | ".
func (s *session) encode(line string) []byte {
	items := strings.Split(line, " | ")
	text := fmt.Sprintf("RequestMessage{ RequestHeader{ ProtocolVersion{ ProtocolVersionMajor=1 ProtocolVersionMinor=%d } %s BatchCount=%d }",
		s.minor, s.header, len(items))
	for i, item := range items {
		name, payload, _ := strings.Cut(item, " ")
		text += fmt.Sprintf(" BatchItem{ Operation=e%d UniqueBatchItemID=x%02x RequestPayload{ %s } }", operations[name], i, payload)
	}
	s.sent += line
	words := token.FindAllString(strings.NewReplacer(s.change...).Replace(text)+" }", -1)
	return ttlv.MarshalTTLV(s.members(&words)[0])
}

func (s *session) exchange(request []byte) []byte {
	s.Helper()
	s.must(s.conn.SetDeadline(time.Now().Add(2 * time.Minute)))
	testutil.Must(s.conn.Write(request))(s)
	response := make([]byte, 8)
	testutil.Must(io.ReadFull(s.conn, response))(s)
	response = append(response, make([]byte, binary.BigEndian.Uint32(response[4:]))...)
	testutil.Must(io.ReadFull(s.conn, response[8:]))(s)
	return response
}

// ask returns the payload or the Result Reason of each item, and checks what is around them.
func (s *session) ask(line string) string {
	s.Helper()
	response := s.exchange(s.encode(line))
	var typed ovh.ResponseMessage
	var plain ttlv.Value
	s.must(ttlv.UnmarshalTTLV(response, &plain))
	if err := ttlv.UnmarshalTTLV(response, &typed); err != nil {
		s.Fatalf("%s: kmip-go cannot read the answer: %v\n%s", line, err, ttlv.MarshalText(plain))
	}
	if h := typed.Header; int(h.ProtocolVersion.ProtocolVersionMinor) != min(s.minor, 4) || int(h.BatchCount) != len(typed.BatchItem) {
		s.Errorf("%s: the header is %+v, want version 1.%d and the count %d", line, h, s.minor, len(typed.BatchItem))
	}
	var answers []string
	for i, item := range typed.BatchItem {
		if item.Operation != 0 && !slices.Equal(item.UniqueBatchItemID, []byte{byte(i)}) {
			s.Errorf("%s: item %d has the Unique Batch Item ID %x", line, i, item.UniqueBatchItemID)
		}
		members := plain.Value.(ttlv.Struct)[i+1].Value.(ttlv.Struct)
		if item.ResultStatus != ovh.ResultStatusSuccess {
			causes, _ := members[len(members)-1].Value.(ttlv.Struct) // a Check has them
			answers = append(answers, strings.TrimSpace(ttlv.EnumStr(item.ResultReason)+" "+s.show(causes)))
		} else {
			answers = append(answers, strings.TrimSpace("ok "+s.show(members[len(members)-1].Value.(ttlv.Struct))))
		}
	}
	return strings.Join(answers, " | ")
}

func (s *session) want(line, want string) {
	s.Helper()
	if got := s.ask(line); got != want {
		s.Errorf("%.200s\ngot  %s\nwant %s", line, got, want)
	}
}

func (s *session) show(members ttlv.Struct) string {
	var words []string
	for _, m := range members {
		name := strings.Replace(ttlv.TagString(m.Tag), "UniqueIdentifier", "UID", 1)
		if parts, _ := m.Value.(ttlv.Struct); m.Tag == ovh.TagAttribute && len(parts) == 2 {
			name, m = "@"+strings.ReplaceAll(parts[0].Value.(string), " ", "+"), parts[1]
		}
		switch v := m.Value.(type) {
		case ttlv.Struct:
			name += "{" + s.show(v) + "}"
		case ttlv.Enum:
			name += fmt.Sprintf("=e%d", uint32(v))
		case time.Time:
			name += fmt.Sprintf("=d%d", time.Until(v).Round(24*time.Hour)/(24*time.Hour))
		case string:
			name += "=" + s.showText(v)
		case []byte:
			name += "=" + s.showBytes(v)
		default:
			name += fmt.Sprint("=", v)
		}
		words = append(words, name)
	}
	return strings.Join(words, " ")
}

func (s *session) showText(v string) string {
	if len(v) != 36 {
		return "'" + strings.ReplaceAll(v, " ", "+")
	}
	if !slices.Contains(s.ids, v) {
		s.ids = append(s.ids, v)
	}
	return fmt.Sprint("$", slices.Index(s.ids, v)+1)
}

func (s *session) showBytes(v []byte) string {
	same := func(b []byte) bool { return slices.Equal(b, v) }
	switch {
	case same(make([]byte, len(v))):
		return fmt.Sprint("z", len(v))
	case strings.Contains(s.sent, hex.EncodeToString(v)):
		return "x" + hex.EncodeToString(v)
	case !slices.ContainsFunc(s.random, same):
		s.random = append(s.random, v)
	}
	if len(v) > 200 { // the length of a key in DER varies
		return fmt.Sprint("#", slices.IndexFunc(s.random, same)+1)
	}
	return fmt.Sprintf("#%d(%d)", slices.IndexFunc(s.random, same)+1, len(v))
}
