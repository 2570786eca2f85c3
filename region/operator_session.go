package region

import (
	"context"
	"fmt"
	"time"

	"github.com/trentkms/trent/fsm"
)

// OperatorSession makes temporary credentials of an account's root user for an operator who has access to the node's machine. The
// credentials end with the root access key that they are based on, and are not stored. They are recorded before they are handed out.
func (s *Service) OperatorSession(ctx context.Context, account string) (*SessionCredentials, error) {
	st, err := s.View(ctx)
	if err != nil {
		return nil, err
	}
	if account == "" {
		account = s.OperatorAccount(st)
	}
	if st.Account(account) == nil {
		return nil, fmt.Errorf("the region has no account %q", account)
	}
	parent := activeRootKey(st, account)
	if parent == nil {
		return nil, fmt.Errorf("the root user of account %s has no active access key, which temporary credentials need: "+
			"create one with 'trent operator recover root-credentials'", account)
	}
	now := s.Now()
	cred, _, err := s.SealSession(ctx, st, &Session{
		Kind: PrincipalRoot, Account: account, Principal: RootPrincipal, Parent: parent.ID, Issued: now, Expires: now.Add(RootSession),
	})
	if err != nil {
		return nil, err
	}
	if err := s.RecordEvent(ctx, OperatorEvent{Name: "CreateClientCredentials", Details: []Note{
		{"account", account}, {"accessKeyId", cred.AccessKeyID}, {"expiration", cred.Expiration.Format(time.RFC3339)},
	}}); err != nil {
		cred.SecretAccessKey.Wipe()
		return nil, err
	}
	return cred, nil
}

func activeRootKey(st *fsm.State, account string) *fsm.AccessKey {
	for k := range st.AccessKeys(account, "") {
		if k.Principal == RootPrincipal && k.Active {
			return k
		}
	}
	return nil
}
