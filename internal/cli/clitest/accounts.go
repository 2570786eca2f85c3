package clitest

import (
	"fmt"

	"github.com/trentkms/trent/internal/client/awsclient"
	"github.com/trentkms/trent/internal/testing/testutil"
)

// NewAccount makes an empty account, and returns a client of its root user. That costs far less
// than a node, and each account has request rates of its own.
func (s *Served) NewAccount() *awsclient.Client {
	t := s.T
	t.Helper()
	id := fmt.Sprintf("5%011d", s.Node.Cluster().State().Index())
	a := testutil.Must(s.Node.Service().CreateAccount(t.Context(), id))(t)
	return testutil.Must(awsclient.At(s.URL, s.File.Region, Credentials(a.AccessKeyID, a.SecretAccessKey, ""), ""))(t)
}
