package admin

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"io"
	"net/http"
	"os"
	"strings"
	"time"

	"github.com/trentkms/trent/api/sigv4"
	"github.com/trentkms/trent/internal/client/awsclient"
	"github.com/trentkms/trent/internal/service/operator"
)

// EndpointEnv names the variable with the address of the operator API.
const EndpointEnv = "AWS_ENDPOINT_URL_TRENT"

// Remote returns the address of the operator API, "" for the socket of the node on this machine.
func (f *Flags) Remote() string {
	if f.Socket != "" || f.Local {
		return ""
	}
	return strings.TrimSuffix(cmp.Or(f.Endpoint, os.Getenv(EndpointEnv)), "/")
}

// openRemote sends a request to the operator API, signed with the environment's credentials, and returns the answer if it succeeded.
func openRemote(ctx context.Context, endpoint, method, path string, body []byte) (io.ReadCloser, error) {
	c, err := awsclient.New(endpoint)
	if err != nil {
		return nil, err
	}
	r, err := http.NewRequestWithContext(ctx, method, endpoint+operator.PathPrefix+path, bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	signer, err := sigv4.NewSigner(c.Credentials, c.Region, "trent")
	if err != nil {
		return nil, err
	}
	if err := signer.Sign(r, sha256.Sum256(body), time.Now()); err != nil {
		return nil, err
	}
	c.HTTP.Timeout = 0 // the context is the limit, since some answers take long
	resp, err := c.Do(r)
	if err != nil {
		return nil, err
	}
	return adminAnswer(resp)
}
