package cli

import (
	"fmt"
	"os"
	"sync"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/term"

	"github.com/trentkms/trent/internal/base/terminal"
)

// redraw is how often the progress line is drawn. Work that takes less shows none.
const redraw = 200 * time.Millisecond

// Progress is a line on standard error that shows what a command is doing and for how long. It
// prints nothing unless standard error is a terminal. Its methods are for one goroutine.
type Progress struct {
	tty   *os.File // nil: not a terminal
	start time.Time

	mu    sync.Mutex
	text  string
	timer *time.Timer // nil while no line is shown
}

// NewProgress returns the progress line of a command. Nothing is shown until Show is called, so the
// command can still prompt. Call Clear before printing anything else.
func NewProgress(cmd *cobra.Command) *Progress {
	w := cmd.ErrOrStderr()
	if d, ok := w.(*terminal.Display); ok {
		w = d.To
	}
	if f, ok := w.(*os.File); ok && term.IsTerminal(int(f.Fd())) && os.Getenv("TERM") != "dumb" {
		return &Progress{tty: f}
	}
	return &Progress{}
}

// Show sets the text of the line.
func (p *Progress) Show(format string, a ...any) {
	if p.tty == nil {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.text = terminal.InLine(fmt.Sprintf(format, a...))
	if p.start.IsZero() {
		p.start = time.Now()
	}
	if p.timer == nil {
		p.timer = time.AfterFunc(redraw, p.draw)
	}
}

func (p *Progress) draw() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.timer == nil {
		return
	}
	line := []rune(fmt.Sprintf("%s (%s)", p.text, time.Since(p.start).Truncate(time.Second)))
	if width, _, err := term.GetSize(int(p.tty.Fd())); err == nil && width > 0 && len(line) >= width {
		line = line[:width-1] // a line that wraps could not be erased
	}
	// The cursor returns to the first column, so that a log message overwrites the line.
	_, _ = fmt.Fprintf(p.tty, "\x1b[K%s\r", string(line))
	p.timer.Reset(redraw)
}

// Clear erases the line until the next call of Show.
func (p *Progress) Clear() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.timer != nil {
		p.timer.Stop()
		p.timer = nil
		_, _ = fmt.Fprint(p.tty, "\x1b[K")
	}
}
