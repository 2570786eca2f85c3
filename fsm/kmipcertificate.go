package fsm

import "errors"

// LevelKMIPCertificate is the feature level that introduced PutKMIPCertificate.
const LevelKMIPCertificate = 15

// KindPutKMIPCertificate is the kind of PutKMIPCertificate.
const KindPutKMIPCertificate Kind = 340

// KMIPCertificate is the server certificate that all KMIP listeners show, since appliances pin it.
// There is at most one row. It lasts as long as the listeners' CA, which has signed it.
type KMIPCertificate struct {
	Version uint32 `cbor:"1,keyasint"` // 1, and one more with each replacement
	Cert    []byte `cbor:"2,keyasint"` // DER
	Domain  uint32 `cbor:"3,keyasint"` // domain key version that Key is sealed under
	Key     []byte `cbor:"4,keyasint"` // sealed PKCS #8
	// Index is that of the entry which made the row. A node that was removed later had the key.
	Index uint64 `cbor:"5,keyasint,omitempty"`
}

// PutKMIPCertificate stores the first certificate, or replaces the version before its own.
type PutKMIPCertificate struct {
	Certificate KMIPCertificate `cbor:"1,keyasint"`
}

// Kind implements Body.
func (PutKMIPCertificate) Kind() Kind { return KindPutKMIPCertificate }

const tableKMIPCertificates = "kmip-certificates"

func (c *KMIPCertificate) primary() []byte { return []byte{1} }

func (v *view) kmipCertificate() *KMIPCertificate {
	for c := range from[KMIPCertificate](v, tableKMIPCertificates, indexID, nil) {
		return c
	}
	return nil
}

// KMIPCertificate returns the certificate of the KMIP listeners, nil if there is none.
func (s *State) KMIPCertificate() *KMIPCertificate { return s.kmipCertificate() }

func (c *PutKMIPCertificate) check() error {
	row := &c.Certificate
	if row.Version == 0 || row.Domain == 0 {
		return errors.New("KMIP certificate without version or domain key version")
	}
	return errors.Join(checkBytes("certificate", row.Cert, 1, maxPublic), checkBytes("sealed key", row.Key, 1, maxSecret))
}

func applyPutKMIPCertificate(t *tx, c *PutKMIPCertificate) outcome {
	row, last := c.Certificate, uint32(0)
	if old := t.kmipCertificate(); old != nil {
		last = old.Version
	}
	if row.Version != last+1 {
		return stale("the KMIP certificate has changed meanwhile")
	}
	if !t.wraps(row.Domain) {
		return conflict(noDomain)
	}
	row.Index = t.index
	t.put(tableKMIPCertificates, &row)
	return done()
}

func (w *rewrapping) kmipCertificate(i *RewrapItem) bool {
	old := w.t.kmipCertificate()
	if old == nil || uint64(old.Version) != i.Was || old.Domain != i.From {
		return false
	}
	row := *old
	row.Domain, row.Key = w.to, i.Blob
	w.t.put(tableKMIPCertificates, &row)
	return true
}
