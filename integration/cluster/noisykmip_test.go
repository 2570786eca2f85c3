package cluster_test

import (
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"path/filepath"
	"slices"
	"strings"

	"github.com/trentkms/trent/api/sigv4"
	"github.com/trentkms/trent/internal/client/kmipenrol"
	"github.com/trentkms/trent/internal/protocol/kmip/ttlv"
	"github.com/trentkms/trent/internal/testing/testutil"
)

var kmipProtocol = protocol{serves: "kmip", calls: kmipCalls, noises: kmipNoises}

func kmipCalls(n *neighbours) []call {
	c := n.kmipClient(quietAddress, &n.Quiet)
	get := kmipMessage(1, kmipGet, c.create())
	return []call{{"KMIP: Get", func(ctx context.Context, p *process) (string, error) {
		_, err := c.send(ctx, p, get)
		return "kmip.trent.amazonaws.com", err
	}}}
}

func kmipNoises(n *neighbours) []noise {
	c, stranger := n.kmipClient(loudAddress, &n.Loud), n.kmipClient(anonymousAddress, nil)
	id := c.create()
	pair := ttlv.Struct(kmipCommonTemplate, kmipKey(4, 2048)...)
	handshakes := *c
	handshakes.idle = nil
	idle := n.caller(anonymousAddress, sigv4.Credentials{})
	return append(largeKMIPNoises(n, c, stranger), []noise{
		{"KMIP: batches", 32, c.always(kmipMessage(64, kmipGet, id))},
		{"KMIP: new keys", 8, c.always(kmipMessage(1, kmipCreate, kmipAES...))},
		{"KMIP: RSA key pairs", 8, c.always(kmipMessage(1, kmipCreateKeyPair, pair))},
		{"KMIP: handshakes", 32, handshakes.always(kmipMessage(1, kmipGet, id))},
		{"anonymous: KMIP handshakes", 100, stranger.always(kmipMessage(1, kmipGet, id))},
		{"anonymous: idle KMIP connections", 1000, func(ctx context.Context, p *process, _ int) string {
			return idle.stall(ctx, n.address(p, "kmip"), nil)
		}},
	}...)
}

// Operations and tags, from section 9.1.3 of KMIP 1.4.
const (
	kmipCreate, kmipCreateKeyPair, kmipLocate, kmipGet = 1, 2, 8, 10

	kmipAttribute, kmipAttributeName, kmipAttributeValue = 0x420008, 0x42000A, 0x42000B
	kmipBatchCount, kmipBatchItem, kmipOperation         = 0x42000D, 0x42000F, 0x42005C
	kmipVersion, kmipMajor, kmipMinor                    = 0x420069, 0x42006A, 0x42006B
	kmipHeader, kmipRequest, kmipRequestPayload          = 0x420077, 0x420078, 0x420079
	kmipResponse, kmipResponsePayload, kmipReason        = 0x42007B, 0x42007C, 0x42007E
	kmipObjectType, kmipID                               = 0x420057, 0x420094
	kmipTemplate, kmipCommonTemplate                     = 0x420091, 0x42001F
)

var kmipAES = []ttlv.Item{ttlv.Number(kmipObjectType, ttlv.Enumeration, 2), ttlv.Struct(kmipTemplate, kmipKey(3, 256)...)}

// kmipKey is the attributes of a new key.
func kmipKey(algorithm, bits int64) []ttlv.Item {
	attribute := func(name string, of ttlv.Type, value int64) ttlv.Item {
		return ttlv.Struct(kmipAttribute, ttlv.String(kmipAttributeName, name), ttlv.Number(kmipAttributeValue, of, value))
	}
	return []ttlv.Item{attribute("Cryptographic Algorithm", ttlv.Enumeration, algorithm), attribute("Cryptographic Length", ttlv.Integer, bits)}
}

// kmipMessage is a batch of equal items.
func kmipMessage(items int, operation int64, payload ...ttlv.Item) []byte {
	version := ttlv.Struct(kmipVersion, ttlv.Number(kmipMajor, ttlv.Integer, 1), ttlv.Number(kmipMinor, ttlv.Integer, 4))
	item := ttlv.Struct(kmipBatchItem, ttlv.Number(kmipOperation, ttlv.Enumeration, operation), ttlv.Struct(kmipRequestPayload, payload...))
	var w ttlv.Writer
	w.Struct(kmipRequest, func() {
		w.Add(ttlv.Struct(kmipHeader, version, ttlv.Number(kmipBatchCount, ttlv.Integer, int64(items))))
		w.Add(slices.Repeat([]ttlv.Item{item}, items)...)
	})
	return w.B
}

type kmipClient struct {
	n      *neighbours
	dialer *tls.Dialer
	idle   map[*process]chan net.Conn // nil if connections are not kept
}

// kmipClient makes a certificate, and enrols it in an account unless root is nil.
func (n *neighbours) kmipClient(address string, root *sigv4.Credentials) *kmipClient {
	dir := filepath.Join(n.dir, address)
	identity := testutil.Must(kmipenrol.MakeIdentity(dir, "appliance", 2))(n.t)
	pair := testutil.Must(tls.LoadX509KeyPair(filepath.Join(dir, kmipenrol.CertificateFile), filepath.Join(dir, kmipenrol.KeyFile)))(n.t)
	c := &kmipClient{n: n, dialer: &tls.Dialer{
		NetDialer: &net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(address)}},
		Config:    &tls.Config{Certificates: []tls.Certificate{pair}, InsecureSkipVerify: true}, //nolint:gosec // the test's own nodes
	}}
	if root != nil {
		user := testutil.Must(kmipenrol.Enrol(n.t.Context(), n.admin(*root), "appliance", ""))(n.t)
		testutil.Must(user.Pin(n.t.Context(), identity))(n.t)
		c.idle = map[*process]chan net.Conn{}
		for _, p := range n.nodes {
			c.idle[p] = make(chan net.Conn, 64)
		}
	}
	return c
}

// send returns the payload of the first item of the response, or why that has failed.
func (c *kmipClient) send(ctx context.Context, p *process, message []byte) (payload ttlv.Item, err error) {
	var conn net.Conn
	select {
	case conn = <-c.idle[p]:
	default:
		if conn, err = c.dialer.DialContext(ctx, "tcp", c.n.address(p, "kmip")); err != nil {
			return payload, fmt.Errorf("unconnected: %w", err)
		}
	}
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
	var response ttlv.Writer
	if _, err = conn.Write(message); err == nil {
		err = response.Read(conn, kmipResponse, 4<<20)
	}
	if err != nil {
		_ = conn.Close()
		return payload, fmt.Errorf("unanswered: %w", err)
	}
	select {
	case c.idle[p] <- conn:
	default:
		_ = conn.Close()
	}
	root, err := ttlv.Parse(response.B)
	item := root.Get(kmipBatchItem)
	if reason := item.Get(kmipReason); reason.Present() {
		err = fmt.Errorf("reason %d", reason.Int())
	}
	return item.Get(kmipResponsePayload), err
}

// create returns the identifier of a new key.
func (c *kmipClient) create() ttlv.Item {
	return testutil.Must(c.send(c.n.t.Context(), c.n.nodes[0], kmipMessage(1, kmipCreate, kmipAES...)))(c.n.t).Get(kmipID)
}

func (c *kmipClient) always(message []byte) func(context.Context, *process, int) string {
	return func(ctx context.Context, p *process, _ int) string {
		if _, err := c.send(ctx, p, message); err != nil {
			outcome, _, _ := strings.Cut(err.Error(), ":")
			return outcome
		}
		return "OK"
	}
}
