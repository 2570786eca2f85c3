package region

import (
	"testing"

	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/region/shape"
)

// TestPasswordsOfClusters: a password that would be read back as two is refused everywhere; others are accepted as they are.
func TestPasswordsOfClusters(t *testing.T) {
	for password, want := range map[string]string{
		"kmsPswd1":             "",
		"pässwörd":             "",
		"kmsPswd1\x00kmsPswd2": "ValidationException: KeyStorePassword must not contain the character U+0000.",
		"kmsPswd1\x00":         "ValidationException: KeyStorePassword must not contain the character U+0000.",
	} {
		create := &CreateCustomKeyStoreInput{
			Name: "mine", Type: shape.CustomKeyStoreAWSCloudHSM, CloudHsmClusterID: shape.Some("cluster-2a23b4cdefg"),
			TrustAnchorCertificate: shape.Some("PEM"), KeyStorePassword: shape.NewSecret([]byte(password)),
		}
		update := &UpdateCustomKeyStoreInput{ID: "cks-1234567890abcdef0", KeyStorePassword: shape.NewSecret([]byte(password))}
		for name, err := range map[string]error{"create": create.Check(), "update": update.Check()} {
			if want == "" {
				if err != nil {
					t.Errorf("%s with %q: %v", name, password, err)
				}
				continue
			}
			refused(t, err, want)
		}
	}
}

// TestStoreInACluster: what of an external key store nobody can set for a store in an HSM cluster.
func TestStoreInACluster(t *testing.T) {
	row := &fsm.KeyStore{Account: labAccount, ID: "cks-1234567890abcdef0", Name: "mine", Cluster: &fsm.ClusterStore{Cluster: "cluster-2a23b4cdefg"}}
	for what, in := range map[string]*UpdateCustomKeyStoreInput{
		"endpoint": {Endpoint: shape.Some("https://example.com")}, "path": {Path: shape.Some("/kms/xks/v1")}, "service": {Service: shape.Some("a")},
		"service owner": {ServiceOwner: shape.Some(labAccount)}, "credential": {Credential: &XksCredential{}}, "connectivity": {Connectivity: shape.Some(shape.XksProxyConnectivityType("PUBLIC_ENDPOINT"))},
	} {
		t.Run(what, func(t *testing.T) {
			_, err := new(Service).updateClusterStore(t.Context(), &Call{}, in, row)
			refused(t, err, "ValidationException: Parameters of an external key store are not valid for the CustomKeyStoreType AWS_CLOUDHSM.")
		})
	}
}

// TestLoginsFollowTheirStore: a session in a cluster ends with the connection, and with the password, of its store.
func TestLoginsFollowTheirStore(t *testing.T) {
	l := &login{cluster: "cluster-2a23b4cdefg", number: 3}
	for what, c := range map[string]struct {
		change func(*fsm.KeyStore)
		good   bool
	}{
		"connected": {func(*fsm.KeyStore) {}, true}, "disconnected": {func(r *fsm.KeyStore) { r.Connection = fsm.StoreDisconnected }, false},
		"in no cluster": {func(r *fsm.KeyStore) { r.Cluster = nil }, false}, "in another cluster": {func(r *fsm.KeyStore) { r.Cluster.Cluster = "cluster-3a23b4cdefg" }, false},
		"with another password": {func(r *fsm.KeyStore) { r.Cluster.Login++ }, false},
	} {
		row := &fsm.KeyStore{Connection: fsm.StoreConnected, Cluster: &fsm.ClusterStore{Cluster: "cluster-2a23b4cdefg", Login: 3}}
		if c.change(row); l.goodFor(row) != c.good {
			t.Errorf("%s: %t", what, !c.good)
		}
	}
	if l.goodFor(nil) {
		t.Error("a session without its store")
	}
}

func TestRelatedClusters(t *testing.T) {
	a, b := &HSMCluster{Certificate: []byte("one\n")}, &HSMCluster{Certificate: []byte("one")}
	for what, c := range map[string]struct {
		a, b *HSMCluster
		same bool
	}{
		"itself": {a, a, true}, "a copy": {a, b, true}, "another": {a, &HSMCluster{Certificate: []byte("two")}, false},
		"one without a certificate": {a, &HSMCluster{}, false}, "two without a certificate": {&HSMCluster{}, &HSMCluster{}, false},
		"none": {a, nil, false}, "of none": {nil, a, false},
	} {
		if c.a.related(c.b) != c.same {
			t.Errorf("%s: %t", what, !c.same)
		}
	}
}
