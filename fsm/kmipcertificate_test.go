package fsm

import (
	"testing"

	"github.com/hashicorp/raft"

	"github.com/trentkms/trent/internal/testing/testutil"
)

func kmipCertificate(version, domain uint32) *PutKMIPCertificate {
	return &PutKMIPCertificate{KMIPCertificate{Version: version, Cert: []byte("der"), Domain: domain, Key: []byte("sealed")}}
}

func TestKMIPCertificate(t *testing.T) {
	l := newRotated(t)
	const changed = "the KMIP certificate has changed meanwhile"
	l.refused(kmipCertificate(2, 1), now0, Stale, changed)
	l.ok(kmipCertificate(1, 1))
	made := l.state().Index()
	l.refused(kmipCertificate(1, 1), now0, Stale, changed) // another node came second

	l.ok(&BeginRotation{DomainKey: version(2, "node-1", "node-2")})
	l.ok(&AdvanceRotation{2, RotationRewrapping})
	l.refused(kmipCertificate(2, 1), now0, Conflict, noDomain)
	late := rewrapAll(l.state(), 2)
	l.ok(late)
	eq(t, "the domain key version after rewrapping", l.state().KMIPCertificate().Domain, 2)
	eq(t, "the index after rewrapping", l.state().KMIPCertificate().Index, made)
	l.ok(kmipCertificate(2, 2))
	l.ok(late)
	eq(t, "the new key after the old one was rewrapped", string(l.state().KMIPCertificate().Key), "sealed")

	for _, newCA := range []bool{false, true} {
		r := Reincarnation{ClusterID: "cluster-9", Server: raft.Server{ID: "node-1"}, NewCA: newCA}
		born := testutil.Must(Reincarnate(l.state(), r))(t)
		eq(t, "a new cluster has lost the certificate", born.KMIPCertificate() == nil, newCA)
	}
}
