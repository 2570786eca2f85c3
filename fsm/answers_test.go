package fsm

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"flag"
	"fmt"
	"iter"
	"maps"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/trentkms/trent/internal/testing/testutil"
)

var writeAnswers = flag.Bool("write-answers", false, "write testdata/answers.txt anew")

// askEvery is how many entries of a history lie between two states that are asked.
const askEvery = 40

// TestAnswers: what the states of the histories answered to each question that State has a method for, they answer today. Unlike the histories,
// answers may change on purpose: then write the file anew (-write-answers), and look at the methods that differ.
func TestAnswers(t *testing.T) {
	testutil.OnlyComputes(t)
	files, err := filepath.Glob(filepath.Join("testdata", "histories", "*.json.gz"))
	if err != nil {
		t.Fatal(err)
	}
	a := answers{sums: map[string]*bytes.Buffer{}}
	for _, file := range files {
		for _, region := range readHistory(t, file) {
			f, err := New(Options{Fatal: func(error) {}})
			if err != nil {
				t.Fatal(err)
			}
			for i, e := range region {
				if e.Type == snapshotEntry {
					_ = f.Restore(reader(e.Data))
				} else {
					f.Apply(&raft.Log{Index: e.Index, Type: e.Type, Data: e.Data})
				}
				a.told(f.State())
				if i%askEvery == askEvery-1 || i == len(region)-1 {
					a.ask(f.State())
				}
			}
		}
	}
	a.checkSigned(t)
	var now strings.Builder
	for _, method := range slices.Sorted(maps.Keys(a.sums)) {
		sum := sha256.Sum256(a.sums[method].Bytes())
		fmt.Fprintf(&now, "%s %s\n", method, hex.EncodeToString(sum[:8]))
	}
	name := filepath.Join("testdata", "answers.txt")
	if *writeAnswers {
		if err := os.WriteFile(name, []byte(now.String()), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	was, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	known := strings.Split(string(was), "\n")
	for line := range strings.Lines(now.String()) {
		if line = strings.TrimSpace(line); !slices.Contains(known, line) {
			t.Errorf("other answers than before: State.%s", line)
		}
	}
}

// answers collects the digests of what each method has answered.
type answers struct {
	sums map[string]*bytes.Buffer
	docs []*KeyDoc // what regions could have told each other
	// signed are documents with the statement that their region has to sign.
	signed []*KeyDoc
}

// told adds what a region says about its keys in each version.
func (a *answers) told(s *State) {
	const name = "ToSign, in each version"
	if a.sums[name] == nil {
		a.sums[name] = new(bytes.Buffer)
	}
	out := a.sums[name]
	for k := range s.SetChanges(0, KeyRef{}) {
		said, err := s.ToSign(k)
		record(out, reflect.ValueOf(&said).Elem())
		fmt.Fprintf(out, "%v;", err)
		if d := s.Doc(k); said != nil && len(a.signed) < 200 {
			d.Said = said
			a.signed = append(a.signed, d)
		}
	}
	sum := sha256.Sum256(out.Bytes())
	out.Reset()
	out.Write(sum[:])
}

// checkSigned requires a signature to cover everything in a document.
func (a *answers) checkSigned(t *testing.T) {
	covered := 0
	for _, d := range a.signed {
		if !d.Said.tells(d) {
			continue
		}
		covered++
		for what, change := range map[string]func(d *KeyDoc){
			"a member less":      func(d *KeyDoc) { d.Members = d.Members[1:] },
			"a member more":      func(d *KeyDoc) { d.Members = append(d.Members, Member{Region: "zz-west-1", Since: 1}) },
			"another member":     func(d *KeyDoc) { d.Members[0].Region += "x" },
			"another membership": func(d *KeyDoc) { d.Members[0].Since++ },
			"another key":        func(d *KeyDoc) { d.Members[0].Key = []byte{1} },
			"another primary":    func(d *KeyDoc) { d.Primary += "x" },
			"a later version":    func(d *KeyDoc) { d.Version.Index++ },
			"another usage":      func(d *KeyDoc) { d.Usage += "x" },
			"no material":        func(d *KeyDoc) { d.Materials = nil },
		} {
			changed := *d
			changed.Members = slices.Clone(d.Members)
			if change(&changed); d.Said.tells(&changed) {
				t.Errorf("a statement about a set covers a document with %s", what)
			}
		}
	}
	if covered < 20 {
		t.Errorf("the histories have %d documents to sign", covered)
	}
}

// suggestions are the arguments that a state itself suggests for its methods.
type suggestions struct {
	values map[reflect.Type][]reflect.Value
	names  [][]string // texts that belong together, such as an account and a key's id
	single []string
}

func suggest[T any](a *suggestions, v T) {
	t := reflect.TypeFor[T]()
	a.values[t] = append(a.values[t], reflect.ValueOf(v))
}

func (a *suggestions) name(texts ...string) {
	a.names = append(a.names, append(texts, "", "")[:3])
	a.single = append(a.single, texts...)
}

// one passes on the first of a sequence.
func one[T any](all iter.Seq[T], use func(T)) {
	for v := range all {
		use(v)
		return
	}
}

func suggestionsOf(s *State) *suggestions {
	a := &suggestions{values: map[reflect.Type][]reflect.Value{}}
	a.name("", "nobody")
	suggest(a, KeyRef{})
	for _, date := range []KeyDate{DateOfDeletion, DateOfRotation, DateOfExpiry} {
		suggest(a, date)
	}
	known := map[string]bool{}
	for account := range s.Accounts("") {
		a.name(account.ID)
		for k := range s.Keys(account.ID, "") {
			// Keys in the same situation answer alike.
			like := fmt.Sprint(k.Enabled, k.DeletionAt != 0, k.Current, len(k.Materials), k.Store != "")
			if k.Set == nil && known[like] {
				continue
			}
			known[like] = true
			suggest(a, k)
			suggest(a, KeyRef{k.Account, k.ID})
			a.name(k.Account, k.ID)
			a.name(k.Account, k.Store, k.External)
			if k.Set != nil && k.Set.Said != nil {
				suggest(a, k.Set.Said)
			}
			one(s.Secrets(KeyRef{k.Account, k.ID}, 0), func(secret *Secret) {
				suggest(a, secret)
				a.name(secret.ID, strings.Join(secret.Names[:min(1, len(secret.Names))], ""))
			})
			one(s.GrantsOf(KeyRef{k.Account, k.ID}, 0), func(g *Grant) {
				suggest(a, g)
				a.name(g.ID, g.Grantee.ARN, g.Grantee.UniqueID)
			})
		}
		one(s.Aliases(account.ID, ""), func(r *Alias) {
			a.name(r.Account, r.Name)
			a.name(r.Account, r.KeyID, r.Name)
		})
		for _, of := range []IdentityType{IdentityUser, IdentityRole} {
			one(s.Identities(account.ID, of, ""), func(r *Identity) { a.name(r.Account, r.Name, r.ID) })
		}
		one(s.ManagedPolicies(account.ID, ""), func(r *ManagedPolicy) { a.name(r.Account, r.Name, r.ID) })
		one(s.AccessKeys(account.ID, ""), func(r *AccessKey) { a.name(r.Account, r.Principal, r.ID) })
		one(s.OIDCProviders(account.ID), func(r *OIDCProvider) { a.name(r.Account, r.URL) })
		one(s.KeyStores(account.ID, ""), func(r *KeyStore) { a.name(r.Account, r.ID) })
	}
	for store := range s.ServedStores() {
		a.name(store.Name, store.Path)
		one(s.ServedKeys(store.Name), func(k *ServedKey) { a.name(store.Name, k.ID) })
	}
	for o := range s.OtherRegions() {
		suggest(a, o)
		a.name(o.Name, o.ClusterID)
	}
	for n := range s.Nodes() {
		a.name(n.ID)
	}
	for e := range s.ReplicaEnds() {
		suggest(a, e)
	}
	slices.Sort(a.single)
	a.single = slices.Compact(a.single)
	return a
}

// of returns what a parameter can be, without texts.
func (a *suggestions) of(t reflect.Type, now int64) []reflect.Value {
	zero := reflect.Zero(t)
	switch {
	case a.values[t] != nil:
		return a.values[t]
	case t.Kind() == reflect.Pointer:
		return nil
	case t.Kind() == reflect.Func:
		return []reflect.Value{reflect.MakeFunc(t, func([]reflect.Value) []reflect.Value {
			if t.Out(0).Kind() == reflect.Bool {
				return []reflect.Value{reflect.ValueOf(true)}
			}
			return []reflect.Value{reflect.Zero(t.Out(0))}
		})}
	case zero.CanInt() || zero.CanUint():
		return []reflect.Value{zero, reflect.ValueOf(1).Convert(t), reflect.ValueOf(now).Convert(t)}
	}
	return []reflect.Value{zero}
}

// ask calls each exported method of a state with all suggested arguments.
func (a *answers) ask(s *State) {
	args := suggestionsOf(s)
	for _, d := range a.docs { // what other regions had to say about the same keys
		if s.Key(d.Account, d.ID) != nil {
			suggest(args, d)
		}
	}
	for _, k := range args.values[reflect.TypeFor[*Key]()] {
		if k := k.Interface().(*Key); k.Set != nil {
			a.docs = append(a.docs, s.Doc(k))
		}
	}
	a.docs = a.docs[max(0, len(a.docs)-64):]

	v := reflect.ValueOf(s)
	for i := range v.NumMethod() {
		m, texts := v.Method(i), 0
		for j := range m.Type().NumIn() {
			if m.Type().In(j).Kind() == reflect.String {
				texts++
			}
		}
		choices := args.names
		switch texts {
		case 0:
			choices = [][]string{nil}
		case 1:
			choices = slices.Collect(slices.Chunk(args.single, 1))
		}
		out := a.sums[v.Type().Method(i).Name]
		if out == nil {
			out = new(bytes.Buffer)
			a.sums[v.Type().Method(i).Name] = out
		}
		for _, texts := range choices {
			for _, in := range args.combine(m.Type(), texts, s.now) {
				answer(out, m, in)
			}
		}
		sum := sha256.Sum256(out.Bytes())
		out.Reset()
		out.Write(sum[:])
	}
}

// combine returns all combinations of arguments with the given texts.
func (a *suggestions) combine(m reflect.Type, texts []string, now int64) [][]reflect.Value {
	all := [][]reflect.Value{nil}
	for j := range m.NumIn() {
		pool := []reflect.Value(nil)
		if m.In(j).Kind() == reflect.String {
			pool = []reflect.Value{reflect.ValueOf(texts[0])}
			texts = texts[1:]
		} else {
			pool = a.of(m.In(j), now)
		}
		var longer [][]reflect.Value
		for _, in := range all {
			for _, v := range pool {
				longer = append(longer, append(in[:len(in):len(in)], v))
			}
		}
		all = longer
	}
	return all
}

// answer calls a method and writes what it returns. Some methods demand more of their arguments than their types say, and panic.
func answer(out *bytes.Buffer, m reflect.Value, in []reflect.Value) {
	defer func() {
		if recover() != nil {
			out.WriteString("panic;")
		}
	}()
	for _, v := range m.Call(in) {
		record(out, v)
	}
}

// record writes an answer, or the first of a sequence.
func record(out *bytes.Buffer, v reflect.Value) {
	if v.Kind() == reflect.Func {
		n := 0
		v.Call([]reflect.Value{reflect.MakeFunc(v.Type().In(0), func(args []reflect.Value) []reflect.Value {
			for _, arg := range args {
				record(out, arg)
			}
			n++
			return []reflect.Value{reflect.ValueOf(n < 5)}
		})})
		fmt.Fprintf(out, "%d;", n)
		return
	}
	if err, failed := v.Interface().(error); failed {
		fmt.Fprint(out, err)
	} else if marshalTo(out, v.Interface()) != nil {
		fmt.Fprintf(out, "%v;", v.Interface())
	}
}
