package region

import (
	"context"
	"errors"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/internal/base/errkind"
	"github.com/trentkms/trent/region/arn"
)

// NamedOperator is a person who may do over the operator API what no policy allows. He is not an IAM user: only the admin socket
// creates and removes operators and their credentials.
type NamedOperator struct {
	Name       string              `json:"name"`
	ARN        string              `json:"arn"`
	AccessKeys []OperatorAccessKey `json:"accessKeys"`
}

// OperatorAccessKey is an access key of a named operator; the secret is shown once, when it is made.
type OperatorAccessKey struct {
	AccessKeyID     string    `json:"accessKeyId"`
	SecretAccessKey string    `json:"secretAccessKey,omitempty"`
	CreatedAt       time.Time `json:"createdAt"`
	// NamedBy says over which admin socket it was made.
	NamedBy string `json:"namedBy"`
}

// ErrOperatorName reports a name that no named operator can have, ErrNoOperator one that nobody has, ErrOperatorKeys an operator with as many
// access keys as he can have.
var (
	ErrOperatorName = errkind.Invalid.New("the name of an operator must consist of 1 to 64 letters, digits and any of _+=,.@-")
	ErrNoOperator   = errkind.NotFound.New("there is no named operator with this name and access key")
	ErrOperatorKeys = errkind.Conflict.New("the operator has %d access keys already; remove one of them first", fsm.MaxAccessKeys)
)

var operatorName = regexp.MustCompile(`^[\w+=,.@-]{1,64}$`)

// OperatorOf returns the name of the operator whose access key it is.
func OperatorOf(k *fsm.OperatorKey) string {
	return strings.TrimPrefix(k.AccessKey.Principal, fsm.OperatorPrefix)
}

// NamedOperatorARN returns the ARN of an operator in audit records.
func (s *Service) NamedOperatorARN(account, name string) string {
	return arn.ARN{Partition: s.cfg.Partition, Service: "trent", Region: s.cfg.Region, Account: account, Resource: "operator/" + name}.String()
}

// AddOperator creates an operator, or gives an existing one a second access key to switch to. Only the admin socket may call it.
func (s *Service) AddOperator(ctx context.Context, name string) (*NamedOperator, error) {
	if !operatorName.MatchString(name) {
		return nil, ErrOperatorName
	}
	st, err := s.View(ctx)
	if err != nil {
		return nil, err
	}
	d := st.ActiveDomainKey()
	if d == nil {
		return nil, errors.New("the region is not initialized")
	}
	if len(operatorKeys(st, name)) >= fsm.MaxAccessKeys {
		return nil, ErrOperatorKeys
	}
	account := s.OperatorAccount(st)
	row, secret, err := s.NewAccessKey(ctx, d, account, s.Now().UnixMilli())
	if err != nil {
		return nil, err
	}
	defer secret.Wipe()
	row.Principal = fsm.OperatorPrefix + name
	by := "node"
	if a, ok := ctx.Value(askerKey{}).(*Asker); ok {
		by = a.By
	}
	body := &fsm.PutOperatorKey{Key: fsm.OperatorKey{AccessKey: *row, By: by}}
	if err := s.ProposeOperator(ctx, st, body, s.operatorEvent("AddOperator", name, row.ID, by)); err != nil {
		return nil, err
	}
	return &NamedOperator{name, s.NamedOperatorARN(account, name), []OperatorAccessKey{{row.ID, string(secret.Bytes()), Millis(row.CreatedAt), by}}}, nil
}

// RemoveOperator removes an access key of a named operator, or all of them. Once it is acknowledged they sign nothing.
func (s *Service) RemoveOperator(ctx context.Context, name, accessKeyID string) error {
	st, err := s.View(ctx)
	if err != nil {
		return err
	}
	keys := operatorKeys(st, name)
	if accessKeyID != "" {
		keys = slices.DeleteFunc(keys, func(k *fsm.OperatorKey) bool { return k.AccessKey.ID != accessKeyID })
	}
	if len(keys) == 0 {
		return ErrNoOperator
	}
	for _, k := range keys {
		if err := s.ProposeOperator(ctx, st, &fsm.DeleteOperatorKey{ID: k.AccessKey.ID}, s.operatorEvent("RemoveOperator", name, k.AccessKey.ID, "")); err != nil {
			return err
		}
	}
	s.withdrawOrphans(ctx)
	return nil
}

// Operators lists the named operators, ordered by name.
func (s *Service) Operators(ctx context.Context) ([]NamedOperator, error) {
	st, err := s.View(ctx)
	if err != nil {
		return nil, err
	}
	all := []NamedOperator{}
	for k := range st.OperatorKeys() {
		name := OperatorOf(k)
		at := slices.IndexFunc(all, func(o NamedOperator) bool { return o.Name == name })
		if at < 0 {
			at = len(all)
			all = append(all, NamedOperator{Name: name, ARN: s.NamedOperatorARN(s.OperatorAccount(st), name)})
		}
		all[at].AccessKeys = append(all[at].AccessKeys, OperatorAccessKey{AccessKeyID: k.AccessKey.ID, CreatedAt: Millis(k.AccessKey.CreatedAt), NamedBy: k.By})
	}
	slices.SortFunc(all, func(a, b NamedOperator) int { return strings.Compare(a.Name, b.Name) })
	return all, nil
}

func operatorKeys(st *fsm.State, name string) (keys []*fsm.OperatorKey) {
	for k := range st.OperatorKeys() {
		if OperatorOf(k) == name {
			keys = append(keys, k)
		}
	}
	return keys
}

func (s *Service) operatorEvent(event, name, accessKeyID, by string) OperatorEvent {
	details := []Note{{"operator", name}, {"accessKeyId", accessKeyID}}
	if by != "" {
		details = append(details, Note{"namedBy", by})
	}
	return OperatorEvent{Name: event, At: s.Now(), Details: details}
}
