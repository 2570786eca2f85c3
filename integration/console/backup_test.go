package console_test

import (
	"strings"
	"testing"
	"time"

	"github.com/trentkms/trent/api/console"
	"github.com/trentkms/trent/cmd/trent/config"
	"github.com/trentkms/trent/integration/trenttest"
	"github.com/trentkms/trent/internal/server/node/nodetest"
)

// TestBackupIsGreenOnlyIfVerified also shows that another server's error stays text.
func TestBackupIsGreenOnlyIfVerified(t *testing.T) {
	t.Parallel()
	const refusal = "<img src=x onerror=alert(1)> AccessDenied"
	for name, c := range map[string]struct {
		backup     config.Backup
		text, mood string
	}{
		"Verified":   {backup: config.Backup{Target: t.TempDir()}, text: "Healthy", mood: "good"},
		"Unverified": {backup: config.Backup{Command: []string{"true"}}, text: "cannot verify", mood: "warn"},
		"Failing":    {backup: config.Backup{Command: []string{"sh", "-c", "echo '" + refusal + "'; exit 1"}}, text: refusal, mood: "bad"},
	} {
		t.Run(name, func(t *testing.T) {
			f := nodetest.Config(t)
			f.Listeners[0].Console = true
			f.Backup = &c.backup
			f.Backup.Interval, f.Backup.VerifyEvery = time.Hour, time.Hour
			f.Backup.Directory, f.Backup.Keep = t.TempDir(), 1
			s := nodetest.Serve(t, f)
			s.Node.Work()
			p := newTab(t, browser(t))
			p.signIn(&trenttest.Server{Endpoint: s.URL + strings.TrimSuffix(console.Prefix, "/")}, s.ID, s.Secret)
			p.await("Overview", "Backup "+name)
			if c.mood != "good" {
				p.see(c.text) // among what needs attention
			}
			p.press("Region")
			p.see("State " + name)
			p.see(c.text)
			p.see("Recovery key rehearsed Not recorded")
			if got := eval[string](p, "document.querySelector('main .notice').className"); got != "notice "+c.mood {
				t.Errorf("the page begins with a %q, want a %s one", got, c.mood)
			}
			if known := eval[bool](p, "!/Restorable up to\\s+Unknown/.test(document.body.innerText)"); known != (c.mood == "good") {
				t.Errorf("the page says up to when the region is restorable: %t, want that only if it is verified", known)
			}
			if eval[bool](p, "document.querySelector('main img') !== null") {
				t.Error("the error has become part of the page, want it as text")
			}
			p.accessible()
		})
	}
}
