// Package inputtest demands a case for every input that the code accepts. The inputs are listed
// from the code, so a new input fails its package's test until a case shows that the input matters.
// Only tests import this package.
//
// The cases stand in a text file:
//
//	# A comment.
//	$name = an abbreviation, for the lines below
//
//	{create,update} role Path
//		what is supplied, with <<the input>> or <<the input~another value>>
//		=> a pattern that the result matches with the input, and not without
//		else: a pattern that the result matches without the input (optional)
//
//	Version
//		ignored: the reason
//
// A case runs once for each input that its first lines name. If an ignored input has a text and a
// pattern too, the result must match both with and without the input.
package inputtest

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// Trial is one half of a case.
type Trial struct {
	Input string
	// Text is what to supply, and Opposite is the text of the other half.
	Text, Opposite string
	// With says that this is the half with the input.
	With bool
}

// Word returns a word of the input's name, such as its operation.
func (t Trial) Word(i int) string { return strings.Fields(t.Input)[i] }

type inputCase struct {
	line                     int
	inputs, text             []string
	want, otherwise, ignored string
}

// Matters runs the cases of a file. It reports inputs without a case, and cases without an input.
func Matters(t testing.TB, file string, inputs []string, run func(Trial) string) {
	t.Helper()
	text, err := os.ReadFile(file) //nolint:gosec // a test's own file
	if err != nil {
		t.Fatal(err)
	}
	covered := map[string]bool{}
	for _, c := range parse(string(text)) {
		for _, input := range c.inputs {
			covered[input] = true
			if !slices.Contains(inputs, input) {
				t.Errorf("%s:%d: the code has no input %q", file, c.line, input)
				continue
			}
			for _, problem := range c.try(input, run) {
				t.Errorf("%s:%d: %s: %s", file, c.line, input, problem)
			}
		}
	}
	for _, input := range inputs {
		if !covered[input] {
			t.Errorf("%s has no case for %q: show that the input matters, or say why it is ignored", file, input)
		}
	}
}

var marked = regexp.MustCompile(`(?s)<<(.*?)(?:~(.*?))?>>`)

// try runs both halves of the case, and returns what is wrong.
func (c *inputCase) try(input string, run func(Trial) string) (problems []string) {
	text := strings.Join(c.text, "\n")
	with, without := marked.ReplaceAllString(text, "$1"), marked.ReplaceAllString(text, "$2")
	switch {
	case c.ignored != "" && text == "":
		return nil
	case with == without || c.want == "":
		return []string{"a case needs a text with <<the input>>, and a pattern after =>"}
	}
	check := func(supplied, result, pattern string, want bool) {
		if regexp.MustCompile(pattern).MatchString(result) != want {
			wanted := map[bool]string{true: "want a match of ", false: "want no match of "}[want]
			problems = append(problems, "\n"+supplied+"\ngives\n"+result+"\n"+wanted+pattern)
		}
	}
	check(with, run(Trial{input, with, without, true}), c.want, true)
	result := run(Trial{input, without, with, false})
	check(without, result, c.want, c.ignored != "")
	check(without, result, c.otherwise, true)
	return problems
}

func parse(text string) (cases []*inputCase) {
	var abbreviations []string
	c, inNames := &inputCase{}, false
	for i, line := range strings.Split(text, "\n") {
		if line == "" || line[0] == '#' {
			continue
		}
		expand := strings.NewReplacer(abbreviations...).Replace
		if name, value, defines := strings.Cut(line, " = "); defines && line[0] == '$' {
			abbreviations = append(abbreviations, name, expand(value))
			continue
		}
		body, indented := strings.CutPrefix(expand(line), "\t")
		if !indented && !inNames {
			c = &inputCase{line: i + 1}
			cases = append(cases, c)
		}
		inNames = !indented
		switch word, rest, _ := strings.Cut(body, " "); {
		case inNames:
			c.inputs = append(c.inputs, alternatives(body)...)
		case word == "=>":
			c.want = rest
		case word == "else:":
			c.otherwise = rest
		case word == "ignored:":
			c.ignored = rest
		default:
			c.text = append(c.text, body)
		}
	}
	return cases
}

// alternatives expands braces as a shell does.
func alternatives(name string) (all []string) {
	before, rest, found := strings.Cut(name, "{")
	if !found {
		return []string{name}
	}
	list, after, _ := strings.Cut(rest, "}")
	for word := range strings.SplitSeq(list, ",") {
		all = append(all, alternatives(before+word+after)...)
	}
	return all
}

// Each returns every input after every prefix, for inputs that matter on several occasions.
func Each(inputs []string, prefixes ...string) (all []string) {
	for _, prefix := range prefixes {
		for _, input := range inputs {
			all = append(all, prefix+" "+input)
		}
	}
	return all
}
