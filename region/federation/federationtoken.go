package federation

import (
	"context"
	"encoding/base64"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/region"
	"github.com/trentkms/trent/region/arn"
	"github.com/trentkms/trent/region/mesh"
)

// federationToken allows one region, named For, to federate with the region From, once. It pins From's certificate authority and has From's
// addresses. Printing it does not show the secret.
type federationToken struct {
	From      string   `json:"from"`
	For       string   `json:"for"`
	Pin       []byte   `json:"pin"` // SHA-256 of the authority's public key
	Addresses []string `json:"addresses"`
	Secret    []byte   `json:"secret"`
}

const (
	// federationTokenPrefix tells people and secret scanners what the text is.
	federationTokenPrefix = "trent-federate-1."
	federationSecretSize  = 32
	maxFederationToken    = 16 << 10
)

// reveal returns the token as text, to be shown once to the operator who asked for it.
func (t *federationToken) reveal() (string, error) {
	b, err := json.Marshal(t)
	if err != nil {
		return "", err
	}
	defer clear(b)
	return federationTokenPrefix + base64.RawURLEncoding.EncodeToString(b), nil
}

var errFederationToken = errors.New("this is not a federation token: it must begin with \"" + federationTokenPrefix + "\"; copy all of it")

// parseFederationToken reads the text of a token. The error does not show it.
func parseFederationToken(text string) (*federationToken, error) {
	body, ok := strings.CutPrefix(strings.TrimSpace(text), federationTokenPrefix)
	if !ok || len(body) > maxFederationToken {
		return nil, errFederationToken
	}
	b, err := base64.RawURLEncoding.Strict().DecodeString(body)
	if err != nil {
		return nil, errFederationToken
	}
	defer clear(b)
	var t federationToken
	if json.Unmarshal(b, &t) != nil || len(t.Pin) != 32 || len(t.Secret) != federationSecretSize {
		return nil, errFederationToken
	}
	if !arn.ValidRegion(t.From) || !arn.ValidRegion(t.For) || len(t.Addresses) == 0 || len(t.Addresses) > maxRegionAddresses {
		return nil, errFederationToken
	}
	for _, a := range t.Addresses {
		if !mesh.ValidAddress(a) {
			return nil, errFederationToken
		}
	}
	return &t, nil
}

// String implements fmt.Stringer without the secret.
func (t *federationToken) String() string { return fmt.Sprintf("[token of %s for %s]", t.From, t.For) }

// GoString implements fmt.GoStringer without the secret.
func (t *federationToken) GoString() string { return t.String() }

// TokenInfo is a token of this region with which another one can federate.
type TokenInfo struct {
	// ID names the token, without its secret.
	ID        string    `json:"id"`
	Region    string    `json:"region"` // that can federate with it
	CreatedAt time.Time `json:"createdAt"`
	ExpiresAt time.Time `json:"expiresAt"`
	// Used says that the region has federated with it. Until the token expires the region may do so again, since it may have missed the
	// answer.
	Used bool `json:"used,omitempty"`
}

// tokenID is the name of a token for operators: enough of its digest to tell tokens apart.
func tokenID(digest []byte) string { return hex.EncodeToString(digest[:8]) }

// Tokens lists the tokens with which other regions can federate with this one, the oldest first.
func (r *Regions) Tokens(ctx context.Context) ([]TokenInfo, error) {
	st, err := r.service.View(ctx)
	if err != nil {
		return nil, err
	}
	all, now := []TokenInfo{}, r.service.Now()
	for j := range st.RegionTokens() {
		if info := (TokenInfo{tokenID(j.Digest), j.Region, region.Millis(j.CreatedAt), region.Millis(j.ExpiresAt), j.Node != ""}); info.ExpiresAt.After(now) {
			all = append(all, info)
		}
	}
	slices.SortStableFunc(all, func(a, b TokenInfo) int { return a.CreatedAt.Compare(b.CreatedAt) })
	return all, nil
}

// WithdrawToken withdraws a token: nobody can federate with it any more. A federation that was made with it stays.
func (r *Regions) WithdrawToken(ctx context.Context, id string) error {
	st, err := r.service.View(ctx)
	if err != nil {
		return err
	}
	for j := range st.RegionTokens() {
		if tokenID(j.Digest) == id {
			return r.commit(ctx, &fsm.WithdrawToken{Digest: j.Digest}, "WithdrawFederationToken", j.Region, region.Note{Name: "token", Value: id})
		}
	}
	return fmt.Errorf("there is no token %q; see trent operator region token list", id)
}
