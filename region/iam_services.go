package region

import (
	"context"
	"errors"
	"regexp"
	"strings"
	"time"

	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/internal/base/errkind"
)

var serviceNamePattern = regexp.MustCompile(`^[a-z][a-z0-9]*([.-][a-z0-9]+)*$`)

// maxServiceName bounds the name of a service, in bytes.
const maxServiceName = 64

// RegisteredService is a service with its access keys.
type RegisteredService struct {
	Name       string             `json:"name"`
	Principal  string             `json:"principal"`
	AccessKeys []ServiceAccessKey `json:"accessKeys"`
}

// ServiceAccessKey is an access key of a service; the secret is shown once, when it is made.
type ServiceAccessKey struct {
	AccessKeyID     string    `json:"accessKeyId"`
	SecretAccessKey string    `json:"secretAccessKey,omitempty"`
	CreatedAt       time.Time `json:"createdAt"`
}

// ErrServiceName reports a name that no service can have, ErrNoService one that is not registered, ErrServiceKeys a service with as many
// access keys as it can have.
var (
	ErrServiceName = errkind.Invalid.New("the name of a service is made of lower-case letters and digits, in parts joined by '.' or '-', at most 64 bytes, and does not end with the region")
	ErrNoService   = errkind.NotFound.New("no service of this name is registered")
	ErrServiceKeys = errkind.Conflict.New("the service has %d access keys already; delete it, or one of them, first", fsm.MaxAccessKeys)
)

// RegisterService gives a service an access key of its own, its first or a second one to change over to.
func (s *Service) RegisterService(ctx context.Context, name string) (*RegisteredService, error) {
	// "ssm.us-east-1" would be taken for ssm, since that is the name of ssm in the region.
	if len(name) > maxServiceName || !serviceNamePattern.MatchString(name) || strings.HasSuffix(name, "."+s.Region()) {
		return nil, ErrServiceName
	}
	st, err := s.View(ctx)
	if err != nil {
		return nil, err
	}
	if st.Home() != nil {
		out := new(RegisteredService)
		return out, s.askHome(ctx, st, &IdentityAct{Name: "CreateService", Service: name}, out)
	}
	return s.registerService(ctx, st, name, origin{})
}

// registerService registers a service in the home of the identities; by is where it was asked for.
func (s *Service) registerService(ctx context.Context, st *fsm.State, name string, by origin) (*RegisteredService, error) {
	if len(name) > maxServiceName || !serviceNamePattern.MatchString(name) || strings.HasSuffix(name, "."+s.Region()) {
		return nil, ErrServiceName
	}
	d := st.ActiveDomainKey()
	if d == nil {
		return nil, errors.New("the region is not initialized")
	}
	account := s.OperatorAccount(st)
	n := 0
	for range st.AccessKeysOf(account, fsm.ServicePrefix+name) {
		n++
	}
	if n >= fsm.MaxAccessKeys {
		return nil, ErrServiceKeys
	}
	row, secret, err := s.NewAccessKey(ctx, d, account, s.Now().UnixMilli())
	if err != nil {
		return nil, err
	}
	defer secret.Wipe()
	row.Principal = fsm.ServicePrefix + name
	if err := s.ProposeOperator(ctx, st, &fsm.PutServiceKey{AccessKey: *row}, s.serviceEvent("CreateService", name, row.ID, by)); err != nil {
		return nil, err
	}
	return &RegisteredService{name, ServicePrincipal(name), []ServiceAccessKey{{row.ID, string(secret.Bytes()), Millis(row.CreatedAt)}}}, nil
}

// Services lists the registered services, ordered by their oldest access key's id.
func (s *Service) Services(ctx context.Context) ([]RegisteredService, error) {
	st, err := s.View(ctx)
	if err != nil {
		return nil, err
	}
	all := []RegisteredService{}
	at := make(map[string]int)
	for k := range st.AccessKeys(s.OperatorAccount(st), "") {
		name := ServiceOf(k)
		if name == "" {
			continue
		}
		i, ok := at[name]
		if !ok {
			i = len(all)
			at[name] = i
			all = append(all, RegisteredService{Name: name, Principal: ServicePrincipal(name)})
		}
		all[i].AccessKeys = append(all[i].AccessKeys, ServiceAccessKey{AccessKeyID: k.ID, CreatedAt: Millis(k.CreatedAt)})
	}
	return all, nil
}

// DeleteService removes an access key of a service, or all of them. Once it is acknowledged they sign nothing.
func (s *Service) DeleteService(ctx context.Context, name, accessKeyID string) error {
	st, err := s.View(ctx)
	if err != nil {
		return err
	}
	if st.Home() != nil {
		return s.askHome(ctx, st, &IdentityAct{Name: "DeleteService", Service: name, AccessKeyID: accessKeyID}, nil)
	}
	return s.deleteService(ctx, st, name, accessKeyID, origin{})
}

// deleteService is DeleteService in the home of the identities; by is where it was asked for.
func (s *Service) deleteService(ctx context.Context, st *fsm.State, name, accessKeyID string, by origin) error {
	found := false
	for k := range st.AccessKeysOf(s.OperatorAccount(st), fsm.ServicePrefix+name) {
		if accessKeyID != "" && k.ID != accessKeyID {
			continue
		}
		found = true
		if err := s.ProposeOperator(ctx, st, &fsm.DeleteAccessKey{ID: k.ID}, s.serviceEvent("DeleteService", name, k.ID, by)); err != nil {
			return err
		}
	}
	if !found {
		return ErrNoService
	}
	return nil
}

func (s *Service) serviceEvent(event, name, accessKeyID string, by origin) OperatorEvent {
	return OperatorEvent{Name: event, At: s.Now(), Details: by.notes([]Note{{"service", name}, {"accessKeyId", accessKeyID}})}
}
