package cluster_test

import (
	"encoding/json"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/kms"
)

// TestRegionsComeBack rehearses, on real servers, what the manual says about regions that are lost, come back, are restored from a time before their
// first federation, and leave.
func TestRegionsComeBack(t *testing.T) {
	t.Parallel()
	ignore := func(*process) {}
	a, b, c := soloIn(t, "eu-central-1", ignore), soloIn(t, "eu-west-1", ignore), soloIn(t, "us-east-1", ignore)
	early := filepath.Join(t.TempDir(), "early.snapshot")
	b.operate("snapshot", "save", early)
	b.accept(a)
	c.accept(a)
	b.eventually("the third region is introduced", func() bool { return b.knows(c) == "introduced" })
	b.operate("federate", "confirm", c.name)
	for _, pair := range [][2]*regionOf{{a, b}, {b, a}, {a, c}, {c, a}, {b, c}, {c, b}} {
		pair[0].awaitFederated(pair[1])
	}
	made, err := a.client(a.nodes[0], 5).CreateKey(ctx(t), &kms.CreateKeyInput{MultiRegion: aws.Bool(true)})
	if err != nil {
		t.Fatal(err)
	}
	id := made.KeyMetadata.KeyId
	for _, to := range []*regionOf{b, c} {
		a.eventually("the key is replicated to "+to.name, func() bool {
			_, err := a.client(a.nodes[0], 1).ReplicateKey(ctx(t), &kms.ReplicateKeyInput{KeyId: id, ReplicaRegion: &to.name})
			return err == nil
		})
		to.awaitPrimary(*id, a)
	}

	t.Run("lost", func(t *testing.T) {
		a.nodes[0].kill()
		c.operate("region", "forget", a.name, "--force")
		b.operate("region", "forget", a.name, "--force")
		b.awaitPrimary(*id, b)
		c.awaitPrimary(*id, b)
	})
	t.Run("back", func(t *testing.T) {
		a.nodes[0].start()
		a.nodes[0].await()
		if code, text := a.tryAccept(b); code != 3 || !strings.Contains(text, "trent operator region renew --at-least ") {
			t.Errorf("a forgotten region comes back as it was: exit code %d, %s", code, text)
		} else {
			a.operate(append([]string{"region"}, strings.Fields(regexp.MustCompile(`renew --at-least \d+`).FindString(text))...)...)
		}
		for _, other := range []*regionOf{b, c} {
			a.accept(other)
			a.awaitFederated(other)
			other.awaitFederated(a)
			// A region that has already received everything needs to trust no other region; the test checks below what it received.
			if code, text := a.exitCode("operator", "region", "trust", other.name, "--config", a.nodes[0].config); code != 0 && !strings.Contains(text, "has not lost anything that region "+other.name) {
				t.Errorf("%s trusts %s: exit code %d, %s", a.name, other.name, code, text)
			}
		}
		a.awaitPrimary(*id, b)
		b.awaitPrimary(*id, b)
	})
	t.Run("restored from before the first federation", func(t *testing.T) {
		p := b.nodes[0]
		p.kill()
		report := b.restore(t, p, early, "--replace", "--audit-log", filepath.Join(p.dir, "data", "audit"))
		if !slices.Equal(report.Federations, []string{a.name, c.name}) || !report.Keyless {
			t.Errorf("the report says %+v", report)
		}
		p.start()
		p.await()
		if code, text := b.tryAccept(a); code == 0 || !strings.Contains(text, "trent operator region forget "+b.name) {
			t.Errorf("a region without its signing key is taken for the one that had it: exit code %d, %s", code, text)
		}
		for _, other := range []*regionOf{a, c} {
			other.operate("region", "forget", b.name, "--force")
		}
		c.awaitPrimary(*id, c)
		for _, other := range []*regionOf{a, c} {
			b.accept(other)
			b.awaitFederated(other)
			other.awaitFederated(b)
		}
	})
	t.Run("left, and back", func(t *testing.T) {
		for range 2 {
			b.operate("unfederate", c.name)
			c.operate("unfederate", b.name)
			b.accept(c)
			b.awaitFederated(c)
			c.awaitFederated(b)
		}
	})
}

// operate runs an operator's command on the region's first node.
func (r *regionOf) operate(args ...string) []byte {
	r.t.Helper()
	return r.must(append(append([]string{"operator"}, args...), "--config", r.nodes[0].config)...)
}

// tryAccept lets the region accept a token of another one, and returns the exit code and output.
func (r *regionOf) tryAccept(of *regionOf) (int, string) {
	r.t.Helper()
	file := filepath.Join(r.dir, "region-token")
	if err := os.WriteFile(file, of.operate("federate", "token", r.name), 0o600); err != nil {
		r.t.Fatal(err)
	}
	return r.exitCode("operator", "federate", "accept", "--token-file", file, "--config", r.nodes[0].config)
}

func (r *regionOf) accept(of *regionOf) {
	r.t.Helper()
	if code, text := r.tryAccept(of); code != 0 {
		r.t.Fatalf("%s accepts a token of %s: exit code %d, %s", r.name, of.name, code, text)
	}
}

// knows returns the state of another region as this one shows it, "" if this one cannot be reached or does not know the other.
func (r *regionOf) knows(of *regionOf) string {
	var all []struct {
		Region, State string
		Reachable     bool
	}
	out, err := r.run("operator", "regions", "--format", "json", "--config", r.nodes[0].config)
	if err != nil || json.Unmarshal(out, &all) != nil {
		return ""
	}
	for _, o := range all {
		if o.Region == of.name && (o.Reachable || o.State != "federated") {
			return o.State
		}
	}
	return ""
}

func (r *regionOf) awaitFederated(with *regionOf) {
	r.t.Helper()
	r.eventually(r.name+" is federated with "+with.name, func() bool { return r.knows(with) == "federated" })
}

// awaitPrimary waits until the region shows that a key has its primary in another one.
func (r *regionOf) awaitPrimary(id string, in *regionOf) {
	r.t.Helper()
	c := r.client(r.nodes[0], 1)
	r.eventually(r.name+" has "+in.name+" for the primary", func() bool {
		out, err := c.DescribeKey(ctx(r.t), &kms.DescribeKeyInput{KeyId: &id})
		return err == nil && out.KeyMetadata.Enabled && *out.KeyMetadata.MultiRegionConfiguration.PrimaryKey.Region == in.name
	})
}
