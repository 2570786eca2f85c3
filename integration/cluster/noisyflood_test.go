package cluster_test

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"os/exec"
	"regexp"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/trentkms/trent/internal/testing/testutil"
)

// noise is something that clients of the loud account, or without one, do again and again. It
// returns the outcome in a word. No two rounds have the same number.
type noise struct {
	name    string
	clients int // at full size, over all nodes
	do      func(ctx context.Context, p *process, round int) string
}

const (
	// floodVariable makes the test binary the flood. That reads a scene, prints floodBegins when it has
	// filled its account, and floods until its input ends.
	floodVariable, floodBegins = "TRENT_TEST_FLOOD", "the flood begins"
	// full is the outcome of a call that the storage quota refuses.
	full = "LimitExceededException"
)

// flood is the process of the loud account and the anonymous client.
type flood struct {
	t      testing.TB
	cmd    *exec.Cmd
	input  io.Closer
	output *bufio.Scanner
}

// startFlood returns when the flood begins. At full size it gets only processor time that nobody else
// wants, as if it ran on another machine. The short form must also work where there is none.
func (n *neighbours) startFlood() *flood {
	line := []string{testutil.Must(os.Executable())(n.t), "-test.run=^TestNoisyNeighbour$"}
	if n.Shrink == 1 {
		line = append([]string{"chrt", "--idle", "0"}, line...)
	}
	cmd := exec.CommandContext(n.t.Context(), line[0], line[1:]...) //nolint:gosec // this test binary
	cmd.Env, cmd.Stderr = append(os.Environ(), floodVariable+"=1"), os.Stderr
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	input := testutil.Must(cmd.StdinPipe())(n.t)
	f := &flood{n.t, cmd, input, bufio.NewScanner(testutil.Must(cmd.StdoutPipe())(n.t))}
	if err := cmd.Start(); err != nil {
		n.t.Fatal(err)
	}
	if err := json.NewEncoder(input).Encode(n.scene); err != nil {
		n.t.Fatal(err)
	}
	if !f.relay() {
		n.t.Fatalf("the flood has ended before it began: %v", cmd.Wait())
	}
	return f
}

// relay logs the flood's output up to floodBegins or its end, and reports which it was.
func (f *flood) relay() (begins bool) {
	for f.output.Scan() && f.output.Text() != floodBegins {
		f.t.Log(f.output.Text())
	}
	return f.output.Text() == floodBegins
}

func (f *flood) stop() {
	_ = f.input.Close()
	f.relay()
	if err := f.cmd.Wait(); err != nil {
		f.t.Errorf("the flood: %v", err)
	}
}

// beFlood is the process of the flood.
func beFlood(t *testing.T) {
	var given scene
	if err := json.NewDecoder(os.Stdin).Decode(&given); err != nil {
		t.Fatal(err)
	}
	n := &neighbours{regionOf: &regionOf{t: t, name: given.Region, dir: given.Dir}, scene: given}
	for _, addresses := range n.Nodes {
		n.nodes = append(n.nodes, &process{api: addresses["api"]})
	}
	var noises []noise
	for _, proto := range protocols {
		for _, x := range proto.noises(n) {
			if regexp.MustCompile(n.Only).MatchString(x.name) {
				noises = append(noises, x)
			}
		}
	}
	n.fillAccount()

	fmt.Println(floodBegins)
	ctx, stop := context.WithCancel(t.Context())
	var all sync.WaitGroup
	outcomes := make([]map[string]int, len(noises))
	for at, x := range noises {
		outcomes[at] = map[string]int{}
		for client := range (x.clients + n.Shrink - 1) / n.Shrink {
			all.Go(func() {
				for round := client; ctx.Err() == nil; round += x.clients {
					outcome := x.do(ctx, n.nodes[client%len(n.nodes)], round)
					n.mu.Lock()
					if ctx.Err() == nil {
						outcomes[at][outcome]++
					}
					n.mu.Unlock()
				}
			})
		}
	}
	_, _ = io.Copy(io.Discard, os.Stdin)
	stop()
	all.Wait()
	for at, x := range noises {
		fmt.Printf("%-32s %v\n", x.name, outcomes[at])
	}
}

// fillAccount stores until the quota refuses it.
func (n *neighbours) fillAccount() {
	const clients = 8
	start := time.Now()
	var all sync.WaitGroup
	for client := range clients {
		all.Go(func() {
			outcome := "OK"
			for round := -1 - client; outcome == "OK"; round -= clients {
				outcome = n.fill(n.t.Context(), n.nodes[client%len(n.nodes)], round)
			}
			if outcome != full {
				n.t.Errorf("filling the account ends with %s, want %s", outcome, full)
			}
		})
	}
	all.Wait()
	fmt.Printf("the loud account has reached its storage quota after %v\n", time.Since(start).Round(time.Second))
}
