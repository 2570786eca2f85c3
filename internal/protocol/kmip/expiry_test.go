package kmip_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/trentkms/trent/fsm"
)

func TestExpiredCertificateIsLogged(t *testing.T) {
	t.Parallel()
	l := newLab(t)
	_, id, dir := l.enrol("nas")
	user := *l.node.Cluster().State().IdentityNamed(l.node.Config().Account, fsm.IdentityUser, "nas")
	user.Credentials = slices.Clone(user.Credentials)
	user.Credentials[0].ExpiresAt = time.Now().Add(-time.Hour).UnixMilli()
	l.must(l.node.Service().ProposeSetup(t.Context(), &fsm.PutIdentity{Identity: user, Was: user.Version}))
	start := time.Now()
	for range 5 {
		l.connect(dir, 4).want("Locate", "AuthenticationNotSuccessful")
	}
	l.logs("user/kmip/nas certificate=" + id)
	l.mu.Lock()
	defer l.mu.Unlock()
	if lines, most := strings.Count(l.log.String(), "certificate has expired"), 2+int(time.Since(start).Seconds()); lines > most {
		t.Errorf("the log has %d lines about the certificate, want at most %d", lines, most)
	}
}
