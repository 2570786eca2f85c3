package cloudwatch_test

import (
	"bufio"
	"context"
	"crypto/rand"
	"crypto/rsa"
	"crypto/sha256"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/aws-sdk-go-v2/service/cloudwatch"
	"github.com/aws/aws-sdk-go-v2/service/cloudwatch/types"
	"github.com/aws/aws-sdk-go-v2/service/kms"

	"github.com/trentkms/trent/api/sigv4"
	"github.com/trentkms/trent/internal/cli/admin"
	"github.com/trentkms/trent/internal/cli/clitest"
	"github.com/trentkms/trent/internal/cli/operatorcmd"
	"github.com/trentkms/trent/internal/service/operator"
	"github.com/trentkms/trent/internal/testing/testutil"
)

func importExpiring(t *testing.T, c *kms.Client, validTo time.Time) *string {
	id := testutil.Must(c.CreateKey(t.Context(), &kms.CreateKeyInput{Origin: "EXTERNAL"}))(t).KeyMetadata.KeyId
	p := testutil.Must(c.GetParametersForImport(t.Context(), &kms.GetParametersForImportInput{
		KeyId: id, WrappingAlgorithm: "RSAES_OAEP_SHA_256", WrappingKeySpec: "RSA_2048",
	}))(t)
	public := testutil.Must(x509.ParsePKIXPublicKey(p.PublicKey))(t).(*rsa.PublicKey)
	wrapped := testutil.Must(rsa.EncryptOAEP(sha256.New(), rand.Reader, public, make([]byte, 32), nil))(t)
	testutil.Must(c.ImportKeyMaterial(t.Context(), &kms.ImportKeyMaterialInput{
		KeyId: id, ImportToken: p.ImportToken, EncryptedKeyMaterial: wrapped, ValidTo: &validTo,
	}))(t)
	return id
}

// TestProtocols uses the SDK for Go, which speaks CBOR, and sends the other two protocols as botocore does.
func TestProtocols(t *testing.T) {
	s, ctx := clitest.Serve(t, operatorcmd.Command), t.Context()
	from, to := time.Now().Add(-time.Hour).UTC(), time.Now().Add(time.Hour).UTC()
	key := importExpiring(t, s.KMS(), time.Now().Add(1000*time.Second))
	for range 3 {
		testutil.Must(s.KMS().Encrypt(ctx, &kms.EncryptInput{KeyId: key, Plaintext: []byte("a")}))(t)
	}
	client := func(id, secret string) *cloudwatch.Client {
		return cloudwatch.New(cloudwatch.Options{Region: s.File.Region, BaseEndpoint: &s.URL, Credentials: credentials.NewStaticCredentialsProvider(id, secret, "")})
	}
	own, other := client(s.ID, s.Secret), client(s.Tenant("444455556666"))

	metrics := testutil.Must(own.ListMetrics(ctx, &cloudwatch.ListMetricsInput{Namespace: aws.String("AWS/KMS")}))(t).Metrics
	if len(metrics) != 2 || *metrics[0].MetricName != "SuccessfulRequest" || *metrics[1].Dimensions[0].Value != *key {
		t.Fatalf("ListMetrics has %d metrics, want SuccessfulRequest and the key's expiry", len(metrics))
	}
	data := &cloudwatch.GetMetricDataInput{StartTime: &from, EndTime: &to, MetricDataQueries: []types.MetricDataQuery{
		{Id: aws.String("uses"), MetricStat: &types.MetricStat{Metric: &metrics[0], Period: aws.Int32(7200), Stat: aws.String("Sum")}},
		{Id: aws.String("left"), MetricStat: &types.MetricStat{Metric: &metrics[1], Period: aws.Int32(7200), Stat: aws.String("Minimum")}},
	}}
	r := testutil.Must(own.GetMetricData(ctx, data))(t).MetricDataResults
	if uses, left := r[0].Values, r[1].Values; fmt.Sprint(uses) != "[3]" || len(left) != 1 || left[0] < 800 || left[0] > 1001 ||
		!r[0].Timestamps[0].Equal(from.Truncate(time.Minute)) || r[0].StatusCode != "Complete" {
		t.Errorf("GetMetricData = %+v, want 3 uses and about 1000 s from %v on", r, from)
	}
	if r := testutil.Must(other.GetMetricData(ctx, data))(t).MetricDataResults; len(r[0].Values)+len(r[1].Values) > 0 {
		t.Errorf("GetMetricData of another account = %+v, want no values", r)
	}
	data.MetricDataQueries[0].MetricStat.Period = aws.Int32(61)
	if _, err := own.GetMetricData(ctx, data); !errors.As(err, new(*types.InvalidParameterValueException)) {
		t.Errorf("GetMetricData with a period of 61 s = %v, want InvalidParameterValueException", err)
	}
	reader := client(s.User("reader", "cloudwatch:ListMetrics"))
	testutil.Must(reader.ListMetrics(ctx, &cloudwatch.ListMetricsInput{}))(t)
	if _, err := reader.GetMetricData(ctx, data); !strings.Contains(fmt.Sprint(err), "AccessDenied") {
		t.Errorf("GetMetricData without the permission = %v, want AccessDenied", err)
	}

	const stat = "&MetricDataQueries.member.1.MetricStat."
	form := "Action=GetMetricData&Version=2010-08-01&StartTime=" + from.Format(time.RFC3339) + "&EndTime=" + to.Format(time.RFC3339) +
		"&MetricDataQueries.member.1.Id=a" + stat + "Period=7200" + stat + "Stat=Sum" + stat + "Metric.Namespace=AWS%2FUsage" + stat + "Metric.MetricName=CallCount"
	for i, d := range [][2]string{{"Service", "KMS"}, {"Type", "API"}, {"Class", "None"}, {"Resource", "Encrypt"}} {
		form += fmt.Sprintf("%sMetric.Dimensions.member.%d.Name=%s%[1]sMetric.Dimensions.member.%[2]d.Value=%[4]s", stat, i+1, d[0], d[1])
	}
	statistics := fmt.Sprintf(`{"Namespace":"AWS/KMS","MetricName":"SecondsUntilKeyMaterialExpiration","StartTime":%d,"EndTime":%d,"Period":7200,
		"Statistics":["Minimum"],"Dimensions":[{"Name":"KeyId","Value":%q}]}`, from.Unix(), to.Unix(), *key)
	for _, c := range []struct{ target, body, want string }{
		{"", form, "<Values><member>3</member></Values>"},
		{"", strings.Replace(form, "Sum", "p99", 1), "<Code>InvalidParameterValue</Code>"},
		{"GetMetricStatistics", statistics, `"Unit":"Seconds"`},
		{"GetMetricStatistics", strings.Replace(statistics, "SecondsUntilKeyMaterialExpiration", "XksProxyErrors", 1), `"Datapoints":[]`},
		{"PutMetricAlarm", "{}", "does not have the operation"},
	} {
		r := testutil.Must(http.NewRequestWithContext(ctx, http.MethodPost, s.URL+"/", strings.NewReader(c.body)))(t)
		if r.Header.Set("Content-Type", "application/x-www-form-urlencoded; charset=utf-8"); c.target != "" {
			r.Header.Set("Content-Type", "application/x-amz-json-1.0")
			r.Header.Set("X-Amz-Target", "GraniteServiceVersion20100801."+c.target)
		}
		signer := testutil.Must(sigv4.NewSigner(clitest.Credentials(s.ID, s.Secret, ""), s.File.Region, "monitoring"))(t)
		if err := signer.Sign(r, sha256.Sum256([]byte(c.body)), time.Now()); err != nil {
			t.Fatal(err)
		}
		response := testutil.Must(http.DefaultClient.Do(r))(t)
		got := testutil.Must(io.ReadAll(response.Body))(t)
		if _ = response.Body.Close(); !strings.Contains(string(got), c.want) {
			t.Errorf("%s %s = %s, want %s", c.target, c.body, got, c.want)
		}
	}
}

// TestUseOfKeyPendingDeletion: the stream of the key's owner has the call, also if another account made it.
func TestUseOfKeyPendingDeletion(t *testing.T) {
	s, ctx := clitest.Serve(t, operatorcmd.Command), t.Context()
	const tenant = "444455556666"
	policy := `{"Statement":[{"Effect":"Allow","Principal":{"AWS":["` + s.File.Account + `","` + tenant + `"]},"Action":"kms:*","Resource":"*"}]}`
	id, secret := s.Tenant(tenant)
	key := testutil.Must(s.KMS().CreateKey(ctx, &kms.CreateKeyInput{Policy: &policy}))(t).KeyMetadata.Arn
	testutil.Must(s.KMS().ScheduleKeyDeletion(ctx, &kms.ScheduleKeyDeletionInput{KeyId: key}))(t)
	if err := s.JSON(id, secret, "kms", "TrentService.Encrypt", `{"KeyId":"`+*key+`","Plaintext":"YQ=="}`, nil); err == nil {
		t.Fatal("Encrypt with a key that is pending deletion succeeded")
	}
	id, secret = s.Operator("ann")
	testutil.Must(s.Trent(id, secret, "--help"))(t)
	ctx, cancel := context.WithTimeout(ctx, 30*time.Second)
	defer cancel()
	query := operator.AuditQuery{Begin: "oldest", AccountID: s.File.Account, ErrorCode: "KMSInvalidStateException"}
	stream := testutil.Must(operator.TailEvents.Open(ctx, &admin.Flags{}, query))(t)
	defer func() { _ = stream.Close() }()
	line, err := bufio.NewReader(stream).ReadString('\n')
	if !strings.Contains(line, *key+" is pending deletion.") || !strings.Contains(line, `"recipientAccountId":"`+s.File.Account) {
		t.Errorf("the owner's stream begins with %s, %v; want the refused call", line, err)
	}
}
