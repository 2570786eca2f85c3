package operatorcmd

import (
	"fmt"
	"io"
	"strconv"
	"strings"
	"time"

	"github.com/trentkms/trent/internal/cli"
	"github.com/trentkms/trent/internal/terminal"
	"github.com/trentkms/trent/region/federation"
)

// printRegions prints two tables and notes, each narrow enough for a terminal of 120 columns: the state of the regions, and their identity.
func printRegions(out io.Writer, all []federation.RegionInfo) error {
	t := cli.NewTable(out, "REGION\tSTATE\tNODES\tLAST CONTACT\tKEYS\tSESSIONS\tLAG\tDELAY\tMISSING\tUNTAKEN\tPENDING")
	for i := range all {
		r := &all[i]
		nodes, contact, sessions := strconv.Itoa(r.Members), "never", "-"
		lag, delay, missing, untaken, pending := "-", "-", "-", "-", "-"
		switch {
		case r.State == "self":
			contact = "-"
			if r.Members == 0 { // they are counted once there is another region
				nodes = "-"
			}
		case !r.LastContact.IsZero():
			contact = span(time.Since(r.LastContact).Seconds(), 0) + " ago"
		}
		if r.SessionsAccepted {
			sessions = "accepted"
		}
		if r.LagSeconds != nil {
			untaken = fmt.Sprint(*r.UntakenChanges)
			if *r.UntakenChanges > 0 {
				untaken += " (" + span(*r.UntakenSeconds, 1) + ")"
			}
			lag, delay = span(*r.LagSeconds, 1), span(*r.LastDelaySeconds, 3)
			missing, pending = fmt.Sprint(*r.MissingChanges), fmt.Sprint(*r.PendingChanges)
		}
		t.Row("%s\t%s\t%s\t%s\t%d\t%s\t%s\t%s\t%s\t%s\t%s", r.Region, r.State, nodes, contact, r.KeysShared, sessions, lag, delay, missing, untaken, pending)
	}
	t.Row("\nREGION\tINCARNATION\tAUTHORITY")
	for i := range all {
		t.Row("%s\t%d\t%s", all[i].Region, all[i].Incarnation, all[i].Authority)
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
			problem = "until then it may refuse this one: " + problem
		}
	}
	if problem != "" {
		notes = append(notes, problem)
	}
	if r.IdentityHome != "" {
		notes = append(notes, fmt.Sprintf("identities are decided in %s and %.0fs old", r.IdentityHome, *r.IdentitySeconds))
	}
	if r.FollowsHere {
		notes = append(notes, "its identities are decided here")
	}
	if r.By != "" {
		notes = append(notes, "introduced by "+r.By+"; consent with 'trent operator region confirm "+r.Region+"'")
	}
	if len(r.StillKnownBy) > 0 {
		notes = append(notes, "must also be forgotten in "+strings.Join(r.StillKnownBy, ", ")+": 'trent operator region forget "+r.Region+"' there")
	}
	if r.ForgottenBy != nil {
		notes = append(notes, fmt.Sprintf("forgotten by %s; if that is intended, 'trent operator region forget %s'", r.ForgottenBy.Region, r.Region))
	}
	return notes
}
