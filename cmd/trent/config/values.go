package config

import (
	"cmp"
	"fmt"
	"math"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/hashicorp/hcl/v2"
	"github.com/hashicorp/hcl/v2/hclsyntax"
	"github.com/zclconf/go-cty/cty"
)

// Values as people write them: durations, sizes, paths and addresses.

var withDays = regexp.MustCompile(`^(\d{1,4}(?:\.\d+)?)d(\d.*)?$`)

// duration reads a duration of Go, which may begin with days.
func duration(s string, otherwise time.Duration) (time.Duration, error) {
	if s == "" {
		return otherwise, nil
	}
	text := s
	if m := withDays.FindStringSubmatch(s); m != nil {
		days, _ := strconv.ParseFloat(m[1], 64) // it has matched
		text = strconv.FormatFloat(24*days, 'f', -1, 64) + "h" + m[2]
	}
	d, err := time.ParseDuration(text)
	if err != nil || d <= 0 {
		return 0, fmt.Errorf("%q is not a positive duration such as 500ms, 30s or 1d", s)
	}
	return d, nil
}

var withUnit = regexp.MustCompile(`(?i)^(\d+(?:\.\d+)?) ?(?:([KMGT])(i?))?B?$`)

// readSizes turns the texts of all settings named *_size, such as "10GB", into numbers of bytes.
func readSizes(b hcl.Body) (diags hcl.Diagnostics) {
	body, ok := b.(*hclsyntax.Body)
	if !ok {
		return nil
	}
	for _, block := range body.Blocks {
		diags = append(diags, readSizes(block.Body)...)
	}
	for name, a := range body.Attributes {
		v, failed := a.Expr.Value(nil)
		if !strings.HasSuffix(name, "_size") || failed.HasErrors() || v.IsNull() || v.Type() != cty.String {
			continue
		}
		m, at := withUnit.FindStringSubmatch(v.AsString()), a.Expr.Range()
		if m == nil {
			diags = diags.Append(&hcl.Diagnostic{
				Severity: hcl.DiagError, Subject: &at, Summary: "Invalid size",
				Detail: name + ` is a number of bytes, or a text such as "500MB" or "10GiB".`,
			})
			continue
		}
		n, _ := strconv.ParseFloat(m[1], 64) // one that is too large is refused as no int64
		step := 1000.0
		if m[3] != "" {
			step = 1024
		}
		if m[2] != "" {
			n *= math.Pow(step, float64(strings.Index("KMGT", strings.ToUpper(m[2]))+1))
		}
		a.Expr = &hclsyntax.LiteralValueExpr{Val: cty.NumberFloatVal(min(math.Round(n), math.MaxFloat32)), SrcRange: at}
	}
	return diags
}

// resolve makes a path absolute: from the user's home if it begins with ~/, else from base.
func resolve(base string, path *string) { resolveUnless(base, path, "") }

// resolveUnless is resolve. Earlier releases took ~ for a folder's name: such a path stays in use if it exists
// and has the entry inside.
func resolveUnless(base string, path *string, inside string) {
	if *path == "" || filepath.IsAbs(*path) {
		return
	}
	rest, tilde := strings.CutPrefix(*path+"/", "~/")
	*path = filepath.Join(base, *path)
	if home, err := os.UserHomeDir(); tilde && err == nil {
		if _, err := os.Lstat(filepath.Join(*path, inside)); os.IsNotExist(err) {
			*path = filepath.Join(home, rest)
		}
	}
}

// checkPorts refuses two addresses that cannot both be listened on.
func (f *File) checkPorts() error {
	type use struct{ what, address string }
	var all []use
	for i := range f.Listeners {
		all = append(all, use{fmt.Sprintf("listener %q", f.Listeners[i].Name), f.Listeners[i].Address})
	}
	if f.Cluster != nil {
		all = append(all, use{"cluster", f.Cluster.Address})
	}
	if f.Federation != nil && f.Federation.Listen != "" {
		all = append(all, use{"federation", f.Federation.Listen})
	}
	for i, a := range all {
		host, port := socketOf(a.address)
		for _, b := range all[:i] {
			if h, p := socketOf(b.address); p == port && port != "" && (h == host || h == "" || host == "") {
				return fmt.Errorf("%s (%s) and %s (%s) use the same port; give one of them another", b.what, b.address, a.what, a.address)
			}
		}
	}
	return nil
}

// socketOf splits a checked address. The host is "" for all addresses, the port "" for any free one.
func socketOf(address string) (host, port string) {
	host, port, _ = net.SplitHostPort(address)
	ip := net.ParseIP(strings.Replace(cmp.Or(strings.ToLower(host), "::"), "localhost", "127.0.0.1", 1))
	if ip.IsUnspecified() {
		host = ""
	} else if ip != nil {
		host = ip.String()
	}
	return host, strings.TrimLeft(port, "0")
}
