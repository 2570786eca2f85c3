package api_test

import (
	"context"
	"errors"
	"net/http"
	"strings"
	"sync"
	"testing"

	"github.com/trentkms/trent/api"
	"github.com/trentkms/trent/region"
)

// TestForwardedRequestHasNoEndpoint: another region's private endpoint satisfies no condition here,
// even if its ids and addresses are those of an endpoint of this region.
func TestForwardedRequestHasNoEndpoint(t *testing.T) {
	t.Parallel()
	near, far := newGrantLabIn(t, "eu-west-1"), newGrantLabIn(t, "us-east-1")
	here := newServer(t, api.Config{Service: near.service, Audit: near, PassOn: true})
	there := newServer(t, api.Config{Service: far.service, Audit: far, PassOn: true})
	near.line().far = there.ServePassed
	near.federate("us-east-1")
	private := &api.Endpoint{VpceID: "vpce-0123456789abcdef0", VpcID: "vpc-01234567"}
	for _, c := range []struct {
		key, value        string
		direct, viaPublic int
	}{
		{"SourceVpce", private.VpceID, 200, 400}, {"SourceVpc", private.VpcID, 200, 400},
		{"VpcSourceIp", "192.0.2.1", 200, 400}, {"SourceIp", "192.0.2.1", 400, 200},
	} {
		who := far.newUser(owner, c.key, statement("Allow", "kms:ListKeys", "*", `"Condition":{"StringEquals":{"aws:`+c.key+`":"`+c.value+`"}}`))
		for way, try := range map[string]struct {
			h    http.Handler
			want int
		}{
			"this region's endpoint":             {there.HandlerVia(private), c.direct},
			"the other region's endpoint":        {here.HandlerVia(private), 400},
			"the other region's public listener": {here.Handler(), c.viaPublic},
		} {
			if w := far.callKMS(try.h, who, "ListKeys", "{}"); w.Code != try.want {
				t.Errorf("ListKeys under aws:%s over %s = %d %s, want %d", c.key, way, w.Code, w.Body, try.want)
			}
		}
	}
}

// silentRegions take requests and answer none until the test ends.
type silentRegions struct {
	region.OtherRegions
	arrived, end chan struct{}
}

func (*silentRegions) Changed() {}

func (s *silentRegions) PassOn(context.Context, string, []byte) ([]byte, error) {
	s.arrived <- struct{}{}
	<-s.end
	return nil, errors.New("no answer")
}

// TestForwardingSlotsAreShared: neither an account, nor a client that only names its access key, nor
// a silent region takes the slots that others need.
func TestForwardingSlotsAreShared(t *testing.T) {
	t.Parallel()
	l, others := newGrantLabIn(t, "eu-west-1"), &silentRegions{arrived: make(chan struct{}), end: make(chan struct{})}
	l.service.Federate(others)
	l.federate("us-east-1")
	l.federate("ap-south-1")
	h := newServer(t, api.Config{Service: l.service, Audit: l, PassOn: true}).Handler()
	var waiting sync.WaitGroup
	defer waiting.Wait()
	defer close(others.end)
	// fill sends up to most requests, until one is refused, and returns how many wait.
	fill := func(who *login, to string, most int) (n int) {
		for ; n < most; n++ {
			refused := make(chan string, 1)
			waiting.Go(func() {
				w := l.handleIn(to, h, who, "kms", "POST /", "{}", "Content-Type", "application/x-amz-json-1.1", "X-Amz-Target", "TrentService.ListKeys")
				refused <- w.Header().Get("X-Amzn-Errortype")
			})
			select {
			case <-others.arrived:
			case code := <-refused:
				if !strings.HasPrefix(code, "ServiceUnavailable") {
					t.Errorf("a request without a slot = %s, want ServiceUnavailable", code)
				}
				return n
			}
		}
		return n
	}
	noisy, quiet := l.root(owner), l.root(partner)
	if n := fill(noisy, "us-east-1", 1000); n < 32 || n >= 64 {
		t.Errorf("an account alone has %d requests forwarded, want most of a link's 64 and not all", n)
	}
	fill(&login{id: quiet.id, secret: "not the secret"}, "us-east-1", 1000)
	if n := fill(quiet, "us-east-1", 1); n != 1 {
		t.Error("a second account has no slot")
	}
	if n := fill(noisy, "ap-south-1", 1); n != 1 {
		t.Error("a second region has no slot")
	}
}
