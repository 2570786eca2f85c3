package console_test

import (
	"fmt"
	"os"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/trentkms/trent/integration/trenttest"
)

// TestOverviewAtScale reports how long the overview of a large account takes, from a reload until it is complete.
func TestOverviewAtScale(t *testing.T) {
	keys, err := strconv.Atoi(os.Getenv("TRENT_SCALE_KEYS"))
	if err != nil {
		t.Skip("make console-scale runs it")
	}
	s := trenttest.Start(t, trenttest.Options{Args: []string{"--log-level", "warn"}})
	root, began := rootOf(t, s), time.Now()
	const clients = 32
	var wg sync.WaitGroup
	for first := range clients {
		wg.Go(func() {
			for i := first; i < keys && !t.Failed(); i += clients {
				if err := root.KMS(t.Context(), "CreateKey", map[string]any{"Description": fmt.Sprint("Customer ", i)}, &struct{}{}); err != nil {
					t.Error(err)
				}
			}
		})
	}
	wg.Wait()
	t.Logf("making %d keys took %v", keys, time.Since(began))
	p := newTab(t, browser(t))
	p.open(s.Console())
	p.see("Counted in a sample")
	for range 5 {
		p.reload()
		t.Log(eval[string](p, `(async () => {
			while (!document.querySelector('.chart') || document.querySelector('[aria-busy=true]')) await new Promise((r) => setTimeout(r, 10));
			const calls = performance.getEntriesByType('resource').filter((e) => e.initiatorType === 'fetch');
			return 'complete after ' + Math.round(performance.now()) + ' ms; calls (start+duration): ' +
				calls.map((e) => Math.round(e.startTime) + '+' + Math.round(e.duration)).join(' ');
		})()`, awaited))
	}
	p.see("Counted in a sample")
}
