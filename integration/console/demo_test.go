package console_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/chromedp"

	"github.com/trentkms/trent/integration/trenttest"
)

// await presses a link, which fetches its page again, until the page has a text.
func (p *tab) await(link, text string) {
	p.t.Helper()
	for deadline := time.Now().Add(2 * stepTimeout); time.Now().Before(deadline); time.Sleep(300 * time.Millisecond) {
		p.press(link)
		eval[bool](p, `dispatchEvent(new Event('hashchange'))`)
		p.do("wait for the page", chromedp.WaitNotPresent(`[aria-busy=true]`))
		if strings.Contains(eval[string](p, `document.body.innerText.replace(/\s+/g, ' ')`), text) {
			return
		}
	}
	p.see(text)
}

// show checks a page with axe, and takes its picture for the manual.
func (p *tab) show(name string) {
	p.t.Helper()
	p.accessible()
	p.picture(name)
}

// TestDemo: starting from the overview, and without typing an ID, a newcomer saves a key that is still in use from
// deletion, and gives access to a user who is refused.
func TestDemo(t *testing.T) {
	t.Parallel()
	s := trenttest.Start(t, trenttest.Options{Args: []string{"--demo"}})
	p := newTab(t, browser(t))
	p.open(s.Console())
	if *writeManual {
		time.Sleep(*manualTraffic)
	}
	p.await("Overview", "denied in the last 24 hours")
	p.see("legacy-exports will be deleted in 7 days, but nightly-export still calls it")
	p.see("partner-feed is open to other accounts, under a condition")
	p.see("The client certificate of shop-nas expires in 12 days")
	p.see("No recovery key is registered")
	p.show("overview")

	p.reload()
	p.press("Review the deletion")
	p.reload()
	p.see("It is still called")
	p.see("by nightly-export (GenerateDataKey")
	p.show("key")
	p.press("Cancel deletion")
	p.press("Enable")
	p.await("Activity", "nightly-export GenerateDataKey legacy-exports OK")

	p.press("Audit log")
	p.see("checkout GenerateDataKey orders OK")
	p.show("trail")
	zoom(p)
	p.press("Trent")
	p.press("See denied calls")
	p.reload()
	p.press("Why?")
	p.see("None of erin's IAM policies allows this")
	p.show("why")
	p.press("Give access")
	p.see("erin gains")
	p.accessible()
	p.press("Save")
	p.see("The key policy is saved")
	p.press("erin")
	p.see("view-keys Of the group support")
	p.show("user")
	p.press("Search it in the audit log")
	p.reload()
	p.await("Search", "erin Encrypt invoices OK")

	p.press("Keys")
	p.see("release-signing")
	p.show("keys")
	if bottom := eval[float64](p, `((r) => r.top + 20 * r.height)(document.querySelector('tbody tr').getBoundingClientRect())`); bottom > 900 {
		t.Errorf("twenty keys end at %.0f pixels, want at most 900", bottom)
	}
	p.press("orders")
	p.press("Access")
	p.see("bob user No Only if")
	p.show("access")
	p.press("Region")
	p.see("Quotas")
	p.accessible()
	dark := emulation.SetEmulatedMediaParams{Features: []*emulation.MediaFeature{{Name: "prefers-color-scheme", Value: "dark"}}}
	if _, err := chromedp.Call(p.ctx, emulation.SetEmulatedMedia, dark); err != nil {
		t.Fatal(err)
	}
	p.do("take a phone", chromedp.EmulateViewport(390, 780, chromedp.EmulateMobile))
	p.press("Overview")
	p.see("Needs attention")
	p.show("phone")
}

// zoom drags across the last two bars of the histogram.
func zoom(p *tab) {
	p.t.Helper()
	bars := eval[[]struct{ X, Y float64 }](p, `[...document.querySelectorAll('.plot > div')].slice(-2)
		.map((bar) => bar.getBoundingClientRect()).map((r) => ({ X: r.x + r.width / 2, Y: r.y + r.height / 2 }))`)
	p.do("drag", chromedp.MouseEvent("mousePressed", bars[0].X, bars[0].Y, chromedp.ButtonLeft),
		chromedp.MouseEvent("mouseReleased", bars[1].X, bars[1].Y, chromedp.ButtonLeft))
	p.see("Clear")
	p.see("checkout GenerateDataKey orders OK")
	p.do("wait for the chart", chromedp.WaitVisible(".plot"))
	const shown = `document.querySelectorAll('.plot > div').length + ' bars, ' +
		(document.forms[0].to.valueAsNumber - document.forms[0].from.valueAsNumber) + ' ms'`
	if got, want := eval[string](p, shown), "2 bars, 120000 ms"; got != want {
		p.t.Errorf("after dragging across two minutes the page has %s, want %s", got, want)
	}
}

// download presses a button, and returns the file that the page saves.
func (p *tab) download(button string) string {
	p.t.Helper()
	eval[bool](p, `window.saved = new Promise((resolve) => { URL.createObjectURL = (blob) => { resolve(blob); return location.hash; }; }),
		HTMLAnchorElement.prototype.click = () => {}, true`)
	p.press(button)
	return eval[string](p, "saved.then((blob) => blob.text())", awaited)
}

// TestExport: the audit log is saved as CSV in which no text of a user is a formula.
func TestExport(t *testing.T) {
	s := trenttest.Shared(t)
	p := newTab(t, browser(t))
	p.open(s.Console())
	p.user("=SUM")
	p.press("Audit log")
	p.see("CreateUser =SUM")
	want := fmt.Sprintf(`"arn:aws:iam::111122223333:root","CreateUser",%q`, "'=SUM")
	if got := p.download("Export CSV"); !strings.Contains(got, want) {
		t.Errorf("the export is\n%.1000s\nwant a line with %s", got, want)
	}
}
