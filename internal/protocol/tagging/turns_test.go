package tagging

import (
	"context"
	"errors"
	"testing"

	"github.com/trentkms/trent/region"
	"github.com/trentkms/trent/region/work"
)

var errNoTurn = errors.New("no turn")

type fullQueue struct{}

func (fullQueue) Wait(context.Context, bool) (work.Turn, error) { return nil, errNoTurn }

// TestScansTakeTurns: what reads all tags of an account first waits for a turn at the processor.
func TestScansTakeTurns(t *testing.T) {
	ctx := t.Context()
	c := &region.Call{Work: new(work.NewQueued(ctx, fullQueue{}))}
	_, keys := getTagKeys(ctx, c, &getTagKeysInput{})
	_, values := getTagValues(ctx, c, &getTagValuesInput{Key: "team"})
	_, filtered := resources(nil).get(ctx, c, &getResourcesInput{TagFilters: []tagFilter{{Key: "team"}}})
	for name, err := range map[string]error{"GetTagKeys": keys, "GetTagValues": values, "GetResources": filtered} {
		if !errors.Is(err, errNoTurn) {
			t.Errorf("%s without a turn = %v, want %v", name, err, errNoTurn)
		}
	}
}
