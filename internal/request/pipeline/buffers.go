package pipeline

import (
	"io"
	"reflect"
	"sync"

	"github.com/trentkms/trent/internal/base/answer"
	"github.com/trentkms/trent/internal/base/fair"
	"github.com/trentkms/trent/internal/base/values"
	"github.com/trentkms/trent/region/fault"
)

// bufferPool keeps byte slices between requests. Buffers that grew beyond maxKept are dropped, so that one large request does
// not stay in memory.
type bufferPool struct{ pool sync.Pool }

const (
	firstBuffer = 2 << 10
	maxKept     = 64 << 10
)

var (
	bodyBuffers     bufferPool
	recordBuffers   bufferPool
	responseBuffers bufferPool
)

// get returns an empty buffer.
func (p *bufferPool) get() *[]byte {
	if b, ok := p.pool.Get().(*[]byte); ok {
		return b
	}
	b := make([]byte, 0, firstBuffer)
	return &b
}

// put takes a buffer back; it must hold nothing secret.
func (p *bufferPool) put(b *[]byte) {
	if cap(*b) == 0 || cap(*b) > maxKept {
		return
	}
	*b = (*b)[:0]
	p.pool.Put(b)
}

// wipe overwrites a buffer and takes it back.
func (p *bufferPool) wipe(b *[]byte) {
	clear(*b)
	p.put(b)
}

// TooLarge refuses a body of more than limit bytes.
func TooLarge(limit int) error {
	return fault.New(fault.RequestEntityTooLargeException, "The request body exceeds %d bytes.", limit)
}

// ReadBody reads r.Body to the end of from, and refuses more than limit bytes. It also reserves the
// memory that decoding the body takes.
func (r *Request) ReadBody(from io.Reader, limit int) error {
	r.buf = bodyBuffers.get()
	for b := r.buf; ; {
		if len(*b) == cap(*b) {
			if err := r.grow(min(2*cap(*b)+firstBuffer, limit+1)); err != nil {
				return err
			}
		}
		n, err := from.Read((*b)[len(*b):cap(*b)])
		switch *b = (*b)[:len(*b)+n]; {
		case len(*b) > limit:
			return TooLarge(limit)
		case err == io.EOF:
			r.Body = *b
			return r.ReserveInput(r.Body)
		case err != nil:
			return fault.Wrap(fault.RequestAbortedException, err, "The request body could not be read.")
		}
	}
}

// grow moves the body to a buffer of size bytes.
func (r *Request) grow(size int) error {
	if size > maxKept {
		if err := r.reserveBody(size - int(r.reserved)); err != nil {
			return err
		}
	}
	grown := append(make([]byte, 0, size), *r.buf...)
	clear(*r.buf)
	*r.buf = grown
	return nil
}

// ReserveInput reserves the memory for what is decoded from a text. ReadBody does so for the body:
// only a protocol that reads by itself, or first puts the body into another form, has to call it.
func (r *Request) ReserveInput(text []byte) error {
	if size := values.Memory(text); size > maxKept {
		return r.reserveBody(size)
	}
	return nil
}

func (r *Request) reserveBody(n int) error {
	if !r.p.limits.take(r.p.limits.bodies, r.Client.network(), n) {
		return r.shed("bodies", ErrBusy)
	}
	r.reserved += int64(n)
	return nil
}

// dropBody wipes the body and gives its memory back.
func (r *Request) dropBody() {
	if r.reserved > 0 {
		r.p.limits.bodies.Return(r.Client.network(), r.reserved)
	}
	if r.buf != nil {
		bodyBuffers.wipe(r.buf)
	}
	r.buf, r.Body, r.reserved = nil, nil, 0
}

// reservation is the memory that a request holds for its response.
type reservation struct {
	of      *fair.Bytes
	tenant  string
	bytes   int
	refused bool
}

// Reserve implements work.Memory. A page takes memory from its first item on, long before it is encoded.
func (r *turns) Reserve(size int) bool { return (*Request)(r).Reserve(size) }

// Reserve implements answer.Memory. After a refusal in Perform or Encode, the pipeline answers 503.
func (r *Request) Reserve(size int) bool {
	r.response.refused = r.response.refused || !r.reserve(size)
	return !r.response.refused
}

// ReserveOutput reports whether there is memory to encode an output. It is for an operation that
// sends its response by itself, and so its refusal too.
func (r *Request) ReserveOutput(output any) bool { return r.reserve(answer.Size(output)) }

// reserve reports whether the response may have size bytes.
func (r *Request) reserve(size int) bool {
	own, l := &r.response, r.p.limits
	if size <= max(largeResponse, own.bytes) || r.local != nil {
		return true
	}
	if own.of == nil {
		if own.of, own.tenant = l.responses, r.Tenant; r.Call.Caller == nil {
			own.of, own.tenant = l.anonymous, r.Client.network()
		}
	}
	if !l.take(own.of, own.tenant, size-own.bytes) {
		return false
	}
	own.bytes = size
	return true
}

// encode makes the response, in memory that is reserved first. A large one keeps that until the
// client has read it. Without room the response is lost like one on a broken connection, and the
// client is told to try again.
func (r *Request) encode(buf []byte) []byte {
	r.response.refused = false // the outcome has any earlier refusal
	if r.Outcome.Err == nil && answer.HasList(reflect.TypeOf(r.Output)) {
		_, charged := r.work.Spent()
		size := max(answer.Size(r.Output), charged)
		buf, _ = answer.Grow(r, buf, size+size/8) // growing by steps would leave four times as much garbage
	}
	if !r.response.refused {
		buf = r.protocol.Encode(r, buf)
	}
	if r.response.refused || len(buf) > largeResponse && !r.Reserve(cap(buf)) {
		clear(buf)
		r.unreserve()
		r.fail(r.shed("responses", ErrCrowded))
		buf = r.protocol.Encode(r, nil)
	}
	if r.Outcome.Err != nil && len(buf) <= largeResponse {
		r.unreserve()
	}
	return buf
}

func (r *Request) unreserve() {
	if own := &r.response; own.bytes > 0 {
		own.of.Return(own.tenant, int64(own.bytes))
	}
	r.response = reservation{}
}
