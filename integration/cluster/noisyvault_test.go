package cluster_test

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"

	"github.com/trentkms/trent/api/sigv4"
	"github.com/trentkms/trent/internal/client/vaultenrol"
	"github.com/trentkms/trent/internal/testing/testutil"
)

var vaultProtocol = protocol{serves: "vault", settings: "plain_http = true", calls: vaultCalls, noises: vaultNoises}

func vaultCalls(n *neighbours) []call {
	c := n.vaultClient(quietAddress, n.Quiet)
	c.must("db/data/key", `{"data":{"data":"secret"}}`)
	return []call{{"Vault: read", func(ctx context.Context, p *process) (string, error) {
		a := c.send(ctx, p, "db/data/key", "")
		if a.outcome != "OK" {
			return "", errors.New(a.outcome + ": " + a.body)
		}
		return a.member("request_id"), nil
	}}}
}

func vaultNoises(n *neighbours) []noise {
	c := n.vaultClient(loudAddress, n.Loud)
	forger := &vaultClient{n, n.caller(anonymousAddress, sigv4.Credentials{}), "hvs.unknown"}
	secret := `{"data":{"data":"` + strings.Repeat("s", 60<<10) + `"}}`
	c.must("db/data/key", secret)
	c.must("transit/keys/key", `{}`)
	unread := []byte(strings.Repeat("GET /v1/db/data/key HTTP/1.1\r\nHost: node\r\nX-Vault-Token: "+c.token+"\r\n\r\n", 8))
	return append(largeVaultNoises(n, c), []noise{
		{"Vault: batches", 8, c.always("transit/encrypt/key", `{"batch_input":[`+strings.Repeat(`{"plaintext":"eA=="},`, 999)+`{"plaintext":""}]}`)},
		{"Vault: large plaintexts", 4, c.always("transit/encrypt/key", `{"plaintext":"`+strings.Repeat("eHh4", 1000<<10)+`"}`)},
		{"Vault: large secrets", 32, c.always("db/data/key", "")},
		{"Vault: new versions", 4, c.always("db/data/other", secret)},
		{"Vault: unread responses", 100, func(ctx context.Context, p *process, _ int) string {
			return c.http.stall(ctx, n.address(p, "vault"), unread)
		}},
		{"anonymous: Vault tokens", 100, forger.always("db/data/key", "")},
	}...)
}

type vaultClient struct {
	n     *neighbours
	http  *awsCaller
	token string
}

// vaultClient enrols a client of an account.
func (n *neighbours) vaultClient(address string, root sigv4.Credentials) *vaultClient {
	user := &vaultenrol.Client{User: "vault", Mounts: []string{"db"}, Keys: []string{"key"}, Write: true}
	return &vaultClient{n, n.caller(address, sigv4.Credentials{}), testutil.Must(user.Enrol(n.t.Context(), n.admin(root)))(n.t).Secret}
}

// send writes a body to a path, or without one reads it.
func (c *vaultClient) send(ctx context.Context, p *process, path, body string) awsAnswer {
	method := http.MethodPost
	if body == "" {
		method = http.MethodGet
	}
	r, err := http.NewRequestWithContext(ctx, method, fmt.Sprintf("http://%s/v1/%s", c.n.address(p, "vault"), path), strings.NewReader(body))
	if err != nil {
		return awsAnswer{outcome: "unsent", body: err.Error()}
	}
	r.Header.Set("X-Vault-Token", c.token)
	return c.http.do(r)
}

func (c *vaultClient) must(path, body string) {
	if a := c.send(c.n.t.Context(), c.n.nodes[0], path, body); a.outcome != "OK" && a.outcome != "204" {
		c.n.t.Fatalf("writing %s = %s %s, want success", path, a.outcome, a.body)
	}
}

func (c *vaultClient) always(path, body string) func(context.Context, *process, int) string {
	return func(ctx context.Context, p *process, _ int) string { return c.send(ctx, p, path, body).outcome }
}
