package seal

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/google/go-tpm/tpm2"

	"github.com/trentkms/trent/hsm/soft"
)

// TPM keeps the PIN as a sealed data object under the storage root key (SRK) of a TPM 2.0. Nothing is
// stored in the TPM itself. The PIN crosses the bus only in sessions that are salted for the SRK and
// encrypted. The object has no password and is exempt from dictionary-attack protection, so Trent can
// neither cause a lock-out nor be stopped by one.
type TPM struct {
	// Device is a device file, or the Unix socket of an emulator.
	Device string
	// PCRs are those of the SHA-256 bank to whose present values a new PIN is bound.
	PCRs    []uint
	Timeout time.Duration
}

type tpmRecord struct {
	// Parent is the SRK's name. It identifies the TPM, and keeps a device on the bus from passing off
	// a key of its own for the salt.
	Parent  []byte          `json:"parent"`
	Public  []byte          `json:"public"`
	Private []byte          `json:"private"`
	PCRs    map[uint][]byte `json:"pcrs,omitempty"`
}

func (r *tpmRecord) pcrs() []uint { return slices.Sorted(maps.Keys(r.PCRs)) }

// BoundPCRs returns the PCRs to which the token at path is bound.
func BoundPCRs(path string) ([]uint, error) {
	token, err := soft.Read(path)
	if err != nil {
		return nil, err
	}
	r, err := parseRecord(token.Record)
	if err != nil || r.TPM == nil {
		return nil, cmp.Or(err, ErrOtherSeal)
	}
	return r.TPM.pcrs(), nil
}

func (TPM) keeps() string { return "tpm" }

func (t TPM) create(ctx context.Context) ([]byte, record, error) {
	return t.use(ctx, nil, func(c *tpmConn) ([]byte, record, error) {
		values, err := c.readPCRs(t.PCRs)
		if err != nil {
			return nil, record{}, err
		}
		r := &tpmRecord{Parent: c.srk.Name.Buffer, PCRs: values}
		template := tpm2.TPMTPublic{
			Type: tpm2.TPMAlgKeyedHash, NameAlg: tpm2.TPMAlgSHA256,
			ObjectAttributes: tpm2.TPMAObject{FixedTPM: true, FixedParent: true, NoDA: true, UserWithAuth: len(values) == 0},
		}
		if len(values) > 0 {
			if template.AuthPolicy.Buffer, err = r.policyDigest(); err != nil {
				return nil, record{}, err
			}
		}
		pin := randomPIN()
		made, err := tpm2.Create{
			ParentHandle: tpm2.AuthHandle{Handle: c.srk.Handle, Name: c.srk.Name, Auth: tpm2.HMAC(tpm2.TPMAlgSHA256, nonceSize, c.salt(), tpm2.AESEncryption(128, tpm2.EncryptInOut))},
			InSensitive: tpm2.TPM2BSensitiveCreate{Sensitive: &tpm2.TPMSSensitiveCreate{
				Data: tpm2.NewTPMUSensitiveCreate(&tpm2.TPM2BSensitiveData{Buffer: pin}),
			}},
			InPublic: tpm2.New2B(template),
		}.Execute(c)
		if err != nil {
			clear(pin)
			return nil, record{}, fmt.Errorf("TPM2_Create: %w", err)
		}
		r.Public, r.Private = made.OutPublic.Bytes(), made.OutPrivate.Buffer
		return pin, record{TPM: r}, nil
	})
}

func (t TPM) open(ctx context.Context, r record) ([]byte, error) {
	pin, _, err := t.use(ctx, r.TPM, func(c *tpmConn) ([]byte, record, error) {
		pin, err := c.unseal(r.TPM)
		return pin, r, err
	})
	return pin, err
}

func (c *tpmConn) unseal(r *tpmRecord) ([]byte, error) {
	now, err := c.readPCRs(r.pcrs())
	if err != nil {
		return nil, err
	}
	// This is for the message only: the TPM enforces the policy.
	if changed := slices.DeleteFunc(r.pcrs(), func(i uint) bool { return bytes.Equal(now[i], r.PCRs[i]) }); len(changed) > 0 {
		return nil, fmt.Errorf("%w: PCRs %v have changed, as after an update of the firmware or the boot loader; "+
			"it opens again if the machine boots as it did before", ErrLost, changed)
	}
	loaded, err := tpm2.Load{
		ParentHandle: c.srk, InPrivate: tpm2.TPM2BPrivate{Buffer: r.Private}, InPublic: tpm2.BytesAs2B[tpm2.TPMTPublic](r.Public),
	}.Execute(c)
	if err != nil {
		return nil, fmt.Errorf("TPM2_Load: %w", err)
	}
	defer c.flush(loaded.ObjectHandle)
	encrypt := tpm2.AESEncryption(128, tpm2.EncryptOut)
	session := tpm2.HMAC(tpm2.TPMAlgSHA256, nonceSize, c.salt(), encrypt)
	if len(r.PCRs) > 0 {
		if session, _, err = tpm2.PolicySession(c, tpm2.TPMAlgSHA256, nonceSize, c.salt(), encrypt); err != nil {
			return nil, fmt.Errorf("TPM2_StartAuthSession: %w", err)
		}
		defer c.flush(session.Handle())
		if _, err := (tpm2.PolicyPCR{PolicySession: session.Handle(), Pcrs: selection(r.pcrs()...)}).Execute(c); err != nil {
			return nil, fmt.Errorf("TPM2_PolicyPCR: %w", err)
		}
	}
	out, err := tpm2.Unseal{ItemHandle: tpm2.AuthHandle{Handle: loaded.ObjectHandle, Name: loaded.Name, Auth: session}}.Execute(c)
	if err != nil {
		return nil, fmt.Errorf("TPM2_Unseal: %w", err)
	}
	return out.OutData.Buffer, nil
}

// policyDigest is the policy that the PCRs have the recorded values.
func (r *tpmRecord) policyDigest() ([]byte, error) {
	values := sha256.New()
	for _, i := range r.pcrs() {
		values.Write(r.PCRs[i])
	}
	calculator, err := tpm2.NewPolicyCalculator(tpm2.TPMAlgSHA256)
	if err != nil {
		return nil, err
	}
	err = tpm2.PolicyPCR{PcrDigest: tpm2.TPM2BDigest{Buffer: values.Sum(nil)}, Pcrs: selection(r.pcrs()...)}.Update(calculator)
	return calculator.Hash().Digest, err
}

// readPCRs refuses a PCR that the TPM does not keep: a policy would silently leave it out.
func (c *tpmConn) readPCRs(pcrs []uint) (map[uint][]byte, error) {
	values := map[uint][]byte{}
	for _, i := range pcrs {
		if i > maxPCR {
			return nil, fmt.Errorf("there is no PCR %d", i)
		}
		out, err := tpm2.PCRRead{PCRSelectionIn: selection(i)}.Execute(c)
		if err != nil {
			return nil, fmt.Errorf("TPM2_PCR_Read: %w", err)
		}
		if len(out.PCRValues.Digests) != 1 {
			return nil, errors.New("the TPM keeps no SHA-256 values of its PCRs: turn that bank on in the firmware")
		}
		values[i] = out.PCRValues.Digests[0].Buffer
	}
	return values, nil
}

// maxPCR is the highest number of a PCR.
const maxPCR = 23

func selection(pcrs ...uint) tpm2.TPMLPCRSelection {
	return tpm2.TPMLPCRSelection{PCRSelections: []tpm2.TPMSPCRSelection{{Hash: tpm2.TPMAlgSHA256, PCRSelect: tpm2.PCClientCompatible.PCRs(pcrs...)}}}
}
