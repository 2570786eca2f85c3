package main

import (
	"bufio"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/trentkms/trent/hsm/hsmtest/publishedrsa"
	"github.com/trentkms/trent/integration/mutants/mutant"
	"github.com/trentkms/trent/integration/trenttest"
)

// program is the build with all changes.
type program struct {
	root, dir string
	changes   []*change
	overlay   string // tells the compiler where the changed files are

	places    chan struct{} // for runs of tests
	compiling sync.Mutex    // two compilers would do the same work, each for itself

	mu       sync.Mutex
	packages map[string]func() (*testPackage, error) // by path
}

func newProgram(root, dir string, side int) *program {
	return &program{root: root, dir: dir, places: make(chan struct{}, side), packages: map[string]func() (*testPackage, error){}}
}

// enter waits until tests may run.
func (p *program) enter() (leave func()) {
	p.places <- struct{}{}
	return func() { <-p.places }
}

// testPackage is a package's tests, compiled with all changes.
type testPackage struct {
	path, dir, binary string
	took              map[string]time.Duration // each test, without an active change; those that fail are left out
	reached           map[int][]string         // the tests that reach a change, by its number
}

// build plants the changes, and builds the program for the tests that run it. It returns false if some do not compile: these are dropped.
func (p *program) build(ctx context.Context) (bool, error) {
	if err := p.plant(); err != nil {
		return false, err
	}
	out, err := p.compile(ctx, "build", "-tags", publishedrsa.Tag, "-ldflags=-s -w", "-o", p.trent(), "./cmd/trent")
	if err != nil && !p.drop(out) {
		return false, fmt.Errorf("build the changed program: %w\n%s", err, out)
	}
	return err == nil, nil
}

// compile runs a command of go on the changed program, and returns what it prints.
func (p *program) compile(ctx context.Context, args ...string) (string, error) {
	p.compiling.Lock()
	defer p.compiling.Unlock()
	cmd := exec.CommandContext(ctx, "go", slices.Insert(args, 1, "-overlay", p.overlay)...)
	cmd.Dir = p.root
	out, err := cmd.CombinedOutput()
	return string(out), err
}

var place = regexp.MustCompile(`(?m)^(\S+\.go):(\d+)`)

// drop removes the changes on lines that the compiler names, and reports whether there are any.
func (p *program) drop(output string) (dropped bool) {
	for _, m := range place.FindAllStringSubmatch(output, -1) {
		line, _ := strconv.Atoi(m[2])
		for _, c := range p.changes {
			if c.planted != "" && strings.HasSuffix(m[1], filepath.Base(c.File)) && c.Line <= line && line <= c.Line+strings.Count(c.planted, "\n") {
				c.planted, dropped = "", true
			}
		}
	}
	return dropped
}

// plant writes the changed files, and the list that tells the compiler where they are.
func (p *program) plant() error {
	replace := map[string]string{}
	for _, c := range p.changes {
		if replace[filepath.Join(p.root, c.File)] != "" {
			continue
		}
		text, err := planted(p.root, c.File, p.changes)
		if err != nil {
			return err
		}
		to := filepath.Join(p.dir, strings.ReplaceAll(c.File, "/", "_"))
		if err := os.WriteFile(to, []byte(text), 0o600); err != nil {
			return err
		}
		replace[filepath.Join(p.root, c.File)] = to
	}
	b, err := json.Marshal(map[string]any{"Replace": replace})
	if err != nil {
		return err
	}
	p.overlay = filepath.Join(p.dir, "overlay.json")
	return os.WriteFile(p.overlay, b, 0o600)
}

// tests returns the tests of a package, which are prepared once.
func (p *program) tests(ctx context.Context, path string) (*testPackage, error) {
	p.mu.Lock()
	prepared := p.packages[path]
	if prepared == nil {
		binary := filepath.Join(p.dir, fmt.Sprint(len(p.packages), ".test"))
		prepared = sync.OnceValues(func() (*testPackage, error) { return p.prepare(ctx, path, binary) })
		p.packages[path] = prepared
	}
	p.mu.Unlock()
	return prepared()
}

// prepare compiles the tests of a package and runs them, to learn which changes they reach.
func (p *program) prepare(ctx context.Context, path, binary string) (*testPackage, error) {
	t := &testPackage{path: path, dir: filepath.Join(p.root, path), binary: binary}
	if out, err := p.compile(ctx, "test", "-c", "-vet=off", "-ldflags=-s -w", "-o", t.binary, path); err != nil {
		return nil, fmt.Errorf("%w\n%s", err, out)
	}
	if _, err := os.Stat(t.binary); err != nil {
		return t, nil // it has no tests
	}
	return t, p.reach(ctx, t)
}

// trent is the path of the changed program, for tests that run it.
func (p *program) trent() string { return filepath.Join(p.dir, "trent") }

// command prepares a run of tests of a package.
func (p *program) command(ctx context.Context, t *testPackage, variable string, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, t.binary, args...)
	cmd.Dir, cmd.Env = t.dir, append(os.Environ(), trenttest.EnvBinary+"="+p.trent(), variable)
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true} // a test that hangs takes its nodes with it
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
	cmd.WaitDelay = 5 * time.Second // processes that it has started may hold its output
	return cmd
}

// reach runs all tests of a package once, without an active change, and notes which changes they reach, also in the processes that they
// start: all write into one pipe, so that what is reached stands after the name of the test.
func (p *program) reach(ctx context.Context, t *testPackage) error {
	defer p.enter()()
	path := t.binary + ".pipe"
	if err := syscall.Mkfifo(path, 0o600); err != nil {
		return err
	}
	pipe, err := os.OpenFile(path, os.O_RDWR, 0)
	if err != nil {
		return err
	}
	defer func() { _ = pipe.Close() }()
	const end = "=== END"
	cmd := p.command(ctx, t, mutant.EnvReached+"="+path, "-test.v", "-test.parallel=1", "-test.timeout=40m")
	cmd.Stdout = pipe
	if err := cmd.Start(); err != nil {
		return err
	}
	ended := make(chan error, 1)
	go func() {
		err := cmd.Wait()
		_, _ = fmt.Fprintf(pipe, "\n%s\n", end)
		ended <- err
	}()

	began, failed, running := time.Now(), []string(nil), ""
	always := map[int]bool{} // reached while the packages initialize
	t.took, t.reached = map[string]time.Duration{}, map[int][]string{}
	for r := bufio.NewReader(pipe); ; {
		line, err := r.ReadString('\n')
		line = strings.TrimSpace(line)
		if err != nil || line == end {
			break
		}
		if m := turn.FindStringSubmatch(line); m != nil {
			running = m[1]
		}
		if m := result.FindStringSubmatch(line); m != nil {
			if m[1] == "PASS" {
				t.took[m[2]], _ = time.ParseDuration(m[3])
			} else {
				failed = append(failed, m[2])
			}
		}
		if number, ok := strings.CutPrefix(line, mutant.Reached); ok {
			if n, _ := strconv.Atoi(number); running == "" {
				always[n] = true
			} else if !slices.Contains(t.reached[n], running) {
				t.reached[n] = append(t.reached[n], running)
			}
		}
	}
	if exit, err := new(exec.ExitError), <-ended; err != nil && !errors.As(err, &exit) {
		return fmt.Errorf("%s: %w", t.path, err)
	}
	for n := range always {
		t.reached[n] = slices.Collect(maps.Keys(t.took))
	}
	for n, tests := range t.reached { // a test that fails or is skipped without a change proves nothing
		t.reached[n] = slices.DeleteFunc(tests, func(test string) bool { _, ok := t.took[test]; return !ok })
	}
	fmt.Printf("%s: its tests took %v; left out, since they fail without a change: %v\n", t.path, time.Since(began).Round(time.Second), failed)
	return nil
}

var (
	turn   = regexp.MustCompile(`^=== (?:RUN|CONT|NAME) +(\w+)`)
	result = regexp.MustCompile(`^--- (PASS|FAIL): (\w+) \((.+)\)$`)
)

func (t *testPackage) time(tests []string) (sum time.Duration) {
	for _, test := range tests {
		sum += t.took[test]
	}
	return sum
}

// stages divides tests, which are sorted by their times, into runs of growing length: most changes are caught in the first.
func (t *testPackage) stages(tests []string) (all [][]string) {
	for limit := 500 * time.Millisecond; len(tests) > 0; limit *= 4 {
		n := 1
		for n < len(tests) && t.time(tests[:n+1]) <= limit {
			n++
		}
		all, tests = append(all, tests[:n]), tests[n:]
	}
	return all
}

// try activates a change in the tests of a package that reach it, the quickest first. It returns the first that fails.
func (p *program) try(ctx context.Context, t *testPackage, n int) (by string, err error) {
	defer p.enter()()
	tests := slices.Clone(t.reached[n])
	slices.SortFunc(tests, func(a, b string) int { return cmp.Compare(t.took[a], t.took[b]) })
	for _, some := range t.stages(tests) {
		for len(some) > 0 {
			failed, out, err := p.fails(ctx, t, mutant.EnvActive+"="+strconv.Itoa(n), some)
			if err != nil {
				return "", err
			}
			if !failed {
				break
			}
			blamed, by := some, "crashes or hangs"
			if m := regexp.MustCompile(`--- FAIL: (\w+)`).FindStringSubmatch(out); m != nil {
				blamed, by = m[1:], m[1]
			}
			if sure, err := p.confirm(ctx, t, n, blamed); sure || err != nil {
				return by, err
			}
			some = slices.DeleteFunc(slices.Clone(some), func(test string) bool { return slices.Contains(blamed, test) })
		}
	}
	return "", nil
}

// confirm reports whether tests pass without a change, and fail with it once more. A test that fails alone, or now and then, proves nothing.
func (p *program) confirm(ctx context.Context, t *testPackage, n int, tests []string) (bool, error) {
	if failed, _, err := p.fails(ctx, t, mutant.EnvActive+"=0", tests); failed || err != nil {
		return false, err
	}
	failed, _, err := p.fails(ctx, t, mutant.EnvActive+"="+strconv.Itoa(n), tests)
	return failed, err
}

// fails runs tests of a package and reports whether one fails, or all take much longer than without a change.
func (p *program) fails(ctx context.Context, t *testPackage, variable string, tests []string) (failed bool, output string, err error) {
	limited, cancel := context.WithTimeout(ctx, 20*time.Second+4*t.time(tests))
	defer cancel()
	out, err := p.command(limited, t, variable, "-test.failfast", "-test.run", "^("+strings.Join(tests, "|")+")$").CombinedOutput()
	exit := new(exec.ExitError)
	if ctx.Err() == nil && (limited.Err() != nil || errors.As(err, &exit)) {
		return true, string(out), nil
	}
	return false, string(out), err
}
