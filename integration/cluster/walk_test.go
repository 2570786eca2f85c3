package cluster_test

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/kms"
	"github.com/aws/aws-sdk-go-v2/service/kms/types"
)

// The manual's procedures for regions that are restored, lost, come back and leave (docs/operations/lost-region.md), in any order, on real servers. The walk
// does only what the manual, or the program's own answers and logs, tell an operator to do. It fails if none of them leads any further.

// walk is some regions of one node each, and what has been done to them.
type walk struct {
	t       *testing.T
	r       *rand.Rand
	regions []*regionOf
	saved   map[*regionOf][]string // snapshots, oldest first
	read    map[*regionOf]int      // how much of a region's log its operator has read
	keys    []string
	done    []string
	// forgotten is how many keys there were when a region was last forgotten: it may no longer hold any of those.
	forgotten map[*regionOf]int
	// alone maps each key without a primary to the time when that began, or when operators last did something about it.
	alone map[string]time.Time
	// problems are what regions show about each other, by both names.
	problems map[string]problem
}

// walkSeeds are the default seeds; TRENT_WALK_SEEDS=n walks n times with other seeds instead, beginning with TRENT_WALK_FIRST.
var walkSeeds = []uint64{1, 2}

const stepsOfWalk = 4

func TestProceduresInAnyOrder(t *testing.T) {
	t.Parallel()
	seeds := walkSeeds
	if n, err := strconv.ParseUint(os.Getenv("TRENT_WALK_SEEDS"), 10, 32); err == nil {
		first, err := strconv.ParseUint(os.Getenv("TRENT_WALK_FIRST"), 10, 32)
		if err != nil {
			first = 100
		}
		seeds = nil
		for i := range n {
			seeds = append(seeds, first+i)
		}
	}
	w := &walk{t: t, saved: map[*regionOf][]string{}, read: map[*regionOf]int{}, problems: map[string]problem{}, forgotten: map[*regionOf]int{}, alone: map[string]time.Time{}}
	for _, name := range []string{"eu-central-1", "eu-west-1", "us-east-1"} {
		w.regions = append(w.regions, soloIn(t, name, func(*process) {}))
	}
	w.snapshots("all")
	for _, seed := range seeds {
		w.r = rand.New(rand.NewPCG(seed, 0))
		w.note("seed %d", seed)
		w.meet()
		w.share()
		for range stepsOfWalk {
			w.step()
		}
		w.meet()
		w.agree()
		if t.Failed() {
			return
		}
	}
	t.Logf("what was done:\n  %s", strings.Join(w.done, "\n  "))
}

// note records what was done, for the report of a failure.
func (w *walk) note(format string, args ...any) {
	w.done = append(w.done, fmt.Sprintf(format, args...))
}

func (w *walk) fail(format string, args ...any) {
	w.t.Helper()
	for _, r := range w.regions {
		if out, err := r.run("operator", "regions", "--config", r.nodes[0].config); err == nil {
			w.t.Logf("%s\n%s", r.name, out)
		}
	}
	w.t.Fatalf("%s\nafter:\n  %s", fmt.Sprintf(format, args...), strings.Join(w.done, "\n  "))
}

// until calls ok, which may also act, until it returns "".
func (w *walk) until(what string, ok func() string) {
	w.t.Helper()
	deadline := time.Now().Add(2 * time.Minute)
	for tick := time.NewTicker(100 * time.Millisecond); ; <-tick.C {
		missing := ok()
		if missing == "" {
			tick.Stop()
			return
		}
		if time.Now().After(deadline) {
			w.fail("not within two minutes: %s: %s", what, missing)
		}
	}
}

func (w *walk) pick() *regionOf { return w.regions[w.r.IntN(len(w.regions))] }

func (w *walk) others(r *regionOf) []*regionOf {
	all := slices.DeleteFunc(slices.Clone(w.regions), func(o *regionOf) bool { return o == r })
	w.r.Shuffle(len(all), func(i, j int) { all[i], all[j] = all[j], all[i] })
	return all
}

// step is one procedure.
func (w *walk) step() {
	r := w.pick()
	switch w.r.IntN(7) {
	case 0:
		w.snapshots(r.name)
	case 1:
		w.lose(r)
	case 2:
		w.loseTwo(r)
	case 3, 4:
		w.restore(r)
	case 5:
		w.part(r)
	case 6:
		w.meet()
		w.agree()
		w.share()
	}
}

// snapshots saves a snapshot of one region, or of all.
func (w *walk) snapshots(of string) {
	w.note("snapshot of %s", of)
	for _, r := range w.regions {
		if of == r.name || of == "all" {
			file := filepath.Join(r.dir, fmt.Sprintf("%d.snapshot", len(w.saved[r])))
			r.operate("snapshot", "save", file)
			w.saved[r] = append(w.saved[r], file)
		}
	}
}

// forget forgets a lost region in another one, if that one knows it.
func (w *walk) forget(in, lost *regionOf) {
	w.t.Helper()
	if state := in.list()[lost.name].State; state != "federated" && state != "forgotten" {
		return
	}
	w.note("%s: region forget %s", in.name, lost.name)
	in.operate("region", "forget", lost.name, "--force")
	w.forgotten[lost] = len(w.keys)
}

// lose treats a region as lost for good: all others forget it, or only one that was too quick. Then the region comes back.
func (w *walk) lose(r *regionOf) {
	w.note("%s is lost", r.name)
	r.nodes[0].kill()
	others := w.others(r)
	for _, other := range others[:1+w.r.IntN(len(others))] {
		w.forget(other, r)
	}
	w.back(r)
}

// loseTwo loses two regions, which the third one forgets in either order.
func (w *walk) loseTwo(left *regionOf) {
	lost := w.others(left)
	w.note("%s and %s are lost", lost[0].name, lost[1].name)
	for _, r := range lost {
		r.nodes[0].kill()
	}
	for _, r := range lost {
		w.forget(left, r)
	}
	w.agree(lost...)
	for _, r := range lost {
		w.back(r)
	}
}

func (w *walk) back(r *regionOf) {
	w.note("%s is back", r.name)
	r.nodes[0].start()
	r.nodes[0].await()
}

// restore restores a region from any of its snapshots.
func (w *walk) restore(r *regionOf) {
	n := w.r.IntN(len(w.saved[r]))
	w.note("%s is restored from its snapshot %d of %d", r.name, n+1, len(w.saved[r]))
	p := r.nodes[0]
	p.kill()
	report := r.restore(w.t, p, w.saved[r][n], "--replace", "--accept-restoring-deleted-keys", "--audit-log", filepath.Join(p.dir, "data", "audit"))
	if report.Keyless {
		w.note("%s had no signing key then", r.name)
	}
	p.start()
	p.await()
	if report.Keyless { // no other region can verify that it is the same one
		for _, other := range w.others(r) {
			w.forget(other, r)
		}
	}
}

// part ends the federation of two regions, if that is possible.
func (w *walk) part(r *regionOf) {
	other := w.others(r)[0]
	for _, pair := range [][2]*regionOf{{r, other}, {other, r}} {
		code, text := pair[0].exitCode("operator", "unfederate", pair[1].name, "--config", pair[0].nodes[0].config)
		w.note("%s: unfederate %s: %d", pair[0].name, pair[1].name, code)
		if code != 0 && !strings.Contains(text, "keys are shared") && !strings.Contains(text, "forgotten already") && !strings.Contains(text, "not known here") {
			w.fail("%s", text)
		}
	}
}

// commands matches the commands that answers and logs tell an operator to run.
var commands = regexp.MustCompile(`trent operator (region (?:renew --at-least \d+|forget \S+|trust \S+))[^' ]*'(?: in ([a-z0-9-]+))?`)

// advised runs the commands that a text tells an operator to run. who is the region whose operator reads the text.
func (w *walk) advised(who *regionOf, text string) bool {
	w.t.Helper()
	found := commands.FindStringSubmatch(text)
	if found == nil {
		return false
	}
	args := strings.Fields(strings.Trim(found[1], `'"`))
	at := who
	for _, r := range w.regions {
		// "its operator begins one with", "forget it ... in REGION"
		if found[2] == r.name || strings.Contains(text, "region "+r.name+" was forgotten") {
			at = r
		}
	}
	if args[1] == "forget" {
		args = append(args, "--force")
	}
	w.note("%s: %s", at.name, strings.Join(args, " "))
	if code, said := at.exitCode(append(append([]string{"operator"}, args...), "--config", at.nodes[0].config)...); code != 0 &&
		!strings.Contains(said, "has not lost anything") && !strings.Contains(said, "nothing is synced from it") {
		w.fail("%s: %s", at.name, said)
	}
	return true
}

// readLogs lets operators follow the new advice in the logs.
func (w *walk) readLogs() {
	for _, r := range w.regions {
		log := r.nodes[0].log.String()
		from := w.read[r]
		w.read[r] = len(log)
		for line := range strings.Lines(log[from:]) {
			if strings.Contains(line, "region trust") || strings.Contains(line, "forget it here again") {
				w.advised(r, line)
			}
		}
	}
}

// meet lets operators federate all regions with each other, as the manual says.
func (w *walk) meet() {
	w.t.Helper()
	w.until("all regions are federated", func() (missing string) {
		w.readLogs()
		for _, a := range w.regions {
			known := a.list()
			for _, b := range w.regions {
				if o := known[b.name]; a != b && (o.State != "federated" || !o.Reachable || o.Problem != "") {
					missing += fmt.Sprintf("%s has %+v; ", a.name, o)
					w.join(a, b, o)
					break // it may have changed more than this
				}
			}
		}
		return missing
	})
}

// join does what the operator of a region must do about another one.
func (w *walk) join(a, b *regionOf, o other) {
	w.t.Helper()
	switch o.State {
	case "introduced":
		w.note("%s: federate confirm %s", a.name, b.name)
		if code, text := a.exitCode("operator", "federate", "confirm", b.name, "--config", a.nodes[0].config); code != 0 && !w.advised(a, text) {
			w.fail("%s: %s", a.name, text)
		}
	case "", "forgotten":
		code, text := a.tryAccept(b)
		w.note("%s: federate accept of %s: %d", a.name, b.name, code)
		if code != 0 && !w.advised(a, text) {
			w.fail("%s: %s", a.name, text)
		}
	case "pending": // if that lasts, another region has introduced one that no longer exists
		if about := a.name + " and " + b.name; w.problems[about].text != o.State {
			w.problems[about] = problem{o.State, time.Now()}
		} else if time.Since(w.problems[about].since) > 2*lasting {
			delete(w.problems, about)
			code, text := a.tryAccept(b)
			w.note("%s: federate accept of %s, which stays pending: %d", a.name, b.name, code)
			if code != 0 && !w.advised(a, text) {
				w.fail("%s: %s", a.name, text)
			}
		}
	case "federated": // acts only on a lasting problem, not on one from a moment ago
		if about := a.name + " and " + b.name; w.problems[about].text != o.Problem {
			w.problems[about] = problem{o.Problem, time.Now()}
		} else if time.Since(w.problems[about].since) > lasting {
			if !w.advised(a, o.Problem) && o.ForgottenBy != nil { // then it must be forgotten here too
				w.forget(a, b)
			}
			delete(w.problems, about)
		}
	}
}

// problem is what a region shows about another one.
type problem struct {
	text  string
	since time.Time
}

// lasting is how long an operator waits for a problem to go away by itself.
const lasting = 6 * time.Second

// other is a region as another one shows it.
type other struct {
	Region, State, Problem string
	Reachable              bool
	ForgottenBy            *struct{ Region string }
}

// list returns what the region shows about the regions that it knows.
func (r *regionOf) list() map[string]other {
	var all []other
	byName := map[string]other{}
	if out, err := r.run("operator", "regions", "--format", "json", "--config", r.nodes[0].config); err != nil || json.Unmarshal(out, &all) != nil {
		return byName
	}
	for _, o := range all {
		byName[o.Region] = o
	}
	return byName
}

// share creates a key and replicates it, or moves the primary of an existing one.
func (w *walk) share() {
	w.t.Helper()
	r := w.pick()
	c := r.client(r.nodes[0], 5)
	made, err := c.CreateKey(ctx(w.t), &kms.CreateKeyInput{MultiRegion: aws.Bool(true)})
	if err != nil {
		w.fail("%v", err)
	}
	id := *made.KeyMetadata.KeyId
	w.keys = append(w.keys, id)
	others := w.others(r)
	others = others[:1+w.r.IntN(len(others))]
	w.note("%s: a key with replicas in %d regions", r.name, len(others))
	for _, to := range others {
		w.until("a key is replicated", func() string {
			if _, err := c.ReplicateKey(ctx(w.t), &kms.ReplicateKeyInput{KeyId: &id, ReplicaRegion: &to.name}); err != nil {
				w.readLogs()
				return err.Error()
			}
			return ""
		})
		to.awaitPrimary(id, r)
	}
	if w.r.IntN(2) == 0 {
		w.note("%s: the primary goes to %s", r.name, others[0].name)
		if _, err := c.UpdatePrimaryRegion(ctx(w.t), &kms.UpdatePrimaryRegionInput{KeyId: &id, PrimaryRegion: &others[0].name}); err != nil {
			w.fail("%v", err)
		}
		others[0].awaitPrimary(id, others[0])
	}
}

// agree requires each key to have one primary in an existing region. All regions with the key must name it, and it must accept changes.
func (w *walk) agree(but ...*regionOf) {
	w.t.Helper()
	for _, id := range w.keys {
		w.until("the regions agree about key "+id, func() string {
			w.readLogs()
			return w.disagreement(id, but)
		})
	}
}

func (w *walk) disagreement(id string, but []*regionOf) string {
	named, primaries, have := map[string]types.KeyMetadata{}, []*regionOf(nil), ""
	for _, r := range w.regions {
		if slices.Contains(but, r) {
			continue
		}
		out, err := r.client(r.nodes[0], 1).DescribeKey(ctx(w.t), &kms.DescribeKeyInput{KeyId: &id})
		if err != nil {
			if strings.Contains(err.Error(), "NotFoundException") {
				continue
			}
			return err.Error()
		}
		m := out.KeyMetadata
		named[r.name] = *m
		have += fmt.Sprintf("%s names %s and is %s; ", r.name, *m.MultiRegionConfiguration.PrimaryKey.Region, m.KeyState)
		if m.MultiRegionConfiguration.MultiRegionKeyType == types.MultiRegionKeyTypePrimary {
			primaries = append(primaries, r)
		}
	}
	if len(named) == 0 {
		return "" // all regions that had the key were restored from a time before it
	}
	if len(primaries) == 0 {
		w.successor(id, named, but)
	}
	if len(primaries) != 1 {
		return fmt.Sprintf("%d primaries: %s", len(primaries), have)
	}
	delete(w.alone, id)
	lead := primaries[0]
	for _, replica := range named[lead.name].MultiRegionConfiguration.ReplicaKeys {
		m, there := named[*replica.Region]
		if there && *m.MultiRegionConfiguration.PrimaryKey.Region != lead.name || m.KeyState == types.KeyStateUpdating || m.KeyState == types.KeyStateCreating {
			return have
		}
	}
	c := lead.client(lead.nodes[0], 1)
	if _, err := c.EnableKeyRotation(ctx(w.t), &kms.EnableKeyRotationInput{KeyId: &id, RotationPeriodInDays: aws.Int32(int32(90 + w.r.IntN(2000)))}); err != nil {
		return fmt.Sprintf("the primary %s changes nothing: %v", lead.name, err)
	}
	return ""
}

// successor does what the manual says if the primary's region was restored from a time before the key was created: all others forget that region. If
// only regions that had been forgotten themselves still have the key, one of them then starts a new incarnation.
func (w *walk) successor(id string, named map[string]types.KeyMetadata, but []*regionOf) {
	since, again := w.alone[id]
	if again && time.Since(since) < lasting {
		return
	}
	defer func() { w.alone[id] = time.Now() }()
	if again && w.strayed(id, named) {
		one := w.regions[slices.IndexFunc(w.regions, func(r *regionOf) bool { _, has := named[r.name]; return has })]
		w.note("%s: region renew, since all regions of the set of %s are lost", one.name, id)
		one.operate("region", "renew")
		return
	}
	for _, r := range w.regions {
		if _, has := named[r.name]; has || slices.Contains(but, r) {
			continue
		}
		if !slices.ContainsFunc(w.regions, func(o *regionOf) bool {
			m, there := named[o.name]
			return there && *m.MultiRegionConfiguration.PrimaryKey.Region == r.name
		}) {
			continue
		}
		w.note("%s was the primary of %s, and was restored from before it was made", r.name, id)
		for _, other := range w.others(r) {
			if !slices.Contains(but, other) {
				w.forget(other, r)
			}
		}
		w.meet()
	}
}

// strayed reports whether all regions that have a key were forgotten after it was created.
func (w *walk) strayed(id string, named map[string]types.KeyMetadata) bool {
	at := slices.Index(w.keys, id)
	return !slices.ContainsFunc(w.regions, func(r *regionOf) bool {
		_, has := named[r.name]
		return has && w.forgotten[r] <= at
	})
}
