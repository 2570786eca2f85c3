package tagging_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/trentkms/trent/api/jsonapi"
	"github.com/trentkms/trent/internal/cli/clitest"
	"github.com/trentkms/trent/internal/protocol/tagging"
	"github.com/trentkms/trent/internal/testing/inputtest"
)

// TestInputs sends each member, in an account of its own with three keys.
func TestInputs(t *testing.T) {
	t.Parallel()
	s := clitest.Serve(t)
	members := inputtest.OfTable(tagging.API(nil).Operations, func(o *jsonapi.Operation) any { return o.New() })
	inputtest.Matters(t, "testdata/inputs.txt", members, func(trial inputtest.Trial) string {
		c := s.NewAccount()
		var arns []string
		for range 3 {
			var made struct{ KeyMetadata struct{ Arn string } }
			if err := c.KMS(t.Context(), "CreateKey", struct{}{}, &made); err != nil {
				t.Fatal(err)
			}
			arns = append(arns, made.KeyMetadata.Arn)
		}
		slices.Sort(arns)
		var many []string
		for i := range 40 {
			many = append(many, fmt.Sprintf(`"t%d":""`, i))
		}
		names := strings.NewReplacer("$1", arns[0], "$2", arns[1], "$3", arns[2], "$forty", strings.Join(many, ","))
		answers := inputtest.Calls(names.Replace(trial.Text), func(operation, body string) string {
			answer, err := c.JSON(t.Context(), "tagging", "ResourceGroupsTaggingAPI_20170126."+operation, []byte(body))
			if err != nil {
				t.Errorf("%s(%s): %v", operation, body, err)
			}
			return string(answer)
		})
		return strings.NewReplacer(arns[0], "one", arns[1], "two", arns[2], "three").Replace(answers)
	})
}
