package kmip_test

import (
	"bytes"
	"crypto/sha256"
	"encoding/xml"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	ovh "github.com/ovh/kmip-go"
	"github.com/ovh/kmip-go/ttlv"

	"github.com/trentkms/trent/internal/testing/testutil"
)

// mandatoryCase matches the file of a mandatory case, with the prefix of its profile.
var mandatoryCase = regexp.MustCompile(`^(SKLC|SKFF|OMOS|SASED|TL)[-_]M[-_]`)

// TestOASIS replays the files of OASIS that kmip-go has, in every version, and compares each field
// of each answer. It also checks how many cases the manual claims.
func TestOASIS(t *testing.T) {
	if os.Getenv("TRENT_CLIENTS") == "" {
		t.Skip("make clients runs it")
	}
	t.Parallel()
	list := exec.CommandContext(t.Context(), "go", "list", "-m", "-f", "{{.Dir}}", "github.com/ovh/kmip-go")
	module := strings.TrimSpace(string(testutil.Must(list.Output())(t)))
	l := newLab(t)
	passed, all := map[string]int{}, map[string]int{}
	for minor := range 5 {
		_, _, dir := l.enrol(fmt.Sprint("oasis", minor))
		s := l.connect(dir, minor)
		sent := map[string]map[string]bool{} // by profile
		folder := filepath.Join(module, "kmiptest", "testdata", fmt.Sprint("v1.", minor))
		for _, file := range testutil.Must(os.ReadDir(folder))(t) {
			profile := mandatoryCase.FindStringSubmatch(file.Name())
			if profile == nil {
				continue
			}
			text := testutil.Must(os.ReadFile(filepath.Join(folder, file.Name())))(t)
			if sent[profile[1]] == nil {
				sent[profile[1]] = map[string]bool{}
			}
			r := &replay{session: s, sent: sent[profile[1]], bound: map[string]string{}, began: time.Now()}
			err := r.run(text)
			tripleDES := bytes.Contains(text, []byte(`"DES3"`))
			switch {
			case tripleDES && (err == nil || !strings.Contains(err.Error(), "makes keys for AES")):
				t.Errorf("%s = %v, want 3DES refused", file.Name(), err)
			case !tripleDES && err != nil:
				t.Errorf("%s: %v", file.Name(), err)
			}
			t.Logf("%s passes: %t", file.Name(), err == nil)
			if minor == 4 {
				all[profile[1]]++
			}
			if minor == 4 && err == nil {
				passed[profile[1]]++
			}
		}
	}
	claims := regexp.MustCompile(`\| (\w+): (\d+ of \d+)`).FindAllStringSubmatch(manual(t), -1)
	for _, claim := range claims {
		if got := fmt.Sprint(passed[claim[1]], " of ", all[claim[1]]); got != claim[2] {
			t.Errorf("of the cases %s pass %s, and the manual says %s", claim[1], got, claim[2])
		}
	}
	if len(claims) != 5 {
		t.Errorf("the manual counts the cases of %d profiles, want 5", len(claims))
	}
}

func manual(t *testing.T) string {
	return string(testutil.Must(os.ReadFile("../../../docs/reference/kmip.md"))(t))
}

// element is an item in KMIP's XML encoding.
type element struct {
	XMLName xml.Name
	Type    string    `xml:"type,attr"`
	Value   string    `xml:"value,attr"`
	Members []element `xml:",any"`
}

// replay is one case.
type replay struct {
	*session
	began time.Time
	sent  map[string]bool   // the values in the requests of the profile's cases so far
	bound map[string]string // the identifiers by their variables
	id    string            // the last identifier in an answer
	named bool              // the request names attributes
}

func (r *replay) run(text []byte) error {
	var file element
	r.must(xml.Unmarshal(text, &file))
	for messages := range slices.Chunk(file.Members, 2) {
		r.named = false
		request := ttlv.MarshalTTLV(r.request(messages[0], ""))
		var got ttlv.Value
		r.must(ttlv.UnmarshalTTLV(r.exchange(request), &got))
		if err := r.compare(messages[1], got, "", ""); err != nil {
			return fmt.Errorf("%w in\n%s", err, ttlv.MarshalText(got))
		}
	}
	return nil
}

// attributeOf returns the name of the attribute that an element is, or else of the one around it.
func attributeOf(e element, around string) string {
	if e.XMLName.Local == "Attribute" {
		return e.Members[0].Value
	}
	return around
}

func (r *replay) request(e element, attribute string) ttlv.Value {
	item := ttlv.Value{Tag: tags()[e.XMLName.Local]}
	if e.Type != "" && e.Type != "Structure" {
		r.sent[e.Value] = true
		r.named = r.named || e.XMLName.Local == "AttributeName" && attribute == ""
		item.Value = r.leaf(e, attribute)
		return item
	}
	members := ttlv.Struct{}
	for _, member := range e.Members {
		members = append(members, r.request(member, attributeOf(e, attribute)))
	}
	item.Value = members
	return item
}

// leaf returns the value of an element that is no structure. kmip-go knows the names of numbers.
func (r *replay) leaf(e element, attribute string) any {
	switch {
	case e.Value == "$NOW":
		return r.began.Truncate(time.Second)
	case strings.HasPrefix(e.Value, "$"):
		return r.bound[e.Value]
	case e.Type == "TextString":
		return e.Value
	}
	name, mask := e.XMLName.Local, attribute == "Cryptographic Usage Mask"
	if name == "AttributeValue" && (e.Type == "Enumeration" || mask) {
		name = strings.ReplaceAll(attribute, " ", "")
	}
	text := fmt.Appendf(nil, `<%s type=%q value=%q/>`, name, e.Type, e.Value)
	if mask {
		var bits ovh.CryptographicUsageMask
		r.must(ttlv.UnmarshalXML(text, &bits))
		return int32(bits)
	}
	var item ttlv.Value
	r.must(ttlv.UnmarshalXML(text, &item))
	return item.Value
}

// compare allows only what must differ between servers: identifiers, times, texts for people, made
// keys with their digests and generator, the order of lists, and more entries in complete lists.
func (r *replay) compare(want element, got ttlv.Value, operation, attribute string) error {
	name := want.XMLName.Local
	members, structure := got.Value.(ttlv.Struct)
	switch {
	case got.Tag != tags()[name] || structure != (want.Type == "" || want.Type == "Structure"):
		return fmt.Errorf("got %s (%T), want %s", ttlv.TagString(got.Tag), got.Value, name)
	case !structure && !r.equal(want, got.Value, attribute):
		return fmt.Errorf("%s %s is %v, want %s", name, attribute, got.Value, want.Value)
	case !structure:
		return nil
	case name == "BatchItem":
		operation = want.Members[0].Value
	case name == "AttributeValue" && attribute == "Random Number Generator":
		want.Members = []element{{XMLName: xml.Name{Local: "RNGAlgorithm"}, Type: "Enumeration", Value: "Unspecified"}}
	}
	attribute = attributeOf(want, attribute)
	list := name == "ResponsePayload" && (operation == "Query" || strings.HasPrefix(operation, "GetAttribute"))
	members = slices.Clone(members)
	for _, wanted := range want.Members {
		at := 0
		if list {
			at = slices.IndexFunc(members, func(m ttlv.Value) bool { return r.compare(wanted, m, operation, attribute) == nil })
		}
		if at < 0 || len(members) == 0 {
			return fmt.Errorf("%s lacks %s %s%s", name, wanted.XMLName.Local, wanted.Value, attributeOf(wanted, ""))
		}
		if err := r.compare(wanted, members[at], operation, attribute); err != nil {
			return err
		}
		members = slices.Delete(members, at, at+1)
	}
	if len(members) > 0 && (!list || r.named) {
		return fmt.Errorf("%s also has %s", name, ttlv.TagString(members[0].Tag))
	}
	return nil
}

func (r *replay) equal(want element, got any, attribute string) bool {
	name := want.XMLName.Local
	switch got := got.(type) {
	case string:
		if strings.HasPrefix(want.Value, "$UNIQUE_IDENTIFIER") && r.bound[want.Value] == "" {
			r.bound[want.Value] = got
		}
		if name == "UniqueIdentifier" {
			r.id = got
		}
		if name == "ResultMessage" || name == "VendorIdentification" {
			return got != ""
		}
	case time.Time:
		if strings.HasPrefix(attribute, "x-") && want.Value != "$NOW" {
			given, _ := r.leaf(want, attribute).(time.Time)
			return got.Equal(given)
		}
		return want.Type == "DateTime" && time.Since(got).Abs() < time.Hour
	case []byte:
		if name == "DigestValue" {
			digest := sha256.Sum256(r.material(r.id))
			return bytes.Equal(got, digest[:])
		}
		if name == "KeyMaterial" && !r.sent[want.Value] {
			return 2*len(got) == len(want.Value) && bytes.Equal(got, r.material(r.id))
		}
	}
	return reflect.DeepEqual(got, r.leaf(want, attribute))
}

// material gets the bytes of a symmetric key.
func (s *session) material(id string) []byte {
	var item ttlv.Value
	s.must(ttlv.UnmarshalTTLV(s.exchange(s.encode("Get UID='"+id)), &item))
	for _, tag := range []int{
		ovh.TagBatchItem, ovh.TagResponsePayload, ovh.TagSymmetricKey, ovh.TagKeyBlock, ovh.TagKeyValue, ovh.TagKeyMaterial,
	} {
		members := item.Value.(ttlv.Struct)
		item = members[slices.IndexFunc(members, func(m ttlv.Value) bool { return m.Tag == tag })]
	}
	return item.Value.([]byte)
}
