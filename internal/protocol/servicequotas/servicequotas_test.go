package servicequotas_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/trentkms/trent/api"
	"github.com/trentkms/trent/internal/cli/clitest"
	"github.com/trentkms/trent/internal/testing/testutil"
)

func TestAPI(t *testing.T) {
	s := clitest.Serve(t)
	const target = "ServiceQuotasV20190624."
	rate := testutil.Must(api.RequestRate("CreateKey request rate", 0.5))(t)
	if err := s.Node.Service().SetRequestRate(t.Context(), s.File.Account, rate.Name, rate); err != nil {
		t.Fatal(err)
	}
	if err := s.Node.Service().SetAccountQuota(t.Context(), s.File.Account, "KMS keys", new(7)); err != nil {
		t.Fatal(err)
	}
	id, secret := s.User("reader", "servicequotas:Get*")
	for _, c := range []struct{ operation, service, code, want string }{
		{"GetServiceQuota", "kms", "L-C2F1777E", "{KMS keys 7} <nil>"},
		{"GetAWSDefaultServiceQuota", "kms", "L-C2F1777E", "{KMS keys 100000} <nil>"},
		{"GetServiceQuota", "kms", "L-32B67F4A", "{CreateKey request rate 0.5} <nil>"},
		{"GetServiceQuota", "kms", "L-00000000", "NoSuchResourceException"},
		{"GetServiceQuota", "ec2", "L-C2F1777E", "NoSuchResourceException"},
		{"ListServiceQuotas", "kms", "L-C2F1777E", "AccessDeniedException"},
	} {
		var out struct {
			Quota struct {
				QuotaName string
				Value     float64
			}
		}
		err := s.JSON(id, secret, "servicequotas", target+c.operation, fmt.Sprintf(`{"ServiceCode":%q,"QuotaCode":%q}`, c.service, c.code), &out)
		if got := fmt.Sprint(out.Quota, err); !strings.Contains(got, c.want) {
			t.Errorf("%s of %s %s = %s, want %s", c.operation, c.service, c.code, got, c.want)
		}
	}
	list := func(size int) (codes []string) {
		for token := ""; ; {
			var page struct {
				NextToken string
				Quotas    []struct{ QuotaCode string }
			}
			body := fmt.Sprintf(`{"ServiceCode":"kms","MaxResults":%d,"NextToken":%q}`, size, token)
			if err := s.JSON(s.ID, s.Secret, "servicequotas", target+"ListServiceQuotas", body, &page); err != nil {
				t.Fatal(err)
			}
			for _, q := range page.Quotas {
				codes = append(codes, q.QuotaCode)
			}
			if token = page.NextToken; token == "" {
				return codes
			}
		}
	}
	if whole, paged := list(100), list(4); len(whole) < 7 || fmt.Sprint(whole) != fmt.Sprint(paged) {
		t.Errorf("ListServiceQuotas = %v at once and %v in pages, want the same 7 or more", whole, paged)
	}
}
