package main

import (
	"errors"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

var (
	// prompted matches what a page shows after a prompt. The tests of package integration run blocks without a prompt.
	prompted = regexp.MustCompile(`(?m)^[a-z0-9-]*\$ (.*)$`)
	// spoken matches a command in a sentence or a table, which may omit "trent" and arguments.
	spoken = regexp.MustCompile("`((?:trent|operator|iam|audit) [a-z][^`\n]*)`")
	// offered matches a command that the console shows.
	offered = regexp.MustCompile("['`]trent ((?:operator|iam|audit) [^'`]*)['`]")
	// called matches this program at the beginning or after kubectl exec, without what the shell does with its output.
	called = regexp.MustCompile(`(?:^|-- )trent ([^|&>#]*)`)
	// computed matches an argument that the shell computes, or one in quotation marks.
	computed = regexp.MustCompile(`\$\([^)]*\)|"[^"]*"`)
)

// TestManualShowsCommandsThatExist: every command of this program in the manual exists, with the flags shown.
func TestManualShowsCommandsThatExist(t *testing.T) {
	var pages []string
	for _, pattern := range []string{"../../*.md", "../../docs/*.md", "../../docs/*/*.md"} {
		found, err := filepath.Glob(pattern)
		if err != nil {
			t.Fatal(err)
		}
		pages = append(pages, found...)
	}
	checked := 0
	for _, page := range pages {
		text, err := os.ReadFile(page)
		if err != nil {
			t.Fatal(err)
		}
		for _, line := range prompted.FindAllStringSubmatch(strings.ReplaceAll(string(text), "\\\n", ""), -1) {
			if c := called.FindStringSubmatch(computed.ReplaceAllString(line[1], "x")); c != nil {
				checked++
				if err := whole(strings.Fields(c[1])); err != nil {
					t.Errorf("%s: %s: %v", filepath.Base(page), line[1], err)
				}
			}
		}
		for _, code := range spoken.FindAllStringSubmatch(string(text), -1) {
			checked++
			if err := named(strings.Fields(strings.TrimPrefix(code[1], "trent "))); err != nil {
				t.Errorf("%s: %s: %v", filepath.Base(page), code[1], err)
			}
		}
	}
	if checked < 100 {
		t.Errorf("only %d commands were found: the manual shows them otherwise now", checked)
	}
}

// TestConsoleShowsCommandsThatExist checks the same for the commands on pages of the console.
func TestConsoleShowsCommandsThatExist(t *testing.T) {
	modules, err := filepath.Glob("../../api/console/web/*.js")
	if err != nil {
		t.Fatal(err)
	}
	checked := 0
	for _, module := range modules {
		text, err := os.ReadFile(module)
		if err != nil {
			t.Fatal(err)
		}
		for _, command := range offered.FindAllStringSubmatch(string(text), -1) {
			checked++
			if err := whole(strings.Fields(command[1])); err != nil {
				t.Errorf("%s: trent %s: %v", filepath.Base(module), command[1], err)
			}
		}
	}
	if checked < 10 {
		t.Errorf("only %d commands were found: the console shows them otherwise now", checked)
	}
}

// whole checks a command line that can be typed as it is.
func whole(args []string) error {
	cmd, rest, err := root().Find(args)
	if err != nil {
		return err
	}
	if err := cmd.ParseFlags(rest); err != nil {
		return err
	}
	return cmd.ValidateArgs(cmd.Flags().Args())
}

// named checks command and flags of a command line that may lack arguments and values.
func named(args []string) error {
	cmd, rest, err := root().Find(args)
	if err != nil {
		return err
	}
	if cmd.HasSubCommands() && len(rest) > 0 && !strings.HasPrefix(rest[0], "-") {
		return errors.New("there is no command " + rest[0])
	}
	if err := cmd.ParseFlags(nil); err != nil { // merges the flags of the parent commands
		return err
	}
	for _, arg := range rest {
		name, ok := strings.CutPrefix(arg, "--")
		if name, _, _ = strings.Cut(name, "="); ok && cmd.Flags().Lookup(name) == nil {
			return errors.New("there is no flag --" + name)
		}
	}
	return nil
}
