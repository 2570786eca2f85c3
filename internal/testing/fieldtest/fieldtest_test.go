package fieldtest

import (
	"fmt"
	"strings"
	"testing"
)

type recorder struct {
	testing.TB
	said string
}

func (r *recorder) Errorf(format string, args ...any) { r.said += fmt.Sprintf(format, args...) + "\n" }

func TestCovers(t *testing.T) {
	t.Parallel()
	type row struct {
		Name  string
		items []struct{ N int }
	}
	whole := func(r *row) string { return fmt.Sprint(*r) }
	for _, c := range []struct {
		digest  func(*row) string
		omitted []string
		want    string
	}{
		{whole, nil, ""},
		{func(r *row) string { return r.Name }, []string{"items"}, ""},
		{func(r *row) string { return fmt.Sprint(r.items) }, nil, "row.Name leaves"},
		{func(r *row) string { return fmt.Sprint(r.Name, len(r.items), r.items[0]) }, nil, "row.items[1].N leaves"},
		{whole, []string{"items.N"}, "listed as omitted"},
		{whole, []string{"Gone"}, "has no fields"},
	} {
		r := &recorder{TB: t}
		if Covers(r, c.digest, c.omitted...); !strings.Contains(r.said, c.want) || c.want == "" && r.said != "" {
			t.Errorf("Covers(omitted %v) reports %q, want %q", c.omitted, r.said, c.want)
		}
	}
}
