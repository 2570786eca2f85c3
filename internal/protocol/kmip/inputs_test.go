package kmip_test

import (
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/trentkms/trent/internal/testing/inputtest"
	"github.com/trentkms/trent/internal/testing/testutil"
)

// TestInputs sends each field that a function reads, and each attribute that the server knows.
func TestInputs(t *testing.T) {
	t.Parallel()
	source := inputtest.Load(t, ".")
	inputs := slices.Concat(
		source.Reads(inputtest.Reader{Methods: []string{"Get", "All"}}),
		inputtest.Each(source.Elements("rules"), "attribute"),
	)
	l, trials := newLab(t), 0
	_, _, dir := l.enrol("inputs")
	inputtest.Matters(t, "testdata/inputs.txt", inputs, func(trial inputtest.Trial) string {
		trials++
		_, name, _ := strings.Cut(trial.Input, " ")
		names := strings.NewReplacer("$it", strings.ReplaceAll(name, " ", "+"), "$trial", strconv.Itoa(trials))
		s := l.connect(dir, 4)
		defer func() { _ = s.conn.Close() }()
		var answers []string
		for _, line := range strings.Split(names.Replace(trial.Text), "\n") {
			switch word, rest, _ := strings.Cut(line, " "); word {
			case "":
			case "version":
				s.minor = testutil.Must(strconv.Atoi(rest[2:]))(t)
			case "header":
				s.header = rest
			case "change":
				s.change = strings.Fields(rest)
			default:
				answers = append(answers, s.ask(line))
			}
		}
		return strings.Join(answers, "\n")
	})
}
