package usage

import (
	"encoding/binary"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/fxamacker/cbor/v2"
	bolt "go.etcd.io/bbolt"
)

// The file is a bbolt database with values in CBOR. Its buckets are named by a letter and their first
// second, so that a period expires as a whole:
//
//	d<day>   account/        row
//	         account/key ID  row
//	         account:series  seriesRow
//	h<hour>  account/<minute><sequence number>  minuteRow
//	         account:series  seriesRow
//	meta     meta            meta
const (
	dayBucket  = 'd'
	hourBucket = 'h'
	metaName   = "meta"
)

// Lengths in seconds.
const (
	minuteLength = 60
	hourLength   = 60 * minuteLength
	dayLength    = 24 * hourLength
	keepMinutes  = dayLength
	keepDays     = 90 * dayLength
)

func bucketName(kind byte, unix int64) []byte { return appendTime([]byte{kind}, unix) }

func appendTime(b []byte, unix int64) []byte {
	return binary.BigEndian.AppendUint64(b, uint64(max(unix, 0)))
}

func timeAt(b []byte) int64 { return int64(binary.BigEndian.Uint64(b) & (1<<63 - 1)) }

// meta says what the file lacks. Times are seconds since 1970.
type meta struct {
	// Lost are the periods that were not counted.
	Lost [][2]int64 `cbor:"1,keyasint,omitempty"`
	// Counts before these times have been removed.
	DaysFrom    int64 `cbor:"2,keyasint,omitempty"`
	MinutesFrom int64 `cbor:"3,keyasint,omitempty"`
	// Written is the time up to which all calls are in the file. Running is cleared by Close.
	Written int64 `cbor:"4,keyasint,omitempty"`
	Running bool  `cbor:"5,keyasint,omitempty"`
}

// maxLost bounds meta.Lost; beyond it, the latest period grows.
const maxLost = 32

func (m *meta) lose(from, to int64) {
	m.Lost = slices.Clone(m.Lost)
	if n := len(m.Lost); n == maxLost || n > 0 && m.Lost[n-1][1] >= from {
		m.Lost[n-1] = [2]int64{min(from, m.Lost[n-1][0]), max(to, m.Lost[n-1][1])}
		return
	}
	m.Lost = append(m.Lost, [2]int64{from, to})
}

func putMeta(tx *bolt.Tx, m *meta) error {
	b, err := tx.CreateBucketIfNotExists([]byte(metaName))
	if err != nil {
		return err
	}
	return put(b, []byte(metaName), m)
}

func put(b *bolt.Bucket, key []byte, v any) error {
	value, err := cbor.Marshal(v)
	if err != nil {
		return err
	}
	return b.Put(key, value)
}

// decoding takes any bytes in a name, as encoding does.
var decoding, _ = cbor.DecOptions{UTF8: cbor.UTF8DecodeInvalid}.DecMode() // the options are valid

// decode leaves v alone if there is no value.
func decode(value []byte, v any) error {
	if value == nil {
		return nil
	}
	if err := decoding.Unmarshal(value, v); err != nil {
		return fmt.Errorf("%w: %w", errDamaged, err)
	}
	return nil
}

// getRow reads a row of a day, or an empty one.
func getRow(day *bolt.Bucket, key []byte) (*row, error) {
	r := new(row)
	err := decode(day.Get(key), r)
	for i := range r.Callers {
		r.Callers[i].Name = r.Prefix + r.Callers[i].Name
	}
	r.Prefix = ""
	return r, err
}

// putRow stores a row, which is of no use afterwards. Most of it would be the same beginning of ARNs.
func putRow(day *bolt.Bucket, key []byte, r *row) error {
	for i, c := range r.Callers {
		if i == 0 {
			r.Prefix = c.Name
		}
		for !strings.HasPrefix(c.Name, r.Prefix) {
			r.Prefix = r.Prefix[:len(r.Prefix)-1]
		}
	}
	for i := range r.Callers {
		r.Callers[i].Name = r.Callers[i].Name[len(r.Prefix):]
	}
	return put(day, key, r)
}

// open opens the file, and notes what an upgrade or a crash has left out.
func (s *Store) open() error {
	var tried int64 // when the last process tried to write
	if info, err := os.Stat(s.cfg.Path); err == nil {
		tried = info.ModTime().Unix()
	}
	db, err := bolt.Open(s.cfg.Path, 0o600, &bolt.Options{Timeout: time.Second, FreelistType: bolt.FreelistMapType})
	if err != nil {
		return err
	}
	s.db, s.meta = db, meta{}
	return db.Update(func(tx *bolt.Tx) error {
		now := time.Now().Unix()
		if b := tx.Bucket([]byte(metaName)); b != nil {
			if err := decode(b.Get([]byte(metaName)), &s.meta); err != nil {
				return err
			}
		} else if s.cfg.Served {
			s.meta.lose(0, now+1)
		}
		if s.meta.Running { // it would have tried again within this time
			s.meta.lose(s.meta.Written, min(now+1, max(s.meta.Written, tried-tried%minuteLength)+2*minuteLength))
		}
		s.meta.Written, s.meta.Running = now, true
		return putMeta(tx, &s.meta)
	})
}

// write adds a minute of an account to its day, and stores it with the keys that are busiest on that day.
func write(tx *bolt.Tx, at slot, m *minute) error {
	days, err := tx.CreateBucketIfNotExists(bucketName(dayBucket, at.unix-at.unix%dayLength))
	if err != nil {
		return err
	}
	hours, err := tx.CreateBucketIfNotExists(bucketName(hourBucket, at.unix-at.unix%hourLength))
	if err != nil {
		return err
	}
	if err := writeSeries(days, hours, at, m.series); err != nil {
		return err
	}
	prefix := at.account + "/"
	totals := make(map[string]Counts, len(m.keys))
	for _, id := range slices.Sorted(maps.Keys(m.keys)) { // bbolt inserts fast only in order
		key := []byte(prefix + id)
		day, err := getRow(days, key)
		if err != nil {
			return err
		}
		day.merge(m.keys[id], keyCallers)
		totals[id] = day.Operations.sum()
		if err := putRow(days, key, day); err != nil {
			return err
		}
	}

	stored := minuteRow{Operations: m.Operations, Keys: make(map[string]tallies), MoreKeys: len(totals) > maxRanked}
	ranked := busiest(totals, maxRanked)
	for _, k := range ranked {
		stored.Keys[k.Name] = m.keys[k.Name].Operations
	}
	sequence, err := hours.NextSequence()
	if err != nil {
		return err
	}
	if err := put(hours, binary.BigEndian.AppendUint64(appendTime([]byte(prefix), at.unix), sequence), &stored); err != nil {
		return err
	}

	day, err := getRow(days, []byte(prefix))
	if err != nil {
		return err
	}
	day.merge(&m.row, maxRanked)
	clear(totals)
	for _, k := range slices.Concat(day.Keys, ranked) { // the newer total replaces the older
		totals[k.Name] = k.Counts
	}
	day.Keys, day.MoreKeys = busiest(totals, maxRanked), day.MoreKeys || stored.MoreKeys || len(totals) > maxRanked
	return putRow(days, []byte(prefix), day)
}

// expire removes the periods that are too old, and one more if the file is too large: the oldest day
// but today, or else the oldest hour. bbolt uses their pages again.
func (s *Store) expire(tx *bolt.Tx, m *meta, now int64) error {
	tooLarge := tx.Size()-int64(s.db.Stats().FreeAlloc) > s.cfg.MaxBytes
	for _, kind := range []struct {
		letter       byte
		length, keep int64
		from         *int64
	}{{dayBucket, dayLength, keepDays, &m.DaysFrom}, {hourBucket, hourLength, keepMinutes, &m.MinutesFrom}} {
		for {
			name, _ := tx.Cursor().Seek([]byte{kind.letter})
			if len(name) == 0 || name[0] != kind.letter {
				break
			}
			end := timeAt(name[1:]) + kind.length
			if end > now || end > now-kind.keep && !tooLarge {
				break
			}
			if err := tx.DeleteBucket(name); err != nil {
				return err
			}
			*kind.from, tooLarge = max(*kind.from, end), false
		}
	}
	m.Lost = slices.DeleteFunc(slices.Clone(m.Lost), func(l [2]int64) bool { return l[1] < m.DaysFrom })
	return nil
}
