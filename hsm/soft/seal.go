package soft

import (
	"bytes"
	"crypto/aes"
	"crypto/cipher"
	"crypto/pbkdf2"
	"crypto/rand"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
)

// The token file:
//
//	header   = magic (8 bytes) || iterations (4 bytes, big-endian) || salt (32 bytes)
//	key      = PBKDF2-HMAC-SHA-256(PIN, salt, iterations), 32 bytes (SP 800-132, RFC 8018)
//	sealed   = AES-256-GCM(key, content, associated data: header), with a random nonce in front
//	file     = header || sealed || SHA-256(header || sealed)
//
// The header of a token whose PIN is kept by a seal (a TPM, another token) has another magic, and ends
// with the record from which the seal gets the PIN back: length (2 bytes, big-endian) || record. So PIN
// and record change together.
//
// The checksum tells a damaged file from a wrong PIN. Salt and key stay for the life of the file.
const (
	magic          = "trenttk1"
	magicRecord    = "trenttk2"
	maxRecord      = 16 << 10
	saltSize       = 32
	headerSize     = len(magic) + 4 + saltSize
	gcmOverhead    = 12 + 16
	maxIterations  = 10_000_000
	sealKeySize    = 32
	checksumOffset = sha256.Size // from the end
)

// seal is the key that a token file is sealed with, and its header.
type seal struct {
	header []byte
	aead   cipher.AEAD
}

// newSeal chooses a salt and derives the key.
func newSeal(pin, record []byte) (*seal, error) {
	if len(record) > maxRecord {
		return nil, invalid("a seal's record of %d bytes, at most %d are allowed", len(record), maxRecord)
	}
	header := make([]byte, headerSize)
	copy(header, magic)
	binary.BigEndian.PutUint32(header[len(magic):], newIterations)
	rand.Read(header[len(magic)+4:])
	if len(record) > 0 {
		copy(header, magicRecord)
		header = append(binary.BigEndian.AppendUint16(header, uint16(len(record))), record...) //nolint:gosec // bounded above
	}
	return deriveSeal(header, pin)
}

// deriveSeal derives the key that a header describes.
func deriveSeal(header, pin []byte) (*seal, error) {
	iterations := binary.BigEndian.Uint32(header[len(magic):])
	if iterations < minIterations || iterations > maxIterations {
		return nil, fmt.Errorf("%w (%d iterations)", ErrCorrupt, iterations)
	}
	key, err := pbkdf2.Key(sha256.New, string(pin), header[len(magic)+4:headerSize], int(iterations), sealKeySize)
	if err != nil {
		return nil, fmt.Errorf("embedded HSM: deriving the sealing key: %w", err)
	}
	defer clear(key)
	block, err := aes.NewCipher(key)
	if err != nil {
		return nil, fmt.Errorf("embedded HSM: deriving the sealing key: %w", err)
	}
	aead, err := cipher.NewGCMWithRandomNonce(block)
	if err != nil {
		return nil, fmt.Errorf("embedded HSM: deriving the sealing key: %w", err)
	}
	return &seal{header: bytes.Clone(header), aead: aead}, nil
}

// seal returns the file for a content.
func (s *seal) seal(plain []byte) []byte {
	file := bytes.Clone(s.header)
	file = append(file, s.aead.Seal(nil, nil, plain, s.header)...)
	sum := sha256.Sum256(file)
	return append(file, sum[:]...)
}

// splitFile checks a file's form and checksum, and returns its header and what is sealed.
func splitFile(file []byte) (header, sealed []byte, err error) {
	size := headerSize
	if bytes.HasPrefix(file, []byte(magicRecord)) && len(file) >= headerSize+2 {
		size += 2 + int(binary.BigEndian.Uint16(file[headerSize:]))
	} else if !bytes.HasPrefix(file, []byte(magic)) {
		return nil, nil, ErrCorrupt
	}
	if len(file) < size+gcmOverhead+checksumOffset {
		return nil, nil, ErrCorrupt
	}
	body := file[:len(file)-checksumOffset]
	if sum := sha256.Sum256(body); !bytes.Equal(sum[:], file[len(body):]) {
		return nil, nil, ErrCorrupt
	}
	return body[:size], body[size:], nil
}

// openSeal returns the content of a file, which the caller clears. ErrCorrupt or ErrPIN.
func openSeal(file, pin []byte) (*seal, []byte, error) {
	header, sealed, err := splitFile(file)
	if err != nil {
		return nil, nil, err
	}
	s, err := deriveSeal(header, pin)
	if err != nil {
		return nil, nil, err
	}
	plain, err := s.aead.Open(nil, nil, sealed, s.header)
	if err != nil {
		return nil, nil, ErrPIN
	}
	return s, plain, nil
}
