package recovery

import (
	"bytes"
	"crypto/x509/pkix"
	"encoding/asn1"
	"encoding/pem"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/trentkms/trent/hsm"
	"github.com/trentkms/trent/hsm/hsmtest/publishedrsa"
	"github.com/trentkms/trent/hsm/soft"
	"github.com/trentkms/trent/internal/testing/testutil"
)

func newModule(t *testing.T) hsm.Module {
	t.Helper()
	m, err := soft.Open(soft.Options{GenerateRSA: publishedrsa.Generate, Path: filepath.Join(t.TempDir(), "token"), PIN: []byte("12345678"), Create: true, Label: "x"})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = m.Close() })
	return m
}

// From one HSM to another by way of the file.
func TestCeremony(t *testing.T) {
	testutil.OnlyComputes(t)
	t.Parallel()
	ctx := t.Context()
	key, err := Generate()
	if err != nil {
		t.Fatal(err)
	}
	passphrase := []byte("correct horse battery")
	if _, err := key.Seal([]byte("short")); err == nil {
		t.Error("a short passphrase")
	}
	file, err := key.Seal(passphrase)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := Parse(file, []byte("correct horse batterx")); !errors.Is(err, ErrPassphrase) {
		t.Errorf("wrong passphrase: %v", err)
	}
	if key, err = Parse(file, passphrase); err != nil {
		t.Fatal(err)
	}
	public, err := key.PublicPEM()
	if err != nil {
		t.Fatal(err)
	}
	spki, err := ParsePublic(public)
	if err != nil {
		t.Fatal(err)
	}
	old, fresh := newModule(t), newModule(t)
	const id = "trent-test-domain-1"
	if err := old.CreateDomain(ctx, id); err != nil {
		t.Fatal(err)
	}
	export, err := old.ExportDomain(ctx, id, hsm.TransportKey{SPKI: spki, Mechanism: hsm.WrapOAEPSHA256})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := key.Open("another", export); !errors.Is(err, hsm.ErrIntegrity) {
		t.Errorf("under another name: %v", err)
	}
	other := &Key{testutil.Must(publishedrsa.Generate(Bits))(t)}
	if _, err := other.Open(id, export); !errors.Is(err, ErrForeign) {
		t.Errorf("another key: %v", err)
	}
	d, err := key.Open(id, export)
	if err != nil {
		t.Fatal(err)
	}
	want, err := old.DomainPRF(ctx, id, "label", []byte("input"))
	if err != nil {
		t.Fatal(err)
	}
	if got, err := d.PRF(ctx, "label", []byte("input")); err != nil || got != want {
		t.Errorf("PRF: %v", err)
	}
	tk, err := fresh.Transport(ctx)
	if err != nil {
		t.Fatal(err)
	}
	if export, err = d.ExportTo(tk); err != nil {
		t.Fatal(err)
	}
	if err := fresh.ImportDomain(ctx, id, export); err != nil {
		t.Fatal(err)
	}
	if got, err := fresh.DomainPRF(ctx, id, "label", []byte("input")); err != nil || got != want {
		t.Errorf("in the new HSM: %v", err)
	}
	d.Wipe()
	if !bytes.Equal(d.auth, make([]byte, 32)) {
		t.Error("not wiped")
	}
	t.Run("openssl", func(t *testing.T) { opensslReads(t, file, passphrase) })
}

// opensslReads shows that other programs can read the file.
func opensslReads(t *testing.T, file, passphrase []byte) {
	t.Helper()
	testutil.NotQuick(t)
	openssl, err := exec.LookPath("openssl")
	if err != nil {
		t.Skip("openssl is not installed")
	}
	path := filepath.Join(t.TempDir(), "key")
	if err := os.WriteFile(path, file, 0o600); err != nil {
		t.Fatal(err)
	}
	out, err := exec.Command(openssl, "pkey", "-in", path, "-passin", "pass:"+string(passphrase), "-noout", "-check").CombinedOutput()
	if err != nil {
		t.Errorf("openssl: %v: %s", err, out)
	}
}

func FuzzParse(f *testing.F) {
	f.Add([]byte("-----BEGIN ENCRYPTED PRIVATE KEY-----\nMAA=\n-----END ENCRYPTED PRIVATE KEY-----\n"))
	key := &Key{testutil.Must(publishedrsa.Generate(Bits))(f)}
	file, err := key.Seal([]byte("correct horse battery"))
	if err != nil {
		f.Fatal(err)
	}
	f.Add(file)
	f.Fuzz(func(t *testing.T, file []byte) {
		_, iv, data, n, err := parseFile(file)
		if err == nil && (len(iv) != 16 || len(data)%16 != 0 || n > maxIterations) {
			t.Errorf("iv %d, data %d, %d iterations", len(iv), len(data), n)
		}
	})
}

// parts of a file, which a test changes before they are put together.
type parts struct {
	outer  encryptedKey
	scheme pbes2
	kdf    kdfParams
	iv     []byte
	rest   []byte // behind it all
}

func (p *parts) file(t *testing.T) []byte {
	t.Helper()
	der := func(v any) asn1.RawValue {
		b, err := asn1.Marshal(v)
		if err != nil {
			t.Fatal(err)
		}
		return asn1.RawValue{FullBytes: b}
	}
	p.scheme.KDF.Parameters, p.scheme.Cipher.Parameters = der(p.kdf), der(p.iv)
	p.outer.Algorithm.Parameters = der(p.scheme)
	return pem.EncodeToMemory(&pem.Block{Type: fileBlock, Bytes: append(der(p.outer).FullBytes, p.rest...)})
}

// TestFileBounds: a file says how much work it takes to open it, and with which algorithms. Only what Seal could write is tried.
func TestFileBounds(t *testing.T) {
	other := asn1.ObjectIdentifier{1, 2, 3}
	for name, c := range map[string]struct {
		change func(*parts)
		good   bool
	}{
		"as it is":                {func(*parts) {}, true},
		"least iterations":        {func(p *parts) { p.kdf.Iterations = minIterations }, true},
		"fewer":                   {func(p *parts) { p.kdf.Iterations = minIterations - 1 }, false},
		"most iterations":         {func(p *parts) { p.kdf.Iterations = maxIterations }, true},
		"more":                    {func(p *parts) { p.kdf.Iterations = maxIterations + 1 }, false},
		"shortest salt":           {func(p *parts) { p.kdf.Salt = make([]byte, 8) }, true},
		"a shorter salt":          {func(p *parts) { p.kdf.Salt = make([]byte, 7) }, false},
		"longest salt":            {func(p *parts) { p.kdf.Salt = make([]byte, 64) }, true},
		"a longer salt":           {func(p *parts) { p.kdf.Salt = make([]byte, 65) }, false},
		"a short vector":          {func(p *parts) { p.iv = make([]byte, 15) }, false},
		"no key":                  {func(p *parts) { p.outer.Data = nil }, false},
		"half a block":            {func(p *parts) { p.outer.Data = make([]byte, 24) }, false},
		"another scheme":          {func(p *parts) { p.outer.Algorithm.Algorithm = other }, false},
		"another KDF":             {func(p *parts) { p.scheme.KDF.Algorithm = other }, false},
		"another cipher":          {func(p *parts) { p.scheme.Cipher.Algorithm = other }, false},
		"another PRF":             {func(p *parts) { p.kdf.PRF.Algorithm = other }, false},
		"something behind it":     {func(p *parts) { p.rest = []byte{5, 0} }, false},
		"more than anybody reads": {func(p *parts) { p.outer.Data = make([]byte, maxFile) }, false},
	} {
		p := &parts{kdf: kdfParams{Salt: make([]byte, saltSize), Iterations: iterations, PRF: pkix.AlgorithmIdentifier{Algorithm: oidHMACSHA256}}, iv: make([]byte, 16)}
		p.outer.Algorithm.Algorithm, p.outer.Data = oidPBES2, make([]byte, 32)
		p.scheme.KDF.Algorithm, p.scheme.Cipher.Algorithm = oidPBKDF2, oidAES256CBC
		c.change(p)
		salt, iv, data, n, err := parseFile(p.file(t))
		if (err == nil) != c.good || err != nil && !errors.Is(err, errFile) {
			t.Errorf("%s: %v", name, err)
		}
		if c.good && (len(salt) != len(p.kdf.Salt) || len(iv) != 16 || len(data) != 32 || n != p.kdf.Iterations) {
			t.Errorf("%s: read as %d, %d, %d, %d", name, len(salt), len(iv), len(data), n)
		}
	}
	public := pem.EncodeToMemory(&pem.Block{Type: publicBlock, Bytes: []byte("key")})
	if der, err := ParsePublic(public); err != nil || string(der) != "key" {
		t.Errorf("%q, %v", der, err)
	}
	for _, bad := range [][]byte{nil, []byte("key"), pem.EncodeToMemory(&pem.Block{Type: fileBlock}), append(public, make([]byte, maxFile)...)} {
		if _, err := ParsePublic(bad); err == nil {
			t.Errorf("%d bytes are a public key", len(bad))
		}
		if _, err := Parse(bad, nil); !errors.Is(err, errFile) {
			t.Errorf("%d bytes are a recovery key: %v", len(bad), err)
		}
	}
}

// TestExports: a domain key goes from one key to the next by either hash, and to none that is too weak.
func TestExports(t *testing.T) {
	pair, err := publishedrsa.Generate(Bits)
	if err != nil {
		t.Fatal(err)
	}
	k := &Key{pair}
	spki, err := k.Public()
	if err != nil {
		t.Fatal(err)
	}
	d := &Domain{id: "d", wrap: bytes.Repeat([]byte{1}, 32), auth: bytes.Repeat([]byte{2}, 32)}
	for _, m := range []hsm.WrapMechanism{hsm.WrapOAEPSHA256, hsm.WrapOAEPSHA1} {
		export, err := d.ExportTo(hsm.TransportKey{SPKI: spki, Mechanism: m})
		if err != nil {
			t.Fatal(err)
		}
		if got, err := k.Open("d", export); err != nil || !bytes.Equal(got.wrap, d.wrap) || !bytes.Equal(got.auth, d.auth) {
			t.Errorf("%v: %v", m, err)
		}
		if _, err := k.Open("d", export[1:]); !errors.Is(err, hsm.ErrIntegrity) {
			t.Errorf("%v, cut off: %v", m, err)
		}
	}
	if _, err := d.ExportTo(hsm.TransportKey{SPKI: spki, Mechanism: hsm.WrapAESKWP}); !errors.Is(err, hsm.ErrUnsupported) {
		t.Errorf("another mechanism: %v", err)
	}
	if _, err := d.ExportTo(hsm.TransportKey{Mechanism: hsm.WrapOAEPSHA256}); !errors.Is(err, hsm.ErrInvalidInput) {
		t.Errorf("no key: %v", err)
	}
	if _, err := d.PRF(t.Context(), hsm.LabelWrapped, nil); err == nil {
		t.Error("it computes under a label of the modules")
	}
	short := &Domain{id: "d", wrap: make([]byte, 31), auth: make([]byte, 32)}
	export, err := short.ExportTo(hsm.TransportKey{SPKI: spki, Mechanism: hsm.WrapOAEPSHA256})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := k.Open("d", export); !errors.Is(err, ErrForeign) {
		t.Errorf("a short domain key: %v", err)
	}
}
