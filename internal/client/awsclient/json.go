package awsclient

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"
	"time"

	"github.com/trentkms/trent/api/sigv4"
)

// JSON calls an operation of the JSON 1.1 protocol and returns the body of its answer. service is the
// one in the signature's scope. A call that is throttled is repeated for a few seconds.
func (c *Client) JSON(ctx context.Context, service, target string, body []byte) ([]byte, error) {
	for pause := 100 * time.Millisecond; ; pause *= 2 {
		answer, err := c.postJSON(ctx, service, target, body)
		if !IsCode(err, "ThrottlingException") || pause > 4*time.Second {
			return answer, c.explain(service, err)
		}
		select {
		case <-ctx.Done():
			return nil, ctx.Err()
		case <-time.After(pause):
		}
	}
}

func (c *Client) postJSON(ctx context.Context, service, target string, body []byte) ([]byte, error) {
	r, err := http.NewRequestWithContext(ctx, http.MethodPost, strings.TrimSuffix(c.endpoint, "/")+"/", bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	r.Header.Set("Content-Type", "application/x-amz-json-1.1")
	r.Header.Set("X-Amz-Target", target)
	signer, err := sigv4.NewSigner(c.Credentials, c.Region, service)
	if err != nil {
		return nil, err
	}
	if err := signer.Sign(r, sha256.Sum256(body), time.Now()); err != nil {
		return nil, err
	}
	resp, err := c.Do(r)
	if err != nil {
		return nil, err
	}
	defer func() { _ = resp.Body.Close() }()
	answer, err := io.ReadAll(io.LimitReader(resp.Body, maxAnswer))
	if err != nil || resp.StatusCode == http.StatusOK {
		return answer, err
	}
	var e struct {
		Type    string `json:"__type"`
		Message string
	}
	if json.Unmarshal(answer, &e) != nil || e.Type == "" {
		return nil, fmt.Errorf("HTTP %s: %.200s", resp.Status, answer)
	}
	return nil, &apiError{e.Type[strings.LastIndexByte(e.Type, '#')+1:], e.Message, resp.StatusCode}
}
