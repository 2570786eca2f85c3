package operator

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"time"

	"github.com/trentkms/trent/internal/base/errkind"
	"github.com/trentkms/trent/region"
	"github.com/trentkms/trent/region/federation"
	"github.com/trentkms/trent/region/membership"
)

const (
	timeout = 60 * time.Second // of one operation
	maxBody = 1 << 20          // bytes
)

// LongTimeout is the time limit of operations that read a whole backup.
const LongTimeout = 2 * time.Hour

// Backend is what operations work on.
type Backend struct {
	Service *region.Service
	Members *membership.Members
	Regions *federation.Regions // nil on a node without a cluster block
	Node    Node
	Log     *slog.Logger
}

// Node is what only the assembled server can do. Each subject declares its part.
type Node interface {
	statusNode
	membersNode
	accountsNode
	sealNode
	snapshotsNode
	verifyNode
	retentionNode
	bringBackNode
	quotasNode
	auditNode
	kmipCertificateNode
}

// AdminError is the body of every failure.
type AdminError struct {
	Error string `json:"error"`
}

// Handler serves the table. It neither authenticates nor records: the pipeline calls it, for
// AdminSocket and for the listeners of package api.
func (b *Backend) Handler() http.Handler {
	mux := http.NewServeMux()
	for _, o := range table {
		mux.HandleFunc(o.Pattern, func(w http.ResponseWriter, r *http.Request) {
			if o.long { // a listener's limit is for short requests
				_ = http.NewResponseController(w).SetWriteDeadline(time.Now().Add(LongTimeout + timeout))
			}
			out, err := b.perform(o, r)
			if stream, ok := out.(Stream); ok && err == nil {
				stream(w, r)
				return
			}
			w.Header().Set("Content-Type", "application/json")
			if err != nil {
				w.WriteHeader(errkind.Status(err))
				out = AdminError{err.Error()}
			}
			if response, ok := w.(*Response); ok && err == nil && !response.reserve(out) {
				return
			}
			_ = json.NewEncoder(w).Encode(out)
		})
	}
	return mux
}

var errNoCluster = errors.New("this node has no cluster block in its configuration: nodes of other regions cannot reach it")

// perform decodes a request, applies the two-person rule, calls the operation's function and logs
// the outcome.
func (b *Backend) perform(o *Operation, r *http.Request) (out any, err error) {
	defer func() { b.log(r, out, err) }()
	limit := timeout
	if o.long {
		limit = LongTimeout
	}
	ctx, cancel := context.WithTimeout(r.Context(), limit)
	defer cancel()
	body, err := io.ReadAll(io.LimitReader(r.Body, maxBody+1))
	defer clear(body)
	if err == nil && len(body) > maxBody {
		err = fmt.Errorf("it has more than %d bytes", maxBody)
	}
	if err != nil {
		return nil, unreadable(err)
	}
	in, err := o.decode(r.URL, body)
	if err != nil {
		return nil, err
	}
	if err := b.awaitSecondOperator(ctx, o, r, body, in); err != nil {
		return nil, err
	}
	if o.needsCluster && b.Service.Rehearsal() {
		return nil, errkind.Conflict.New("this region is a rehearsal, which never contacts other regions")
	}
	if o.needsCluster && b.Regions == nil {
		return nil, errNoCluster
	}
	return o.run(ctx, b, in)
}

// log makes a change a warning in the node's log. Reads and dry runs are only information.
func (b *Backend) log(r *http.Request, out any, err error) {
	level, path, outcome := slog.LevelWarn, r.URL.Path, "ok"
	if err != nil {
		outcome = err.Error()
	} else if d, ok := out.(interface{ OnlyTold() bool }); ok && d.OnlyTold() || r.URL.Query().Get("dry-run") != "" {
		level, path = slog.LevelInfo, path+" (dry run)"
	}
	if r.Method == http.MethodGet {
		level = slog.LevelInfo
	}
	b.Log.Log(r.Context(), level, "operator request", "method", r.Method, "path", path, "outcome", outcome)
}
