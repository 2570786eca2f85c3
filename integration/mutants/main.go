// Command mutants measures the tests: it changes the behaviour of the program in small ways, one at a time, and lists the changes that no test
// notices. docs/internals/chaos.md says how to run it.
//
// All changes of a draw are planted into one build, each behind a check whether it is active (package mutant), since compiling takes far
// longer than most tests. One run of the tests shows which tests reach which change; only those run again with the change active. First come
// the tests of the changed package. What they miss, the tests of packages that run much of the program may notice.
package main

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"os/signal"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/trentkms/trent/integration/trenttest"
)

// broad are packages whose tests run much of the program, the quickest first.
const broad = "./hsm/soft,./region,./region/membership,./region/federation,./api,./integration/simulate,./internal/server/node,./cmd/trent,./integration,./integration/cluster"

// many is the number of changes from which some will get as far as the last of these packages. Their tests then need not wait for their turn.
const many = 20

// options are the flags.
type options struct {
	seed               uint64
	draws, count, side int
	trees, also        string
}

func main() {
	var o options
	flag.Uint64Var(&o.seed, "seed", 0, "the first draw; 0: a new one")
	flag.IntVar(&o.draws, "draws", 1, "how many draws share the build, each with the next seed")
	flag.IntVar(&o.count, "count", 50, "how many changes a draw has")
	flag.StringVar(&o.trees, "in", "api,region,cluster,fsm,hsm", "files and folders to change, these with everything below them")
	flag.StringVar(&o.also, "also", broad, "packages whose tests may notice what those of the changed package miss")
	flag.IntVar(&o.side, "side", 2*runtime.NumCPU(), "how many tests run side by side; many wait more than they compute")
	flag.Parse()
	if o.seed == 0 {
		o.seed = 1 + rand.Uint64N(1e9)
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if err := run(ctx, &o); err != nil {
		fmt.Fprintln(os.Stderr, "mutants:", err)
		os.Exit(1)
	}
}

func split(list string) []string {
	return strings.FieldsFunc(list, func(r rune) bool { return r == ',' })
}

func run(ctx context.Context, o *options) error {
	if min(o.draws, o.count, o.side) < 1 {
		return errors.New("-draws, -count and -side must be at least 1")
	}
	began := time.Now()
	root, err := trenttest.Root()
	if err != nil {
		return err
	}
	dir, err := os.MkdirTemp("", "trent-mutants-")
	if err != nil {
		return err
	}
	defer func() { _ = os.RemoveAll(dir) }()
	all, err := changesBelow(root, split(o.trees))
	if err != nil {
		return err
	}
	if len(all) == 0 {
		return fmt.Errorf("there is nothing to change in %s", o.trees)
	}
	fmt.Printf("seed %d: drawing from %d changes\n", o.seed, len(all))
	p := newProgram(root, dir, o.side)
	for built := false; !built; { // a change that does not compile gives its place to the next one
		p.changes = draw(all, o)
		if built, err = p.build(ctx); err != nil {
			return err
		}
	}
	verdicts := make([]verdict, len(p.changes))
	g, ctx := errgroup.WithContext(ctx)
	if len(p.changes) >= many {
		for _, path := range split(o.also) {
			g.Go(func() error { _, err := p.tests(ctx, path); return err })
		}
	}
	for i := range p.changes {
		g.Go(func() (err error) {
			verdicts[i], err = p.judge(ctx, i+1, split(o.also))
			return err
		})
	}
	if err := g.Wait(); err != nil {
		return err
	}
	seed := o.seed
	for some := range slices.Chunk(verdicts, o.count) {
		sum := map[verdict]int{}
		for _, v := range some {
			sum[v]++
		}
		fmt.Printf("seed %d: of %d changes %d were caught, %d are harmless, %d survived\n", seed, len(some), sum[caught], sum[harmless], sum[survived])
		seed++
	}
	fmt.Println("it took", time.Since(began).Round(time.Second))
	return nil
}

// verdict is what became of a change.
type verdict int

const (
	survived verdict = iota
	caught
	harmless
)

// judge tries a change on the tests of its package, then on those of others, and prints the result.
func (p *program) judge(ctx context.Context, n int, also []string) (verdict, error) {
	c := p.changes[n-1]
	others := slices.DeleteFunc(also, func(path string) bool { return path == c.folder() })
	var reached []string
	for i, path := range slices.Concat([]string{c.folder()}, others) {
		reasons, err := readHarmless(p.root) // each time, since the list may grow during a long run
		if err != nil {
			return survived, err
		}
		if reason, ok := reasons[c.key()]; ok {
			fmt.Printf("%d: harmless, since %s: %s\n", n, reason, c)
			return harmless, nil
		}
		if i == 1 {
			fmt.Printf("%d: missed by the tests of its package: %s\n", n, c)
		}
		t, err := p.tests(ctx, path)
		if err != nil {
			return survived, err
		}
		if len(t.reached[n]) == 0 {
			continue
		}
		by, err := p.try(ctx, t, n)
		if err != nil {
			return survived, err
		}
		if by != "" {
			fmt.Printf("%d: caught by %s %s: %s\n", n, path, by, c)
			return caught, nil
		}
		reached = append(reached, path)
	}
	fmt.Printf("%d: SURVIVED, reached by %s: %s\n", n, cmp.Or(strings.Join(reached, ", "), "no test"), c)
	return survived, nil
}

// draw draws changes that do not overlap, one draw after the other.
func draw(all []*change, o *options) (drawn []*change) {
	for d := range o.draws {
		for _, i := range rand.New(rand.NewPCG(o.seed+uint64(d), 0)).Perm(len(all)) {
			if len(drawn) == (d+1)*o.count {
				break
			}
			if all[i].planted != "" && !slices.ContainsFunc(drawn, all[i].overlaps) {
				drawn = append(drawn, all[i])
			}
		}
	}
	return drawn
}

// changesBelow finds what can be changed in some files and folders.
func changesBelow(root string, trees []string) (all []*change, err error) {
	for _, tree := range trees {
		err := filepath.WalkDir(filepath.Join(root, tree), func(path string, d fs.DirEntry, err error) error {
			if err != nil || d.IsDir() || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") || slices.Contains(forTests, filepath.Base(filepath.Dir(path))) {
				return err
			}
			source, err := os.ReadFile(path)
			if err != nil || bytes.Contains(source, []byte("\n//go:build")) || bytes.HasPrefix(source, []byte("//go:build")) {
				return err // not part of every build
			}
			file, err := filepath.Rel(root, path)
			if err != nil {
				return err
			}
			found, err := changesIn(root, file)
			all = append(all, found...)
			return err
		})
		if err != nil {
			return nil, err
		}
	}
	return all, nil
}

// forTests are packages that are part of tests.
var forTests = []string{"hsmtest", "publishedrsa", "softhsm", "regiontest", "linktest", "nodetest", "attesttest", "querytest", "liar"}

// readHarmless reads the changes without an observable effect, each with its reason after " -- ".
func readHarmless(root string) (map[string]string, error) {
	b, err := os.ReadFile(filepath.Join(root, "integration", "mutants", "harmless.txt"))
	if err != nil {
		return nil, err
	}
	all := map[string]string{}
	for line := range strings.Lines(string(b)) {
		if key, reason, ok := strings.Cut(strings.TrimSpace(line), " -- "); ok {
			all[key] = reason
		}
	}
	return all, nil
}
