package servicequotas_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/trentkms/trent/api/jsonapi"
	"github.com/trentkms/trent/internal/cli/clitest"
	"github.com/trentkms/trent/internal/protocol/servicequotas"
	"github.com/trentkms/trent/internal/testing/inputtest"
)

func TestInputs(t *testing.T) {
	t.Parallel()
	s := clitest.Serve(t)
	members := inputtest.OfTable(servicequotas.API(nil).Operations, func(o *jsonapi.Operation) any { return o.New() })
	inputtest.Matters(t, "testdata/inputs.txt", members, func(trial inputtest.Trial) string {
		c := s.NewAccount()
		return inputtest.Calls(strings.ReplaceAll(trial.Text, "$it", trial.Word(0)), func(operation, body string) string {
			answer, err := c.JSON(t.Context(), "servicequotas", "ServiceQuotasV20190624."+operation, []byte(body))
			return fmt.Sprint(string(answer), err)
		})
	})
}
