package api_test

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/trentkms/trent/internal/testing/inputtest"
	"github.com/trentkms/trent/internal/testing/testutil"
)

var eraseDate = regexp.MustCompile(`"EraseDate":([^,}]+)`)

// TestSecretInputs sends each member of the operations on secrets, to a keyring of its own.
func TestSecretInputs(t *testing.T) {
	t.Parallel()
	source := inputtest.Load(t, "../internal/service/secrets")
	var members []string
	for _, input := range source.Names("Input") {
		members = append(members, inputtest.Each(source.Members(input, "wire"), input)...)
	}
	l := newGrantLab(t)
	root, other := l.root(owner), l.newRing(`"Action":"secrets:*"`)
	inputtest.Matters(t, "testdata/secret-inputs.txt", members, func(trial inputtest.Trial) string {
		names := []string{"$ring", *l.newRing(`"Action":"secrets:*"`).id, "$other", *other.id}
		return inputtest.Calls(strings.NewReplacer(names...).Replace(trial.Text), func(operation, body string) string {
			answer := strings.ReplaceAll(l.raw(root, "kms", l.Now(), "TrentService."+operation, body), "\n", " ")
			if date := eraseDate.FindStringSubmatch(answer); date != nil {
				left := testutil.Must(strconv.ParseFloat(date[1], 64))(t) - float64(l.Now().Unix())
				answer += fmt.Sprintf(" erased in %.0f days", left/(24*60*60))
			}
			return answer
		})
	})
}
