package audit

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"io"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

// Use says how often one principal did one thing with a key.
type Use struct {
	Key string `json:"key"` // ARN
	// Principal is the caller's ARN, or the ARN of the role for a session. It is the principalId if the key's owner learns only that.
	Principal string `json:"principal"`
	Account   string `json:"account"` // the caller's
	EventName string `json:"eventName"`
	// Committed: the records are of changes, which stand in every node's log; others stand in one.
	Committed bool      `json:"committed"`
	Count     uint64    `json:"count"`
	Failed    uint64    `json:"failed"` // of them, with an errorCode
	First     time.Time `json:"first"`  // eventTime
	Last      time.Time `json:"last"`
}

type useKey struct {
	key, principal, account, event string
	committed                      bool
}

type useCount struct {
	count, failed uint64
	first, last   stamp
}

// use counts the record in x.r as a use of the keys in its resources. The second record of a call on another account's
// key is left out: the owner's counts.
func (x *indexer) use(at []byte, committed bool) {
	if len(at) != len(stamp{}) {
		return
	}
	r := &x.r
	for _, res := range r.resources {
		u := x.useOf(res.arn, committed)
		if u == nil {
			continue
		}
		if u.count == 0 {
			u.first, u.last = stamp(at), stamp(at)
		}
		u.add(useCount{1, 0, stamp(at), stamp(at)})
		if len(r.errorCode) > 0 {
			u.failed++
		}
	}
}

// useOf finds the count of a use of a key by the record in x.r; nil if the record does not count for it.
func (x *indexer) useOf(key []byte, committed bool) *useCount {
	r, last := &x.r, &x.latest
	principal := r.principal()
	if last.key == string(key) && last.principal == string(principal) && last.event == string(r.eventName) && last.committed == committed &&
		last.owner == string(r.account) && last.caller == string(r.arn) {
		return last.useCount
	}
	if !bytes.Contains(key, []byte(":key/")) || !bytes.Equal(accountOf(key), r.account) {
		return nil
	}
	last.useKey = useKey{string(key), string(principal), string(accountOf(r.arn)), string(r.eventName), committed}
	last.owner, last.caller = string(r.account), string(r.arn)
	if last.useCount = x.uses[last.useKey]; last.useCount == nil {
		last.useCount = new(useCount)
		x.uses[last.useKey] = last.useCount
	}
	return last.useCount
}

func (r *traits) principal() []byte {
	for _, name := range [][]byte{r.issuer, r.arn, r.principalID} {
		if len(name) > 0 {
			return name
		}
	}
	return []byte(InternalCaller)
}

func (u *useCount) add(v useCount) {
	u.count += v.count
	u.failed += v.failed
	if string(v.first[:]) < string(u.first[:]) {
		u.first = v.first
	}
	if string(v.last[:]) > string(u.last[:]) {
		u.last = v.last
	}
}

func (s stamp) unix() uint64 {
	t, err := time.Parse(eventTimeLayout, s.String())
	if err != nil || t.Unix() < 0 {
		return 0
	}
	return uint64(t.Unix())
}

// Uses returns who used a key, given by ARN or key id, in the records of dir whose eventTime is in [from, to); a zero time sets no bound.
// It reads the indexes of segments, and segments only where there is no index or where a bound lies within one. The last use comes first.
func Uses(ctx context.Context, dir, key string, from, to time.Time) ([]Use, error) {
	names, err := dirFS{dir}.names()
	if err != nil {
		return nil, err
	}
	s := &searcher{ctx: ctx, dir: dir, f: Filter{Key: key, From: from, To: to}}
	var all []Use
	for _, slot := range list(names).slots {
		if err := ctx.Err(); err != nil {
			return nil, err
		}
		if slot.segment() == "" || s.skips(slot) {
			continue
		}
		found, err := s.uses(slot)
		if errors.Is(err, fs.ErrNotExist) {
			continue // archived meanwhile
		}
		if err != nil {
			return nil, err
		}
		all = append(all, found...)
	}
	return MergeUses(all, false), nil
}

// uses returns the uses of the key in one segment.
func (s *searcher) uses(slot slot) ([]Use, error) {
	if x, err := openIndex(filepath.Join(s.dir, indexName(slot.segment()))); err == nil {
		defer x.close()
		if list, err := x.usesOf(s.f.Key); err == nil && s.within(list) {
			return list, nil
		}
	}
	f, err := openToSearch(s.ctx, s.f.AccountID, s.dir, slot.segment())
	if err != nil {
		return nil, err
	}
	defer f.Close()
	x, m := newIndexer(), newMatcher(s.f)
	for r := newLineReader(f, 0); ; {
		line, err := r.read()
		if errors.Is(err, io.EOF) {
			break
		}
		if err == nil && line.number%1024 == 0 {
			err = s.ctx.Err()
		}
		if err != nil {
			return nil, err
		}
		if !line.long && m.hinted(line.text) {
			if t, ok := parseLine(line.text); ok && m.inTime(line.text[:t.record]) && x.r.read(line.text) {
				x.use(eventTimeOf(line.text[:t.record]), t.index > 0)
			}
		}
	}
	var list []Use
	for k, u := range x.uses {
		if k.key == s.f.Key || keyID(k.key) == s.f.Key {
			list = append(list, Use{k.key, k.principal, k.account, k.event, k.committed, u.count, u.failed,
				time.Unix(int64(u.first.unix()), 0).UTC(), time.Unix(int64(u.last.unix()), 0).UTC()})
		}
	}
	return list, nil
}

// within reports whether all uses lie within the bounds.
func (s *searcher) within(list []Use) bool {
	return !slices.ContainsFunc(list, func(u Use) bool {
		return u.First.Before(s.f.From) || !s.f.To.IsZero() && !u.Last.Before(s.f.To)
	})
}

// MergeUses joins uses of the same key, principal and event, the last use first. Of the logs of several nodes committed
// records count once: every node has them.
func MergeUses(list []Use, nodes bool) []Use {
	at := make(map[useKey]int)
	var out []Use
	for _, u := range list {
		k := useKey{u.Key, u.Principal, u.Account, u.EventName, u.Committed}
		i, ok := at[k]
		if !ok {
			at[k] = len(out)
			out = append(out, u)
			continue
		}
		o := &out[i]
		if nodes && u.Committed {
			o.Count, o.Failed = max(o.Count, u.Count), max(o.Failed, u.Failed)
		} else {
			o.Count, o.Failed = o.Count+u.Count, o.Failed+u.Failed
		}
		if u.First.Before(o.First) {
			o.First = u.First
		}
		if u.Last.After(o.Last) {
			o.Last = u.Last
		}
	}
	slices.SortFunc(out, func(a, b Use) int {
		return cmp.Or(b.Last.Compare(a.Last), strings.Compare(a.Principal, b.Principal), strings.Compare(a.EventName, b.EventName), strings.Compare(a.Key, b.Key))
	})
	return out
}
