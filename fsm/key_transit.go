package fsm

// LevelTransit is the feature level from which on rotations by Vault's API do not count against the
// quota of on-demand rotations.
const LevelTransit = 15

// KindRotateTransitKey is the kind of RotateTransitKey.
const KindRotateTransitKey Kind = 355

// RotateTransitKey is an on-demand RotateKey that only MaxMaterials bounds.
type RotateTransitKey struct {
	Key      KeyRef   `cbor:"1,keyasint"`
	From     []byte   `cbor:"2,keyasint"`
	Material Material `cbor:"3,keyasint"`
}

// Kind implements Body.
func (RotateTransitKey) Kind() Kind { return KindRotateTransitKey }

func (c *RotateTransitKey) rotation() *RotateKey {
	return &RotateKey{Key: c.Key, From: c.From, Material: c.Material, Type: RotationOnDemand}
}

func (c *RotateTransitKey) check() error { return c.rotation().check() }

func applyRotateTransitKey(t *tx, c *RotateTransitKey) outcome {
	return t.rotate(c.rotation(), false)
}
