package operatorcmd

import (
	"fmt"
	"io"
	"strconv"
	"strings"
	"time"

	"github.com/trentkms/trent/internal/base/terminal"
	"github.com/trentkms/trent/internal/cli"
	"github.com/trentkms/trent/region/federation"
)

// printRegions prints tables and notes that fit a terminal of 120 columns.
func printRegions(out io.Writer, all []federation.RegionInfo, verbose bool) error {
	t := cli.NewTable(out, "REGION\tSTATE\tNODES\tSHARED KEYS\tSYNC")
	confirming := false // operators compare fingerprints before they confirm
	for i := range all {
		r := &all[i]
		nodes := strconv.Itoa(r.Members)
		if r.State == "self" && r.Members == 0 { // they are counted once there is another region
			nodes = "-"
		}
		t.Row("%s\t%s\t%s\t%d\t%s", r.Region, r.State, nodes, r.KeysShared, regionSync(r))
		confirming = confirming || r.State == "pending" || r.State == "introduced"
	}
	if verbose {
		t.Row("\nREGION\tLAST CONTACT\tSESSIONS\tLAG\tDELAY\tINCOMING\tOUTGOING\tPENDING")
		for i := range all {
			t.Row("%s\t%s\t%s\t%s\t%s\t%s\t%s\t%s", regionDetails(&all[i])...)
		}
	}
	if verbose || confirming {
		t.Row("\nREGION\tINCARNATION\tCA FINGERPRINT")
		for i := range all {
			t.Row("%s\t%d\t%s", all[i].Region, all[i].Incarnation, all[i].Authority)
		}
	}
	if err := t.Flush(); err != nil {
		return err
	}
	first := "\n"
	for i := range all {
		for _, note := range regionNotes(&all[i], all[0].Region) {
			if err := terminal.Say(out, first+"%s: %s\n", all[i].Region, note); err != nil {
				return err
			}
			first = ""
		}
	}
	return nil
}

// lateSeconds is the lag at which a region is no longer in sync, as in the alert TrentRegionBehind.
const lateSeconds = 10

// regionSync says how another region compares with this one.
func regionSync(r *federation.RegionInfo) string {
	switch {
	case r.State != "federated":
		return "-"
	case !r.Reachable:
		return unreachable(r.LastContact)
	case r.LagSeconds == nil:
		return "connected (only the leader knows the lag)"
	}
	var parts []string
	count := func(n int, how string) {
		if n > 0 {
			parts = append(parts, cli.Count(n, "change")+" "+how)
		}
	}
	count(*r.UntakenChanges, "behind")
	count(*r.MissingChanges, "ahead")
	count(*r.PendingChanges, "pending")
	switch {
	case len(parts) > 0:
		return strings.Join(parts, ", ")
	case *r.LagSeconds > lateSeconds:
		return "last synced " + span(*r.LagSeconds, 0) + " ago"
	}
	return "in sync"
}

func unreachable(lastContact time.Time) string {
	if lastContact.IsZero() {
		return "unreachable"
	}
	return "unreachable for " + span(time.Since(lastContact).Seconds(), 0)
}

// regionDetails returns a row of the table for --verbose.
func regionDetails(r *federation.RegionInfo) []any {
	contact, sessions := "never", "-"
	switch {
	case r.State == "self":
		contact = "-"
	case !r.LastContact.IsZero():
		contact = span(time.Since(r.LastContact).Seconds(), 0) + " ago"
	}
	if r.SessionsAccepted {
		sessions = "accepted"
	}
	if r.LagSeconds == nil {
		return []any{r.Region, contact, sessions, "-", "-", "-", "-", "-"}
	}
	outgoing := strconv.Itoa(*r.UntakenChanges)
	if *r.UntakenChanges > 0 {
		outgoing += " (" + span(*r.UntakenSeconds, 1) + ")"
	}
	return []any{r.Region, contact, sessions, span(*r.LagSeconds, 1), span(*r.LastDelaySeconds, 3),
		strconv.Itoa(*r.MissingChanges), outgoing, strconv.Itoa(*r.PendingChanges)}
}

// span formats a duration in a few characters: seconds with that many digits, or, from 100 s on, hours and minutes.
func span(seconds float64, digits int) string {
	if seconds < 100 {
		return fmt.Sprintf("%.*fs", digits, seconds)
	}
	d := time.Duration(seconds * float64(time.Second))
	return strings.TrimSuffix(d.Round(time.Minute).String(), "0s")
}

// regionNotes returns the notes on another region, or on this one.
func regionNotes(r *federation.RegionInfo, here string) (notes []string) {
	problem := r.Problem
	if r.State == "pending" {
		notes = append(notes, federation.PendingAdvice(here)...)
		if problem != "" { // a region refuses those that it does not know
			problem = "until then it may refuse connections: " + problem
		}
	}
	if problem != "" {
		notes = append(notes, problem)
	}
	if r.IdentityHome != "" {
		notes = append(notes, fmt.Sprintf("identities are synced from %s and %.0fs old", r.IdentityHome, *r.IdentitySeconds))
	}
	if r.FollowsHere {
		notes = append(notes, "it syncs its identities from this region")
	}
	if r.By != "" {
		notes = append(notes, "introduced by "+r.By+"; accept it with 'trent operator region confirm "+r.Region+"'")
	}
	if len(r.StillKnownBy) > 0 {
		notes = append(notes, "must also be forgotten in "+strings.Join(r.StillKnownBy, ", ")+": 'trent operator region forget "+r.Region+"' there")
	}
	if r.ForgottenBy != nil {
		notes = append(notes, fmt.Sprintf("forgotten by %s; if that is intended, 'trent operator region forget %s'", r.ForgottenBy.Region, r.Region))
	}
	return notes
}
