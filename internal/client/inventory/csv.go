package inventory

import (
	"io"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/trentkms/trent/internal/client/awsclient"
)

// column is a property of keys as text. users says that its text is not Trent's own.
type column struct {
	name  string
	users bool
	of    func(*Key) string
}

var columns = []column{
	{"arn", false, func(k *Key) string { return k.ARN }},
	{"aliases", true, func(k *Key) string { return strings.Join(k.Aliases, " ") }},
	{"description", true, func(k *Key) string { return k.Description }},
	{"tags", true, tagList},
	{"state", false, func(k *Key) string { return k.State }},
	{"spec", false, func(k *Key) string { return k.Spec }},
	{"usage", false, func(k *Key) string { return k.Usage }},
	{"origin", false, func(k *Key) string { return k.Origin }},
	{"manager", false, func(k *Key) string { return k.Manager }},
	{"protection", true, func(k *Key) string { return k.Protection }},
	{"created", false, func(k *Key) string { return date(k.Created) }},
	{"ageDays", false, func(k *Key) string { return number(k.AgeDays) }},
	{"expires", false, func(k *Key) string { return date(k.Expires) }},
	{"deletion", false, func(k *Key) string { return date(k.Deletion) }},
	{"rotationDays", false, func(k *Key) string { return number(k.RotationDays) }},
	{"lastRotation", false, func(k *Key) string { return date(k.LastRotation) }},
	{"nextRotation", false, func(k *Key) string { return date(k.NextRotation) }},
	{"lastUse", false, func(k *Key) string { return date(k.LastUse) }},
	{"unusedSince", false, func(k *Key) string { return date(k.UnusedSince) }},
	{"primaryRegion", false, func(k *Key) string { return k.PrimaryRegion }},
	{"replicaRegions", false, func(k *Key) string { return strings.Join(k.ReplicaRegions, " ") }},
	{"secrets", false, func(k *Key) string { return number(k.Secrets) }},
	{"outsideAccess", false, func(k *Key) string { return k.OutsideAccess }},
	{"outsiders", true, func(k *Key) string { return strings.Join(k.Outsiders, " ") }},
	{"quantumVulnerable", false, func(k *Key) string {
		if k.QuantumVulnerable == nil {
			return ""
		}
		return strconv.FormatBool(*k.QuantumVulnerable)
	}},
	{"hidden", false, func(k *Key) string { return strings.Join(k.Hidden, " ") }},
}

func date(t time.Time) string {
	if t.IsZero() {
		return ""
	}
	return t.Format(time.RFC3339)
}

func number(n *int64) string {
	if n == nil {
		return ""
	}
	return strconv.FormatInt(*n, 10)
}

func tagList(k *Key) string {
	var pairs []string
	for _, name := range slices.Sorted(maps.Keys(k.Tags)) {
		pairs = append(pairs, name+"="+k.Tags[name])
	}
	return strings.Join(pairs, " | ")
}

// CSV writes a row for each key, HSM, certificate and token. All but keys use the columns that suit them.
func (r *Report) CSV(w io.Writer) error {
	var err error
	row := func(kind string, cell func(*column) string) {
		line := kind
		for i := range columns {
			line += "," + cell(&columns[i])
		}
		if err == nil {
			_, err = io.WriteString(w, line+"\n")
		}
	}
	add := func(kind string, k *Key) { row(kind, func(c *column) string { return cell(c.of(k), c.users) }) }
	row("type", func(c *column) string { return c.name })
	for i := range r.Keys {
		add("key", &r.Keys[i])
	}
	for _, h := range r.HSMs {
		add("hsm", &Key{Description: h.name(), Protection: h.Protection})
	}
	for _, c := range r.Certificates {
		add("certificate", &Key{Description: c.name(), Expires: c.Expires})
	}
	for i := range r.Credentials {
		c := &r.Credentials[i]
		add("client "+c.Kind, &Key{
			Description: credentialName(c), State: c.Status, Created: c.Created, Expires: c.Expires,
			LastUse: c.LastUse, UnusedSince: unusedSince(c),
		})
	}
	return err
}

// unusedSince is set only without a last use, as for keys.
func unusedSince(c *awsclient.Credential) time.Time {
	if c.LastUse.IsZero() {
		return c.TrackedSince
	}
	return time.Time{}
}

func credentialName(c *awsclient.Credential) string {
	return strings.TrimSpace("user " + c.User + ": " + c.ID + " " + c.Subject)
}

func (h *HSM) name() string {
	return strings.Join(strings.Fields(strings.Join([]string{"node", h.Node + ":", h.Kind, h.Manufacturer, h.Model, h.Firmware}, " ")), " ")
}

func (c *Certificate) name() string { return "node " + c.Node + ": " + c.Purpose }

// cell keeps users' text from becoming a formula, number or date in a spreadsheet: an apostrophe goes
// before what does not begin with a letter. It goes after each semicolon and line break that is followed
// by the sign of a formula too, since some locales split there whatever the quotes say.
func cell(text string, users bool) string {
	if !users || text == "" {
		return text
	}
	if first, _ := utf8.DecodeRuneInString(text); !unicode.IsLetter(first) {
		text = "'" + text
	}
	var b strings.Builder
	split := false
	for _, c := range text {
		if split && strings.ContainsRune("=+-@", c) {
			b.WriteByte('\'')
		}
		split = strings.ContainsRune(";\t\r\n", c) || split && (c == ' ' || c == '"')
		if c == '"' {
			b.WriteByte('"')
		}
		b.WriteRune(c)
	}
	return `"` + b.String() + `"`
}
