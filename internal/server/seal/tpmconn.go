package seal

import (
	"bytes"
	"context"
	"crypto/fips140"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"

	"github.com/google/go-tpm/tpm2"
	"github.com/google/go-tpm/tpm2/transport"
	"github.com/google/go-tpm/tpm2/transport/linuxtpm"
)

const (
	// persistentSRK is where TCG's provisioning guidance keeps the SRK, and systemd does.
	persistentSRK = tpm2.TPMHandle(0x81000001)
	nonceSize     = 16
)

// tpmConn is a connection to a TPM with its SRK loaded.
type tpmConn struct {
	transport.TPM
	srk    tpm2.NamedHandle
	public tpm2.TPMTPublic
}

// use connects for one call of f. sealed names the SRK that is wanted; nil takes any.
func (t TPM) use(ctx context.Context, sealed *tpmRecord, f func(*tpmConn) ([]byte, record, error)) ([]byte, record, error) {
	pin, r, err := within(ctx, t.Timeout, func(ctx context.Context) ([]byte, record, error) {
		if fips140.Enforced() {
			return nil, record{}, errors.New("a TPM encrypts sessions with AES-CFB, which fips140=only forbids: use fips140=on, or another seal")
		}
		device, err := dial(ctx, t.Device)
		if err != nil {
			return nil, record{}, err
		}
		context.AfterFunc(ctx, func() { _ = device.Close() }) // within always ends ctx
		c := &tpmConn{TPM: device}
		pin, r, err := c.withSRK(sealed, f)
		if errors.Is(err, tpm2.TPMRCObjectMemory) || errors.Is(err, tpm2.TPMRCSessionMemory) {
			c.flushLeftovers()
			return c.withSRK(sealed, f)
		}
		return pin, r, err
	})
	if err != nil {
		err = fmt.Errorf("seal \"tpm\" at %s: %w", t.Device, err)
	}
	return pin, r, err
}

func dial(ctx context.Context, path string) (device transport.TPMCloser, err error) {
	info, err := os.Stat(path)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil, errors.New("there is no such device: check that the firmware has the TPM turned on, and that the service or container is given it")
	case err != nil:
	case info.Mode()&fs.ModeSocket != 0:
		var conn net.Conn
		if conn, err = new(net.Dialer).DialContext(ctx, "unix", path); err == nil {
			device = transport.FromReadWriteCloser(conn)
		}
	case info.Mode()&fs.ModeCharDevice != 0:
		device, err = linuxtpm.Open(path)
	default:
		err = errors.New("it is neither a character device nor a Unix socket")
	}
	if errors.Is(err, fs.ErrPermission) {
		err = fmt.Errorf("%w; add the node's user to the device's group, usually tss", err)
	}
	return device, err
}

// withSRK runs f with the SRK that TCG's template derives from the TPM's seed. An owner password
// forbids that; then the SRK must have been made persistent.
func (c *tpmConn) withSRK(sealed *tpmRecord, f func(*tpmConn) ([]byte, record, error)) ([]byte, record, error) {
	primary, err := tpm2.CreatePrimary{PrimaryHandle: tpm2.TPMRHOwner, InPublic: tpm2.New2B(tpm2.ECCSRKTemplate)}.Execute(c)
	owned := errors.Is(err, tpm2.TPMRCBadAuth)
	if err != nil && !owned {
		return nil, record{}, fmt.Errorf("TPM2_CreatePrimary: %w", err)
	}
	if !owned {
		defer c.flush(primary.ObjectHandle)
		if c.adopt(primary.ObjectHandle, primary.OutPublic, sealed) {
			return f(c)
		}
	}
	stored, err := tpm2.ReadPublic{ObjectHandle: persistentSRK}.Execute(c)
	switch {
	case err == nil && c.adopt(persistentSRK, stored.OutPublic, sealed):
		return f(c)
	case err != nil && !errors.Is(err, tpm2.TPMRCHandle):
		return nil, record{}, fmt.Errorf("TPM2_ReadPublic: %w", err)
	case owned:
		return nil, record{}, fmt.Errorf("the TPM has an owner password, and handle 0x%x does not hold the storage root key (docs/reference/seals.md says how to put it there)", uint32(persistentSRK))
	}
	return nil, record{}, fmt.Errorf("%w: this is another TPM, or it was cleared", ErrLost)
}

// adopt makes a key the SRK, unless another one is wanted. It does not believe the name that the TPM reports.
func (c *tpmConn) adopt(handle tpm2.TPMHandle, out tpm2.TPM2BPublic, sealed *tpmRecord) bool {
	public, err := out.Contents()
	if err != nil {
		return false
	}
	name, err := tpm2.ObjectName(public)
	if err != nil || sealed != nil && !bytes.Equal(name.Buffer, sealed.Parent) {
		return false
	}
	c.srk, c.public = tpm2.NamedHandle{Handle: handle, Name: *name}, *public
	return true
}

func (c *tpmConn) salt() tpm2.AuthOption { return tpm2.Salted(c.srk.Handle, c.public) }

func (c *tpmConn) flush(handle tpm2.TPMHandle) {
	_, _ = tpm2.FlushContext{FlushHandle: handle}.Execute(c) // if it fails, flushLeftovers does it later
}

// flushLeftovers frees a full TPM of what ended processes have left in it. That happens only without a
// resource manager, where one process at a time has the TPM; with one, only our own handles are listed.
func (c *tpmConn) flushLeftovers() {
	for _, kind := range []tpm2.TPMHT{tpm2.TPMHTTransient, tpm2.TPMHTHMACSession} {
		out, err := tpm2.GetCapability{Capability: tpm2.TPMCapHandles, Property: uint32(kind) << 24, PropertyCount: 64}.Execute(c)
		if err != nil {
			continue
		}
		if handles, err := out.CapabilityData.Data.Handles(); err == nil {
			for _, h := range handles.Handle {
				c.flush(h)
			}
		}
	}
}
