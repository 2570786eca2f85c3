package operatorcmd

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/trentkms/trent/internal/service/operator"
	"github.com/trentkms/trent/internal/testing/testutil"
)

func TestConfirmedTokenStandsAlone(t *testing.T) {
	for response, want := range map[any]string{
		operator.Token{Token: "trent-join-1abc"}: "trent-join-1abc\n",
		operator.None{}:                          "done: {}\n",
	} {
		var got strings.Builder
		err := printConfirmed(&got, testutil.Must(json.Marshal(response))(t))
		if err != nil || got.String() != want {
			t.Errorf("printConfirmed(%T) = %q, %v; want %q", response, got.String(), err, want)
		}
	}
}
