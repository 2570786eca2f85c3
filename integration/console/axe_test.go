package console_test

import (
	"fmt"
	"os"
	"os/exec"
	"sync"

	"github.com/chromedp/cdproto/runtime"
	"github.com/chromedp/chromedp"
)

// axeSource is axe-core, in the version that the console's package-lock.json names.
var axeSource = sync.OnceValues(func() ([]byte, error) {
	const file = "../../api/console/node_modules/axe-core/axe.min.js"
	if _, err := os.Stat(file); err != nil {
		if out, err := exec.Command("make", "-C", "../..", "web-modules").CombinedOutput(); err != nil {
			return nil, fmt.Errorf("make web-modules: %w: %s", err, out)
		}
	}
	return os.ReadFile(file)
})

// awaited makes eval wait for a promise.
func awaited(p *runtime.EvaluateParams) { p.AwaitPromise = new(true) }

// accessible checks the page, with its open dialog, against axe's default rules.
func (p *tab) accessible() {
	p.t.Helper()
	p.do("wait for the page", chromedp.WaitNotPresent(`[aria-busy=true]`))
	if !eval[bool](p, "'axe' in window") {
		source, err := axeSource()
		if err != nil {
			p.t.Fatal(err)
		}
		eval[bool](p, string(source)+"\n;true")
	}
	for _, found := range eval[[]string](p, `axe.run({ preload: false, resultTypes: ['violations'] }).then((r) => r.violations.map(
		(v) => location.hash + ': ' + v.help + ': ' + v.nodes[0].html))`, awaited) {
		p.t.Errorf("axe finds at %s", found)
	}
}
