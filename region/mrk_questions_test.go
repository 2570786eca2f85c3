package region

import (
	"reflect"
	"testing"

	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/region/shape"
)

// TestTakeSigned: another region's question counts only if the caller has signed the same call for this region.
func TestTakeSigned(t *testing.T) {
	const id, arn = "mrk-1", "arn:aws:kms:us-east-1:111122223333:key/mrk-1"
	replicate := func(key, region string) Input { return &ReplicateKeyInput{KeyID: key, ReplicaRegion: region} }
	move := func(key, region string) Input { return &UpdatePrimaryRegionInput{KeyID: key, PrimaryRegion: region} }
	for what, c := range map[string]struct {
		operation string
		in        Input
		good      bool
	}{
		"a replica":                        {"CreateKey", replicate(id, "eu-west-1"), true},
		"a replica, by its ARN":            {"CreateKey", replicate(arn, "eu-west-1"), true},
		"a replica in another region":      {"CreateKey", replicate(id, "sa-east-1"), false},
		"a replica of another key":         {"CreateKey", replicate("mrk-2", "eu-west-1"), false},
		"a replica of another account's":   {"CreateKey", replicate("arn:aws:kms:us-east-1:444455556666:key/mrk-1", "eu-west-1"), false},
		"a replica for a move":             {"UpdatePrimaryRegion", replicate(id, "eu-west-1"), false},
		"a move":                           {"UpdatePrimaryRegion", move(arn, "eu-west-1"), true},
		"a move to another region":         {"UpdatePrimaryRegion", move(id, "sa-east-1"), false},
		"a move for a replica":             {"CreateKey", move(id, "eu-west-1"), false},
		"something else that was signed":   {"CreateKey", &CreateKeyInput{}, false},
		"a move of another account's keys": {"UpdatePrimaryRegion", move("arn:aws:kms:us-east-1:444455556666:key/mrk-1", "eu-west-1"), false},
	} {
		q := &Question{Operation: c.operation, Account: "111122223333", KeyID: id}
		if q.TakeSigned("eu-west-1", c.in) != c.good {
			t.Errorf("%s: %t", what, !c.good)
		}
	}
}

// TestReplicaInput: a replica is decided on as what the caller has asked for.
func TestReplicaInput(t *testing.T) {
	signed := &ReplicateKeyInput{
		KeyID: "mrk-1", ReplicaRegion: "eu-west-1", Policy: shape.Some("{}"), Description: "d", BypassPolicyLockoutSafetyCheck: shape.Some(true),
		Tags: []Tag{{"b", "2"}, {"a", "1"}},
	}
	q := &Question{Operation: "CreateKey", Account: "111122223333", KeyID: "mrk-1", Spec: "HMAC_256", Usage: "GENERATE_VERIFY_MAC", Origin: "AWS_KMS"}
	if !q.TakeSigned("eu-west-1", signed) {
		t.Fatal("refused")
	}
	want := &CreateKeyInput{
		Policy: shape.Some("{}"), Description: "d", KeySpec: shape.Some(shape.KeySpec("HMAC_256")), KeyUsage: shape.Some(shape.KeyUsageType("GENERATE_VERIFY_MAC")),
		Origin: "AWS_KMS", MultiRegion: true, BypassPolicyLockoutSafetyCheck: shape.Some(true), replica: true, Tags: []Tag{{"a", "1"}, {"b", "2"}},
	}
	if got := ReplicaInput(q); !reflect.DeepEqual(got, want) {
		t.Errorf("%+v", got)
	}
	signed.Policy, signed.BypassPolicyLockoutSafetyCheck = shape.Opt[string]{}, shape.Opt[bool]{}
	if q.TakeSigned("eu-west-1", signed); ReplicaInput(q).Policy.Set || ReplicaInput(q).BypassPolicyLockoutSafetyCheck.Value {
		t.Errorf("without a policy: %+v", ReplicaInput(q))
	}
	if in := signed.Recorded().(*ReplicateKeyInput); !in.BypassPolicyLockoutSafetyCheck.Set || in.BypassPolicyLockoutSafetyCheck.Value {
		t.Errorf("recorded: %+v", in)
	}
}

func TestRewrapBatchIsBounded(t *testing.T) {
	for _, c := range []struct {
		items, bytes int
		full         bool
	}{{rewrapItems - 1, rewrapBytes - 1, false}, {rewrapItems, 0, true}, {1, rewrapBytes, true}} {
		b := &rewrapBatch{items: make([]fsm.RewrapItem, c.items), bytes: c.bytes}
		if b.full() != c.full {
			t.Errorf("%d items of %d bytes: %t", c.items, c.bytes, !c.full)
		}
	}
}
