package region

import "context"

// QuotaUse is how much of a resource quota is in use where it is most.
type QuotaUse struct {
	Most int
	By   string // an account's id or a key's ARN, "" if nothing is in use
}

// QuotaUses returns how much of each resource quota is in use, by name. It looks at every key of the region.
func (s *Service) QuotaUses(ctx context.Context) (map[string]QuotaUse, error) {
	st, err := s.View(ctx)
	if err != nil {
		return nil, err
	}
	uses := make(map[string]QuotaUse, len(resourceQuotas))
	uses[QuotaStoredPerAccount], uses[QuotaStoredPerRegion] = StorageUses(st)
	for a := range st.Accounts("") {
		for _, q := range resourceQuotas {
			if q.used == nil && a.KeyCount > uses[q.name].Most {
				uses[q.name] = QuotaUse{a.KeyCount, a.ID}
			}
		}
		for k := range st.Keys(a.ID, "") {
			if err := ctx.Err(); err != nil {
				return nil, err
			}
			for _, q := range resourceQuotas {
				if q.used == nil {
					continue
				}
				if n := q.used(k); n > uses[q.name].Most {
					uses[q.name] = QuotaUse{n, s.KeyARN(k)}
				}
			}
		}
	}
	return uses, nil
}
