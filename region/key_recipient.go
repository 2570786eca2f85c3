package region

import (
	"fmt"

	"github.com/trentkms/trent/region/attest"
	"github.com/trentkms/trent/region/fault"
	"github.com/trentkms/trent/region/shape"
)

// Attested calls: the plaintext of the answer is encrypted for an enclave that has proven what it runs, and nobody else gets it.

// RecipientInfo asks for an answer encrypted for an attested enclave.
type RecipientInfo struct {
	KeyEncryptionAlgorithm shape.Opt[shape.KeyEncryptionMechanism] `wire:"KeyEncryptionAlgorithm"`
	AttestationDocument    shape.Blob                              `wire:"AttestationDocument" is:"AttestationDocumentType"`
}

// recipient verifies a request's attestation document, nil for a call that is not attested. An invalid document is an error: ignoring it
// would give the caller the plaintext that the document was meant to protect.
func (r *Resolver) recipient(in *RecipientInfo) (*attest.Document, error) {
	switch {
	case in == nil:
		return nil, nil
	case r.Service.cfg.Attestation == nil:
		return nil, fault.New(fault.ValidationException, "Recipient is not supported: this Region has no attestation root configured.")
	case !in.KeyEncryptionAlgorithm.Set || in.AttestationDocument == nil:
		return nil, fault.New(fault.ValidationException, "Recipient needs both KeyEncryptionAlgorithm and AttestationDocument.")
	}
	d, err := r.Service.cfg.Attestation.Verify(in.AttestationDocument, r.Call.Now)
	if err != nil {
		return nil, fault.New(fault.ValidationException, "The attestation document cannot be verified: %s.", err.Error())
	}
	return d, nil
}

// forRecipient encrypts the plaintext of an attested call's answer for the recipient, and puts the ciphertext in its place. The plaintext
// is wiped whatever happens. It does nothing for other calls.
func (c *Call) forRecipient(plaintext *shape.Secret, sealed *shape.Blob) (err error) {
	d := c.Targets[0].Conditions.Recipient
	if d == nil {
		return nil
	}
	b, err := d.Seal(plaintext.Bytes())
	plaintext.Wipe()
	*plaintext = shape.Secret{}
	if err != nil {
		return fault.Internal(fmt.Errorf("encrypt for a recipient: %w", err))
	}
	*sealed = b
	return nil
}
