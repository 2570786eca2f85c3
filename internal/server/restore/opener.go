package restore

import (
	"context"
	"errors"
	"fmt"

	"github.com/trentkms/trent/cluster/backup"
	"github.com/trentkms/trent/hsm"
	"github.com/trentkms/trent/hsm/recovery"
	"github.com/trentkms/trent/internal/server/continuous"
	"github.com/trentkms/trent/region"
)

// opener opens the files of a backup with a recovery key, or else in the HSM. It finds each domain key
// version once: a day has thousands of segments.
type opener struct {
	module hsm.Module // nil in a dry run on a machine that has none yet
	keys   []*recovery.Key

	offline map[string]*recovery.Domain // by id; nil for a version that is in the HSM
}

func (o *opener) open(ctx context.Context, d *backup.DomainKey, f *backup.File) ([]byte, error) {
	domain, known := o.offline[d.ID]
	if !known {
		var err error
		if domain, err = o.find(ctx, d); err != nil {
			if f.Header.Segment != nil {
				err = fmt.Errorf("%w: %w", continuous.ErrNoDomainKey, err)
			}
			return nil, err
		}
		o.offline[d.ID] = domain
	}
	if domain != nil {
		return region.OpenBackupWith(ctx, domain, f)
	}
	binding, sealed := f.SealedKey()
	return region.OpenBackupKey(ctx, o.module, d.ID, binding, sealed)
}

func (o *opener) find(ctx context.Context, d *backup.DomainKey) (domain *recovery.Domain, err error) {
	for _, key := range o.keys {
		if domain, err = region.OpenBackupDomain(key, d); err == nil {
			return domain, nil
		}
	}
	if o.module == nil {
		return nil, err
	}
	if hsmErr := region.TakeDomains(ctx, o.module, &backup.Header{DomainKeys: []backup.DomainKey{*d}}, nil); hsmErr != nil {
		return nil, errors.Join(err, hsmErr)
	}
	return nil, nil
}

// take brings domain key versions into the HSM.
func (o *opener) take(ctx context.Context, versions []backup.DomainKey) (err error) {
	keys := o.keys
	if len(keys) == 0 {
		keys = []*recovery.Key{nil}
	}
	for i := range versions {
		for _, key := range keys {
			if err = region.TakeDomains(ctx, o.module, &backup.Header{DomainKeys: versions[i : i+1]}, key); err == nil {
				break
			}
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (o *opener) wipe() {
	for _, d := range o.offline {
		if d != nil {
			d.Wipe()
		}
	}
}
