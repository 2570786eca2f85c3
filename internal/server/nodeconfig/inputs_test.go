package nodeconfig

import (
	"encoding/json"
	"reflect"
	"strings"
	"testing"

	"github.com/trentkms/trent/internal/testing/inputtest"
	"github.com/trentkms/trent/internal/testing/testutil"
)

// TestOptions gives each option to init, and to join with a token's settings.
func TestOptions(t *testing.T) {
	t.Parallel()
	options := inputtest.Each(inputtest.Members(reflect.TypeFor[Options](), ""), "init", "join")
	_, token := firstToken(t)
	inputtest.Matters(t, "testdata/options.txt", options, func(trial inputtest.Trial) string {
		o := Options{Address: "10.0.0.2"}
		if err := json.Unmarshal([]byte("{"+trial.Text+"}"), &o); err != nil {
			t.Fatalf("%s: %v", trial.Text, err)
		}
		var shared *Shared
		if trial.Word(0) == "join" {
			shared = testutil.Must(ReadSettings(token))(t)
		}
		cfg, err := Edit(path, packaged(t), &o, shared)
		if err != nil {
			return "refused: " + err.Error()
		}
		var settings []string
		for line := range strings.Lines(string(cfg.Source)) {
			setting, _, _ := strings.Cut(line, "#")
			settings = append(settings, strings.Fields(setting)...)
		}
		return strings.Join(settings, " ")
	})
}
