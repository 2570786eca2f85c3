package transitcopy

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"

	"github.com/trentkms/trent/internal/protocol/vault"
)

// Vault is the server to copy from, Vault or OpenBao.
type Vault struct {
	HTTP                      *http.Client
	Address, Token, Namespace string
}

const maxAnswer = 64 << 20

// vaultError is an answer of Vault that is no success.
type vaultError struct {
	path   string
	status int
	errors []string
}

func (e *vaultError) Error() string {
	return fmt.Sprintf("Vault answers %q with %d %.200q", e.path, e.status, e.errors)
}

// passing reports whether Vault as a whole is not serving. It answers some refusals with 500.
func (e *vaultError) passing() bool {
	return e.status == http.StatusTooManyRequests || e.status > http.StatusInternalServerError
}

// call sends in, unless it is nil, and reads the data of the answer into out, unless that is nil.
func (v *Vault) call(ctx context.Context, method, path string, in members, out any) error {
	path, query, _ := strings.Cut(path, "?")
	var body io.Reader
	if in != nil {
		text, err := json.Marshal(in)
		if err != nil {
			return err
		}
		body = bytes.NewReader(text)
	}
	at := strings.TrimSuffix(v.Address, "/") + (&url.URL{Path: vault.Prefix + path, RawQuery: query}).String()
	r, err := http.NewRequestWithContext(ctx, method, at, body)
	if err != nil {
		return err
	}
	r.Header.Set("X-Vault-Token", v.Token)
	if v.Namespace != "" {
		r.Header.Set("X-Vault-Namespace", v.Namespace)
	}
	resp, err := v.HTTP.Do(r)
	if err != nil {
		return err
	}
	defer func() { _ = resp.Body.Close() }()
	text, err := io.ReadAll(io.LimitReader(resp.Body, maxAnswer))
	if err != nil {
		return err
	}
	answer := struct {
		Data   any
		Errors []string
	}{Data: out}
	switch unreadable := json.Unmarshal(text, &answer) != nil; {
	case resp.StatusCode != http.StatusOK && resp.StatusCode != http.StatusNoContent:
		return &vaultError{path, resp.StatusCode, answer.Errors}
	case unreadable && out != nil:
		return fmt.Errorf("reading %q: the answer is not one of Vault", path)
	}
	return nil
}

// IsTransit reports whether a mount is one of the transit engine.
func (v *Vault) IsTransit(ctx context.Context, mount string) (bool, error) {
	var found struct{ Type string }
	err := v.call(ctx, http.MethodGet, "sys/internal/ui/mounts/"+mount, nil, &found)
	return found.Type == "transit", err
}
