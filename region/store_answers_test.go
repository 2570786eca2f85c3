package region

import (
	"testing"
	"time"

	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/hsm/hsmtest/publishedrsa"
	"github.com/trentkms/trent/region/attest"
	"github.com/trentkms/trent/region/attest/attesttest"
	"github.com/trentkms/trent/region/shape"
)

// TestClusterRandomForRecipient: random bytes of an HSM cluster are for the enclave alone, like any others.
func TestClusterRandomForRecipient(t *testing.T) {
	l, s, _ := newStillLab(t)
	s.cfg.Clusters = map[string]*HSMCluster{"a": scriptedCluster("a", "1", 0, "x", "y")}
	row := l.moveStore(sure(l.clusterStore("a", "a", "anchor", "password")).ID, fsm.StoreConnected)
	authority := sure(attesttest.NewAuthority())
	s.cfg.Attestation, l.now = sure(attest.ParseRoots(authority.PEM)), time.Now()
	document := sure(authority.Document(&sure(publishedrsa.Generate(2048)).PublicKey, map[int][]byte{0: make([]byte, 48)}, nil))
	out := sure(perform(l.clockLab, "GenerateRandom", (*Service).GenerateRandom, &GenerateRandomInput{
		shape.Some[int32](1), shape.Some(row.ID), &RecipientInfo{shape.Some[shape.KeyEncryptionMechanism]("RSAES_OAEP_SHA_256"), document},
	}))
	l.same(out.Plaintext.IsSet(), false, len(out.CiphertextForRecipient) > 0, true)
}

// TestRefusedWishMakesNoKey: a key that cannot be served is not made.
func TestRefusedWishMakesNoKey(t *testing.T) {
	l, s, ctx := newStillLab(t)
	sure(s.ServeStore(ctx, "a", ""))
	l.is(only(s.ServeKey(ctx, "a", ServedKeyWish{ID: "b/c"})), ErrServedWish)
	l.same(accountKeys(l.State(), labAccount), 0)
}

// TestSearchKnowsUnavailableKeys: the filter sees the state that the answer shows.
func TestSearchKnowsUnavailableKeys(t *testing.T) {
	l, s, _ := newStillLab(t)
	k := altered(l.key(), func(k *fsm.Key) { k.Store = l.proxyStore("a", fsm.StoreDisconnected).ID })
	l.same((&keySearch{call: l.call()}).property("KeyState", k), string(s.metadata(l.State(), k, l.now).KeyState))
}
