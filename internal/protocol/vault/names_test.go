package vault

import (
	"slices"
	"strings"
	"testing"
)

// TestWords: a route whose first word is not known would be served in the mount transit alone.
func TestWords(t *testing.T) {
	for _, engine := range []struct {
		routes map[string]route
		words  []string
	}{{transitRoutes, transitWords}, {kvRoutes, kvWords}} {
		for key := range engine.routes {
			if _, word, _ := strings.Cut(key, " "); !slices.Contains(engine.words, word) {
				t.Errorf("the route %q begins with none of %v", key, engine.words)
			}
		}
	}
}
