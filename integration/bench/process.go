package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// process is a server that was started here, with its counters.
type process struct {
	cmd    *exec.Cmd
	ended  chan struct{} // closed when the process has ended
	err    error         // how it ended; read after ended
	client *http.Client  // nil for a server without metrics
	url    string        // the server's URL
}

// startTimeout bounds the time until a server prints its address.
const startTimeout = 60 * time.Second

// start starts a program and waits until it has printed a line for which ready returns true.
func start(ctx context.Context, cmd *exec.Cmd, ready func(line string) bool) (*process, error) {
	out, err := cmd.StdoutPipe()
	if err != nil {
		return nil, err
	}
	cmd.Stderr = os.Stderr
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	p := &process{cmd: cmd, ended: make(chan struct{})}
	found := make(chan struct{})
	go func() {
		lines := bufio.NewScanner(out)
		for seen := false; lines.Scan(); {
			if !seen && ready(lines.Text()) {
				seen = true
				close(found)
			}
		}
		_, _ = io.Copy(io.Discard, out)
		p.err = cmd.Wait()
		close(p.ended)
	}()
	timeout := time.NewTimer(startTimeout)
	defer timeout.Stop()
	select {
	case <-found:
		return p, nil
	case <-p.ended:
		return nil, fmt.Errorf("%s ended before it served: %w", cmd.Path, p.err)
	case <-ctx.Done():
		err = ctx.Err()
	case <-timeout.C:
		err = fmt.Errorf("%s did not serve within %v", cmd.Path, startTimeout)
	}
	return nil, errors.Join(err, p.stop())
}

// stopTimeout bounds the time that a server has to stop by itself.
const stopTimeout = 30 * time.Second

// stop ends the process and waits for it.
func (p *process) stop() error {
	if err := p.cmd.Process.Signal(syscall.SIGTERM); err != nil && !errors.Is(err, os.ErrProcessDone) {
		return err
	}
	select {
	case <-p.ended:
		return p.err
	case <-time.After(stopTimeout):
	}
	_ = p.cmd.Process.Kill()
	<-p.ended
	return fmt.Errorf("%s did not end within %v and was killed", p.cmd.Path, stopTimeout)
}

// cpu returns the processor time that the process has used so far, in user and kernel mode. It reads the process's clock as clock_getcpuclockid(3)
// names it, which counts nanoseconds, so that short rounds can be compared.
func (p *process) cpu() (time.Duration, error) {
	const scheduled = 2 // CPUCLOCK_SCHED of the kernel
	var t unix.Timespec
	if err := unix.ClockGettime(int32(^p.cmd.Process.Pid<<3|scheduled), &t); err != nil {
		return 0, fmt.Errorf("processor time of process %d: %w", p.cmd.Process.Pid, err)
	}
	return time.Duration(t.Nano()), nil
}

// switches counts how often the process's threads have left a processor (proc(5)).
func (p *process) switches() (n float64) {
	threads, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/status", p.cmd.Process.Pid)) // a valid pattern
	for _, file := range threads {
		n += sumOf(file, "voluntary_ctxt_switches", "nonvoluntary_ctxt_switches")
	}
	return n
}

// calls counts the process's system calls that read or write.
func (p *process) calls() float64 {
	return sumOf(fmt.Sprintf("/proc/%d/io", p.cmd.Process.Pid), "syscr", "syscw")
}

// sumOf adds counters in a file of /proc. Those that the kernel does not show count as 0.
func sumOf(file string, names ...string) (sum float64) {
	text, _ := os.ReadFile(file)
	for line := range strings.Lines(string(text)) {
		if name, value, _ := strings.Cut(line, ":"); slices.Contains(names, name) {
			n, _ := strconv.ParseFloat(strings.TrimSpace(value), 64)
			sum += n
		}
	}
	return sum
}

// memory is the resident memory of a process in MiB. file is the mapped part of files: pages of the page cache, which the kernel reclaims when it
// needs memory.
type memory struct{ resident, anonymous, file float64 }

func (p *process) memory() (memory, error) { return memoryOf(p.cmd.Process.Pid) }

// memoryOf reads /proc/PID/status (proc(5)).
func memoryOf(pid int) (m memory, err error) {
	b, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	if err != nil {
		return m, err
	}
	fields := map[string]*float64{"VmRSS": &m.resident, "RssAnon": &m.anonymous, "RssFile": &m.file}
	for line := range strings.Lines(string(b)) {
		name, v, _ := strings.Cut(line, ":")
		if to := fields[name]; to != nil {
			kib, err := strconv.ParseFloat(strings.Fields(v)[0], 64)
			if err != nil {
				return m, err
			}
			*to = kib / 1024
		}
	}
	if m.resident == 0 {
		return m, errors.New("/proc/PID/status has no VmRSS")
	}
	return m, nil
}

// metrics reads the process's own counters: each sample, and under its bare name the sum over its labels.
func (p *process) metrics() (map[string]float64, error) {
	if p.client == nil {
		return map[string]float64{}, nil
	}
	res, err := p.client.Get(p.url + "/metrics")
	if err != nil {
		return nil, err
	}
	defer func() { _ = res.Body.Close() }()
	values := make(map[string]float64)
	lines := bufio.NewScanner(res.Body)
	lines.Buffer(nil, 1<<20)
	for lines.Scan() {
		name, value, ok := strings.Cut(lines.Text(), " ")
		if !ok || strings.HasPrefix(name, "#") {
			continue
		}
		if v, err := strconv.ParseFloat(value, 64); err == nil {
			values[name] = v
			if bare, _, labelled := strings.Cut(name, "{"); labelled {
				values[bare] += v
			}
		}
	}
	if res.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("/metrics: %s", res.Status)
	}
	return values, lines.Err()
}

// usage is what a process used between two moments.
type usage struct {
	cpu     time.Duration
	mallocs float64 // objects allocated
	bytes   float64 // allocated
	metrics map[string]float64
}

// meter reads the counters; the returned function returns what was used since then.
func (p *process) meter() (func() (*usage, error), error) {
	before, err := p.metrics()
	if err != nil {
		return nil, err
	}
	cpu, err := p.cpu()
	if err != nil {
		return nil, err
	}
	return func() (*usage, error) {
		now, err := p.cpu() // first, so that asking for the metrics does not count
		if err != nil {
			return nil, err
		}
		after, err := p.metrics()
		if err != nil {
			return nil, err
		}
		for name, v := range before {
			after[name] -= v
		}
		return &usage{now - cpu, after["go_memstats_mallocs_total"], after["go_memstats_alloc_bytes_total"], after}, nil
	}, nil
}
