package cluster_test

import (
	"context"
	"crypto/sha256"
	"crypto/tls"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/trentkms/trent/api/sigv4"
	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/internal/client/kmipenrol"
	"github.com/trentkms/trent/internal/protocol/kmip/ttlv"
	"github.com/trentkms/trent/internal/testing/memorytest"
	"github.com/trentkms/trent/internal/testing/testutil"
)

// These kinds of flood are small on the wire and large in a node's memory.

// denseNoises are bodies and headers of a client without credentials.
func denseNoises(n *neighbours) []noise {
	forger := n.caller(anonymousAddress, sigv4.Credentials{AccessKeyID: "AKIAMADEUPMADEUPMADE", SecretAccessKey: make([]byte, 40)})
	emptyMaps := "\xa1\x61x\x99\x01\xf4" + strings.Repeat("\x99\x03\xe8"+strings.Repeat("\xa0", 1000), 500)
	digest := sha256.Sum256([]byte(emptyMaps))
	signer := testutil.Must(sigv4.NewSigner(forger.credentials, n.name, "monitoring"))(n.t)
	queries := `{"MetricDataQueries":[` + strings.Repeat("{},", 4095) + `{}]}`
	header := []byte("POST / HTTP/1.1\r\n")
	for i := 0; len(header) < 60<<10; i++ {
		header = append(strconv.AppendInt(header, int64(i), 36), ":\n"...)
	}
	return []noise{
		{"anonymous: empty maps in CBOR", 100, func(ctx context.Context, p *process, _ int) string {
			url := "http://" + p.api + "/service/GraniteServiceVersion20100801/operation/GetMetricData"
			r, err := http.NewRequestWithContext(ctx, http.MethodPost, url, strings.NewReader(emptyMaps))
			if err != nil || signer.Sign(r, digest, time.Now()) != nil {
				return "unsent"
			}
			return forger.do(r).outcome
		}},
		{"anonymous: empty structures", 100, forger.always(awsRequest{"monitoring", "GraniteServiceVersion20100801.GetMetricData", queries})},
		{"anonymous: short header lines", 1000, func(ctx context.Context, p *process, _ int) string {
			return forger.stall(ctx, p.api, header)
		}},
	}
}

// scaled is how many things the flood stores. The short form must begin at once.
func (n *neighbours) scaled(things int) int { return things / n.Shrink / n.Shrink }

// largeKMIPNoises fill the keyring of c until a Locate answers 4 MiB.
func largeKMIPNoises(n *neighbours, c, stranger *kmipClient) []noise {
	const clients = 32
	root := n.caller(loudAddress, n.Loud)
	var all sync.WaitGroup
	for client := range clients {
		all.Go(func() {
			for i := client; i < n.scaled(8000); i += clients {
				q := kmsRequest("CreateSecret", `{"KeyId":%q,"SecretId":"%0*d","NumberOfBytes":32}`, kmipenrol.Alias("appliance"), fsm.MaxSecretID, i)
				if a := root.send(n.t.Context(), n.nodes[0], q); a.outcome != "OK" {
					n.t.Errorf("CreateSecret = %s %s, want success", a.outcome, a.body)
					return
				}
			}
		})
	}
	all.Wait()
	named := &tls.Dialer{NetDialer: stranger.dialer.NetDialer, Config: stranger.dialer.Config.Clone()}
	named.Config.Certificates = []tls.Certificate{memorytest.Certificate(n.t, "a", 60_000)}
	// sends keeps a connection for a while, and reads nothing.
	sends := func(dialer *tls.Dialer, message []byte, stay time.Duration) func(context.Context, *process, int) string {
		return func(ctx context.Context, p *process, _ int) string {
			ctx, leave := context.WithTimeout(ctx, stay)
			defer leave()
			defer func() { <-ctx.Done() }()
			conn, err := dialer.DialContext(ctx, "tcp", n.address(p, "kmip"))
			if err != nil {
				return "unconnected"
			}
			context.AfterFunc(ctx, func() { _ = conn.Close() })
			if _, err := conn.Write(message); err != nil {
				return "cut off"
			}
			return "sent"
		}
	}
	pairs := kmipMessage(64, kmipCreateKeyPair, ttlv.Struct(kmipCommonTemplate, kmipKey(4, 2048)...))
	return []noise{
		{"KMIP: large searches", 400, c.always(kmipMessage(1, kmipLocate))},
		{"KMIP: RSA key pairs, abandoned", 16, sends(c.dialer, pairs, time.Second)},
		{"anonymous: huge certificates", 400, sends(named, nil, 15*time.Second)},
	}
}

// largeVaultNoises give a secret all the versions that it may have.
func largeVaultNoises(n *neighbours, c *vaultClient) []noise {
	for i := range n.scaled(fsm.MaxSecretVersions) {
		c.must("db/data/old", fmt.Sprintf(`{"data":{"n":%d}}`, i))
	}
	return []noise{{"Vault: metadata of many versions", 400, c.always("db/metadata/old", "")}}
}
