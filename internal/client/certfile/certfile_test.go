package certfile

import (
	"bytes"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/base64"
	"encoding/pem"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/smallstep/pkcs7"
	"software.sslmate.com/src/go-pkcs12"

	"github.com/trentkms/trent/internal/testing/testutil"
)

// samples are a client's objects, and containers with them.
type samples struct {
	leaf, ca                         *x509.Certificate
	key, otherKey, request, pfx, p7b []byte
	oldPFX                           []byte // RC2 and 3DES, with an empty password
}

func newSamples(t testing.TB) *samples {
	key := testutil.Must(ecdsa.GenerateKey(elliptic.P256(), rand.Reader))(t)
	caKey := testutil.Must(ecdsa.GenerateKey(elliptic.P256(), rand.Reader))(t)
	ca := &x509.Certificate{Subject: pkix.Name{CommonName: "CA"}}
	issue := func(c *x509.Certificate, public any) *x509.Certificate {
		return testutil.Must(x509.ParseCertificate(testutil.Must(x509.CreateCertificate(rand.Reader, c, ca, public, caKey))(t)))(t)
	}
	s := &samples{leaf: issue(&x509.Certificate{Subject: pkix.Name{CommonName: "nas"}}, key.Public()), ca: issue(ca, caKey.Public())}
	s.key, s.otherKey = testutil.Must(x509.MarshalECPrivateKey(key))(t), testutil.Must(x509.MarshalPKCS8PrivateKey(caKey))(t)
	s.request = testutil.Must(x509.CreateCertificateRequest(rand.Reader, &x509.CertificateRequest{}, key))(t)
	s.pfx = testutil.Must(pkcs12.Modern2023.WithIterations(1).Encode(key, s.leaf, []*x509.Certificate{s.ca}, "pw"))(t)
	s.oldPFX = testutil.Must(pkcs12.LegacyRC2.WithIterations(1).Encode(key, s.leaf, nil, ""))(t) //nolint:staticcheck // old files
	s.p7b = testutil.Must(pkcs7.DegenerateCertificate(slices.Concat(s.ca.Raw, s.leaf.Raw)))(t)
	return s
}

func armoured(label string, der []byte) string {
	return string(pem.EncodeToMemory(&pem.Block{Type: label, Bytes: der}))
}

// forms returns an object as it reaches people.
func forms(label string, der []byte) map[string]string {
	text := armoured(label, der)
	return map[string]string{
		"DER": string(der), "DER and a line break": string(der) + "\r\n", "PEM": text,
		"base64":        base64.StdEncoding.EncodeToString(der) + "\n",
		"indented":      "  " + strings.ReplaceAll(text, "\n", "\r\n\t\u00a0"),
		"one line":      strings.ReplaceAll(text, "\n", " "),
		"quoted":        "> " + strings.ReplaceAll(text, "\n", "\n> "),
		"JSON":          `{"pem":` + strings.ReplaceAll(strconv.Quote(text), "/", `\/`) + "}",
		"dashes":        strings.ReplaceAll(text, "-----", "—–"),
		"after Latin-1": "subject=M\xfcller\n" + text,
		"UTF-8 mark":    "\xef\xbb\xbf" + text,
		"UTF-16":        "\xff\xfe" + strings.Join(strings.Split(text, ""), "\x00") + "\x00",
		"bare UTF-16":   strings.Join(strings.Split(text, ""), "\x00") + "\x00",
	}
}

func TestForms(t *testing.T) {
	t.Parallel()
	s := newSamples(t)
	hasLeaf := func(f *File) bool { return f.Certificates != nil && f.pair(nil).Certificate.Equal(s.leaf) }
	for _, object := range []struct {
		label string
		der   []byte
		found func(*File) bool
	}{
		{"CERTIFICATE", s.leaf.Raw, hasLeaf},
		{"TRUSTED CERTIFICATE", slices.Concat(s.leaf.Raw, []byte{0x30, 0}), hasLeaf},
		{"PKCS7", s.p7b, hasLeaf},
		{"CERTIFICATE", s.p7b, hasLeaf}, // as Windows labels it
		{"PKCS12", s.pfx, func(f *File) bool { return hasLeaf(f) && f.Key != nil }},
		{"EC PRIVATE KEY", s.key, func(f *File) bool { return s.leaf.PublicKey.(*ecdsa.PublicKey).Equal(f.Key.Public()) }},
		{"NEW CERTIFICATE REQUEST", s.request, func(f *File) bool { return f.Request != nil && bytes.Equal(f.Request.Raw, s.request) }},
	} {
		for form, text := range forms(object.label, object.der) {
			if f, err := Parse([]byte(text), "pw"); err != nil || !object.found(f) {
				t.Errorf("Parse(%s, %s) = %v without the object, want it", object.label, form, err)
			}
		}
	}
}

func TestReadPair(t *testing.T) {
	t.Parallel()
	s := newSamples(t)
	leaf, ca := armoured("CERTIFICATE", s.leaf.Raw), armoured("CERTIFICATE", s.ca.Raw)
	locked := armoured("ENCRYPTED PRIVATE KEY", []byte("x"))
	file := func(text string) string {
		if text == "" {
			return ""
		}
		path := filepath.Join(t.TempDir(), "f")
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		return path
	}
	for name, c := range map[string]struct{ certificate, key, password, want string }{
		"issuer first":        {ca + leaf, "", "", "no key"},
		"key beside it":       {armoured("EC PRIVATE KEY", s.key) + ca + leaf, "", "", "its key"},
		"locked key beside":   {locked + leaf, "", "", "no key"},
		"bundle and key":      {string(s.p7b), string(s.key), "", "its key"},
		"pfx":                 {string(s.pfx), "", "pw", "its key"},
		"pfx as the key":      {leaf, string(s.pfx), "pw", "its key"},
		"old pfx":             {string(s.oldPFX), "", "", "its key"},
		"wrong password":      {string(s.pfx), "", "other", "password is missing or wrong"},
		"locked key":          {leaf, locked, "", "has a password"},
		"another key":         {leaf, string(s.otherKey), "", "not the certificate's key"},
		"no key in the file":  {leaf, leaf, "", "no private key"},
		"too large":           {leaf + strings.Repeat(" ", maxSize), "", "", "larger than"},
		"request":             {string(s.request), "", "", "--request"},
		"damaged issuer":      {leaf + armoured("CERTIFICATE", s.ca.Raw[:99]), "", "", "cut short (1)"},
		"issuer without end":  {leaf + ca[:99], "", "", "cut short (1)"},
		"cut in the middle":   {leaf + ca[:99] + ca, "", "", "cut short (2)"},
		"damaged, and issuer": {armoured("CERTIFICATE", s.leaf.Raw[:99]) + ca, "", "", "damaged"},
	} {
		pair, err := ReadPair(file(c.certificate), file(c.key), c.password)
		got := "no key"
		switch {
		case err != nil:
			got = err.Error()
		case pair.Warning != "":
			got = pair.Warning
		case !pair.Certificate.Equal(s.leaf):
			got = "the issuer"
		case pair.Key != nil:
			got = "its key"
		}
		if !strings.Contains(got, c.want) {
			t.Errorf("ReadPair(%s) gives %q, want %q", name, got, c.want)
		}
	}
}

func TestEndlessFile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, err := inTime(func() (*File, error) {
			<-t.Context().Done()
			return &File{}, nil
		})
		if err == nil {
			t.Error("inTime of a parser that never ends = nil, want an error")
		}
	})
}

// fuzz: no file makes a parser panic, and a certificate that is found is one.
func fuzz(f *testing.F, seeds ...string) {
	for _, seed := range seeds {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, raw []byte) {
		file, err := Parse(raw, "pw")
		if err != nil || file.Certificates == nil {
			return
		}
		if _, err := x509.ParseCertificate(file.pair(file.Key).Certificate.Raw); err != nil {
			t.Errorf("the certificate that was found cannot be read again: %v", err)
		}
	})
}

func FuzzText(f *testing.F) {
	s := newSamples(f)
	fuzz(f, forms("CERTIFICATE", s.leaf.Raw)["JSON"], armoured("EC PRIVATE KEY", s.key), armoured("CERTIFICATE REQUEST", s.request))
}

func FuzzPKCS7(f *testing.F) { fuzz(f, string(newSamples(f).p7b)) }

func FuzzPKCS12(f *testing.F) { fuzz(f, string(newSamples(f).pfx)) }
