// Package shares splits a recovery key among custodians, so that any M of N open it and fewer learn
// nothing of it.
//
// The key is an ordinary recovery key file whose passphrase is a random scalar of ristretto255. The
// scalar is split by Shamir's scheme with Feldman's commitments, so one share can be verified by
// itself. Every share carries the key file: a recovery needs nothing but shares.
package shares

import (
	"bytes"
	"crypto/fips140"
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/cloudflare/circl/group"
	"github.com/cloudflare/circl/secretsharing"

	"github.com/trentkms/trent/hsm/recovery"
	"github.com/trentkms/trent/region/membership"
)

// MaxCustodians is the largest N.
const MaxCustodians = 32

const format = "trent-recovery-share/1"

// Why shares do not give a key.
var (
	ErrTooFew = errors.New("too few shares")
	ErrWrong  = errors.New("wrong share")
	ErrMixed  = errors.New("mixed shares")
)

// Set is what all shares of one ceremony have in common. It holds no secret.
type Set struct {
	// Custodians are in the order of their shares' numbers.
	Custodians []string `json:"custodians"`
	// Commitments has one element for each share that is needed.
	Commitments [][]byte `json:"commitments"`
	// Public is the DER SubjectPublicKeyInfo of the recovery key, and KeyFile its encrypted file.
	Public  []byte `json:"publicKey"`
	KeyFile string `json:"keyFile"`
}

// Threshold returns how many shares are needed.
func (s *Set) Threshold() int { return len(s.Commitments) }

// KeyName returns the name under which a region lists the key, "" if it is no recovery key.
func (s *Set) KeyName() string {
	name, _ := membership.RecoveryKeyName(s.Public)
	return name
}

func (s *Set) digest() [sha256.Size]byte {
	text := fmt.Appendf(nil, "%s\n%s\n%x\n%x\n", format, strings.Join(s.Custodians, ","), s.Public, s.KeyFile)
	for _, c := range s.Commitments {
		text = fmt.Appendf(text, "%x\n", c)
	}
	return sha256.Sum256(text)
}

// Share is one custodian's part, decrypted. Its holder calls Wipe.
type Share struct {
	Format string `json:"format"`
	Number int    `json:"number"`
	Check  string `json:"check"`
	Value  []byte `json:"value"`
	Set    Set    `json:"set"`
}

// Custodian returns the name of the share's holder.
func (s *Share) Custodian() string { return s.Set.Custodians[s.Number-1] }

// Wipe overwrites the secret.
func (s *Share) Wipe() { clear(s.Value) }

// checkValue covers all of a share. It can be published, since the value is random and 252 bits long.
func (s *Share) checkValue() string {
	set, h := s.Set.digest(), sha256.New()
	_, _ = fmt.Fprintf(h, "%x\n%d\n", set, s.Number)
	h.Write(s.Value)
	sum := h.Sum(nil)
	return fmt.Sprintf("%X-%X-%X-%X-%X", sum[:2], sum[2:4], sum[4:6], sum[6:8], sum[8:10])
}

// allowed refuses in the strict FIPS mode, in which parts of age would panic.
func allowed() error {
	if fips140.Enforced() {
		return errors.New("shares use algorithms that fips140=only refuses: run this command without that setting")
	}
	return nil
}

// split makes one share of a key for each custodian.
func split(key *recovery.Key, threshold int, custodians []string) ([]*Share, error) {
	secret := group.Ristretto255.RandomNonZeroScalar(rand.Reader)
	defer secret.SetUint64(0)
	passphrase, err := passphraseOf(secret)
	if err != nil {
		return nil, err
	}
	defer clear(passphrase)
	file, err := key.Seal(passphrase)
	if err != nil {
		return nil, err
	}
	set := Set{Custodians: custodians, KeyFile: string(file)}
	if set.Public, err = key.Public(); err != nil {
		return nil, err
	}
	scheme := secretsharing.New(rand.Reader, uint(threshold-1), secret) //nolint:gosec // at least 2
	for _, c := range scheme.CommitSecret() {
		b, err := c.MarshalBinary()
		if err != nil {
			return nil, err
		}
		set.Commitments = append(set.Commitments, b)
	}
	var all []*Share
	for i, point := range scheme.Share(uint(len(custodians))) {
		s := &Share{Format: format, Number: i + 1, Set: set}
		if s.Value, err = point.Value.MarshalBinary(); err != nil {
			return nil, err
		}
		point.Value.SetUint64(0)
		s.Check = s.checkValue()
		all = append(all, s)
	}
	return all, nil
}

func passphraseOf(secret group.Scalar) ([]byte, error) {
	b, err := secret.MarshalBinary()
	defer clear(b)
	return hex.AppendEncode(nil, b), err
}

// parse reads a decrypted share and verifies it. Its errors quote nothing of the text.
func parse(text []byte) (*Share, error) {
	s := new(Share)
	err := json.Unmarshal(text, s)
	switch {
	case err != nil || !strings.HasPrefix(s.Format, "trent-recovery-share/"):
		err = fmt.Errorf("%w: it is not a share of a recovery key, or it is damaged", ErrWrong)
	case s.Format != format:
		err = errors.New("a later version of Trent created this share: use that version")
	default:
		err = s.verify()
	}
	if err != nil {
		s.Wipe()
		return nil, err
	}
	return s, nil
}

func (s *Share) verify() error {
	if checkCustodians(s.Set.Threshold(), s.Set.Custodians) != nil || s.Number < 1 || s.Number > len(s.Set.Custodians) ||
		s.Set.KeyName() == "" || s.Check != s.checkValue() {
		return fmt.Errorf("%w: it is damaged, and does not match its check value", ErrWrong)
	}
	point, err := s.point()
	defer point.Value.SetUint64(0)
	commitments := make(secretsharing.SecretCommitment, s.Set.Threshold())
	for i, b := range s.Set.Commitments {
		commitments[i] = group.Ristretto255.NewElement()
		err = errors.Join(err, commitments[i].UnmarshalBinary(b))
	}
	if err != nil || !secretsharing.Verify(uint(len(commitments))-1, point, commitments) {
		return fmt.Errorf("%w: it was altered, and is not what the ceremony gave to %s", ErrWrong, s.Custodian())
	}
	return nil
}

func (s *Share) point() (secretsharing.Share, error) {
	p := secretsharing.Share{ID: group.Ristretto255.NewScalar(), Value: group.Ristretto255.NewScalar()}
	p.ID.SetUint64(uint64(s.Number)) //nolint:gosec // from 1 to MaxCustodians
	return p, p.Value.UnmarshalBinary(s.Value)
}

// Combine returns the key of shares that Open has returned. They must be of one ceremony.
func Combine(all []*Share) (*recovery.Key, error) {
	switch sets := bySet(all); len(sets) {
	case 0:
		return nil, ErrTooFew
	case 1:
		return combine(all)
	default:
		return nil, mixed(sets, "give the shares of one only")
	}
}

// CombineEach is Combine for commands that take several keys. Every ceremony's shares must suffice.
func CombineEach(all []*Share) (keys []*recovery.Key, err error) {
	sets := bySet(all)
	for _, set := range sets {
		key, err := combine(set)
		if errors.Is(err, ErrTooFew) && len(sets) > 1 {
			return nil, mixed(sets, "give enough shares of each, or none")
		}
		if err != nil {
			return nil, err
		}
		keys = append(keys, key)
	}
	return keys, nil
}

func bySet(all []*Share) (sets [][]*Share) {
	at := map[[sha256.Size]byte]int{}
	for _, s := range all {
		digest := s.Set.digest()
		if _, known := at[digest]; !known {
			at[digest], sets = len(sets), append(sets, nil)
		}
		sets[at[digest]] = append(sets[at[digest]], s)
	}
	return sets
}

func mixed(sets [][]*Share, advice string) error {
	var parts, keys []string
	for _, set := range sets {
		name := set[0].Set.KeyName()
		if slices.Contains(keys, name) {
			advice = "they name the same key, so one was altered: compare their check values with the record"
		}
		keys = append(keys, name)
		parts = append(parts, fmt.Sprintf("%s (%s; %d needed)", name, strings.Join(Holders(set), ", "), set[0].Set.Threshold()))
	}
	return fmt.Errorf("%w: they are of %d ceremonies, %s: %s", ErrMixed, len(sets), strings.Join(parts, " and "), advice)
}

// Holders returns the custodians of shares, each once.
func Holders(all []*Share) (names []string) {
	for _, s := range all {
		if !slices.Contains(names, s.Custodian()) {
			names = append(names, s.Custodian())
		}
	}
	return names
}

func combine(all []*Share) (*recovery.Key, error) {
	set, holders := &all[0].Set, Holders(all)
	if len(holders) < set.Threshold() {
		given := strings.Join(holders, ", ")
		if len(holders) < len(all) {
			given += "; a share that is given twice counts once"
		}
		others := slices.DeleteFunc(slices.Clone(set.Custodians), func(c string) bool { return slices.Contains(holders, c) })
		return nil, fmt.Errorf("%w: %s needs %d and has %d (%s). Its other custodians are %s",
			ErrTooFew, set.KeyName(), set.Threshold(), len(holders), given, strings.Join(others, ", "))
	}
	var points []secretsharing.Share
	for _, name := range holders {
		p, err := all[slices.IndexFunc(all, func(s *Share) bool { return s.Custodian() == name })].point()
		if err != nil {
			return nil, err
		}
		defer p.Value.SetUint64(0)
		points = append(points, p)
	}
	secret, err := secretsharing.Recover(uint(len(set.Commitments))-1, points)
	if err != nil {
		return nil, err
	}
	defer secret.SetUint64(0)
	passphrase, err := passphraseOf(secret)
	if err != nil {
		return nil, err
	}
	defer clear(passphrase)
	if key, err := recovery.Parse([]byte(set.KeyFile), passphrase); err == nil {
		if public, err := key.Public(); err == nil && bytes.Equal(public, set.Public) {
			return key, nil
		}
	}
	return nil, fmt.Errorf("%w: the shares agree, but do not open %s: compare their check values with the record", ErrWrong, set.KeyName())
}
