package fsm

import (
	"crypto/sha256"
	"iter"
)

// KindWithdrawToken is the kind of WithdrawToken.
const KindWithdrawToken Kind = 113

// WithdrawToken withdraws a token with which a region can federate. A token that was used ends too, so that the region cannot repeat its
// request.
type WithdrawToken struct {
	Digest []byte `cbor:"1,keyasint"`
}

// Kind implements Body.
func (WithdrawToken) Kind() Kind { return KindWithdrawToken }

func (c *WithdrawToken) check() error {
	return checkBytes("digest", c.Digest, sha256.Size, sha256.Size)
}

func applyWithdrawToken(t *tx, c *WithdrawToken) outcome {
	j := t.joinToken(c.Digest)
	if j == nil || j.Region == "" {
		return conflict("there is no such token")
	}
	t.remove(tableJoinTokens, j)
	return done()
}

// withdrawTokens withdraws all tokens for a region that is forgotten or unfederated: the operator issued them before that.
func (t *tx) withdrawTokens(region string) {
	if !t.d.region.Signs {
		return
	}
	for j := range from[JoinToken](&t.view, tableJoinTokens, indexID, nil) {
		if j.Region == region {
			t.remove(tableJoinTokens, j)
		}
	}
}

// RegionTokens yields the tokens with which regions can federate with this one, including expired ones. Tokens from before LevelConsents do
// not name their region, and are not among them.
func (s *State) RegionTokens() iter.Seq[*JoinToken] {
	return func(yield func(*JoinToken) bool) {
		for j := range from[JoinToken](&s.view, tableJoinTokens, indexID, nil) {
			if j.Region != "" && !yield(j) {
				return
			}
		}
	}
}
