package policy

import (
	"hash/maphash"
	"slices"
	"strings"
	"sync/atomic"
)

// actionSet is an Action or NotAction element. Every pattern is matched against the permission table when the document is
// compiled, so that a KMS permission costs one bit test; other actions are matched as text.
type actionSet struct {
	not      bool
	written  []string
	known    actionBits
	named    actionBits // those of known that a pattern with SecretsPrefix covers
	patterns []pattern  // lower case
}

// compileActions compiles the patterns of one element; they have been checked by [validAction].
func compileActions(written []string, not bool) actionSet {
	s := actionSet{not: not, written: written, patterns: make([]pattern, len(written))}
	for i, w := range written {
		s.patterns[i] = compilePattern(strings.ToLower(w), withWildcards)
		s.known.cover(&s.patterns[i])
		if OnSecrets(s.patterns[i].text) && !not {
			s.named.cover(&s.patterns[i])
		}
	}
	return s
}

// recentActions are small sets that were compiled lately, by their hash. Thousands of key policies name
// the same actions, which would be half of their memory.
var (
	recentActions [256]atomic.Pointer[actionSet]
	actionsSeed   = maphash.MakeSeed()
)

// sharedActions is compileActions with a result that other policies may have too.
func sharedActions(written []string, not bool) actionSet {
	const maxText = 512
	text := strings.Join(written, " ")
	if len(text) > maxText {
		return compileActions(written, not)
	}
	place := &recentActions[maphash.String(actionsSeed, text)%uint64(len(recentActions))]
	s := place.Load()
	if s == nil || s.not != not || !slices.Equal(s.written, written) {
		// The strings are parts of a document, which other policies must not keep alive.
		own := make([]string, len(written))
		for i, w := range written {
			own[i] = strings.Clone(w)
		}
		s = new(compileActions(own, not))
		place.Store(s)
	}
	return *s
}

// SecretsPrefix begins the actions on the secrets of a keyring. A key policy allows them only where
// it names them with this prefix, so that no policy written without secrets in mind releases one.
const SecretsPrefix = "secrets:"

// OnSecrets reports whether an action is one on secrets.
func OnSecrets(action string) bool { return strings.HasPrefix(action, SecretsPrefix) }

// cover adds the permissions that a pattern covers.
func (b *actionBits) cover(p *pattern) {
	switch {
	case p.exact:
		bits := actionRows[p.text]
		for i := range bits {
			b[i] |= bits[i]
		}
	case strings.HasPrefix(p.text, "kms:") || OnSecrets(p.text) || strings.HasPrefix(p.text, "*"): // a vendor has no wildcards
		for row := range permissions {
			if !b.has(row) && p.matchPlain(actionNames[row]) {
				b.add(row)
			}
		}
	}
}

// actionNames are the actions of the permission table in lower case, actionRows the rows of each.
var actionNames, actionRows = func() (names [len(permissions)]string, rows map[string]actionBits) {
	rows = make(map[string]actionBits)
	for i := range permissions {
		names[i] = strings.ToLower(permissions[i].Action)
		bits := rows[names[i]]
		bits.add(i)
		rows[names[i]] = bits
	}
	return names, rows
}()

// acts reports whether an Action or NotAction covers the request's action.
func (e *evaluation) acts(s *actionSet) bool {
	if e.row >= 0 {
		return s.known.has(e.row) != s.not
	}
	for i := range s.patterns {
		if matched, _ := e.matchPattern(&s.patterns[i], e.action); matched {
			return !s.not
		}
	}
	return s.not
}

// validAction accepts "*", "*:*" and vendor:name, the name with wildcards. Whether the action exists is not asked: an unknown one matches
// nothing.
func validAction(s string) bool {
	if s == "*" || s == "*:*" {
		return true
	}
	vendor, name, ok := strings.Cut(s, ":")
	return ok && vendor != "" && name != "" && within(vendor, "-.") && within(name, "*?_-.")
}

// within reports whether s has only ASCII letters, digits and the characters of extra.
func within(s, extra string) bool {
	for i := range len(s) {
		c := s[i]
		if (c < 'a' || c > 'z') && (c < 'A' || c > 'Z') && (c < '0' || c > '9') && strings.IndexByte(extra, c) < 0 {
			return false
		}
	}
	return true
}
