package kmip

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/internal/protocol/kmip/ttlv"
	"github.com/trentkms/trent/internal/request/pipeline"
	"github.com/trentkms/trent/region"
	"github.com/trentkms/trent/region/fault"
)

// Limits of messages. Sizes are in bytes.
const (
	newestMinor = 4
	maxRequest  = 128 << 10
	maxBatch    = 64
	// maxCorrelation is how much of a Client Correlation Value is recorded.
	maxCorrelation = 256
	// The answers of a batch wait in the connection's memory; a single one counts for its account.
	maxResponse, maxBatchResponse = 4 << 20, 128 << 10
	// responseFrame is what a response takes beside its items, itemFrame an item beside its payload and id.
	responseFrame, itemFrame = 88, 48
	// awaitState is for how long an item is tried again while the state cannot be read: some clients
	// take a failed Locate for an empty list.
	awaitState = 10 * time.Second
)

// Values of Batch Error Continuation Option. The default is to stop.
const (
	batchContinue = 1
	batchUndo     = 3
)

// message is a request message. It is the pipeline.Protocol of each of its items in turn.
type message struct {
	*conn
	minor int64
	items []ttlv.Item
	goOn  bool // after an item that failed
	room  int  // for the items that are not answered yet
	// correlation is the Client Correlation Value, for the audit log.
	correlation string
	// placeholder is the identifier that items without one mean.
	placeholder string
	wanted      context.Context // ends when the client has gone
	unwatch     func()          // ends the watch for that

	answered ttlv.Writer // the items before the current one
	at       int         // the current one
	invalid  error       // why there are no items
	reason   reason      // why the current one failed, 0 if it did not
	until    time.Time   // when the waiting for the state ends
	again    bool        // the current one is to be tried again
	ended    bool        // the response is complete
}

// open reads the header and finds the items.
func (m *message) open(b []byte) error {
	root, err := ttlv.Parse(b)
	if err != nil {
		return err
	}
	header := root.Get(tagRequestHeader)
	version := header.Get(tagProtocolVersion)
	major, minor := version.Get(tagMajor).Int(), version.Get(tagMinor).Int()
	if major != 1 || minor < 0 || minor > newestMinor {
		return fail(invalidMessage, "This server speaks KMIP 1.0 to 1.%d, not %d.%d.", newestMinor, major, minor)
	}
	m.minor = minor
	if err := checkTypes(root); err != nil {
		return err
	}
	correlation := header.Get(tagClientCorrelationValue).Value
	m.correlation = strings.ToValidUTF8(string(correlation[:min(len(correlation), maxCorrelation)]), "")
	var items []ttlv.Item
	for it := range root.All(tagBatchItem) {
		if items = append(items, it); len(items) > maxBatch || len(it.Get(tagUniqueBatchItemID).Value) > 256 {
			return fail(invalidMessage, "A batch has at most %d items, with IDs of at most 256 bytes.", maxBatch)
		}
	}
	option := header.Get(tagBatchContinuation).Int()
	switch {
	case len(items) == 0 || header.Get(tagBatchCount).Int() != int64(len(items)):
		return fail(invalidMessage, "The message has %d items, and Batch Count says %d.", len(items), header.Get(tagBatchCount).Int())
	case len(items) == 1:
		m.room = maxResponse
	case option == batchUndo:
		return fail(featureNotSupported, "A batch cannot be undone.")
	}
	if most := header.Get(tagMaximumResponseSize).Int(); most > 0 {
		m.room = min(m.room, int(most))
	}
	m.items, m.goOn, m.room = items, option == batchContinue, m.room-responseFrame
	return nil
}

// serve takes the items through the pipeline, or else the error that the message has.
func (m *message) serve(invalid error) {
	if _, worded := errors.AsType[*failure](invalid); invalid != nil && !worded {
		invalid = fail(invalidMessage, "The request cannot be read: %v.", invalid)
	}
	if invalid != nil {
		m.warn("message", "KMIP: a message is invalid", "client", m.client.Addr, "error", invalid)
		m.invalid, m.items = invalid, []ttlv.Item{{}}
	}
	m.until = time.Now().Add(awaitState)
	m.client.UserAgent = fmt.Sprintf("KMIP/1.%d", m.minor)
	for !m.ended {
		m.reason, m.again = 0, false
		m.cfg.Pipeline.Serve(m.wanted, m.client, m)
		if !m.ended && m.reason != 0 && m.wanted.Err() != nil {
			m.broken = true
			return
		}
		if m.again {
			time.Sleep(100 * time.Millisecond)
		}
	}
}

// Read implements pipeline.Protocol. The connection has read the message, which outlives its items.
func (m *message) Read(r *pipeline.Request) error {
	if m.invalid != nil {
		return m.invalid
	}
	return r.ReserveInput(m.items[m.at].Value)
}

// Decode implements pipeline.Protocol.
func (m *message) Decode(_ context.Context, r *pipeline.Request) (pipeline.Operation, error) {
	item := m.items[m.at]
	c := &call{message: m, item: item, in: item.Get(tagRequestPayload), op: operationOf(item.Get(tagOperation).Int())}
	c.out.Memory = r
	r.Name, r.Label = c.op.name, "kmip:"+c.op.name
	return c, nil
}

// Authenticate implements pipeline.Protocol. A credential in the header is ignored.
func (m *message) Authenticate(_ context.Context, r *pipeline.Request) (*region.Caller, error) {
	caller, err := m.cfg.Authn.Holder(&r.Call, fsm.CredentialCertificate, m.digest)
	if m.known = err == nil; caller == nil && errors.Is(err, fault.UnrecognizedClientException) {
		m.refused()
	}
	if caller != nil && err != nil {
		m.noteExpiry(r, caller)
	}
	return caller, err
}

// noteExpiry tells the operator of a certificate that has expired, since appliances seldom say why
// they get no key.
func (m *message) noteExpiry(r *pipeline.Request, caller *region.Caller) {
	_, held := r.Call.State.CredentialHolder(fsm.CredentialCertificate, m.digest[:])
	if held != nil && held.Active {
		m.warn("expired", "KMIP: a client's certificate has expired; see 'trent kmip renew'", "client", m.client.Addr,
			"user", caller.ARN, "certificate", held.ID, "expired", region.Millis(held.ExpiresAt))
	}
}

// Translate implements pipeline.Protocol.
func (m *message) Translate(_ *pipeline.Request, err error) (o pipeline.Outcome) {
	m.again = errors.Is(err, pipeline.ErrNoState) && time.Now().Before(m.until) && m.wanted.Err() == nil
	m.reason, o = translate(err)
	return o
}

// Encode implements pipeline.Protocol: the item, or with the last one the whole response.
func (m *message) Encode(r *pipeline.Request, buf []byte) []byte {
	if m.again {
		return buf
	}
	w, failed := &ttlv.Writer{B: buf}, r.Outcome.Err != nil
	m.ended = m.at == len(m.items)-1 || failed && (!m.goOn || !m.known)
	if !failed { // an error must always find room
		size := r.Output.(*call).size() + itemFrame
		if m.ended {
			size += responseFrame + len(m.answered.B)
		}
		w.Memory = r
		w.Grow(size)
	}
	item := func() {
		w.Add(m.items[m.at].Get(tagOperation), m.items[m.at].Get(tagUniqueBatchItemID))
		if failed {
			w.Add(number(tagResultStatus, 1), number(tagResultReason, int64(m.reason)), ttlv.String(tagResultMessage, r.Outcome.Message))
			if check, ok := errors.AsType[*checkFailure](r.Outcome.Err); ok {
				w.Add(check.fields)
			}
			return
		}
		w.Add(number(tagResultStatus, 0), ttlv.Item{Tag: tagResponsePayload, Type: ttlv.Structure, Value: r.Output.(*call).out.B})
	}
	if !m.ended {
		w.Struct(tagBatchItem, item)
		return w.B
	}
	w.Struct(tagResponseMessage, func() {
		w.Struct(tagResponseHeader, func() {
			w.Add(version(m.minor), number(tagTimeStamp, m.cfg.Service.Now().Unix()), number(tagBatchCount, int64(m.at+1)))
		})
		w.Raw(m.answered.B)
		w.Struct(tagBatchItem, item)
	})
	return w.B
}

func version(minor int64) ttlv.Item {
	return ttlv.Struct(tagProtocolVersion, number(tagMajor, 1), number(tagMinor, minor))
}

// Send implements pipeline.Protocol.
func (m *message) Send(_ *pipeline.Request, response []byte) {
	switch {
	case m.again:
	case m.ended:
		m.unwatch()
		_ = m.wire.SetWriteDeadline(time.Now().Add(writeTimeout)) // a failure shows in the write
		_, err := m.wire.Write(response[m.probed:])
		m.broken, m.probed = err != nil, 0
	default:
		m.answered.Raw(response)
		m.at, m.room = m.at+1, m.room-len(response)
		if m.reason != 0 { // what follows must not act on an object from before the failure
			m.placeholder = ""
		}
	}
}
