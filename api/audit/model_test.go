package audit

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"
)

// modelRecords are records whose fields take few values, so that filters find some of them, and awkward ones.
func modelRecords(rnd *rand.Rand, n int) []Record {
	one := func(of ...string) string { return of[rnd.IntN(len(of))] }
	keys := []string{testKeyARN, "arn:aws:kms:us-west-2:2:key/other", "arn:aws:kms:us-west-2:2:alias/pay/roll", `arn:aws:kms:us-west-2:2:key/q"`, ""}
	list := make([]Record, n)
	for i := range list {
		role := &SessionContext{CreationDate: testTime, Issuer: &SessionIssuer{Type: "Role", ARN: "arn:aws:iam::2:role/R"}}
		who := []UserIdentity{
			{Type: TypeIAMUser, PrincipalID: "AIDA", ARN: "arn:aws:iam::111122223333:user/Alice", AccessKeyID: "AKIA1", UserName: "Alice"},
			{Type: TypeIAMUser, PrincipalID: "AIDB", ARN: "arn:aws:iam::2:user/Alice", AccessKeyID: "AKIA2", UserName: "Alice"},
			{Type: TypeRoot, PrincipalID: "2", ARN: "arn:aws:iam::2:root"},
			{Type: TypeAssumedRole, PrincipalID: "AROA:Bob", ARN: "arn:aws:sts::2:assumed-role/R/Bob", AccessKeyID: "ASIA", Session: role},
			{Type: TypeAssumedRole, PrincipalID: "AROA:Eve", ARN: "arn:aws:sts::2:assumed-role/R/Eve", AccessKeyID: "ASIA", Session: role},
			{Type: TypeAWSAccount, PrincipalID: "AROA:Bob"}, InternalIdentity("2"),
		}[rnd.IntN(7)]
		r := Record{
			UserIdentity: who, EventTime: testTime.Add(time.Duration(i/2+rnd.IntN(4)) * time.Second), EventID: fmt.Sprintf("event-%06d", i),
			EventName: one("Decrypt", "Decrypt", "CreateKey", `a"ü<b>`, `\back`), EventSource: one("", "", "trent"), ErrorCode: one("", "", "AccessDenied"),
			ReadOnly: rnd.IntN(2) == 0, RecipientAccountID: one("111122223333", "2"), UserAgent: strings.Repeat("x", 500),
		}
		for range rnd.IntN(3) {
			r.Resources = append(r.Resources, Resource{AccountID: "2", Type: one("", "", "AWS::KMS::Alias"), ARN: one(keys...)})
		}
		if rnd.IntN(6) == 0 {
			r.ResponseElements = AppendString([]byte(`{"x":[1,{"keyId":"no"}],"keyId":`), one(keys...))
			r.ResponseElements = append(r.ResponseElements, '}')
		}
		if rnd.IntN(6) == 0 {
			r.ServiceEventDetails = AppendString([]byte(`{"keyId":`), one("other", keys[0]))
			r.ServiceEventDetails = append(r.ServiceEventDetails, '}')
		}
		list[i] = r
	}
	return list
}

// selectedBy is a filter's definition, for the record instead of its JSON.
func selectedBy(f *Filter, r *Record) bool {
	u := &r.UserIdentity
	issuer, user := "", u.UserName
	if u.Session != nil {
		issuer = u.Session.Issuer.ARN
	}
	switch u.Type {
	case TypeRoot:
		user = "root"
	case TypeAssumedRole:
		user = u.ARN[strings.LastIndex(u.ARN, "/")+1:]
	}
	in := func(want string, have ...string) bool { return want == "" || slices.Contains(have, want) }
	id := func(arn string) string {
		if i := strings.Index(arn, ":key/"); i >= 0 {
			return arn[i+5:]
		}
		return arn
	}
	key, resource := f.Key == "", f.ResourceName == "" && f.ResourceType == ""
	for _, x := range r.Resources {
		key = key || in(f.Key, x.ARN, id(x.ARN))
		resource = resource || in(f.ResourceName, x.ARN, x.ARN[strings.LastIndexAny(x.ARN, "/:")+1:]) && in(f.ResourceType, or(x.Type, ResourceTypeKey))
	}
	for _, part := range []string{string(r.ResponseElements), string(r.ServiceEventDetails)} {
		for _, x := range []string{testKeyARN, "arn:aws:kms:us-west-2:2:key/other", "arn:aws:kms:us-west-2:2:alias/pay/roll", `arn:aws:kms:us-west-2:2:key/q"`, "other"} {
			key = key || strings.HasSuffix(part, `"keyId":`+string(AppendString(nil, x))+"}") && in(f.Key, x, id(x))
		}
	}
	return in(f.EventID, r.EventID) && in(f.EventName, r.EventName) && in(f.EventSource, or(r.EventSource, EventSourceKMS)) &&
		in(f.AccountID, r.RecipientAccountID) && in(f.ErrorCode, r.ErrorCode) && in(f.AccessKeyID, u.AccessKeyID) &&
		in(f.Principal, u.ARN, u.PrincipalID, issuer) && in(f.UserName, user) && (f.ReadOnly == nil || *f.ReadOnly == r.ReadOnly) &&
		!r.EventTime.Before(f.From) && (f.To.IsZero() || r.EventTime.Before(f.To)) && key && resource
}

// modelFilter takes some of its values from a record.
func modelFilter(rnd *rand.Rand, r *Record) (f Filter) {
	set := func(to *string, value string) {
		if rnd.IntN(5) == 0 {
			*to = value
		}
	}
	set(&f.EventID, r.EventID)
	set(&f.EventName, r.EventName)
	set(&f.EventSource, or(r.EventSource, EventSourceKMS))
	set(&f.AccountID, r.RecipientAccountID)
	set(&f.ErrorCode, r.ErrorCode)
	set(&f.AccessKeyID, r.UserIdentity.AccessKeyID)
	set(&f.Principal, r.UserIdentity.PrincipalID)
	set(&f.UserName, []string{"Alice", "root", "Bob", "nobody"}[rnd.IntN(4)])
	if len(r.Resources) > 0 {
		arn := r.Resources[0].ARN
		set(&f.Key, arn)
		set(&f.Key, keyID(arn))
		set(&f.ResourceName, arn)
		set(&f.ResourceName, arn[strings.LastIndexAny(arn, "/:")+1:])
		set(&f.ResourceType, or(r.Resources[0].Type, ResourceTypeKey))
	}
	if rnd.IntN(7) == 0 {
		f.ReadOnly = &r.ReadOnly
	}
	if rnd.IntN(4) == 0 {
		f.From = r.EventTime.Add(-time.Duration(rnd.IntN(20)) * time.Second)
	}
	if rnd.IntN(4) == 0 {
		f.To = r.EventTime.Add(time.Duration(rnd.IntN(20)) * time.Second)
	}
	return f
}

// Whatever is asked for is found as its definition says, with indexes and without, compressed or not, in pages of any size and budget.
func TestReadingAgreesWithTheRecords(t *testing.T) {
	if testing.Short() {
		t.Skip("takes minutes under the race detector and has no concurrency of its own; make test runs it")
	}
	rnd := rand.New(rand.NewPCG(7, 7))
	records := modelRecords(rnd, 320)
	r := newRig(t, func(c *Config) { c.SegmentSize, c.Reserve = 128<<10, 64<<10 })
	committed := make([]bool, len(records))
	for i := range records {
		if committed[i] = rnd.IntN(4) == 0; committed[i] {
			r.commit(uint64(i+1), records[i].AppendJSON(nil))
		} else {
			r.append(records[i].AppendJSON(nil))
		}
	}
	r.rotate()
	r.indexed()
	r.close()
	plain, _ := r.copyOf(nil)
	for _, path := range plain.files(indexSuffix) {
		if err := os.Remove(path); err != nil {
			t.Fatal(err)
		}
	}
	packed, _ := r.copyOf(nil)
	for _, path := range packed.segments() {
		packSegment(t, path)
	}
	for range 24 {
		f := modelFilter(rnd, &records[rnd.IntN(len(records))])
		var want []int
		for i := range records {
			if selectedBy(&f, &records[i]) {
				want = append(want, i)
			}
		}
		f.Limit = 1 + rnd.IntN(100)
		if rnd.IntN(2) == 0 {
			f.Budget = 1 + rnd.Int64N(4<<20)
		}
		budget := 1 + rnd.Int64N(200<<10)
		uses := modelUses(&f, records, committed)
		after := []string{"indexed", "plain", "packed"}[rnd.IntN(3)]
		for name, dir := range map[string]string{"indexed": r.dir, "plain": plain.dir, "packed": packed.dir} {
			var got []int
			for g := f; g.Cursor != CursorEnd; {
				p, err := Search(t.Context(), dir, g)
				if err != nil || len(p.Entries) > g.Limit {
					t.Fatal(len(p.Entries), err)
				}
				got = append(got, found(p.Entries)...)
				g.Cursor = cmp.Or(p.Next, CursorEnd)
			}
			slices.Reverse(got)
			if !slices.Equal(got, want) {
				t.Fatalf("%s, %+v: found %v, want %v", name, f, got, want)
			}
			got = nil
			for at, more := (Position{}), true; more && name == after; {
				var page []Entry
				var err error
				if page, at, more, err = After(t.Context(), dir, at, f, budget); err != nil {
					t.Fatal(err)
				}
				got = append(got, found(page)...)
			}
			if name == after && !slices.Equal(got, want) {
				t.Fatalf("%s, %+v: After found %v, want %v", name, f, got, want)
			}
			if f.Key == "" {
				continue
			}
			list, err := Uses(t.Context(), dir, f.Key, f.From, f.To)
			if err != nil {
				t.Fatal(err)
			}
			if got := sortedUses(list); !slices.Equal(got, uses) {
				t.Fatalf("%s, uses of %s from %v to %v are\n%v\nwant\n%v", name, f.Key, f.From, f.To, strings.Join(got, "\n"), strings.Join(uses, "\n"))
			}
		}
	}
}

// modelUses counts the uses of the filter's key within its time.
func modelUses(f *Filter, records []Record, committed []bool) []string {
	all := map[useKey]*Use{}
	for i, r := range records {
		if !selectedBy(&Filter{From: f.From, To: f.To}, &r) {
			continue
		}
		who := cmp.Or(r.UserIdentity.ARN, r.UserIdentity.PrincipalID, InternalCaller)
		if s := r.UserIdentity.Session; s != nil {
			who = s.Issuer.ARN
		}
		account := ""
		if parts := strings.Split(r.UserIdentity.ARN, ":"); len(parts) > 5 {
			account = parts[4]
		}
		for _, x := range r.Resources {
			_, id, isKey := strings.Cut(x.ARN, ":key/")
			if !isKey || x.ARN != f.Key && id != f.Key || strings.Split(x.ARN, ":")[4] != r.RecipientAccountID {
				continue
			}
			k := useKey{x.ARN, who, account, r.EventName, committed[i]}
			u := all[k]
			if u == nil {
				u = &Use{x.ARN, who, account, r.EventName, committed[i], 0, 0, r.EventTime, r.EventTime}
				all[k] = u
			}
			u.Count++
			if r.ErrorCode != "" {
				u.Failed++
			}
			if r.EventTime.Before(u.First) {
				u.First = r.EventTime
			}
			if r.EventTime.After(u.Last) {
				u.Last = r.EventTime
			}
		}
	}
	var list []Use
	for _, u := range all {
		list = append(list, *u)
	}
	return sortedUses(list)
}

func sortedUses(list []Use) (texts []string) {
	for _, u := range list {
		texts = append(texts, fmt.Sprintf("%+v", u))
	}
	slices.Sort(texts)
	return texts
}

// What cannot be read is an error of every reader, never an end or a shorter answer.
func TestReadersReportDamage(t *testing.T) {
	r := newRig(t, nil)
	for i := range 40 {
		r.append(numbered(i))
	}
	r.close()
	path := r.segments()[0]
	packSegment(t, path)
	name := filepath.Base(path) + packedSuffix
	good := r.readAll(path + packedSuffix)
	for damage, change := range map[string]func(b []byte) []byte{
		"start":  func(b []byte) []byte { b[0] ^= 1; return b },
		"member": func(b []byte) []byte { b[12] ^= 1; return b },
		"text":   func(b []byte) []byte { b[len(b)/2] ^= 1; return b },
		"sum":    func(b []byte) []byte { b[len(b)-len(packEnd)-8] ^= 1; return b },
		"cut":    func(b []byte) []byte { return b[:len(b)/2] },
		"short":  func(b []byte) []byte { return b[:packHeader-1] },
	} {
		dir := t.TempDir()
		if err := os.WriteFile(filepath.Join(dir, name), change(slices.Clone(good)), 0o640); err != nil {
			t.Fatal(err)
		}
		for reader, read := range dirReaders {
			if err := read(t.Context(), dir, 39); err == nil || !strings.Contains(err.Error(), name) {
				t.Errorf("%s of a segment with a damaged %s: %v", reader, damage, err)
			}
		}
	}
}
