package trent_test

import (
	"os"
	"slices"
	"strings"
	"testing"
)

// cells name the tests of one row of the table of senders in docs/reference/security.md: of what the sender may change here, and of what it may learn.
type cells [2][]string

// senders are the rows by message and who sends it, as the page has them. A test is a function, behind its file.
var senders = map[[2]string]cells{
	{"poke, digest, gossip", "any federated region"}: {
		{"region/multiregion/senders_test.go TestWhoHasNoReplica"}, {"region/mesh/mesh_test.go TestDigest", "region/mesh/mesh_test.go TestNewAddress"},
	},
	{"pull, compare, tell", "the key's primary"}: {
		{"region/mrk_liar_test.go TestLiarAmongRegions", "region/mrk_consents_test.go uninvited", "region/mrk_replicas_test.go life"},
		{"region/mrk_replicas_test.go life"},
	},
	{"pull, compare, tell", "another of the key's regions"}: {
		{"region/mrk_liar_test.go TestLiarAmongRegions", "fsm/mrk_sets_liar_test.go TestModelWithLiar"}, {"region/mrk_replicas_test.go life"},
	},
	{"pull, compare, tell", "any other federated region"}: {
		{"region/mrk_liar_test.go TestLiarAmongRegions", "region/mrk_liar_test.go claimedMembership", "fsm/mrk_consents_test.go TestEndsAreBounded"},
		{"region/multiregion/senders_test.go TestWhoHasNoReplica", "region/mrk_faults_test.go returned", "region/mrk_faults_test.go TestDroppedRegionTakesNothingOver"},
	},
	{"materials", "one of the key's regions"}: {
		{"region/mrk_consents_test.go handOuts"}, {"region/mrk_bundles_test.go bundles", "region/mrk_bundles_test.go transferIsBound"},
	},
	{"materials", "any other federated region"}: {
		{"region/mrk_liar_test.go TestLiarAmongRegions"}, {"region/mrk_liar_test.go claimedMembership", "region/mrk_faults_test.go returned"},
	},
	{"ask", "a region with the same identities"}: {{"api/regions_test.go TestCallersAreProven"}, {"api/regions_test.go TestCallersAreProven"}},
	{"ask", "any other federated region"}:        {{"api/regions_test.go TestQuestionsOfOtherRegions"}, {"api/regions_test.go TestQuestionsOfOtherRegions"}},
	{"sessions", "any federated region"}: {
		{"region/mrk_consents_test.go handOuts"}, {"region/mrk_sessions_test.go foreignSessions", "region/mrk_sessions_test.go forgedSessions"},
	},
	{"identities", "the home of this region's identities, in its answers"}: {
		{"region/iam_home_test.go homeAdopted", "region/mrk_sessions_test.go onlyTheHomeNames"}, {"region/multiregion/identities_test.go TestUnsignedAnswersSayNothing"},
	},
	{"identities", "a region that follows, with the operator's consent"}: {
		{"region/multiregion/identities_test.go TestAdoptingRegionFollows"}, {"region/iam_home_test.go homeAdopted"},
	},
	{"identities", "any other federated region"}: {
		{"region/multiregion/senders_test.go TestWhoHasNoReplica"}, {"region/multiregion/senders_test.go TestWhoHasNoReplica"},
	},
	{"decide", "a region that follows, with the operator's consent"}: {
		{"region/iam_home_test.go decidedAtHome", "region/iam_home_test.go actsAreHeldToTheirForm"}, {"region/iam_home_test.go decidedAtHome"},
	},
	{"decide", "any other federated region"}: {
		{"region/multiregion/senders_test.go TestWhoHasNoReplica"}, {"region/multiregion/senders_test.go TestWhoHasNoReplica"},
	},
	{"forwarded request", "any federated region, if both have `one_endpoint`"}: {
		{"api/forwardshares_test.go TestForwardedRequestHasNoEndpoint"}, {"api/tworegions_test.go TestPassingOn"},
	},
	{"hello", "any federated region"}: {
		{"region/federation/federate_test.go descriptionsAreRefused", "fsm/mrk_return_test.go TestForgottenLifeStaysAway"}, {"region/federation/federate_test.go forgetRegion"},
	},
	{"meet", "a region that was restored"}: {
		{"region/federation/reunion_test.go meetingsAreRefused"}, {"region/federation/reunion_test.go meetingsAreRefused"},
	},
	{"federate", "who has a token for a region of that name"}: {
		{"region/federation/federate_test.go tokensAreRefused", "region/federation/return_test.go TestComingBack"}, {"region/federation/federate_test.go tokensAreRefused"},
	},
}

// others are the tests of what the page says above the table: who may do none of it.
var others = []string{
	"region/multiregion/senders_test.go TestWhoIsNotFederated", "region/mrk_liar_test.go TestLiarAmongRegions", "region/mesh/mesh_test.go TestRemovedRegion",
}

// TestSendersAreTested: every cell of the table has a test, and there is no row that the page has not.
func TestSendersAreTested(t *testing.T) {
	page, err := os.ReadFile("docs/reference/security.md")
	if err != nil {
		t.Fatal(err)
	}
	_, table, _ := strings.Cut(string(page), "| message | who |")
	table, _, _ = strings.Cut(table, "\n\n")
	files := map[string]string{}
	there := func(test string) bool {
		file, name, _ := strings.Cut(test, " ")
		if files[file] == "" {
			b, err := os.ReadFile(file)
			if err != nil {
				t.Error(err)
			}
			files[file] = string(b)
		}
		return strings.Contains(files[file], "\nfunc "+name+"(") || strings.Contains(files[file], ") "+name+"(t *testing.T")
	}
	rows, message := 0, ""
	for line := range strings.Lines(table) {
		parts := strings.Split(strings.TrimSpace(line), "|")
		if len(parts) != 6 || strings.HasPrefix(parts[1], "---") {
			continue
		}
		if m := strings.TrimSpace(parts[1]); m != "" {
			message = m
		}
		rows++
		who := strings.TrimSpace(parts[2])
		c := senders[[2]string{message, who}]
		if len(c[0]) == 0 || len(c[1]) == 0 {
			t.Errorf("%s, %s: no test is named for what it may change, or learn", message, who)
		}
		for _, test := range slices.Concat(c[0], c[1]) {
			if !there(test) {
				t.Errorf("%s, %s: there is no test %s", message, who, test)
			}
		}
	}
	if rows != len(senders) {
		t.Errorf("the page has %d rows, tests are named for %d", rows, len(senders))
	}
	for _, test := range others {
		if !there(test) {
			t.Errorf("there is no test %s", test)
		}
	}
}
