// Package certfile reads certificates, keys and signing requests as appliances write them and as
// people paste them: DER, PEM in any indentation, bare base64, PKCS#7 (.p7b) and PKCS#12 (.pfx).
//
// The package guarantees that a file's name and PEM labels decide nothing, and that no error shows
// a part of a key or password.
package certfile

import (
	"bytes"
	"cmp"
	"crypto"
	"crypto/fips140"
	"crypto/x509"
	"encoding/asn1"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"time"

	"github.com/smallstep/pkcs7"
	"software.sslmate.com/src/go-pkcs12"

	"github.com/trentkms/trent/cmd/trent/textfile"
)

// File is what a file contains. Of several keys or requests it has the first.
type File struct {
	Certificates []*x509.Certificate
	Key          crypto.Signer
	Request      *x509.CertificateRequest
	// Warning is set by Read if a certificate was left out.
	Warning string

	unread int // certificates in PEM
	// These say why the first certificate, or a key, could not be read.
	badCertificate, badKey error
}

const (
	maxSize = 2 << 20 // a system's whole list of CAs has a tenth of it
	maxTime = time.Minute
)

// Read reads a file. password is for PKCS#12. Read is for commands: after an error it may go on
// computing until the process ends.
func Read(path, password string) (*File, error) {
	file, err := os.Open(filepath.Clean(path))
	if err != nil {
		return nil, err
	}
	defer func() { _ = file.Close() }()
	raw, err := io.ReadAll(io.LimitReader(file, maxSize+1))
	if err == nil && len(raw) > maxSize {
		err = fmt.Errorf("%s is larger than %d MiB: it is no certificate, key or request", path, maxSize>>20)
	}
	if err != nil {
		clear(raw)
		return nil, err
	}
	f, err := inTime(func() (*File, error) {
		defer clear(raw)
		return Parse(raw, password)
	})
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	if f.unread > 0 {
		f.Warning = fmt.Sprintf("%s has certificates that are damaged or cut short (%d). They are left out.", path, f.unread)
	}
	return f, nil
}

// inTime gives up on parse after maxTime. A file in PKCS#12 says itself how often its password is
// hashed, partly in encrypted fields, and go-pkcs12 has no limit.
func inTime(parse func() (*File, error)) (*File, error) {
	var f *File
	done := make(chan error, 1)
	go func() {
		var err error
		f, err = parse()
		done <- err
	}()
	select {
	case err := <-done:
		return f, err
	case <-time.After(maxTime):
		return nil, errors.New("reading it takes too long: give it in PEM")
	}
}

var (
	// encoding/pem finds a block only at the beginning of a line, and only with its line breaks.
	// Word processors make dashes of hyphens.
	armour = regexp.MustCompile(`(?s)[-–—]{2,} ?BEGIN ([A-Z0-9 #.]+)[-–—]{2,}(.*?)[-–—]{2,} ?END`)
	// opening also finds a certificate that has lost its end.
	opening = regexp.MustCompile(`[-–—]{2,} ?BEGIN [A-Z0-9 #.]*CERTIFICATE[-–—]{2,}`)
	// padding is what editors, mail programs and JSON put between the characters of base64.
	padding = regexp.MustCompile(`\\[nrt]|[\s\p{Z}\\>"',=]`)
)

// Parse reads the bytes of a file. What it does not recognize, it leaves out.
func Parse(raw []byte, password string) (*File, error) {
	f := &File{}
	own := bytes.Clone(raw)
	if known, err := f.add(own, password); known {
		return f, err
	}
	defer clear(own)
	text, err := textfile.Decode(own)
	if err != nil { // UTF-16 without its mark, or Latin-1 beside the blocks
		text = bytes.ReplaceAll(own, []byte{0}, nil)
	}
	defer clear(text)
	f.unread = len(opening.FindAllIndex(text, -1))
	blocks := armour.FindAllSubmatch(text, -1)
	if blocks == nil {
		blocks = [][][]byte{{nil, nil, text}}
	}
	for _, block := range blocks {
		if err := f.addBlock(block[1], block[2], password); err != nil {
			return nil, err
		}
	}
	return f, nil
}

// addBlock takes a text in base64. Its label only says what to complain of.
func (f *File) addBlock(label, body []byte, password string) error {
	digits := padding.ReplaceAll(body, nil)
	defer clear(digits)
	der, damage := base64.RawStdEncoding.AppendDecode(nil, digits)
	if damage == nil {
		if known, err := f.add(der, password); known {
			if bytes.HasSuffix(label, []byte("CERTIFICATE")) {
				f.unread--
			}
			return err
		}
		_, damage = x509.ParseCertificate(der)
	}
	clear(der)
	switch {
	case bytes.HasSuffix(label, []byte("CERTIFICATE")) && f.Certificates == nil:
		f.badCertificate = fmt.Errorf("its first certificate is damaged: %w", damage)
	case bytes.HasPrefix(label, []byte("ENCRYPTED")), bytes.Contains(body, []byte("ENCRYPTED")):
		f.badKey = errors.New("its key has a password: give a .pfx file, or a copy that 'openssl pkey' has decrypted")
	}
	return nil
}

// add takes an object in DER, which it keeps or wipes if it knows the object.
func (f *File) add(der []byte, password string) (known bool, err error) {
	var first asn1.RawValue
	if _, err := asn1.Unmarshal(der, &first); err == nil { // trust settings or a line break may follow
		der = first.FullBytes
	}
	if certificate, err := x509.ParseCertificate(der); err == nil {
		f.Certificates = append(f.Certificates, certificate)
		return true, nil
	}
	if request, err := x509.ParseCertificateRequest(der); err == nil {
		f.Request = cmp.Or(f.Request, request)
		return true, nil
	}
	if key := parseKey(der); key != nil {
		clear(der)
		f.addKey(key)
		return true, nil
	}
	if isPFX(der) {
		return true, f.addPFX(der, password)
	}
	if bundle, err := pkcs7.Parse(der); err == nil {
		f.Certificates = append(f.Certificates, bundle.Certificates...)
		return true, nil
	}
	return false, nil
}

func (f *File) addKey(key any) {
	if f.Key == nil {
		f.Key, _ = key.(crypto.Signer)
	}
}

func parseKey(der []byte) any {
	if key, err := x509.ParsePKCS8PrivateKey(der); err == nil {
		return key
	}
	if key, err := x509.ParsePKCS1PrivateKey(der); err == nil {
		return key
	}
	if key, err := x509.ParseECPrivateKey(der); err == nil {
		return key
	}
	return nil
}

// isPFX looks for a sequence that begins with the version 3, also one of indefinite length.
func isPFX(der []byte) bool {
	if len(der) < 8 || der[0] != 0x30 || der[1] < 0x80 || der[1] > 0x83 {
		return false
	}
	return bytes.HasPrefix(der[2+der[1]&3:], []byte{2, 1, 3})
}

func (f *File) addPFX(der []byte, password string) error {
	if fips140.Enforced() {
		return errors.New("PKCS#12 uses algorithms that fips140=only refuses: give the certificate and the key in PEM")
	}
	key, leaf, others, err := pkcs12.DecodeChain(der, password)
	if err == nil {
		f.Certificates = append(append(f.Certificates, leaf), others...)
		f.addKey(key)
		return nil
	}
	if errors.Is(err, pkcs12.ErrIncorrectPassword) {
		return errors.New("its password is missing or wrong; --pfx-password-file gives that of a client's certificate")
	}
	trusted, other := pkcs12.DecodeTrustStore(der, password)
	if other != nil {
		return fmt.Errorf("%w; 'openssl pkcs12' can convert the file to PEM", err)
	}
	f.Certificates = append(f.Certificates, trusted...)
	return nil
}

// Pair is a certificate with what belongs to it.
type Pair struct {
	Certificate *x509.Certificate
	// Others are the further certificates of its file, usually its issuers.
	Others []*x509.Certificate
	// Key is nil if none was given.
	Key crypto.Signer
	// Warning is that of the certificate's file.
	Warning string
}

// ReadPair reads a client's certificate. Its key is in keyFile, or for "" may be beside the
// certificate.
func ReadPair(certificateFile, keyFile, password string) (*Pair, error) {
	f, err := Read(certificateFile, password)
	if err != nil {
		return nil, err
	}
	if f.badCertificate != nil { // or its issuer would be taken for it
		return nil, fmt.Errorf("%s: %w", certificateFile, f.badCertificate)
	}
	if f.Certificates == nil {
		return nil, fmt.Errorf("%s has no certificate in PEM, DER, PKCS#7 or PKCS#12 (give a signing request with --request)", certificateFile)
	}
	if keyFile == "" {
		return f.pair(f.Key), nil
	}
	keys, err := Read(keyFile, password)
	if err != nil {
		return nil, err
	}
	if keys.Key == nil {
		return nil, fmt.Errorf("%s: %w", keyFile, cmp.Or(keys.badKey, errors.New("it has no private key")))
	}
	pair := f.pair(keys.Key)
	if pair.Key == nil {
		return nil, fmt.Errorf("%s is not the certificate's key", keyFile)
	}
	return pair, nil
}

// pair chooses the certificate of a key, or else the first that has issued none of the others:
// bundles have no order.
func (f *File) pair(key crypto.Signer) *Pair {
	at := slices.IndexFunc(f.Certificates, func(c *x509.Certificate) bool {
		public, ok := c.PublicKey.(interface{ Equal(crypto.PublicKey) bool })
		return ok && key != nil && public.Equal(key.Public())
	})
	if at < 0 {
		key, at = nil, max(0, slices.IndexFunc(f.Certificates, f.isLeaf))
	}
	return &Pair{f.Certificates[at], slices.Concat(f.Certificates[:at], f.Certificates[at+1:]), key, f.Warning}
}

func (f *File) isLeaf(c *x509.Certificate) bool {
	return !slices.ContainsFunc(f.Certificates, func(other *x509.Certificate) bool {
		return bytes.Equal(other.RawIssuer, c.RawSubject) && !bytes.Equal(other.RawSubject, c.RawSubject)
	})
}
