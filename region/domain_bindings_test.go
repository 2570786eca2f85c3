package region

import (
	"testing"

	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/region/shape"
)

// TestBindings pins the bytes to which wrapped keys and sealed secrets are bound. With any other bytes, a node could not open anything that
// an earlier version has stored or handed out.
func TestBindings(t *testing.T) {
	const account, key = "111122223333", "1234abcd-12ab-34cd-56ef-1234567890ab"
	row := &fsm.Key{Account: account, ID: key, Spec: "SYMMETRIC_DEFAULT", Usage: "ENCRYPT_DECRYPT", Origin: "AWS_KMS"}
	token := &importToken{Domain: 3, ValidTo: 258, Algorithm: "A", KeySpec: shape.WrappingKeySpec("B"), Account: account, KeyID: key, Region: "us-east-1"}
	for got, want := range map[string]string{
		string(binding(row, []byte("material"))):          "trent/material/1\x00" + account + "\x00" + key + "\x00SYMMETRIC_DEFAULT\x00ENCRYPT_DECRYPT\x00AWS_KMS\x00material",
		string(accessKeyBinding(account, "AKIA1")):        "access-key\x00" + account + "\x00AKIA1",
		string(transferBinding(account, "AKIA1")):         "transfer\x00access-key\x00" + account + "\x00AKIA1",
		string(AuthorityBinding(12)):                      "cluster-authority\x0012",
		string(sessionBinding("us-east-1", "ASIA1")):      "session\x00us-east-1\x00ASIA1",
		string(sessionKeyBinding("us-east-1", []byte{7})): "trent/session-key/1\x00us-east-1\x00\x07",
		string(backupBinding([]byte("digest"))):           "backup\x00digest",
		string(keyStoreBinding(account, "cks-1")):         "key-store\x00" + account + "\x00cks-1",
		string(servedBinding("store", "ID")):              "served-store\x00store\x00ID",
		string(RegionTransport.binding()):                 "trent/region-key/1\x00transport",
		string(RegionSigning.binding()):                   "trent/region-key/1\x00signing",
		string(token.binding()):                           "trent/import/1\x00TRI\x01\x00\x00\x00\x03\x00\x00\x00\x00\x00\x00\x01\x02\x01A\x01B\x0c" + account + "\x24" + key + "\x09us-east-1",
		grantTokenBinding:                                 "grant-token\x00",
		grantTokenLabel:                                   "trent/grant-token/1",
		sessionLabel:                                      "trent/session/1",
		sessionMarkLabel:                                  "trent/session-mark/1",
		probeLabel:                                        "trent/domain-probe/1",
		fingerprintLabel:                                  "trent/fingerprint/1",
	} {
		if got != want {
			t.Errorf("got  %q\nwant %q", got, want)
		}
	}
}
