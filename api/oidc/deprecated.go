// Package oidc is where release 0.1.0 verified the tokens of identity providers.
//
// Deprecated: import github.com/trentkms/trent/region/oidc.
package oidc

import (
	"crypto/x509"

	"github.com/trentkms/trent/region/oidc"
)

type (
	Claims = oidc.Claims
	Issuer = oidc.Issuer
	KeySet = oidc.KeySet
	Source = oidc.Source
	Tag    = oidc.Tag
	Token  = oidc.Token
)

const (
	MaxKeySet = oidc.MaxKeySet
	MaxToken  = oidc.MaxToken
)

var (
	ErrAudience  = oidc.ErrAudience
	ErrBusy      = oidc.ErrBusy
	ErrExpired   = oidc.ErrExpired
	ErrFetch     = oidc.ErrFetch
	ErrIssuer    = oidc.ErrIssuer
	ErrKeySet    = oidc.ErrKeySet
	ErrMalformed = oidc.ErrMalformed
	ErrNoKey     = oidc.ErrNoKey
	ErrNotYet    = oidc.ErrNotYet
	ErrSignature = oidc.ErrSignature
	ErrURL       = oidc.ErrURL
)

func CheckURL(issuer string) error             { return oidc.CheckURL(issuer) }
func NewSource(roots *x509.CertPool) *Source   { return oidc.NewSource(roots) }
func Parse(text string) (*Token, error)        { return oidc.Parse(text) }
func ParseKeySet(data []byte) (*KeySet, error) { return oidc.ParseKeySet(data) }
