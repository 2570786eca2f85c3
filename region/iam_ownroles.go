package region

import (
	"context"
	"errors"
	"strconv"
	"time"

	"github.com/trentkms/trent/fsm"
)

// KMS's own service-linked roles. Nothing here depends on them, but policies and tools expect them to
// exist once an account has a multi-Region key or a key store in an HSM cluster.

const (
	multiRegionService = "mrk.kms" + ServiceSuffix
	keyStoreService    = "cks.kms" + ServiceSuffix
)

var ownRoles = map[string]string{
	multiRegionService: "AWSServiceRoleForKeyManagementServiceMultiRegionKeys",
	keyStoreService:    "AWSServiceRoleForKeyManagementServiceCustomKeyStores",
}

// ownRoleWait is how long a call that has succeeded waits for the role.
const ownRoleWait = time.Second

// LinkedRole is a new service-linked role without its unique id. Only the service can assume it.
func LinkedRole(account, service, name string, at int64) fsm.Identity {
	return fsm.Identity{
		Account: account, Type: fsm.IdentityRole, Name: name, Path: "/aws-service-role/" + service + "/", CreatedAt: at,
		MaxSession: 3600,
		Trust: `{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Principal":{"Service":[` + strconv.Quote(service) +
			`]},"Action":["sts:AssumeRole"]}]}`,
	}
}

// ownRole adds the permission to create one of the roles, which a caller needs even if it exists.
func (r *Resolver) ownRole(service string) {
	me := r.Call.Caller.Account
	r.Call.Targets = append(r.Call.Targets, Target{
		Permission: "iam:CreateServiceLinkedRole", Account: me,
		ARN:        r.Service.IAMARN(me, "role/aws-service-role/"+service+"/"+ownRoles[service]),
		Conditions: Conditions{IAM: &IAMConditions{AWSServiceName: service}},
	})
}

// ensureOwnRole creates the role if the caller's account lacks it. The call succeeds without it, since a
// region must work while its identity home is away or older, and an account that is at its quota of
// roles must still get keys. The next call that needs the role tries again.
func (s *Service) ensureOwnRole(ctx context.Context, c *Call, service string) {
	st, account := s.State(), c.Caller.Account
	if st.IdentityNamed(account, fsm.IdentityRole, ownRoles[service]) != nil {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, ownRoleWait)
	defer cancel()
	var err error
	if st.Home() == nil {
		err = s.createOwnRole(ctx, st, account, service, origin{})
	} else {
		err = s.askHome(ctx, st, &IdentityAct{Name: "CreateServiceLinkedRole", Account: account, Service: service}, nil)
	}
	if err != nil {
		s.log.Debug("a service-linked role was not created", "account", account, "role", ownRoles[service], "error", err)
	}
}

// createOwnRole proposes the role in the identity home. The state refuses a name that is taken.
func (s *Service) createOwnRole(ctx context.Context, st *fsm.State, account, service string, by origin) (err error) {
	if ownRoles[service] == "" {
		return errors.New("KMS has no such role")
	}
	now := s.Now()
	role := LinkedRole(account, service, ownRoles[service], now.UnixMilli())
	if role.ID, err = s.NewUniqueID(ctx, IdentityKindOf(role.Type).Prefix); err != nil {
		return err
	}
	return s.ProposeOperator(ctx, st, &fsm.PutIdentity{Identity: role}, OperatorEvent{
		Name: "CreateServiceLinkedRole", Account: account, At: now, Internal: true,
		Details: by.notes([]Note{{"aWSServiceName", service}, {"roleArn", s.IdentityARN(&role)}}),
	})
}
