package cluster_test

import (
	"bytes"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/kms"
	"github.com/aws/aws-sdk-go-v2/service/kms/types"

	"github.com/trentkms/trent/integration/trenttest"
)

// sharedKey is a key of two regions, with ciphertexts from both.
type sharedKey struct {
	id    string
	blobs [][]byte
}

// TestRegionsAreUpgradedOneByOne: two regions of the first release share keys and identities, and continue to share them while first one and then the
// other is upgraded. Each region has primaries, so that primaries are upgraded both before and after replicas.
func TestRegionsAreUpgradedOneByOne(t *testing.T) {
	t.Parallel()
	released, err := trenttest.Released()
	if errors.Is(err, trenttest.ErrNoHistory) {
		t.Skip(err)
	}
	if err != nil {
		t.Fatal(err)
	}
	current, err := trenttest.Binary()
	if err != nil {
		t.Fatal(err)
	}
	a, b := soloOf(t, "eu-central-1", released), soloOf(t, "eu-west-1", released)
	b.accept(a)
	a.awaitFederated(b)
	b.awaitFederated(a)
	a.operate("region", "share", b.name)
	b.operate("region", "home", a.name, "--replace")
	b.key, b.secret = a.key, a.secret

	pairs := [][2]*regionOf{{a, b}, {b, a}}
	led := map[*regionOf][]*sharedKey{}
	for _, stage := range []struct {
		name    string
		upgrade *regionOf
	}{{"both of the first release", nil}, {"one upgraded", a}, {"both upgraded", b}} {
		if r := stage.upgrade; r != nil {
			p := r.nodes[0]
			p.kill()
			r.binary, p.binary = current, current
			p.start()
			p.await()
			a.awaitFederated(b)
			b.awaitFederated(a)
		}
		for _, pair := range pairs {
			lead, other := pair[0], pair[1]
			k := lead.shareKey(other)
			for _, k := range append(led[lead], k) { // including those of earlier stages
				lead.rotateShared(other, k)
			}
			other.deleteShared(lead)
			led[lead] = append(led[lead], k)
		}
		for _, pair := range pairs { // there and back
			for _, way := range [][2]*regionOf{pair, {pair[1], pair[0]}} {
				way[0].giveAway(led[pair[0]][0].id, way[1])
			}
		}
		t.Logf("%s: %d keys", stage.name, len(led[a])+len(led[b]))
	}
	for _, r := range []*regionOf{a, b} {
		for line := range strings.Lines(r.nodes[0].log.String()) {
			restarting := strings.Contains(line, "the region cannot be reached") && strings.Contains(line, "connection refused")
			if strings.Contains(line, "cannot synchronize") && !restarting || strings.Contains(line, "region trust") {
				t.Errorf("%s had trouble with the other one: %s", r.name, line)
			}
		}
	}
}

// soloOf returns a region of one node that runs a given version.
func soloOf(t *testing.T, name, binary string) *regionOf {
	t.Helper()
	r := emptyRegion(t)
	r.name, r.binary = name, binary
	p := r.configure()
	r.initialize(t, p)
	p.start()
	p.await()
	return r
}

// call retries a call until it succeeds: regions that have just started need a moment to reach each other.
func (r *regionOf) call(what string, f func(c *kms.Client) error) {
	r.t.Helper()
	c := r.client(r.nodes[0], 1)
	var last error
	r.eventually(r.name+": "+what, func() bool {
		err := f(c)
		if err != nil && (last == nil || err.Error()[:20] != last.Error()[:20]) {
			r.t.Logf("%s: %s: %v", r.name, what, err)
			last = err
		}
		return err == nil
	})
}

// shareKey creates a key and its replica.
func (r *regionOf) shareKey(with *regionOf) *sharedKey {
	r.t.Helper()
	k := &sharedKey{}
	r.call("make a key", func(c *kms.Client) error {
		made, err := c.CreateKey(ctx(r.t), &kms.CreateKeyInput{MultiRegion: aws.Bool(true)})
		if err == nil {
			k.id = *made.KeyMetadata.KeyId
		}
		return err
	})
	r.call("replicate it", func(c *kms.Client) error {
		_, err := c.ReplicateKey(ctx(r.t), &kms.ReplicateKeyInput{KeyId: &k.id, ReplicaRegion: &with.name})
		var there *types.AlreadyExistsException
		if errors.As(err, &there) {
			return nil
		}
		return err
	})
	with.awaitPrimary(k.id, r)
	return k
}

// rotateShared rotates a key in its primary's region, and lets both regions open what each of them encrypted before and after.
func (r *regionOf) rotateShared(with *regionOf, k *sharedKey) {
	r.t.Helper()
	both := []*regionOf{r, with}
	encrypt := func() {
		for _, in := range both {
			in.call("encrypt", func(c *kms.Client) error {
				out, err := c.Encrypt(ctx(r.t), &kms.EncryptInput{KeyId: &k.id, Plaintext: drillMessage})
				if err == nil {
					k.blobs = append(k.blobs, out.CiphertextBlob)
				}
				return err
			})
		}
	}
	rotations := func(in *regionOf) (n int) {
		in.call("list rotations", func(c *kms.Client) error {
			out, err := c.ListKeyRotations(ctx(r.t), &kms.ListKeyRotationsInput{KeyId: &k.id})
			if err == nil {
				n = len(out.Rotations)
			}
			return err
		})
		return n
	}
	encrypt()
	before := rotations(r)
	r.call("rotate", func(c *kms.Client) error {
		_, err := c.RotateKeyOnDemand(ctx(r.t), &kms.RotateKeyOnDemandInput{KeyId: &k.id})
		return err
	})
	for _, in := range both {
		in.eventually(in.name+" has the new material", func() bool { return rotations(in) > before })
	}
	encrypt()
	for i, blob := range k.blobs {
		for _, in := range both {
			in.call(fmt.Sprint("decrypt ", i), func(c *kms.Client) error {
				out, err := c.Decrypt(ctx(r.t), &kms.DecryptInput{CiphertextBlob: blob})
				if err == nil && !bytes.Equal(out.Plaintext, drillMessage) {
					r.t.Errorf("%s decrypts %q", in.name, out.Plaintext)
				}
				return err
			})
		}
	}
}

// giveAway moves the primary of a key to another region.
func (r *regionOf) giveAway(id string, to *regionOf) {
	r.t.Helper()
	r.call("give the primary away", func(c *kms.Client) error {
		_, err := c.UpdatePrimaryRegion(ctx(r.t), &kms.UpdatePrimaryRegionInput{KeyId: &id, PrimaryRegion: &to.name})
		return err
	})
	r.awaitPrimary(id, to)
	to.awaitPrimary(id, to)
}

// deleteShared creates a key in another region and schedules the deletion of the primary, which then waits for the replica here, and of that replica.
func (r *regionOf) deleteShared(lead *regionOf) {
	r.t.Helper()
	k := lead.shareKey(r)
	remove := func(c *kms.Client) error {
		_, err := c.ScheduleKeyDeletion(ctx(r.t), &kms.ScheduleKeyDeletionInput{KeyId: &k.id, PendingWindowInDays: aws.Int32(7)})
		return err
	}
	lead.call("delete the primary", remove)
	r.call("delete the replica", remove)
	for in, want := range map[*regionOf]types.KeyState{lead: types.KeyStatePendingReplicaDeletion, r: types.KeyStatePendingDeletion} {
		in.call("describe", func(c *kms.Client) error {
			out, err := c.DescribeKey(ctx(r.t), &kms.DescribeKeyInput{KeyId: &k.id})
			if err == nil && out.KeyMetadata.KeyState != want {
				r.t.Errorf("%s: the key is %s", in.name, out.KeyMetadata.KeyState)
			}
			return err
		})
	}
}
