package seal

import (
	"bytes"
	"io"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/google/go-tpm/tpm2"

	"github.com/trentkms/trent/internal/server/seal/sealtest"
)

func on(machine *sealtest.TPM, pcrs ...uint) TPM {
	return TPM{Device: machine.Socket, PCRs: pcrs, Timeout: time.Minute}
}

func TestTPMThatIsLost(t *testing.T) {
	t.Parallel()
	machine := sealtest.StartTPM(t)
	pin, open := sealed(t, on(machine))
	if other, _ := sealed(t, on(machine)); bytes.Equal(pin, other) {
		t.Error("newPIN gave one PIN twice")
	}
	if left := machine.Run("tpm2_getcap", "handles-transient") + machine.Run("tpm2_getcap", "handles-loaded-session"); left != "" {
		t.Errorf("the TPM still has %q, want nothing left in it", left)
	}
	machine.Stop()
	wantErr(t, "open(missing TPM)", open(on(machine)), nil, "no such device")
	machine.Start()
	opens(t, "after a reboot", open(on(machine)))
	wantErr(t, "open(another machine's TPM)", open(on(sealtest.StartTPM(t))), ErrLost, "another TPM")
	machine.Run("tpm2_clear")
	wantErr(t, "open(cleared TPM)", open(on(machine)), ErrLost, "cleared")

	file := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(file, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	wantErr(t, "open(a regular file)", open(TPM{Device: file, Timeout: time.Minute}), nil, "neither")
}

func TestTPMWithPCRs(t *testing.T) {
	t.Parallel()
	machine := sealtest.StartTPM(t)
	extend := func(pcr string) { machine.Run("tpm2_pcrextend", pcr+":sha256="+strings.Repeat("ab", 32)) }
	extend("7")
	_, open := sealed(t, on(machine, 7, 0))
	_, r, err := on(machine, 0, 7).create(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	extend("8")
	opens(t, "after another PCR has changed", open(on(machine)))
	extend("0")
	wantErr(t, "open(changed PCR)", open(on(machine)), ErrLost, "PCRs [0] have changed")

	// The TPM refuses, not only this package: the record is no help.
	r.TPM.PCRs = map[uint][]byte{7: r.TPM.PCRs[7]}
	_, err = on(machine).open(t.Context(), r)
	wantErr(t, "open(a record without the changed PCR)", err, tpm2.TPMRCPolicyFail, "")
	r.TPM.PCRs = nil
	_, err = on(machine).open(t.Context(), r)
	wantErr(t, "open(a record without PCRs)", err, tpm2.TPMRCAuthUnavailable, "")

	machine.Stop()
	machine.Start()
	extend("7")
	opens(t, "after booting as before", open(on(machine)))

	machine.Run("tpm2_pcrallocate", "sha1:all+sha256:none")
	machine.Stop()
	machine.Start()
	_, _, err = newPIN(t.Context(), on(machine, 7))
	wantErr(t, "newPIN(no SHA-256 bank)", err, nil, "SHA-256")
}

// TestTPMThatOthersUse: other programs fill the TPM, lock it out, and give it an owner.
func TestTPMThatOthersUse(t *testing.T) {
	t.Parallel()
	machine := sealtest.StartTPM(t)
	_, open := sealed(t, on(machine, 7))
	for range 3 {
		machine.Run("tpm2_createprimary", "-G", "ecc")
	}
	opens(t, "a full TPM", open(on(machine)))

	machine.Run("tpm2_dictionarylockout", "--setup-parameters", "--max-tries=1", "--recovery-time=1000", "--lockout-recovery-time=1000")
	machine.Run("tpm2_nvdefine", "1", "-s", "8", "-p", "right")
	_, _ = machine.Try("tpm2_nvread", "1", "-P", "wrong", "-s", "8") // fails, and counts
	machine.Run("tpm2_flushcontext", "-l")
	if state := strings.Join(strings.Fields(machine.Run("tpm2_getcap", "properties-variable")), " "); !strings.Contains(state, "inLockout: 1") {
		t.Fatalf("the TPM is not in lock-out: %s", state)
	}
	opens(t, "in lock-out", open(on(machine)))
	sealed(t, on(machine))

	machine.Run("tpm2_changeauth", "-c", "owner", "owner's")
	wantErr(t, "open(owner password, no SRK)", open(on(machine)), nil, "owner password")
	// The recipe of docs/reference/seals.md.
	machine.Run("sh", "-ec", `{ printf '\040\000'; head -c 128 /dev/zero; printf '\040\000'; head -c 128 /dev/zero; } > unique
tpm2_createprimary -C o -P "owner's" -G ecc256:aes128cfb -u unique -c srk -a 'fixedtpm|fixedparent|sensitivedataorigin|userwithauth|noda|restricted|decrypt'
tpm2_evictcontrol -C o -P "owner's" -c srk 0x81000001`)
	opens(t, "with an owner password and a persistent SRK", open(on(machine)))
	sealed(t, on(machine))
}

// bus stands between the seal and a TPM. It records both directions, and can delay the answers.
type bus struct {
	mu    sync.Mutex
	seen  bytes.Buffer
	delay time.Duration
}

func (b *bus) Write(p []byte) (int, error) {
	time.Sleep(b.delay)
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.seen.Write(p)
}

func (b *bus) listen(t *testing.T, machine *sealtest.TPM) string {
	l, err := net.Listen("unix", machine.Socket+b.delay.String())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = l.Close() })
	go func() {
		for {
			client, err := l.Accept()
			if err != nil {
				return
			}
			tpm, err := net.Dial("unix", machine.Socket)
			if err != nil {
				return
			}
			go func() { _, _ = io.Copy(client, io.TeeReader(tpm, b)); _ = client.Close() }()
			go func() { _, _ = io.Copy(tpm, io.TeeReader(client, b)); _ = tpm.Close() }()
		}
	}()
	return l.Addr().String()
}

func TestTPMBus(t *testing.T) {
	t.Parallel()
	machine, watched := sealtest.StartTPM(t), new(bus)
	device := watched.listen(t, machine)
	for _, pcrs := range [][]uint{nil, {7}} {
		pin, _ := sealed(t, TPM{Device: device, PCRs: pcrs, Timeout: time.Minute})
		watched.mu.Lock()
		if watched.seen.Len() == 0 || bytes.Contains(watched.seen.Bytes(), pin) {
			t.Errorf("with PCRs %v the PIN is among the %d bytes on the bus, want it encrypted", pcrs, watched.seen.Len())
		}
		watched.mu.Unlock()
	}

	_, open := sealed(t, on(machine))
	slow := (&bus{delay: 30 * time.Millisecond}).listen(t, machine)
	for range 4 { // each leaves an object in the TPM
		wantErr(t, "open(slow TPM)", open(TPM{Device: slow, Timeout: 100 * time.Millisecond}), nil, "no answer within 100ms")
	}
	opens(t, "a slow TPM with enough time", open(TPM{Device: slow, Timeout: time.Minute}))
}
