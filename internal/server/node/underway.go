package node

import (
	"context"
	"io"
	"net"
	"net/http"

	"github.com/trentkms/trent/cluster/places"
)

// connectionKey is the context key of a connection.
type connectionKey struct{}

// connection holds what the requests of one connection use in turn: with HTTP/1.1 the next one is read only after the previous one is
// answered. No handler may keep its request longer.
type connection struct {
	place   *places.Conn
	patient *patientConn
	request http.Request
	body    arrivingBody
}

// followRequests makes a server mark the place of a connection as busy while a request is under way: from the arrival of its last byte
// until it is answered. Waiting for a body is not work, and a client that sends none must not hold a place like one whose request is being
// processed.
func followRequests(srv *http.Server) {
	srv.ConnContext = func(ctx context.Context, c net.Conn) context.Context {
		conn := &connection{place: places.Of(c), patient: patientOf(c)}
		if conn.patient != nil {
			conn.patient.stalled = conn.place.Idle // a client that does not read is no work either
		}
		return context.WithValue(ctx, connectionKey{}, conn)
	}
	srv.ConnState = func(c net.Conn, s http.ConnState) {
		if counted, ok := c.(interface{ enter(http.ConnState) }); ok {
			counted.enter(s)
		}
		if s == http.StateIdle {
			places.Of(c).Idle()
			patientOf(c).Idle()
		}
	}
	h := srv.Handler
	srv.Handler = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		c := r.Context().Value(connectionKey{}).(*connection)
		if r.Body == http.NoBody {
			c.arrived()
			h.ServeHTTP(w, r)
			return
		}
		// The server checks the body of its own request to decide whether it can reuse the connection.
		c.request, c.body = *r, arrivingBody{r.Body, c}
		c.request.Body = &c.body
		h.ServeHTTP(w, &c.request)
		c.request, c.body = http.Request{}, arrivingBody{} // an idle connection keeps no reference to the request
	})
}

// arrived is called when the whole request is here, and work on it begins.
func (c *connection) arrived() {
	c.place.Busy()
	c.patient.Busy()
}

// arrivingBody is a request's body.
type arrivingBody struct {
	io.ReadCloser
	of *connection
}

// Read implements io.Reader.
func (b *arrivingBody) Read(p []byte) (int, error) {
	n, err := b.ReadCloser.Read(p)
	if err == io.EOF {
		b.of.arrived()
	}
	return n, err
}
