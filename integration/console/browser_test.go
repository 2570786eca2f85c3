package console_test

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/chromedp/cdproto/log"
	"github.com/chromedp/cdproto/runtime"
	"github.com/chromedp/chromedp"
)

// stepTimeout bounds one step of a user; it is far above what a page needs.
const stepTimeout = 20 * time.Second

// chromium is the browser of all tests; each tab has its own profile. It runs without a window and can reach only this machine, where providers have
// self-signed certificates.
var chromium struct {
	sync.Once
	ctx context.Context
	end func()
	err error
}

func startChromium() {
	dir, err := os.MkdirTemp("", "trent-chromium-")
	options := append(chromedp.DefaultExecAllocatorOptions[:],
		chromedp.ExecPath("chromium"), chromedp.NoSandbox, chromedp.UserDataDir(dir), chromedp.Flag("lang", "en-GB"), chromedp.Env("TZ=UTC"),
		chromedp.Flag("host-resolver-rules", "MAP * ~NOTFOUND, EXCLUDE 127.0.0.1"), chromedp.Flag("no-proxy-server", true), chromedp.Flag("ignore-certificate-errors", true))
	allocated, endAll := chromedp.NewExecAllocator(context.Background(), options...)
	ctx, end := chromedp.NewContext(allocated)
	chromium.ctx, chromium.end = ctx, func() {
		end()
		endAll()
		_ = os.RemoveAll(dir)
	}
	if chromium.err = err; err == nil {
		chromium.err = chromedp.Do(ctx)
	}
}

// browser returns the browser of all tests.
func browser(t *testing.T) context.Context {
	t.Helper()
	if chromium.Do(startChromium); chromium.err != nil {
		t.Fatalf("start chromium, which .ci/tools installs: %v", chromium.err)
	}
	return chromium.ctx
}

// tab is a tab of the browser, as one user uses it. Any error that a page logs fails the test.
type tab struct {
	t   *testing.T
	ctx context.Context

	mu         sync.Mutex
	complaints []string
}

func newTab(t *testing.T, b context.Context) *tab {
	t.Helper()
	ctx, end := chromedp.NewContext(b, chromedp.WithNewBrowserContext())
	p := &tab{t: t, ctx: ctx}
	err := chromedp.Listen(ctx, func(event any) {
		switch e := event.(type) {
		case *runtime.EventExceptionThrown:
			p.complain(e.ExceptionDetails.Text + " " + describe(e.ExceptionDetails.Exception))
		case *log.EventEntryAdded:
			if e.Entry.Level == log.EntryLevelError {
				p.complain(e.Entry.Text + " " + e.Entry.URL)
			}
		}
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		end()
		for _, c := range p.complaints {
			t.Errorf("the page complains: %s", c)
		}
	})
	p.do("open a tab", chromedp.EmulateViewport(1440, 900))
	return p
}

func describe(o *runtime.RemoteObject) string {
	if o == nil {
		return ""
	}
	return o.Description
}

func (p *tab) complain(text string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	// The browser itself logs a call that fails. The tests check only what the page shows then.
	if !strings.Contains(text, "Failed to load resource") {
		p.complaints = append(p.complaints, text)
	}
}

// do performs one step.
func (p *tab) do(what string, actions ...chromedp.Action[chromedp.Void]) {
	p.t.Helper()
	ctx, cancel := context.WithTimeout(p.ctx, stepTimeout)
	defer cancel()
	if err := chromedp.Do(ctx, actions...); err != nil {
		limit, cancel := context.WithTimeout(p.ctx, time.Second)
		defer cancel()
		text, _ := chromedp.Run(limit, chromedp.Evaluate[string]("document.body.innerText"))
		p.t.Fatalf("%s: %v; the page says:\n%.1500s", what, err, text)
	}
}

func (p *tab) open(address string) {
	p.t.Helper()
	p.do("open "+address, chromedp.Navigate(address))
}

// quoted returns a text as an XPath literal. XPath has no escapes.
func quoted(text string) string {
	if !strings.Contains(text, "'") {
		return "'" + text + "'"
	}
	return `"` + text + `"`
}

// see waits until a text can be seen, on this page or the next one.
func (p *tab) see(text string) {
	p.t.Helper()
	there := chromedp.Poll[chromedp.Void](fmt.Sprintf("document.body?.innerText.replace(/\\s+/g, ' ').includes(%s)", literal(text)), chromedp.WithPollingInterval(20*time.Millisecond))
	p.do("see "+text, chromedp.Func(func(ctx context.Context, t *chromedp.Target) error {
		for {
			_, err := there(ctx, t)
			if err == nil || ctx.Err() != nil || !strings.Contains(err.Error(), "navigated") {
				return err
			}
		}
	}))
}

// literal returns a text as a JavaScript literal.
func literal(text string) string {
	b, _ := json.Marshal(text) // a string
	return string(b)
}

// eval runs a script and returns its result.
func eval[T any](p *tab, script string, how ...chromedp.EvaluateOption) T {
	p.t.Helper()
	ctx, cancel := context.WithTimeout(p.ctx, stepTimeout)
	defer cancel()
	v, err := chromedp.Run(ctx, chromedp.Evaluate[T](script, how...))
	if err != nil {
		p.t.Fatalf("%s: %v", script, err)
	}
	return v
}
