package main

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"

	"github.com/trentkms/trent/api/sigv4"
	"github.com/trentkms/trent/hsm/xks"
)

// awsRate is the maximum number of requests a second that AWS KMS sends to an external key store.
const awsRate = 1800

// served measures Encrypt of the External Key Store Proxy API on a node that serves an external key store: first its processor time compared with an
// ordinary Encrypt on the same node, then the latency at the rate at which AWS sends requests.
func (b *bench) served(ctx context.Context) error {
	data, err := b.fresh("served")
	if err != nil {
		return err
	}
	trent, err := b.startTrent(ctx, data, nil, "--xks")
	if err != nil {
		return err
	}
	defer func() { _ = trent.stop() }()
	proxy, q, err := servedRequest(trent, filepath.Join(data, "xks.json"))
	if err != nil {
		return err
	}
	ordinary, err := b.hotRequest(ctx, trent, "Encrypt")
	if err != nil {
		return err
	}
	const conns = 8
	d := &duel{operation: "Encrypt", n: conns}
	defer d.close()
	for _, s := range []*side{{server: proxy, traffic: q}, {server: trent, traffic: ordinary}} {
		if s.load, err = newLoad(ctx, s.server.endpoint, conns); err != nil {
			return err
		}
		d.sides = append(d.sides, s)
	}
	if err := d.fight(ctx, b); err != nil {
		return err
	}
	cost := &table{title: "Encrypt for an external key store, server processor time of a request, median (range) of the rounds", head: []string{"connections", "served µs", "ordinary µs", "ratio"}}
	cost.add(fmt.Sprint(conns), d.sides[0].cpu.String(), d.sides[1].cpu.String(), ratios(d.sides[0].cpu, d.sides[1].cpu).String())
	b.report.print(cost)

	l, err := newLoad(ctx, proxy.endpoint, 64)
	if err != nil {
		return err
	}
	defer l.close()
	r, err := l.paced(ctx, q, awsRate, b.duration/2)
	if err != nil {
		return err
	}
	speed := &table{title: fmt.Sprintf("Latency of %d requests a second, from when each was due", awsRate), head: []string{"requests", "p50 µs", "p99 µs", "p99.9 µs"}}
	speed.note("Load generator and server share the processors.")
	at := func(p float64) string { return number(microseconds(percentile(r.sorted, p))) }
	speed.add(fmt.Sprint(r.requests), at(0.5), at(0.99), at(0.999))
	b.report.print(speed)
	return nil
}

// servedRequest returns the server as AWS KMS sees it, according to the file that AWS's console accepts, and a request as AWS sends it.
func servedRequest(trent *server, file string) (*server, *request, error) {
	text, err := os.ReadFile(file)
	if err != nil {
		return nil, nil, err
	}
	var c struct {
		XksProxyUriPath                  string
		XksProxyAuthenticationCredential struct{ AccessKeyId, RawSecretAccessKey string }
	}
	if err := json.Unmarshal(text, &c); err != nil {
		return nil, nil, err
	}
	signer, err := sigv4.NewSigner(sigv4.Credentials{
		AccessKeyID: c.XksProxyAuthenticationCredential.AccessKeyId, SecretAccessKey: []byte(c.XksProxyAuthenticationCredential.RawSecretAccessKey),
	}, regionName, xks.Service)
	if err != nil {
		return nil, nil, err
	}
	body, err := json.Marshal(&xks.EncryptRequest{
		RequestMetadata: &xks.RequestMetadata{
			AWSPrincipalARN: "arn:aws:iam::111122223333:user/bench", KMSKeyARN: "arn:aws:kms:us-east-1:111122223333:key/00000000-0000-4000-8000-000000000000",
			KMSOperation: "Encrypt", KMSRequestID: "4112f4d6-db54-4af4-ae30-c55a22a8dfae",
		},
		AAD: make([]byte, 90), Plaintext: make([]byte, 134), Algorithm: xks.AESGCM, IntegrityBy: xks.SHA256,
	})
	if err != nil {
		return nil, nil, err
	}
	e := *trent.endpoint
	e.signer, e.path = signer, c.XksProxyUriPath+"/keys/foo/encrypt"
	return &server{trent.process, &e, "served"}, newRequest("Encrypt", body), nil
}
