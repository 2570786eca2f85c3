package operator

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"strconv"

	"github.com/trentkms/trent/api/audit"
	"github.com/trentkms/trent/internal/base/errkind"
	"github.com/trentkms/trent/internal/request/pipeline"
	"github.com/trentkms/trent/region"
	"github.com/trentkms/trent/region/arn"
)

// AdminSocket is the protocol of a node's admin socket. Its file mode authenticates: whoever can
// connect may call every operation.
type AdminSocket struct {
	Pipeline *pipeline.Pipeline
	Service  *region.Service
	Handler  http.Handler // of the Backend
	Log      *SocketLog
	NodeID   string
}

// typeAdminSocket is the type of the caller in audit records.
const typeAdminSocket = "AdminSocket"

// SocketOfNode and the node's ID name the caller of a request over the admin socket.
const SocketOfNode = "admin socket of node "

// socketKey marks the context of a request that came over the admin socket.
type socketKey struct{}

func overSocket(ctx context.Context) bool { return ctx.Value(socketKey{}) != nil }

// Serve takes a request through the pipeline. uid is the user ID of the peer, "" if the system does
// not tell it.
func (s *AdminSocket) Serve(w http.ResponseWriter, q *http.Request, uid string) {
	x := &socketCall{socket: s, q: q, uid: uid, response: Response{ResponseWriter: w}}
	s.Pipeline.Serve(q.Context(), pipeline.Client{Addr: "admin socket", UserAgent: q.UserAgent()}, x)
}

// socketCall is one request on the socket, and its operation.
type socketCall struct {
	socket   *AdminSocket
	q        *http.Request
	uid      string
	body     []byte
	op       *Operation // nil if there is nothing at the path
	response Response
	// sensitive says that the call can lead to key material or to other accounts.
	sensitive bool
}

// Read implements pipeline.Protocol. The body takes none of the memory that tenants share, and the
// handler refuses one that is too large.
func (x *socketCall) Read(r *pipeline.Request) (err error) {
	x.body, err = io.ReadAll(io.LimitReader(x.q.Body, maxBody+1))
	if err != nil {
		clear(x.body)
		return unreadable(err)
	}
	r.Body = x.body
	return nil
}

// Decode implements pipeline.Protocol.
func (x *socketCall) Decode(_ context.Context, r *pipeline.Request) (pipeline.Operation, error) {
	x.op = Find(x.q)
	if x.op == nil {
		r.OmitRecord() // it is no operation, and the handler says so
		return x, nil
	}
	r.Name, r.Label = x.op.Action, ActionPrefix+x.op.Action
	return x, nil
}

// Authenticate implements pipeline.Protocol. A node that has no state yet knows no account.
func (x *socketCall) Authenticate(_ context.Context, r *pipeline.Request) (*region.Caller, error) {
	s, node := x.socket.Service, x.socket.NodeID
	c := &region.Caller{Kind: region.PrincipalOperator, Account: s.OperatorAccount(r.Call.State), PrincipalID: node}
	c.ARN = arn.ARN{
		Partition: s.Partition(), Service: "trent", Region: s.Region(), Account: c.Account, Resource: "node/" + node,
	}.String()
	if x.uid != "" {
		c.PrincipalID, c.UserName = node+":"+x.uid, "uid:"+x.uid
	}
	return c, nil
}

// Resolve implements pipeline.Operation. No policy applies to the socket.
func (x *socketCall) Resolve(_ context.Context, r *pipeline.Request) error {
	x.sensitive = x.op != nil && x.op.NeedsNamed(x.q.URL.Path, x.body, r.Call.State)
	return nil
}

// Authorize implements pipeline.Guarded. What is sensitive does not begin unless its record has
// room.
func (x *socketCall) Authorize(r *pipeline.Request) error {
	if !x.sensitive {
		return nil
	}
	if err := x.socket.Log.room(); err != nil {
		return fmt.Errorf("%s was not performed, because it needs an audit record: %w", r.Name, err)
	}
	return nil
}

// Perform implements pipeline.Operation.
func (x *socketCall) Perform(_ context.Context, r *pipeline.Request) (any, error) {
	ctx := region.WithAsker(x.q.Context(), region.Asker{By: SocketOfNode + x.socket.NodeID, RequestID: r.ID})
	x.response.Perform(r, x.socket.Handler, x.q.WithContext(context.WithValue(ctx, socketKey{}, true)))
	return nil, nil
}

// Describe implements pipeline.Operation.
func (x *socketCall) Describe(_ *pipeline.Request, record *audit.Record, _ any) {
	record.UserIdentity.Type = typeAdminSocket
	x.op.Describe(record, x.q, x.body)
}

// Record implements pipeline.Local. Only a sensitive answer is withheld for lack of a record: an
// operator needs the others to repair the node.
func (x *socketCall) Record(record *audit.Record) error {
	return x.socket.Log.write(record, x.sensitive && record.ErrorCode == "")
}

// Wipe implements pipeline.Operation.
func (x *socketCall) Wipe(any) { clear(x.body) }

// Translate implements pipeline.Protocol.
func (*socketCall) Translate(_ *pipeline.Request, err error) pipeline.Outcome {
	status := errkind.Status(err)
	return pipeline.Outcome{Status: status, Code: strconv.Itoa(status), AuditCode: http.StatusText(status), Err: err}
}

// Encode implements pipeline.Protocol.
func (*socketCall) Encode(r *pipeline.Request, buf []byte) []byte {
	if r.Outcome.Err == nil {
		return buf
	}
	return AppendError(buf, r.Outcome.Err.Error())
}

// Send implements pipeline.Protocol.
func (x *socketCall) Send(r *pipeline.Request, response []byte) { x.response.Finish(r, response) }
