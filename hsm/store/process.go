package store

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"io"
	"log/slog"
	"os"
	"os/exec"
	"sync"
	"time"
)

// Limits of single calls. A worker that exceeds one hangs, and is ended.
const (
	openWithin     = 20 * time.Second
	generateWithin = 10 * time.Second
	callWithin     = 5 * time.Second
	finishWithin   = 2 * time.Second // for logging out
)

// process is a running worker.
type process struct {
	cmd *exec.Cmd
	in  *os.File

	writing sync.Mutex
	// places holds one element for each call in the worker. A call keeps its place when whoever asked has left.
	places chan struct{}

	mu      sync.Mutex
	pending map[uint64]*call // guarded by mu; nil once the process has ended
	last    uint64           // guarded by mu
	cause   error            // why the process was killed, nil if it ended by itself; guarded by mu

	done chan struct{} // closed when the process has ended
}

type call struct {
	answer chan *answer // has room for one
	limit  *time.Timer
}

// Answers returns the file to which a worker writes its answers. Standard output is left to the library, which may print there.
func Answers() *os.File { return os.NewFile(3, "answers") } // the first of exec.Cmd.ExtraFiles

// start starts a worker for an HSM. The worker inherits only the variables with which a library is found and finds its configuration,
// because the environment of a node may contain secrets.
func start(command []string, h *HSM, log *slog.Logger) (*process, error) {
	if len(command) == 0 {
		return nil, failure(Failed, "no command for workers")
	}
	theirs, in, err := os.Pipe()
	if err != nil {
		return nil, err
	}
	defer theirs.Close()
	out, answers, err := os.Pipe()
	if err != nil {
		return nil, errors.Join(err, in.Close())
	}
	defer answers.Close()
	cmd := exec.Command(command[0], command[1:]...)
	cmd.Stdin, cmd.ExtraFiles = theirs, []*os.File{answers}
	cmd.Stderr = &crash{log: log, hsm: h.Name}
	cmd.WaitDelay = time.Second
	cmd.Env = []string{} // nil would pass on everything, the node's PIN included
	for _, name := range []string{"PATH", "HOME", "LANG", "TZ", "LD_LIBRARY_PATH", "TMPDIR"} {
		if v, ok := os.LookupEnv(name); ok {
			cmd.Env = append(cmd.Env, name+"="+v)
		}
	}
	for name, v := range h.Env {
		cmd.Env = append(cmd.Env, name+"="+v)
	}
	if err := cmd.Start(); err != nil {
		return nil, failure(Failed, "the worker could not be started: %v", errors.Join(err, in.Close(), out.Close()))
	}
	p := &process{cmd: cmd, in: in, places: make(chan struct{}, Sessions), pending: make(map[uint64]*call), done: make(chan struct{})}
	go p.read(out)
	return p, nil
}

// read distributes answers until the worker ends.
func (p *process) read(out *os.File) {
	defer out.Close()
	r := bufio.NewReaderSize(out, maxMessage)
	for {
		a := new(answer)
		if err := readMessage(r, a); err != nil {
			if !errors.Is(err, io.EOF) {
				p.end(failure(Unreachable, "the worker's answers cannot be read: %v", err))
			}
			break
		}
		p.mu.Lock()
		c := p.pending[a.ID]
		delete(p.pending, a.ID)
		p.mu.Unlock()
		if c == nil {
			clear(a.Data) // nobody waits for it
			continue
		}
		c.limit.Stop()
		<-p.places
		c.answer <- a
	}
	_ = p.in.Close()
	ended := p.cmd.Wait()
	p.mu.Lock()
	if p.cause == nil {
		p.cause = failure(Unreachable, "the worker has ended: %v", ended)
	}
	left := p.pending
	p.pending = nil
	p.mu.Unlock()
	for _, c := range left {
		c.limit.Stop()
		c.answer <- nil
	}
	close(p.done)
}

// end kills the worker.
func (p *process) end(cause error) {
	p.mu.Lock()
	if p.cause == nil {
		p.cause = cause
	}
	p.mu.Unlock()
	_ = p.cmd.Process.Kill()
	_ = p.in.Close() // whoever is writing to it
}

// why returns why the worker has ended.
func (p *process) why() error {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.cause
}

// close makes the worker log out and end, and waits for it. It kills a worker that does not end.
func (p *process) close() {
	p.mu.Lock()
	if p.cause == nil {
		p.cause = errClosed
	}
	p.mu.Unlock()
	_ = p.in.Close()
	select {
	case <-p.done:
	case <-time.After(2 * finishWithin):
		_ = p.cmd.Process.Kill()
		<-p.done
	}
}

var errClosed = &Error{Cause: Closed}

// Sessions is how many calls run in one HSM at a time.
const Sessions = 16

// placeWithin is how long a call waits for other calls to end.
const placeWithin = time.Second

// enter waits for a place among the calls in the worker.
func (p *process) enter(ctx context.Context) error {
	select {
	case p.places <- struct{}{}:
		return nil
	default:
	}
	late := time.NewTimer(placeWithin)
	defer late.Stop()
	select {
	case p.places <- struct{}{}:
		return nil
	case <-late.C:
		return failure(NoSession, "%d calls are under way", Sessions)
	case <-p.done:
		return p.why()
	case <-ctx.Done():
		return ctx.Err()
	}
}

// ask sends a request and waits for its answer.
func (p *process) ask(ctx context.Context, within time.Duration, r *request) (*answer, error) {
	if err := p.enter(ctx); err != nil {
		return nil, err
	}
	c := &call{answer: make(chan *answer, 1)}
	p.mu.Lock()
	if p.pending == nil || p.cause != nil {
		defer p.mu.Unlock()
		<-p.places
		return nil, p.cause
	}
	p.last++
	r.ID = p.last
	p.pending[r.ID] = c
	c.limit = time.AfterFunc(within, func() { p.end(failure(Unreachable, "the library has not answered in %v", within)) })
	p.mu.Unlock()

	p.writing.Lock()
	err := writeMessage(p.in, r)
	p.writing.Unlock()
	if err != nil {
		p.end(failure(Unreachable, "the worker does not listen: %v", err))
	}
	select {
	case a := <-c.answer:
		switch {
		case a == nil:
			return nil, p.why()
		case a.check(r) != nil:
			err := a.check(r)
			p.end(err)
			return nil, err
		case a.Cause != 0:
			err := &Error{a.Cause, a.Detail}
			if a.Cause == Unreachable { // another worker may find what this one has lost
				p.end(err)
			}
			return nil, err
		}
		return a, nil
	case <-ctx.Done():
		go func() { // the answer still comes, or the limit ends the worker
			if a := <-c.answer; a != nil {
				clear(a.Data)
			}
		}()
		return nil, ctx.Err()
	}
}

// crash logs why a worker's program has crashed. The library's own output stays out of the log: it could be anything, even a password.
type crash struct {
	log  *slog.Logger
	hsm  string
	line []byte // as far as it has come
	told int
}

// Write implements io.Writer for the worker's standard error.
func (c *crash) Write(b []byte) (int, error) {
	for _, next := range b {
		if next != '\n' {
			if len(c.line) < 200 {
				c.line = append(c.line, next)
			}
			continue
		}
		for _, begin := range []string{"fatal error: ", "panic: ", "SIG", "trent: "} {
			if bytes.HasPrefix(c.line, []byte(begin)) && c.told < 3 {
				c.told++
				c.log.Warn("the worker of an HSM has crashed", "hsm", c.hsm, "error", string(c.line))
			}
		}
		c.line = c.line[:0]
	}
	return len(b), nil
}
