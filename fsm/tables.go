package fsm

import (
	"bytes"
	"fmt"
	"slices"

	"github.com/tidwall/btree"
)

// tables are the rows of the state at one moment, in the order of each index. Anybody may read them at any time and without a lock: a change works
// on a draft, which copies the parts of the trees that it touches and shares the rest.
type tables struct {
	indexes []*btree.Map[string, any] // by their places in the schema
	mine    []bool                    // those that a draft has copied and may change; nil for tables that are no draft

	stored      *btree.Map[string, int64] // the sizes of all owned rows, by account
	storedTotal int64
	storedMine  bool // as mine
}

func newTables() *tables {
	t := &tables{indexes: make([]*btree.Map[string, any], schema().places), stored: new(btree.Map[string, int64])}
	for i := range t.indexes {
		t.indexes[i] = new(btree.Map[string, any])
	}
	return t
}

// draft returns tables that can be changed. Those it was made of stay as they are.
func (t *tables) draft() *tables {
	return &tables{
		indexes: slices.Clone(t.indexes), mine: make([]bool, len(t.indexes)), stored: t.stored, storedTotal: t.storedTotal,
	}
}

// compact gives back the room that indexes of a draft waste after they were filled in order: half of every node, since a node that is full is
// split in the middle and its first half never grows again. A copy of a node takes what it needs.
func (t *tables) compact() {
	for i := range t.indexes {
		t.indexes[i] = t.indexes[i].Copy()
		t.indexes[i].ScanMut(func(string, any) bool { return true })
	}
}

// finish ends a draft: it does not change any more.
func (t *tables) finish() *tables {
	return &tables{indexes: t.indexes, stored: t.stored, storedTotal: t.storedTotal}
}

// storedBytes returns the size of an account's rows, or of all for StorageOfRegion.
func (t *tables) storedBytes(scope string) int64 {
	if scope == StorageOfRegion {
		return t.storedTotal
	}
	bytes, _ := t.stored.Get(scope)
	return bytes
}

// count adds a row to the stored bytes of its account, or with sign -1 takes it off.
func (t *tables) count(row any, sign int64) {
	r, ok := row.(owned)
	if !ok {
		return
	}
	if !t.storedMine {
		t.stored, t.storedMine = t.stored.Copy(), true
	}
	by := sign * int64(r.size())
	t.storedTotal += by
	if bytes := t.storedBytes(r.owner()) + by; bytes != 0 {
		t.stored.Set(r.owner(), bytes)
	} else {
		t.stored.Delete(r.owner())
	}
}

// change returns an index of a draft to be changed.
func (t *tables) change(place int) *btree.Map[string, any] {
	if !t.mine[place] {
		t.indexes[place], t.mine[place] = t.indexes[place].Copy(), true
	}
	return t.indexes[place]
}

// find returns the row with a key, nil if there is none.
func (t *tables) find(place int, key string) any {
	row, _ := t.indexes[place].Get(key)
	return row
}

// insert puts a row in the place of the one with the same primary key, if there is one.
func (t *tables) insert(table string, row any) error {
	s := schema().table(table)
	key, err := s.indexes[0].key(row)
	if err != nil {
		return err
	}
	return t.put(s, key, row, (*btree.Map[string, any]).Set)
}

// load is insert for rows that come with their primary keys. It is faster if these ascend.
func (t *tables) load(table string, key []byte, row any) error {
	return t.put(schema().table(table), key, row, (*btree.Map[string, any]).Load)
}

// put adds a row to all indexes of its table, to the primary one by set.
func (t *tables) put(s *tableSchema, key []byte, row any, set func(*btree.Map[string, any], string, any) (any, bool)) (err error) {
	if len(key) == 0 {
		return fmt.Errorf("fsm: a row of table %s has no key in the primary index", s.name)
	}
	text := string(key)
	old, _ := set(t.change(s.first), text, row)
	t.count(row, 1)
	t.count(old, -1)
	if shared, ok := row.(sharing); ok && old != row {
		shared.share(text)
	}
	for i := 1; i < len(s.indexes); i++ {
		if key, err = s.indexes[i].key(row); err != nil {
			return err
		}
		if old != nil {
			before, err := s.indexes[i].key(old)
			if err != nil {
				return err
			}
			if before != nil && !bytes.Equal(before, key) {
				t.change(s.first + i).Delete(string(before))
			}
		}
		if key != nil {
			t.change(s.first+i).Set(string(key), row)
		}
	}
	return t.indexCredentials(old, row)
}

// sharing is a row that takes its texts from its primary key, which saves memory where there are millions of rows.
type sharing interface{ share(key string) }

// delete takes out the row with the same primary key.
func (t *tables) delete(table string, row any) error {
	s := schema().table(table)
	key, err := s.indexes[0].key(row)
	if err != nil {
		return err
	}
	old := t.find(s.first, string(key))
	if old == nil {
		return fmt.Errorf("fsm: table %s has no row to delete", table)
	}
	t.count(old, -1)
	for i := range s.indexes {
		if key, err = s.indexes[i].key(old); err != nil {
			return err
		}
		if key != nil {
			t.change(s.first + i).Delete(string(key))
		}
	}
	return t.indexCredentials(old, nil)
}
