package region

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/region/fault"
)

// The names of the quotas on stored bytes. Their value is 0 while they are not enforced.
const (
	QuotaStoredPerAccount = "Stored MiB per account"
	QuotaStoredPerRegion  = "Stored MiB per Region"
)

// What new regions begin with, in MiB. An account's holds 100,000 ordinary keys.
const (
	DefaultStoredPerAccount = 256
	DefaultStoredPerRegion  = 512
)

// LimitStorage gives a new region its limits on stored bytes.
func (s *Service) LimitStorage(ctx context.Context) error {
	return errors.Join(
		s.ProposeSetup(ctx, &fsm.SetStorageLimit{Scope: fsm.StorageOfAccounts, MiB: DefaultStoredPerAccount}),
		s.ProposeSetup(ctx, &fsm.SetStorageLimit{Scope: fsm.StorageOfRegion, MiB: DefaultStoredPerRegion}),
	)
}

func isStorageQuota(name string) bool {
	return strings.EqualFold(name, QuotaStoredPerAccount) || strings.EqualFold(name, QuotaStoredPerRegion)
}

func storageQuotas(st *fsm.State, account string) []ResourceQuota {
	return []ResourceQuota{
		{QuotaStoredPerAccount, st.StorageLimit(cmp.Or(account, fsm.StorageOfAccounts)), true},
		{QuotaStoredPerRegion, st.StorageLimit(fsm.StorageOfRegion), true},
	}
}

// StorageUses returns the stored MiB of the account that has most, and those of the region.
func StorageUses(st *fsm.State) (account, region QuotaUse) {
	mib := func(bytes int64) int { return int((bytes + 1<<20 - 1) >> 20) }
	most := int64(0)
	for id, bytes := range st.StoredByAccount() {
		if bytes > most {
			most, account = bytes, QuotaUse{mib(bytes), id}
		}
	}
	return account, QuotaUse{Most: mib(st.StoredBytes(fsm.StorageOfRegion))}
}

// setStorageQuota sets a quota on stored bytes for one account, or for all if that is "". With nil
// the account has the common one again.
func (s *Service) setStorageQuota(ctx context.Context, account, name string, value *int) error {
	body := &fsm.SetStorageLimit{Scope: cmp.Or(account, fsm.StorageOfAccounts)}
	if strings.EqualFold(name, QuotaStoredPerRegion) {
		if account != "" {
			return fmt.Errorf("%w: %q applies to all accounts together", ErrQuota, QuotaStoredPerRegion)
		}
		name, body.Scope = QuotaStoredPerRegion, fsm.StorageOfRegion
	} else {
		name = QuotaStoredPerAccount
	}
	if value != nil {
		if body.MiB = *value; *value < 1 || *value > maxResourceQuota {
			return fmt.Errorf("%w: %q is %d, but must be 1 to %d", ErrQuota, name, *value, maxResourceQuota)
		}
	}
	st, err := s.View(ctx)
	if err != nil {
		return err
	}
	notes := quotaNotes(account, name, value != nil, strconv.Itoa(body.MiB))
	if account == "" {
		notes = notes[1:]
	} else if st.Account(account) == nil {
		return ErrNoAccount
	}
	return s.ProposeOperator(ctx, st, body, OperatorEvent{Name: "SetQuota", At: s.Now(), Details: notes})
}

// ErrStorageFull is the cause of a LimitExceededException for stored bytes.
var ErrStorageFull = errors.New("stored bytes are at their limit")

// storageFault is the client's error for the result Full.
func storageFault(st *fsm.State, account string, res fsm.Result) error {
	if res.Detail == fsm.RegionFull {
		return fault.Wrap(fault.LimitExceededException, ErrStorageFull,
			"The storage of this region is full. Delete what you no longer need, or ask the operator to raise the limit.")
	}
	return fault.Wrap(fault.LimitExceededException, ErrStorageFull,
		"Storage quota for this account in this region is %d MiB.", st.StorageLimit(account))
}
