package fsm

import "errors"

// LevelRehearsals is the feature level that introduced RecordRehearsal.
const LevelRehearsals = 15

// KindRecordRehearsal is the kind of RecordRehearsal.
const KindRecordRehearsal Kind = 320

// RecordRehearsal notes that a person has opened a backup with a recovery key.
type RecordRehearsal struct {
	Name string `cbor:"1,keyasint"`
	At   int64  `cbor:"2,keyasint"`
}

// Kind implements Body.
func (RecordRehearsal) Kind() Kind { return KindRecordRehearsal }

func (c *RecordRehearsal) check() error {
	return errors.Join(checkName("name", c.Name, maxID), checkTime("At", c.At))
}

func applyRecordRehearsal(t *tx, c *RecordRehearsal) outcome {
	k := t.recoveryKey(c.Name)
	if k == nil {
		return conflict("there is no such recovery key")
	}
	row := *k
	if row.RehearsedAt > t.now { // region time was set back since
		row.RehearsedAt = 0
	}
	row.RehearsedAt = max(row.RehearsedAt, min(c.At, t.now))
	t.put(tableRecoveryKeys, &row)
	return done()
}
