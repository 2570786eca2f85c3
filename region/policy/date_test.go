package policy

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

// TestInstantsAgreeWithTheLibrary: around the ends of all months in each kind of year, and with each field broken alone.
func TestInstantsAgreeWithTheLibrary(t *testing.T) {
	for _, year := range []int{0, 1900, 2000, 2023, 2024, 9999} {
		for n := range 14 * 33 {
			text := fmt.Sprintf("%04d-%02d-%02dT%s", year, n/33, n%33, []string{"00:00:00+23:59", "23:59:59-00:01"}[n%2])
			want, err := time.Parse(time.RFC3339, text)
			if got, ok := parseInstant(text); ok != (err == nil) || ok && got.seconds != want.Unix() {
				t.Errorf("%s: %v, %v", text, got, ok)
			}
		}
	}
	const good = "2024-01-02T03:04:05.6+07:08"
	bad := strings.Fields("2024T03:04Z 2024-01T03:04Z 2024-01-02T03:04:05.Z 2024-01-02T03:04 2024-1 -1.5 1000000000000000")
	for i := range good {
		bad = append(bad, good[:i]+"x"+good[i+1:])
	}
	for _, text := range bad {
		if got, ok := parseInstant(text); ok {
			t.Errorf("%s is read as %v", text, got)
		}
	}
	for text, want := range map[string]instant{"-1": {-1, ""}, "1.5": {1, "5"}, "100000000000000": {1e14, ""}, "1970-02": {31 * 86400, ""}} {
		if got, ok := parseInstant(text); !ok || got != want {
			t.Errorf("%s: %v, %v", text, got, ok)
		}
	}
}
