package auditcmd

import (
	"errors"
	"io"
	"strings"

	"github.com/trentkms/trent/api/audit"
	"github.com/trentkms/trent/internal/base/terminal"
	"github.com/trentkms/trent/internal/protocol/auditsearch"
)

// Help for the flags that several commands have.
const (
	keyHelp       = "alias, key ARN, or key ID or a unique prefix of it"
	eventHelp     = "event name in any letter case, such as Decrypt"
	principalHelp = "name or ARN of a user or role"
)

var errPartial = errors.New("the result is incomplete, because a node did not answer; try again when it is back, or remove it")

// notes tells on standard error what an answer is about and what it leaves out, each once.
type notes struct {
	to      io.Writer
	told    map[string]bool
	partial bool
}

func (n *notes) say(topic, text string) {
	if n.told == nil {
		n.told = make(map[string]bool)
	}
	if !n.told[topic] {
		n.told[topic] = true
		_ = terminal.Say(n.to, "%s\n", text)
	}
}

// resolved says what a name stands for, unless that is plain.
func (n *notes) resolved(name, value string) {
	if value != "" && !strings.HasSuffix(name, value) {
		n.say(name, name+" is "+value+".")
	}
}

// gaps takes those of the operator API, with the reasons of silent nodes. Nodes of 0.2.0 send only the latter.
func (n *notes) gaps(gaps []audit.Gap, silent map[string]string) {
	for id, why := range silent {
		n.gap(audit.Gap{Reason: audit.GapUnreachable, Node: id}, " ("+why+")")
	}
	for _, g := range gaps {
		n.gap(g, "")
	}
}

func (n *notes) gap(g audit.Gap, detail string) {
	n.partial = n.partial || g.Reason == audit.GapUnreachable
	n.say(string(g.Reason)+g.Node+g.From.String(), g.String()+detail)
}

// accountGaps takes those of an account's operations.
func (n *notes) accountGaps(gaps []auditsearch.Gap) {
	for _, g := range gaps {
		n.gap(audit.Gap{Reason: audit.GapReason(g.Reason), Node: g.Node, From: g.StartTime.Value, To: g.EndTime.Value}, "")
	}
}

// limited says so if a search has stopped at --limit before the end of the log.
func (n *notes) limited(more bool) {
	if more {
		n.say("limit", "Stopped at --limit. There may be older records.")
	}
}

// err is how the command ends: gaps that will never close are no failure.
func (n *notes) err() error {
	if n.partial {
		return errPartial
	}
	return nil
}
