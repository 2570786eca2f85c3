package seed

import (
	"encoding/json"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/trentkms/trent/internal/cli/clitest"
	"github.com/trentkms/trent/internal/testing/inputtest"
	"github.com/trentkms/trent/internal/testing/testutil"
	"github.com/trentkms/trent/region"
)

// TestInputs reads each field of both versions. TestPlantedInputs goes on from the result.
func TestInputs(t *testing.T) {
	t.Parallel()
	inputs := slices.Concat(
		inputtest.Members(reflect.TypeFor[seedFile[[]seedKey]](), "yaml"),
		inputtest.Members(reflect.TypeFor[seedFile[seedKinds]](), "yaml"),
	)
	slices.Sort(inputs)
	inputtest.Matters(t, "testdata/inputs.txt", slices.Compact(inputs), func(trial inputtest.Trial) string {
		text := trial.Text
		if path := strings.Split(trial.Input, "."); path[0] == "Keys" {
			text = "[{" + text + "}]"
			if strings.HasSuffix(path[1], "ymmetric") {
				text = fmt.Sprintf("{%s: {%s: %s}}", path[1], path[2], text)
			}
			text = "Keys: " + text
		}
		seed, err := parseSeed([]byte(text))
		return fmt.Sprintf("%+v %v", seed, err)
	})
}

// TestPlantedInputs plants each field of a seed, and looks at the key that the region then has.
func TestPlantedInputs(t *testing.T) {
	t.Parallel()
	s := clitest.Serve(t)
	inputs := inputtest.Members(reflect.TypeFor[region.Seed](), "")
	inputtest.Matters(t, "testdata/planted.txt", inputs, func(trial inputtest.Trial) string {
		c, ctx := s.NewAccount(), t.Context()
		seed := &region.Seed{Account: testutil.Must(c.Account(ctx))(t)}
		id := "bc436485-5092-42b8-92a3-" + seed.Account
		text := strings.NewReplacer("$id", id, "$account", seed.Account).Replace(trial.Text)
		if err := json.Unmarshal([]byte("{"+text+"}"), seed); err != nil {
			t.Fatalf("%s: %v", text, err)
		}
		testutil.Must(s.Node.Service().PlantSeed(ctx, seed))(t)
		var answers []string
		for _, operation := range strings.Fields(`DescribeKey GetKeyPolicy ListResourceTags GetKeyRotationStatus
			ListAliases GenerateMac`) {
			in := `{"KeyId":"` + id + `","Message":"SGkgVGhlcmU=","MacAlgorithm":"HMAC_SHA_256"}`
			answer, _ := c.JSON(ctx, "kms", "TrentService."+operation, []byte(in)) // a refusal matches no pattern
			answers = append(answers, string(answer))
		}
		return strings.Join(answers, "\n")
	})
}
