// Package vault serves the parts of Vault's API that hold and use keys, as a protocol of the pipeline.
// It has no identities, policies or keys of its own: a token is a credential of an IAM user or a login of
// a user or role, a KV mount is a keyring, and a transit key is a KMS key with an alias.
//
// The package guarantees:
//   - 404 says only that a secret, version or key does not exist: no refusal or outage does;
//   - a parameter that asks for a protection is enforced or refused, and others are ignored;
//   - a key reads with every setting that was accepted for it;
//   - whatever is done to a key is an operation of KMS, with that operation's permission and record.
package vault

import (
	"net/http"
	"strconv"
	"time"

	"github.com/trentkms/trent/api"
	"github.com/trentkms/trent/region"
)

// Prefix begins every path of Vault's API.
const Prefix = "/v1/"

// Server answers Vault's API on one listener.
type Server struct {
	API      *api.Server
	Service  *region.Service
	Endpoint *api.Endpoint
	// Ready reports whether the node should get requests.
	Ready   func(*http.Request) bool
	Version string
}

// ServeHTTP implements http.Handler.
func (s *Server) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if r.Method == http.MethodGet || r.Method == http.MethodHead {
		switch r.URL.Path {
		case Prefix + "sys/health", Prefix + "sys/seal-status":
			s.health(w, r)
			return
		}
	}
	s.API.Pipeline().Serve(r.Context(), s.Endpoint.Client(r), &exchange{srv: s, w: w, http: r, route: routeOf(r)})
}

// health needs no token. A node that is not ready calls itself sealed, which makes clients try another.
func (s *Server) health(w http.ResponseWriter, r *http.Request) {
	sealed, status := !s.Ready(r), http.StatusOK
	answer := object{"initialized": true, "sealed": sealed, "version": s.Version, "cluster_name": s.Service.Region()}
	if r.URL.Path == Prefix+"sys/seal-status" {
		answer["type"], answer["storage_type"] = "trent", "trent"
	} else {
		answer["standby"], answer["performance_standby"], answer["server_time_utc"] = false, false, time.Now().Unix()
		parameter := "activecode"
		if sealed {
			parameter, status = "sealedcode", http.StatusServiceUnavailable
		}
		if n, err := strconv.Atoi(r.URL.Query().Get(parameter)); err == nil && n >= 200 && n < 600 {
			status = n
		}
	}
	send(w, status, appendJSON(nil, answer))
}

func send(w http.ResponseWriter, status int, body []byte) {
	h := w.Header()
	h.Set("Content-Type", "application/json")
	h.Set("Cache-Control", "no-store")
	h.Set("X-Content-Type-Options", "nosniff")
	if len(body) > 0 {
		h.Set("Content-Length", strconv.Itoa(len(body)))
	}
	w.WriteHeader(status)
	_, _ = w.Write(body) //nolint:gosec // JSON; a client that has left needs no answer
}
