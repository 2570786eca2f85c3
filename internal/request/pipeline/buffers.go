package pipeline

import (
	"io"
	"sync"

	"github.com/trentkms/trent/internal/base/fair"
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

// ReadBody reads r.Body to the end of from, and refuses more than limit bytes.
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
			return nil
		case err != nil:
			return fault.Wrap(fault.RequestAbortedException, err, "The request body could not be read.")
		}
	}
}

// grow moves the body to a buffer of size bytes.
func (r *Request) grow(size int) error {
	if size > maxKept {
		if !r.p.limits.take(r.p.limits.bodies, r.Client.network(), size-int(r.reserved)) {
			return r.shed("bodies", ErrBusy)
		}
		r.reserved = int64(size)
	}
	grown := append(make([]byte, 0, size), *r.buf...)
	clear(*r.buf)
	*r.buf = grown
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
func (r *turns) Reserve(size int) bool {
	return size <= largeResponse || (*Request)(r).reserve(size)
}

// reserve reports whether the response may have size bytes.
func (r *Request) reserve(size int) bool {
	own, l := &r.response, r.p.limits
	if own.of == nil {
		if own.of, own.tenant = l.responses, r.Tenant; r.Call.Caller == nil {
			own.of, own.tenant = l.anonymous, r.Client.network()
		}
	}
	if size > own.bytes && !own.refused {
		if own.refused = !l.take(own.of, own.tenant, size-own.bytes); !own.refused {
			own.bytes = size
		}
	}
	return !own.refused
}

func (r *Request) unreserve() {
	if own := &r.response; own.bytes > 0 {
		own.of.Return(own.tenant, int64(own.bytes))
	}
	r.response = reservation{}
}
