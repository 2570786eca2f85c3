package audit

import (
	"cmp"
	"encoding/binary"
	"hash/fnv"
	"maps"
	"math"
	"slices"
	"strings"
	"time"
)

// With many keys nearly every record is a use of its own, so a use takes only a few bytes of an index.
//
//	a bucket of uses: for each key 8 bytes of keyHash and the number of its uses, and for each of those:
//	  number of the principal, number of the kind, count << 2 | has failures << 1 | has a span,
//	  seconds from the base to the first, the failures if any, seconds from the first to the last if any
//	bucket 0 of names: the principals
//	bucket 1 of names: the base in seconds since 1970, then for each kind the key's ARN without its ID,
//	  the caller's account, the event, and 1 if committed
const (
	hasSpan = 1 << iota
	hasFailures
	useFlags = iota
)

// keyHash stands for a key in the table of uses. Unlike a term's fingerprint it is never checked
// against the segment, and so is wide enough not to collide.
func keyHash(key string) uint64 {
	h := fnv.New64a()
	_, _ = h.Write([]byte(keyID(key))) // never fails
	return h.Sum64() * 0xff51afd7ed558ccd
}

func appendText(b []byte, text string) []byte {
	return append(binary.AppendUvarint(b, uint64(len(text))), text...)
}

// numbering gives encoded names their numbers.
type numbering struct {
	encoded []byte
	numbers map[string]uint64
}

func (n *numbering) of(name []byte) uint64 {
	i, ok := n.numbers[string(name)]
	if !ok {
		i = uint64(len(n.numbers))
		n.numbers[string(name)], n.encoded = i, append(n.encoded, name...)
	}
	return i
}

func (x *indexer) encodeUses(uses, names *buckets) {
	if len(x.uses) == 0 {
		uses.begin(0)
		names.begin(0)
		return
	}
	byKey, base := make(map[uint64][]useKey), uint64(math.MaxInt64)
	seconds := make(map[stamp]uint64) // parsing a time costs more than looking it up
	for k, u := range x.uses {
		h := keyHash(k.key)
		byKey[h] = append(byKey[h], k)
		for _, s := range []stamp{u.first, u.last} {
			if _, ok := seconds[s]; !ok {
				seconds[s] = s.unix()
				base = min(base, seconds[s])
			}
		}
	}
	principals := numbering{numbers: make(map[string]uint64)}
	kinds := numbering{binary.AppendUvarint(nil, base), make(map[string]uint64)}
	uses.begin(9*len(byKey) + 5*len(x.uses))
	var name []byte
	for _, h := range slices.Sorted(maps.Keys(byKey)) {
		list, b := byKey[h], uses.at(uint32(h>>32))
		slices.SortFunc(list, func(a, b useKey) int {
			return cmp.Or(strings.Compare(a.key, b.key), strings.Compare(a.principal, b.principal), strings.Compare(a.account, b.account),
				strings.Compare(a.event, b.event), cmp.Compare(bit(a.committed), bit(b.committed)))
		})
		*b = binary.AppendUvarint(binary.BigEndian.AppendUint64(*b, h), uint64(len(list)))
		for _, k := range list {
			u := x.uses[k]
			first, span := seconds[u.first], seconds[u.last]-seconds[u.first]
			name = appendText(name[:0], k.principal)
			*b = binary.AppendUvarint(*b, principals.of(name))
			name = appendText(appendText(appendText(name[:0], strings.TrimSuffix(k.key, keyID(k.key))), k.account), k.event)
			name = binary.AppendUvarint(name, bit(k.committed))
			*b = binary.AppendUvarint(*b, kinds.of(name))
			*b = binary.AppendUvarint(*b, u.count<<useFlags|bit(u.failed > 0)*hasFailures|bit(span > 0)*hasSpan)
			*b = binary.AppendUvarint(*b, first-base)
			for _, n := range []uint64{u.failed, span} {
				if n > 0 {
					*b = binary.AppendUvarint(*b, n)
				}
			}
		}
	}
	*names = buckets{bits: 1, list: [][]byte{principals.encoded, kinds.encoded}}
}

func bit(b bool) uint64 {
	if b {
		return 1
	}
	return 0
}

// usesOf returns the uses of a key in the segment.
func (x *index) usesOf(key string) (list []Use, err error) {
	hash := keyHash(key)
	b, err := x.bucket(&x.uses, uint32(hash>>32))
	if err != nil {
		return nil, err
	}
	n := numbers{b: b}
	var names *useNames
	for len(n.b) > 0 && !n.bad {
		h := uint64(n.word())<<32 | uint64(n.word())
		for left := n.next(); left > 0 && !n.bad; left-- {
			principal, kind, count, first := n.next(), n.next(), n.next(), n.next()
			var failed, span uint64
			if count&hasFailures != 0 {
				failed = n.next()
			}
			if count&hasSpan != 0 {
				span = n.next()
			}
			if h != hash {
				continue
			}
			if names == nil {
				if names, err = x.useNames(); err != nil {
					return nil, err
				}
			}
			if principal >= uint64(len(names.principals)) || kind >= uint64(len(names.kinds)) {
				return nil, errBadIndex
			}
			u := names.kinds[kind]
			u.Key, u.Principal, u.Count, u.Failed = u.Key+keyID(key), names.principals[principal], count>>useFlags, failed
			u.First, u.Last = timeOf(names.base+first), timeOf(names.base+first+span)
			if u.Key == key || keyID(u.Key) == key {
				list = append(list, u)
			}
		}
	}
	if n.bad {
		return nil, errBadIndex
	}
	return list, nil
}

func timeOf(seconds uint64) time.Time { return time.Unix(int64(seconds&math.MaxInt64), 0).UTC() }

// useNames is the table of names.
type useNames struct {
	principals []string
	base       uint64
	kinds      []Use
}

func (x *index) useNames() (*useNames, error) {
	a, errA := x.bucket(&x.names, 0)
	b, errB := x.bucket(&x.names, math.MaxUint32)
	principals, kinds := numbers{b: a}, numbers{b: b}
	names := &useNames{base: kinds.next()}
	for len(principals.b) > 0 {
		names.principals = append(names.principals, principals.text())
	}
	for len(kinds.b) > 0 {
		names.kinds = append(names.kinds, Use{Key: kinds.text(), Account: kinds.text(), EventName: kinds.text(), Committed: kinds.next() == 1})
	}
	if errA != nil || errB != nil || principals.bad || kinds.bad {
		return nil, errBadIndex
	}
	return names, nil
}
