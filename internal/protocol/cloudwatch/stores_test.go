package cloudwatch_test

import (
	"crypto/tls"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"path"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/aws-sdk-go-v2/service/cloudwatch"
	"github.com/aws/aws-sdk-go-v2/service/cloudwatch/types"
	"github.com/aws/aws-sdk-go-v2/service/kms"
	kmstypes "github.com/aws/aws-sdk-go-v2/service/kms/types"

	"github.com/trentkms/trent/api"
	"github.com/trentkms/trent/cmd/trent/config"
	"github.com/trentkms/trent/cmd/trent/devtls"
	"github.com/trentkms/trent/internal/cli/clitest"
	"github.com/trentkms/trent/internal/cli/operatorcmd"
	"github.com/trentkms/trent/internal/server/node/nodetest"
	"github.com/trentkms/trent/internal/testing/testutil"
)

// ailingProxy has one degraded key manager of three, and takes 20 ms to fail at encrypting.
func ailingProxy(w http.ResponseWriter, r *http.Request) {
	const manager = `{"id":"1","model":"m","healthStatus":%q}`
	switch path.Base(r.URL.Path) {
	case "health":
		_, _ = fmt.Fprintf(w, `{"xksProxyFleetSize":1,"xksProxyVendor":"v","xksProxyModel":"m","ekmVendor":"e","ekmFleetDetails":[`+
			manager+","+manager+","+manager+"]}", "ACTIVE", "ACTIVE", "DEGRADED")
	case "metadata":
		_, _ = io.WriteString(w, `{"keySpec":"AES_256","keyUsage":["ENCRYPT","DECRYPT"],"keyStatus":"ENABLED"}`)
	default:
		time.Sleep(20 * time.Millisecond)
		w.WriteHeader(http.StatusInternalServerError)
		_, _ = io.WriteString(w, `{"errorName":"InternalException"}`)
	}
}

// TestExternalKeyStore: another account uses a key of the store, and only the owner gets the metrics.
func TestExternalKeyStore(t *testing.T) {
	f, ctx := nodetest.Config(t), t.Context()
	made := testutil.Must(devtls.Make(f.DataDir, "127.0.0.1"))(t)
	proxy := httptest.NewUnstartedServer(http.HandlerFunc(ailingProxy))
	proxy.TLS = &tls.Config{Certificates: []tls.Certificate{testutil.Must(tls.LoadX509KeyPair(made.Cert, made.Key))(t)}}
	proxy.StartTLS()
	t.Cleanup(proxy.Close)
	f.Routes = []config.Route{{Host: "localhost", Address: proxy.Listener.Addr().String(), CAFile: made.CA}}
	s := &clitest.Served{Served: nodetest.Serve(t, f)}
	s.Commands = append(s.Commands, operatorcmd.Command)
	s.Node.Work()
	const tenant = "444455556666"
	id, secret := s.Tenant(tenant)

	store := testutil.Must(s.KMS().CreateCustomKeyStore(ctx, &kms.CreateCustomKeyStoreInput{
		CustomKeyStoreName: aws.String("mine"), CustomKeyStoreType: "EXTERNAL_KEY_STORE", XksProxyConnectivity: "PUBLIC_ENDPOINT",
		XksProxyUriEndpoint: aws.String("https://localhost"), XksProxyUriPath: aws.String("/kms/xks/v1"),
		XksProxyAuthenticationCredential: &kmstypes.XksProxyAuthenticationCredentialType{
			AccessKeyId: aws.String("ABCDEFGHIJKLMNOPQRST"), RawSecretAccessKey: aws.String(strings.Repeat("x", 43)),
		},
	}))(t).CustomKeyStoreId
	testutil.Must(s.KMS().ConnectCustomKeyStore(ctx, &kms.ConnectCustomKeyStoreInput{CustomKeyStoreId: store}))(t)
	nodetest.Wait(t, "the store is connected", func() bool {
		out := testutil.Must(s.KMS().DescribeCustomKeyStores(ctx, &kms.DescribeCustomKeyStoresInput{}))(t)
		return out.CustomKeyStores[0].ConnectionState == "CONNECTED"
	})
	policy := `{"Statement":[{"Effect":"Allow","Principal":{"AWS":["` + f.Account + `","` + tenant + `"]},"Action":"kms:*","Resource":"*"}]}`
	key := testutil.Must(s.KMS().CreateKey(ctx, &kms.CreateKeyInput{
		Origin: "EXTERNAL_KEY_STORE", CustomKeyStoreId: store, XksKeyId: aws.String("k"), Policy: &policy,
	}))(t).KeyMetadata.Arn
	rate := testutil.Must(api.RequestRate("Custom key store request rate", 2))(t)
	if err := s.Node.Service().SetRequestRate(ctx, f.Account, rate.Name, rate); err != nil {
		t.Fatal(err)
	}
	user := kms.New(s.KMS().Options(), func(o *kms.Options) { o.Credentials = credentials.NewStaticCredentialsProvider(id, secret, "") })
	var failed, throttled float64
	nodetest.Wait(t, "a call has failed and two are throttled", func() bool {
		switch _, err := user.Encrypt(ctx, &kms.EncryptInput{KeyId: key, Plaintext: []byte("a")}); {
		case strings.Contains(fmt.Sprint(err), "ThrottlingException"):
			throttled++
		case strings.Contains(fmt.Sprint(err), "KMSInvalidStateException") && failed < 100:
			failed++
		default:
			t.Fatalf("Encrypt = %v after %v failures, want the proxy's failure or throttling", err, failed)
		}
		return failed > 0 && throttled > 1
	})

	client := func(id, secret string) *cloudwatch.Client {
		return cloudwatch.New(cloudwatch.Options{Region: f.Region, BaseEndpoint: &s.URL, Credentials: credentials.NewStaticCredentialsProvider(id, secret, "")})
	}
	own, other := client(s.ID, s.Secret), client(id, secret)
	ofStore := &cloudwatch.ListMetricsInput{Dimensions: []types.DimensionFilter{{Name: aws.String("CustomKeyStoreId"), Value: store}}}
	if got := testutil.Must(other.ListMetrics(ctx, ofStore))(t).Metrics; len(got) > 0 {
		t.Errorf("ListMetrics of the other account has %d metrics of the store, want none", len(got))
	}
	listed := map[string]types.Metric{}
	for _, m := range testutil.Must(own.ListMetrics(ctx, ofStore))(t).Metrics {
		name := *m.MetricName
		for _, d := range m.Dimensions[1:] {
			name += " " + *d.Name + "=" + *d.Value
		}
		listed[name] = m
	}
	const encrypt = " KmsOperation=Encrypt XksOperation=Encrypt KeySpec=SYMMETRIC_DEFAULT"
	days := time.Until(proxy.TLS.Certificates[0].Leaf.NotAfter).Hours() / 24
	from, to := time.Now().Add(-time.Hour), time.Now().Add(time.Hour)
	for _, c := range []struct {
		name      string
		unit      types.StandardUnit
		count     float64 // 0 for any
		low, high float64
	}{
		{"XksProxyErrors" + encrypt + " ErrorType=Retryable ExceptionName=InternalException", "Count", failed, 1, 1},
		{"XksProxyErrors KmsOperation=CreateKey XksOperation=GetKeyMetadata KeySpec=SYMMETRIC_DEFAULT ErrorType=N/A ExceptionName=None", "Count", 1, 1, 1},
		{"XksProxyLatency" + encrypt, "Milliseconds", failed, 20, 5000},
		{"XksProxyCertificateDaysToExpire CertificateName=trent dev", "None", 0, days, days + 0.1},
		{"XksExternalKeyManagerStates XksExternalKeyManagerState=Active", "Count", 0, 2, 2},
		{"XksExternalKeyManagerStates XksExternalKeyManagerState=Degraded", "Count", 0, 1, 1},
		{"XksExternalKeyManagerStates XksExternalKeyManagerState=Unavailable", "Count", 0, 0, 0},
		{"ExternalKeyStoreThrottle KmsOperation=Encrypt KeySpec=SYMMETRIC_DEFAULT", "Count", throttled, 1, 1},
	} {
		m, ok := listed[c.name]
		if !ok {
			t.Errorf("ListMetrics lacks %s", c.name)
			continue
		}
		in := &cloudwatch.GetMetricStatisticsInput{
			Namespace: aws.String("AWS/KMS"), MetricName: m.MetricName, Dimensions: m.Dimensions, StartTime: &from, EndTime: &to,
			Period: aws.Int32(7200), Statistics: []types.Statistic{"SampleCount", "Minimum", "Maximum"},
		}
		if got := testutil.Must(other.GetMetricStatistics(ctx, in))(t).Datapoints; len(got) > 0 {
			t.Errorf("GetMetricStatistics(%s) of the other account has %d points, want none", c.name, len(got))
		}
		points := testutil.Must(own.GetMetricStatistics(ctx, in))(t).Datapoints
		if len(points) != 1 {
			t.Fatalf("GetMetricStatistics(%s) has %d points, want 1", c.name, len(points))
		}
		if p := points[0]; p.Unit != c.unit || c.count != 0 && *p.SampleCount != c.count || *p.Minimum < c.low || *p.Maximum > c.high {
			t.Errorf("GetMetricStatistics = %v samples of %v to %v %s, want %+v", *p.SampleCount, *p.Minimum, *p.Maximum, p.Unit, c)
		}
	}
}
