package fsm

import (
	"bytes"
	"encoding/hex"
	"slices"
	"testing"
)

// TestCredentialIndex: the index follows rows that are put, replaced and removed, and leaves out what
// is unproven.
func TestCredentialIndex(t *testing.T) {
	digest := bytes.Repeat([]byte{7}, 32)
	user := func(id string, unproven ...bool) *Identity {
		u := &Identity{Account: "111122223333", Type: IdentityUser, ID: id, Name: id, Path: "/"}
		for _, u2 := range unproven {
			u.Credentials = append(u.Credentials, Credential{ID: "c", Kind: CredentialCertificate, Digest: digest, Unproven: u2})
		}
		return u
	}
	s := &State{view: view{emptyState().tables.draft()}}
	for n, step := range []struct {
		change func(string, any) error
		row    *Identity
		want   []string
	}{
		{s.tables.insert, user("A", true), nil},
		{s.tables.insert, user("B", false), []string{"B"}},
		{s.tables.insert, user("B", false), []string{"B"}},
		{s.tables.insert, user("B"), nil},
		{s.tables.insert, user("A", false), []string{"A"}},
		{s.tables.delete, user("A"), nil},
	} {
		if err := step.change(tableIdentities, step.row); err != nil {
			t.Fatal(err)
		}
		var got []string
		for u := range s.Credentials() {
			got = append(got, u.ID)
		}
		holder, _ := s.CredentialHolder(CredentialCertificate, digest)
		token, _ := s.CredentialHolder(CredentialToken, digest)
		free := step.want == nil
		if !slices.Equal(got, step.want) || (holder == nil) != free || token != nil || s.holdsAlone(user("C", false)) != free {
			t.Errorf("after step %d the holders are %v (%v, as a token %v), want %v", n, got, holder, token, step.want)
		}
		if same := s.CredentialDigest() == s.IdentityDigest(); same != (n == 5) {
			t.Errorf("after step %d CredentialDigest equals IdentityDigest: %t, want that only without credentials", n, same)
		}
	}
	if user("A", false, false).check() == nil {
		t.Error("check takes a user with one credential twice")
	}
}

// TestCredentialBytes pins down the stored form, as the golden files do for commands.
func TestCredentialBytes(t *testing.T) {
	var b bytes.Buffer
	err := marshalTo(&b, &Identity{Credentials: []Credential{{"c", CredentialToken, []byte{3}, []byte{4}, true, true, 7, 8}}})
	const want = "a8" + "0160" + "0200" + "0360" + "0460" + "0560" + "0600" +
		"1081" + "a8" + "016163" + "0202" + "034103" + "044104" + "05f5" + "06f5" + "0707" + "0808" + "181e00"
	if got := hex.EncodeToString(b.Bytes()); err != nil || got != want {
		t.Errorf("a user with a credential is stored as %s, %v, want %s", got, err, want)
	}
}
