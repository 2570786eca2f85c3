package node_test

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/kms"
	"github.com/aws/aws-sdk-go-v2/service/kms/types"

	"github.com/trentkms/trent/api/audit"
	"github.com/trentkms/trent/cmd/trent/config"
	"github.com/trentkms/trent/internal/server/node/nodetest"
	"github.com/trentkms/trent/internal/testing/alerttest"
	"github.com/trentkms/trent/internal/testing/testutil"
)

// One region uses a key that another one serves. The first errors of each kind all come between
// two scrapes, so that their counters never rise while Prometheus looks.
func TestAlertsOfKeyStores(t *testing.T) {
	s := alerttest.New(t)
	proxy, c, address, ca := servesXKS(t)
	f := nodetest.Config(t)
	f.Routes = []config.Route{{Host: "localhost", Address: address, CAFile: ca}}
	user := nodetest.Serve(t, withKMIP(f))
	putClient(t, user, "nas", time.Now().AddDate(1, 0, 0), true)
	user.Node.Work()
	l := &storeLab{t: t, Client: user.KMS()}
	l.id = testutil.Must(l.CreateCustomKeyStore(t.Context(), &kms.CreateCustomKeyStoreInput{
		CustomKeyStoreName: aws.String("mine"), CustomKeyStoreType: types.CustomKeyStoreTypeExternalKeyStore,
		XksProxyConnectivity: types.XksProxyConnectivityTypePublicEndpoint, XksProxyUriEndpoint: aws.String("https://localhost"), XksProxyUriPath: &c.Path,
		XksProxyAuthenticationCredential: &types.XksProxyAuthenticationCredentialType{
			AccessKeyId: &c.Credential.AccessKeyID, RawSecretAccessKey: &c.Credential.RawSecretAccess,
		},
	}))(t).CustomKeyStoreId
	l.connect()
	l.until(types.ConnectionStateTypeConnected)
	burst := func(key string) {
		for range 6 {
			_, _ = l.CreateKey(t.Context(), &kms.CreateKeyInput{Origin: types.OriginTypeExternalKeyStore, CustomKeyStoreId: l.id, XksKeyId: &key})
		}
	}
	scrape := func(times int, nodes ...*nodetest.Served) {
		for range times {
			var targets []alerttest.Target
			for _, n := range nodes {
				targets = append(targets, alerttest.Target{Region: n.File.Region, Instance: n.URL, Metrics: n.Node.Metrics()})
			}
			s.Scrape(t, targets...)
		}
	}
	scrape(8, user, proxy)
	s.WantFired(t)

	burst("unknown")
	scrape(2, user, proxy)
	proxy.Stop()
	burst("foo")
	for _, path := range testutil.Must(filepath.Glob(filepath.Join(f.Audit.Dir, "*.jsonl")))(t) {
		if err := os.Remove(path); err != nil {
			t.Fatal(err)
		}
	}
	nodetest.Wait(t, "the audit log is red", func() bool {
		_, _ = l.ListKeys(t.Context(), &kms.ListKeysInput{})
		return user.Node.Audit().Status().Level == audit.Red
	})
	scrape(8, user)
	s.WantFired(t, "TrentXksErrors", "TrentXksRetryableErrors", "TrentAuditVolumeFull")
	s.WantRead(t, alerttest.NeedsMachine)
}
