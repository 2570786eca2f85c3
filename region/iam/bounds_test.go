package iam

import (
	"net/url"
	"slices"
	"strings"
	"testing"

	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/region"
)

// TestBoundsOfTokens: what a token says about a session is taken up to each bound, and not beyond.
func TestBoundsOfTokens(t *testing.T) {
	for over := range 2 {
		text := func(n int) string { return strings.Repeat("x", n+over) }
		for i, w := range []region.WebIdentity{
			{Tags: slices.Repeat([]region.IAMTag{{Key: "k"}}, 50+over)}, {Transitive: make([]string, 50+over)},
			{Tags: []region.IAMTag{{Key: "k"[over:]}}}, {Tags: []region.IAMTag{{Key: text(512)}}}, {Tags: []region.IAMTag{{Key: "k", Value: text(1024)}}},
			{SourceIdentity: "ab"[over:]}, {SourceIdentity: text(64)},
		} {
			if err := checkBearer(&w); (err == nil) != (over == 0) {
				t.Errorf("token %d, %d over the bound: %v", i, over, err)
			}
		}
	}
}

// TestEncodedDocuments: each byte is encoded as RFC 3986 says, and pages reckon with the encoded size.
func TestEncodedDocuments(t *testing.T) {
	var all []byte
	for c := range 256 {
		all = append(all, byte(c))
	}
	text := string(all)
	want := strings.ReplaceAll(url.QueryEscape(text), "+", "%20")
	if got := Document(text).XMLText(); got != want || encodedSize(text) != len(want) {
		t.Errorf("%s, reckoned as %d bytes", got, encodedSize(text))
	}
	for i, d := range []detail{
		{identity: &fsm.Identity{Trust: text}}, {identity: &fsm.Identity{Inline: []fsm.InlinePolicy{{Document: text}}}}, {identity: &fsm.Identity{Tags: []fsm.Tag{{Value: want}}}},
		{policy: region.ManagedPolicy{BuiltIn: &region.BuiltInPolicy{Document: text}}},
		{policy: region.ManagedPolicy{Row: &fsm.ManagedPolicy{Versions: []fsm.PolicyVersion{{Document: text}}}}},
	} {
		if d.AnswerSize() < len(want) {
			t.Errorf("item %d is reckoned as %d bytes", i, d.AnswerSize())
		}
	}
}
