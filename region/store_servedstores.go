package region

import (
	"context"
	"encoding/base32"
	"encoding/base64"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/hsm"
	"github.com/trentkms/trent/hsm/xks"
	"github.com/trentkms/trent/internal/base/cache"
	"github.com/trentkms/trent/internal/base/errkind"
	"github.com/trentkms/trent/region/arn"
	"github.com/trentkms/trent/region/envelope"
	"github.com/trentkms/trent/region/policy"
	"github.com/trentkms/trent/region/shape"
)

// Mistakes in what an operator asks of served stores.
var (
	ErrNoServed     = errkind.NotFound.New("no served store, or no key or credential of it, has this name")
	ErrServedExists = errkind.Conflict.New("it is there already")
	ErrServedWish   = errkind.Invalid.New("that cannot be served")
)

var (
	servedName = regexp.MustCompile(`^[a-z0-9][a-z0-9-]{0,62}$`)
	servedPath = regexp.MustCompile(`^(/[a-zA-Z0-9_-]+)*/kms/xks/v1$`)
	servedID   = regexp.MustCompile(`^[a-zA-Z0-9._-]{1,128}$`)
)

// maxServedPath is the longest XksProxyUriPath.
const maxServedPath = 128

// ProxyConfiguration is the file that the console of AWS KMS takes, and trent's own clients: how to reach a served store.
type ProxyConfiguration struct {
	Path       string `json:"XksProxyUriPath"`
	Credential struct {
		AccessKeyID     string `json:"AccessKeyId"`
		RawSecretAccess string `json:"RawSecretAccessKey"`
	} `json:"XksProxyAuthenticationCredential"`
}

// ServedStoreInfo describes a served store without its secrets.
type ServedStoreInfo struct {
	Name        string                 `json:"name"`
	Path        string                 `json:"path"`
	Blocked     bool                   `json:"blocked"`
	CreatedAt   time.Time              `json:"createdAt"`
	Credentials []ServedCredentialInfo `json:"credentials"`
	Keys        []ServedKeyInfo        `json:"keys"`
	Policy      string                 `json:"policy,omitempty"`
}

// ServedCredentialInfo describes a credential.
type ServedCredentialInfo struct {
	AccessKeyID string    `json:"accessKeyId"`
	CreatedAt   time.Time `json:"createdAt"`
}

// ServedKeyInfo ties an external key id to a key.
type ServedKeyInfo struct {
	ID  string `json:"id"`
	Key string `json:"key"` // ARN
	// Use is what the key may be used for.
	Use []string `json:"use"`
}

// ServedKeyWish describes a key that is to be served.
type ServedKeyWish struct {
	// Key is an ARN or alias ARN, or an id or alias of the operator's account. Without one a new key is made there.
	Key string `json:"key"`
	// ID is the external key id, the KMS key's own if empty.
	ID string `json:"id,omitempty"`
	// Use is ENCRYPT, DECRYPT, both, or nothing; both if nil.
	Use *[]string `json:"use,omitempty"`
}

func servedBinding(store, accessKeyID string) []byte {
	return []byte("served-store\x00" + store + "\x00" + accessKeyID)
}

// ServeStore makes a served store with its first credential, whose secret is shown once.
func (s *Service) ServeStore(ctx context.Context, name, path string) (*ProxyConfiguration, error) {
	if path == "" {
		path = "/" + name + xks.PathSuffix
	}
	switch {
	case !servedName.MatchString(name):
		return nil, fmt.Errorf("%w: a name has 1 to 63 lower-case letters, digits and hyphens, and no hyphen first", ErrServedWish)
	case !servedPath.MatchString(path) || len(path) > maxServedPath:
		return nil, fmt.Errorf("%w: a path has at most %d characters and ends with %s; before it are parts of letters, digits, '_' and '-'", ErrServedWish, maxServedPath, xks.PathSuffix)
	}
	st, err := s.View(ctx)
	if err != nil {
		return nil, err
	}
	if st.ServedStore(name) != nil || st.ServedStoreAt(path) != nil {
		return nil, fmt.Errorf("a served store with this name or path: %w", ErrServedExists)
	}
	return s.addServedCredential(ctx, st, &fsm.ServedStore{Name: name, Path: path, CreatedAt: s.Now().UnixMilli()}, "CreateServedStore")
}

// AddServedCredential gives a served store a second credential to change over to. Both are good until one is removed.
func (s *Service) AddServedCredential(ctx context.Context, name string) (*ProxyConfiguration, error) {
	st, row, err := s.servedStore(ctx, name)
	if err != nil {
		return nil, err
	}
	if len(row.Credentials) >= fsm.MaxServedCredentials {
		return nil, fmt.Errorf("%d credentials: %w; remove the one that is not in use any more", len(row.Credentials), ErrServedExists)
	}
	return s.addServedCredential(ctx, st, row, "CreateServedCredential")
}

func (s *Service) addServedCredential(ctx context.Context, st *fsm.State, row *fsm.ServedStore, event string) (*ProxyConfiguration, error) {
	d := st.ActiveDomainKey()
	if d == nil {
		return nil, errNoDomain
	}
	var random [47]byte
	if err := s.cfg.HSM.Random(ctx, random[:]); err != nil {
		return nil, err
	}
	defer clear(random[:])
	out := &ProxyConfiguration{Path: row.Path}
	out.Credential.AccessKeyID = base32.StdEncoding.EncodeToString(random[:15])
	out.Credential.RawSecretAccess = base64.RawStdEncoding.EncodeToString(random[15:])
	id := out.Credential.AccessKeyID
	sealed, err := envelope.SealSecret(ctx, s.DomainPRF(d), servedBinding(row.Name, id), []byte(out.Credential.RawSecretAccess))
	if err != nil {
		return nil, err
	}
	next := *row
	next.Credentials = append(slices.Clone(row.Credentials), fsm.ServedCredential{AccessKeyID: id, Domain: d.Version, Secret: sealed, CreatedAt: s.Now().UnixMilli()})
	return out, s.putServed(ctx, st, &next, row.Version, event, Note{"accessKeyId", id})
}

// RemoveServedCredential ends a credential: it signs nothing any more.
func (s *Service) RemoveServedCredential(ctx context.Context, name, accessKeyID string) error {
	known, err := s.changeServed(ctx, name, "DeleteServedCredential", func(row *fsm.ServedStore) bool {
		left := slices.DeleteFunc(slices.Clone(row.Credentials), func(c fsm.ServedCredential) bool { return c.AccessKeyID == accessKeyID })
		known := len(left) < len(row.Credentials)
		row.Credentials = left
		return known
	}, Note{"accessKeyId", accessKeyID})
	if err == nil && !known {
		return ErrNoServed
	}
	return err
}

// BlockServedStore makes a served store refuse every request, or answer again. Once a block is acknowledged, no node encrypts or decrypts
// for the store.
func (s *Service) BlockServedStore(ctx context.Context, name string, blocked bool) error {
	event := "UnblockServedStore"
	if blocked {
		event = "BlockServedStore"
	}
	_, err := s.changeServed(ctx, name, event, func(row *fsm.ServedStore) bool {
		same := row.Blocked == blocked
		row.Blocked = blocked
		return !same
	})
	return err
}

// SetServedPolicy says who may use a served store for what; "" lets everybody who has a credential.
func (s *Service) SetServedPolicy(ctx context.Context, name, policy string) error {
	if policy != "" {
		if _, err := ParseServedPolicy(policy); err != nil {
			return fmt.Errorf("%w: %w", ErrServedWish, err)
		}
	}
	_, err := s.changeServed(ctx, name, "PutServedPolicy", func(row *fsm.ServedStore) bool {
		row.Policy = policy
		return true
	}, Note{"policy", policy})
	return err
}

// changeServed changes a served store, unless change returns false. If somebody else changes the store at that moment, it starts again: that must
// not keep a store from being blocked.
func (s *Service) changeServed(ctx context.Context, name, event string, change func(row *fsm.ServedStore) bool, more ...Note) (changed bool, err error) {
	for {
		st, row, err := s.servedStore(ctx, name)
		if err != nil {
			return false, err
		}
		next := *row
		if !change(&next) {
			return false, nil
		}
		if err := s.putServed(ctx, st, &next, row.Version, event, more...); !Outdated(err) {
			return true, err
		}
	}
}

// DeleteServedStore deletes a served store. Its KMS keys stay; what was encrypted with them opens again once they are served under the same ids.
func (s *Service) DeleteServedStore(ctx context.Context, name string) error {
	st, _, err := s.servedStore(ctx, name)
	if err != nil {
		return err
	}
	return s.ProposeOperator(ctx, st, &fsm.DeleteServedStore{Name: name}, s.servedEvent("DeleteServedStore", name))
}

func (w *ServedKeyWish) check() error {
	if w.ID != "" && !servedID.MatchString(w.ID) {
		return fmt.Errorf("%w: an external key id has 1 to 128 letters, digits and any of '.', '_' and '-'", ErrServedWish)
	}
	if w.Use == nil {
		return nil
	}
	for _, use := range *w.Use {
		if use != xks.UsageEncrypt && use != xks.UsageDecrypt {
			return fmt.Errorf("%w: a key is used to %s or %s, not %q", ErrServedWish, xks.UsageEncrypt, xks.UsageDecrypt, use)
		}
	}
	return nil
}

// ServeKey adds a key to a served store, or changes what it may be used for.
func (s *Service) ServeKey(ctx context.Context, name string, wish ServedKeyWish) (*ServedKeyInfo, error) {
	st, _, err := s.servedStore(ctx, name)
	if err != nil {
		return nil, err
	}
	if err := wish.check(); err != nil { // before a key is made for it
		return nil, err
	}
	if wish.Key == "" {
		if wish.Key, err = s.makeServedKey(ctx, st, name); err != nil {
			return nil, err
		}
		if st, err = s.View(ctx); err != nil {
			return nil, err
		}
	}
	ref, err := arn.ParseKeyRef(wish.Key, true, s.names, s.OperatorAccount(st))
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrServedWish, err)
	}
	id := strings.ToLower(ref.KeyID)
	if a := st.Alias(ref.Account, ref.Alias); a != nil && ref.Alias != "" {
		id = a.KeyID
	}
	k := st.Key(ref.Account, id)
	switch {
	case k == nil:
		return nil, fmt.Errorf("the key %s: %w", wish.Key, ErrNoServed)
	case k.Spec != string(shape.KeySpecSymmetricDefault) || k.Usage != string(shape.KeyUsageEncryptDecrypt):
		return nil, fmt.Errorf("%w: an external key store needs a symmetric encryption key, and %s is %s", ErrServedWish, k.ID, k.Spec)
	case k.Store != "":
		return nil, fmt.Errorf("%w: key %s is in an external key store itself, and could end up waiting for itself", ErrServedWish, k.ID)
	}
	row := fsm.ServedKey{Store: name, ID: wish.ID, Account: k.Account, KeyID: k.ID, CreatedAt: s.Now().UnixMilli()}
	if row.ID == "" {
		row.ID = k.ID
	}
	if wish.Use != nil {
		row.NoEncrypt, row.NoDecrypt = !slices.Contains(*wish.Use, xks.UsageEncrypt), !slices.Contains(*wish.Use, xks.UsageDecrypt)
	}
	return s.servedKey(&row), s.putServedKey(ctx, st, &row, "PutServedKey")
}

// makeServedKey makes a key of the operator's account for a served store and returns its ARN.
func (s *Service) makeServedKey(ctx context.Context, st *fsm.State, store string) (string, error) {
	var random [16]byte
	if err := s.cfg.HSM.Random(ctx, random[:]); err != nil {
		return "", err
	}
	account := s.OperatorAccount(st)
	k := &fsm.Key{
		Account: account, ID: arn.NewKeyID(random, false), Spec: string(shape.KeySpecSymmetricDefault), Usage: string(shape.KeyUsageEncryptDecrypt),
		Origin: string(shape.OriginAWSKMS), Manager: string(shape.KeyManagerCustomer), Description: "Served to external key stores by " + store,
		CreatedAt: s.Now().UnixMilli(), Enabled: true, Policy: policy.DefaultKeyPolicy(s.cfg.Partition, account), Current: -1,
	}
	m, err := s.NewMaterial(ctx, st, k)
	if err != nil {
		return "", err
	}
	k.Materials, k.Current = []fsm.Material{m}, 0
	return s.KeyARN(k), s.proposeInternal(ctx, &fsm.CreateKey{Key: *k}, InternalEvent{Name: "CreateKey", Key: k, KeyARN: s.KeyARN(k), At: Millis(k.CreatedAt)})
}

// StopServingKey removes a key from a served store. The external key id stays reserved for the key: it can be served under the id again,
// and no other key can.
func (s *Service) StopServingKey(ctx context.Context, name, id string) error {
	st, _, err := s.servedStore(ctx, name)
	if err != nil {
		return err
	}
	old := st.ServedKey(name, id)
	if old == nil || old.Removed {
		return ErrNoServed
	}
	row := *old
	row.Removed = true
	return s.putServedKey(ctx, st, &row, "DeleteServedKey")
}

func (s *Service) putServedKey(ctx context.Context, st *fsm.State, row *fsm.ServedKey, event string) error {
	ev := s.servedEvent(event, row.Store, Note{"xksKeyId", row.ID})
	ev.Resources = []Resource{{Account: row.Account, ARN: s.names.Key(row.Account, row.KeyID)}}
	return s.ProposeOperator(ctx, st, &fsm.PutServedKey{Key: *row}, ev)
}

func (s *Service) putServed(ctx context.Context, st *fsm.State, row *fsm.ServedStore, was uint64, event string, more ...Note) error {
	row, err := s.resealedServed(ctx, st, row)
	if err != nil {
		return err
	}
	return s.ProposeOperator(ctx, st, &fsm.PutServedStore{Store: *row, Was: was}, s.servedEvent(event, row.Name, more...))
}

// resealedServed returns a row with all secrets sealed under the active version of the domain key. While the region wraps everything again, the
// state takes no other, and blocking a store must not wait for that.
func (s *Service) resealedServed(ctx context.Context, st *fsm.State, row *fsm.ServedStore) (*fsm.ServedStore, error) {
	d := st.ActiveDomainKey()
	if d == nil {
		return nil, errNoDomain
	}
	next := *row
	next.Credentials = slices.Clone(row.Credentials)
	for i := range next.Credentials {
		c := &next.Credentials[i]
		if c.Domain == d.Version {
			continue
		}
		secret, err := s.ServedSecret(ctx, st, row, c.AccessKeyID)
		if err != nil {
			return nil, err
		}
		c.Domain = d.Version
		c.Secret, err = envelope.SealSecret(ctx, s.DomainPRF(d), servedBinding(row.Name, c.AccessKeyID), secret)
		if clear(secret); err != nil {
			return nil, err
		}
	}
	return &next, nil
}

func (s *Service) servedEvent(event, name string, more ...Note) OperatorEvent {
	return OperatorEvent{Name: event, At: s.Now(), Details: append([]Note{{"servedStore", name}}, more...)}
}

func (s *Service) servedStore(ctx context.Context, name string) (*fsm.State, *fsm.ServedStore, error) {
	st, err := s.View(ctx)
	if err != nil {
		return nil, nil, err
	}
	row := st.ServedStore(name)
	if row == nil {
		return nil, nil, ErrNoServed
	}
	return st, row, nil
}

// ServedStores lists the served stores with their keys.
func (s *Service) ServedStores(ctx context.Context) ([]ServedStoreInfo, error) {
	st, err := s.View(ctx)
	if err != nil {
		return nil, err
	}
	all := []ServedStoreInfo{}
	for row := range st.ServedStores() {
		info := ServedStoreInfo{
			Name: row.Name, Path: row.Path, Blocked: row.Blocked, CreatedAt: Millis(row.CreatedAt), Policy: row.Policy,
			Credentials: []ServedCredentialInfo{}, Keys: []ServedKeyInfo{},
		}
		for _, c := range row.Credentials {
			info.Credentials = append(info.Credentials, ServedCredentialInfo{c.AccessKeyID, Millis(c.CreatedAt)})
		}
		for k := range st.ServedKeys(row.Name) {
			if !k.Removed {
				info.Keys = append(info.Keys, *s.servedKey(k))
			}
		}
		all = append(all, info)
	}
	return all, nil
}

func (s *Service) servedKey(row *fsm.ServedKey) *ServedKeyInfo {
	return &ServedKeyInfo{ID: row.ID, Key: s.names.Key(row.Account, row.KeyID), Use: ServedUse(row)}
}

// ServedUse is what a served key may be used for.
func ServedUse(row *fsm.ServedKey) []string {
	use := []string{}
	if !row.NoEncrypt {
		use = append(use, xks.UsageEncrypt)
	}
	if !row.NoDecrypt {
		use = append(use, xks.UsageDecrypt)
	}
	return use
}

// ServedSecret opens the secret of a served store's credential; if the domain key has been rotated meanwhile, as the newest state has it.
func (s *Service) ServedSecret(ctx context.Context, st *fsm.State, row *fsm.ServedStore, accessKeyID string) ([]byte, error) {
	open := func(st *fsm.State, row *fsm.ServedStore) ([]byte, error) {
		at := slices.IndexFunc(row.Credentials, func(c fsm.ServedCredential) bool { return c.AccessKeyID == accessKeyID })
		if at < 0 {
			return nil, ErrNoServed
		}
		c := &row.Credentials[at]
		d := st.DomainKey(c.Domain)
		if d == nil {
			return nil, hsm.ErrNoDomain
		}
		return envelope.OpenSecret(ctx, s.DomainPRF(d), servedBinding(row.Name, accessKeyID), c.Secret)
	}
	secret, err := open(st, row)
	if errors.Is(err, hsm.ErrNoDomain) {
		newest := s.State()
		if again := newest.ServedStore(row.Name); again != nil && again.Version == row.Version {
			return open(newest, again)
		}
	}
	return secret, err
}

// servedPolicies are the parsed policies of served stores, by their text.
var servedPolicies = cache.New[string, *ServedPolicy](cache.Shared, "served_policies")

// ServedPolicy is the policy of a served store, nil if it has none.
func (s *Service) ServedPolicy(row *fsm.ServedStore) (*ServedPolicy, error) {
	if row.Policy == "" {
		return nil, nil
	}
	if p, ok := servedPolicies.Get(row.Policy); ok {
		return p, nil
	}
	p, err := ParseServedPolicy(row.Policy)
	if err != nil {
		return nil, err
	}
	servedPolicies.Put("", row.Policy, p)
	return p, nil
}
