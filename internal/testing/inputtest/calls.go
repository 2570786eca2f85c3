package inputtest

import (
	"os"
	"reflect"
	"regexp"
	"strings"
)

// Calls sends each line of a text, which is an operation and the members of its JSON body, and
// returns a line for each answer. ${Name} in a line is the last value of that member in the answers
// so far.
func Calls(text string, call func(operation, body string) string) string {
	var answers []string
	last := func(name string) string {
		all := regexp.MustCompile(`"`+name+`":"?([^",}]*)`).FindAllStringSubmatch(strings.Join(answers, "\n"), -1)
		if all == nil {
			return ""
		}
		return all[len(all)-1][1]
	}
	for line := range strings.SplitSeq(text, "\n") {
		if operation, members, _ := strings.Cut(line, " "); operation != "" {
			answers = append(answers, strings.TrimSpace(call(operation, "{"+os.Expand(members, last)+"}")))
		}
	}
	return strings.Join(answers, "\n")
}

// OfTable lists the members of a table's operations as "OPERATION MEMBER". input makes a row's
// input.
func OfTable[Row any](table map[string]Row, input func(Row) any) (all []string) {
	for name, row := range table {
		all = append(all, Each(Members(reflect.TypeOf(input(row)), "wire"), name)...)
	}
	return all
}
