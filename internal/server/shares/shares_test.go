package shares

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"math/bits"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/cloudflare/circl/group"
	"github.com/cloudflare/circl/secretsharing"

	"github.com/trentkms/trent/hsm/recovery"
	"github.com/trentkms/trent/internal/testing/testutil"
)

var five = []string{"ann", "bob", "cem", "dia", "eli"}

func wantErr(t *testing.T, call string, err, kind error, text string) {
	t.Helper()
	if err == nil || kind != nil && !errors.Is(err, kind) || !strings.Contains(err.Error(), text) {
		t.Errorf("%s = %v, want %v with %q", call, err, kind, text)
	}
}

// stored returns the shares in testdata, of which two are needed. They protect nothing, and every
// later release must open them.
func stored(t testing.TB) (all []*Share) {
	t.Helper()
	for i := range 2 {
		text, err := os.ReadFile(filepath.Join("testdata", fmt.Sprintf("share-%d.json", i+1)))
		if err != nil {
			t.Fatal(err)
		}
		s, err := parse(text)
		if err != nil {
			t.Fatal(err)
		}
		all = append(all, s)
	}
	return all
}

func TestThreshold(t *testing.T) {
	testutil.OnlyComputes(t)
	t.Parallel()
	old := stored(t)
	key := testutil.Must(Combine(old))(t)
	all := testutil.Must(split(key, 3, five))(t)
	var secret group.Scalar
	for subset := uint(1); subset < 1<<len(all); subset++ {
		var some []*Share
		var points []secretsharing.Share
		for i, s := range all {
			if subset>>i&1 == 1 {
				some, points = append(some, s), append(points, testutil.Must(s.point())(t))
			}
		}
		// Interpolating all that they have, as custodians with a program of their own could.
		got := testutil.Must(secretsharing.Recover(uint(len(points))-1, points))(t)
		found := bytes.Equal(testutil.Must(group.Ristretto255.NewElement().MulGen(got).MarshalBinary())(t), all[0].Set.Commitments[0])
		if enough := bits.OnesCount(subset) >= 3; found != enough {
			t.Errorf("%v find the secret: %t, want %t", Holders(some), found, enough)
		} else if enough {
			secret = got
		} else {
			_, err := Combine(some)
			wantErr(t, fmt.Sprint("Combine", Holders(some)), err, ErrTooFew, "needs 3")
		}
	}
	if _, err := recovery.Parse([]byte(all[0].Set.KeyFile), testutil.Must(passphraseOf(secret))(t)); err != nil {
		t.Errorf("the secret does not open the key file: %v", err)
	}
	_, err := Combine([]*Share{all[0], all[3], all[0]})
	wantErr(t, "Combine(ann, dia, ann)", err, ErrTooFew, "(ann, dia; a share that is given twice counts once). Its other custodians are bob, cem, eli")
	_, err = Combine([]*Share{all[0], all[1], old[0]})
	wantErr(t, "Combine(two splits of one key)", err, ErrMixed, "one was altered")
	_, err = CombineEach([]*Share{all[0], old[0], old[1]})
	wantErr(t, "CombineEach(one of two is short)", err, ErrMixed, "(ann; 3 needed)")
	if keys, err := CombineEach([]*Share{all[4], old[1], all[4], all[2], old[0], all[1], all[0]}); len(keys) != 2 {
		t.Errorf("CombineEach(enough of both) = %d keys, %v, want 2", len(keys), err)
	}
}

func TestWrongShares(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		change func(*Share)
		want   string
	}{
		"value":             {func(s *Share) { s.Value[0] ^= 1 }, "damaged"},
		"number":            {func(s *Share) { s.Number = 2 }, "damaged"},
		"name":              {func(s *Share) { s.Set.Custodians[1] = "eve" }, "damaged"},
		"key file":          {func(s *Share) { s.Set.KeyFile += " " }, "damaged"},
		"public key":        {func(s *Share) { s.Set.Public[100] ^= 1 }, "damaged"},
		"commitment":        {func(s *Share) { s.Set.Commitments[1] = s.Set.Commitments[0] }, "damaged"},
		"format":            {func(s *Share) { s.Format = "" }, "not a share"},
		"value and check":   {func(s *Share) { s.Value[0] ^= 1; s.Check = s.checkValue() }, "altered"},
		"number and check":  {func(s *Share) { s.Number = 2; s.Check = s.checkValue() }, "altered"},
		"no such number":    {func(s *Share) { s.Number = 0; s.Check = s.checkValue() }, "damaged"},
		"threshold of one":  {func(s *Share) { s.Set.Commitments = s.Set.Commitments[:1]; s.Check = s.checkValue() }, "damaged"},
		"escapes in a name": {func(s *Share) { s.Set.Custodians[0] = "a\x1b[2J"; s.Check = s.checkValue() }, "damaged"},
	} {
		s := stored(t)[0]
		c.change(s)
		_, err := parse(testutil.Must(json.Marshal(s))(t))
		wantErr(t, "parse(changed "+name+")", err, ErrWrong, c.want)
	}
}

func FuzzParse(f *testing.F) {
	seed, err := json.Marshal(stored(f)[0])
	if err != nil {
		f.Fatal(err)
	}
	f.Add(seed)
	f.Fuzz(func(t *testing.T, text []byte) {
		if s, err := parse(text); err == nil {
			_, err = Combine([]*Share{s})
			wantErr(t, "Combine(one share)", err, ErrTooFew, s.Custodian())
		}
	})
}
