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

// KMS calls an operation of KMS's JSON protocol. out receives the answer; nil ignores it.
func (c *Client) KMS(ctx context.Context, operation string, in, out any) error {
	body, err := json.Marshal(in)
	if err != nil {
		return err
	}
	r, err := http.NewRequestWithContext(ctx, http.MethodPost, strings.TrimSuffix(c.endpoint, "/")+"/", bytes.NewReader(body))
	if err != nil {
		return err
	}
	r.Header.Set("Content-Type", "application/x-amz-json-1.1")
	r.Header.Set("X-Amz-Target", "TrentService."+operation)
	signer, err := sigv4.NewSigner(c.Credentials, c.Region, "kms")
	if err != nil {
		return err
	}
	if err := signer.Sign(r, sha256.Sum256(body), time.Now()); err != nil {
		return err
	}
	resp, err := c.Do(r)
	if err != nil {
		return err
	}
	defer func() { _ = resp.Body.Close() }()
	answer, err := io.ReadAll(io.LimitReader(resp.Body, maxAnswer))
	defer clear(answer)
	switch {
	case err != nil:
		return err
	case resp.StatusCode != http.StatusOK:
		var e struct {
			Code    string `json:"__type"`
			Message string `json:"message"`
		}
		if json.Unmarshal(answer, &e) != nil || e.Code == "" {
			return fmt.Errorf("HTTP %s: %.200s", resp.Status, answer)
		}
		return &apiError{e.Code, e.Message, resp.StatusCode}
	case out == nil:
		return nil
	}
	return json.Unmarshal(answer, out)
}
