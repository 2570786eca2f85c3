package fsm

// LevelGuards is the feature level from which on keyrings are guarded.
const LevelGuards = 15

// Kinds of commands that guard keyrings.
const (
	KindPutGuardedSecrets Kind = 310
	KindGuardKeyring      Kind = 311
)

// PutGuardedSecrets is PutSecrets for the first secrets of a key, which is guarded with them.
type PutGuardedSecrets PutSecrets

// GuardKeyring guards a key that can hold secrets, whether or not it has any. It is refused while
// a deletion is pending, which the guard would not stop.
type GuardKeyring struct {
	Key KeyRef `cbor:"1,keyasint"`
}

// Kind implements Body.
func (PutGuardedSecrets) Kind() Kind { return KindPutGuardedSecrets }
func (GuardKeyring) Kind() Kind      { return KindGuardKeyring }

// Guarded reports whether deleting a key takes a permission on its secrets too.
func (s *State) Guarded(k *Key) bool {
	ring := s.keyring(KeyRef{k.Account, k.ID})
	return ring != nil && ring.Guarded
}

func (c *PutGuardedSecrets) check() error { return (*PutSecrets)(c).check() }
func (c *GuardKeyring) check() error      { return c.Key.check() }

func applyPutGuardedSecrets(t *tx, c *PutGuardedSecrets) outcome {
	k, ring, out := t.keyringOf(c.Changes[0].Secret.keyring())
	if !out.ok() {
		return out
	}
	t.guard(k, ring)
	return t.putSecrets(k, ring, c.Changes)
}

func applyGuardKeyring(t *tx, c *GuardKeyring) outcome {
	k, ring, out := t.keyringOf(c.Key)
	switch {
	case !out.ok():
		return out
	case k.Ending():
		return stale("the key is pending deletion")
	}
	t.guard(k, ring)
	t.put(tableKeyrings, ring)
	return done()
}

// guard sets the guard in the command's copy of a keyring. That changes who may do what with the
// key, so it counts as a change of the key policy, which every decision about the key has read: a
// deletion that was allowed without the guard is decided again.
func (t *tx) guard(k *Key, ring *Keyring) {
	if ring.Guarded {
		return
	}
	ring.Guarded = true
	k.PolicyVersion = t.index
	t.putKey(k)
}
