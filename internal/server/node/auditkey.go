package node

import (
	"crypto/ecdsa"
	"crypto/x509"
	"encoding/hex"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/trentkms/trent/api/audit"
	"github.com/trentkms/trent/cluster/durable"
	"github.com/trentkms/trent/cmd/trent/textfile"
	"github.com/trentkms/trent/fsm"
)

// The files in the data directory that auditors need in addition to the log, and the names in the PEM file of the public key.
const (
	AuditHeadFile  = "audit-head.json"
	AuditKeyFile   = "audit-key.pem"
	auditKeyHeader = "Key-Id"
	publicKeyBlock = "PUBLIC KEY"
)

// writeAuditKey writes the public key that verifies audit heads into the data directory, where auditors can copy it.
func (n *Node) writeAuditKey(st *fsm.State) error {
	r := st.Region()
	if r == nil || r.AuditKey == nil {
		return nil
	}
	block := &pem.Block{
		Type: publicKeyBlock, Headers: map[string]string{auditKeyHeader: hex.EncodeToString(r.AuditKey.ID)}, Bytes: []byte(r.AuditKey.Public),
	}
	return durable.WriteFile(filepath.Join(n.cfg.DataDir, AuditKeyFile), pem.EncodeToMemory(block))
}

// readBeside reads the file at path, or without a path the one next to the log's folder. It returns nil if that does not exist.
func readBeside(path, logDir, name string) (from string, b []byte, err error) {
	if path != "" {
		b, err = os.ReadFile(path)
		return path, b, err
	}
	path = filepath.Join(filepath.Dir(filepath.Clean(logDir)), name)
	if b, err = os.ReadFile(path); errors.Is(err, fs.ErrNotExist) {
		return path, nil, nil
	}
	return path, b, err
}

// CommittedHeads reads the newest head that the log's node has committed. It returns none if there is no such file.
func CommittedHeads(path, logDir string) ([]audit.Head, error) {
	path, b, err := readBeside(path, logDir, AuditHeadFile)
	if err != nil || b == nil {
		return nil, err
	}
	var h audit.Head
	if err := json.Unmarshal(b, &h); err != nil {
		return nil, fmt.Errorf("%s contains no audit head: %w", path, textfile.Place(b, err))
	}
	return []audit.Head{h}, nil
}

// AuditVerifier reads a public audit key and returns the function that checks signatures. Without a path it looks next to the log's folder.
// If there is no key it returns nil, and signatures stay unchecked.
func AuditVerifier(path, logDir string) (audit.VerifyFunc, error) {
	path, b, err := readBeside(path, logDir, AuditKeyFile)
	if err != nil || b == nil {
		return nil, err
	}
	block, _ := pem.Decode(b)
	if block == nil || block.Type != publicKeyBlock {
		return nil, fmt.Errorf("%s contains no PEM public key", path)
	}
	parsed, err := x509.ParsePKIXPublicKey(block.Bytes)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	key, ok := parsed.(*ecdsa.PublicKey)
	if !ok {
		return nil, fmt.Errorf("%s contains no ECDSA key", path)
	}
	id := block.Headers[auditKeyHeader]
	return func(keyID string, digest, sig []byte) error {
		if keyID != id {
			return fmt.Errorf("signed with key %s, but the given key is %s", keyID, id)
		}
		if !ecdsa.VerifyASN1(key, digest, sig) {
			return errors.New("the signature is wrong")
		}
		return nil
	}, nil
}

// NoLogError is the error for a folder without a log. "Nothing found" would be misleading.
type NoLogError string

// Error says what to look for.
func (dir NoLogError) Error() string {
	return string(dir) + " holds no audit log: expected files named audit-<number>-<time>.jsonl; " +
		"see dir in the audit block of the node's configuration"
}
