package node

import (
	"net/http"
	"strings"

	"github.com/gorilla/mux"

	"github.com/trentkms/trent/api"
	"github.com/trentkms/trent/api/console"
	"github.com/trentkms/trent/cmd/trent/config"
	"github.com/trentkms/trent/hsm"
	"github.com/trentkms/trent/region/keyspec"
	"github.com/trentkms/trent/region/shape"
)

// console returns the web console of a listener. A door signs people in with a token; nil for none.
func (n *Node) console(door *console.Door, l *config.Listener) *console.Console {
	cfg := console.Config{Region: n.cfg.Region, Partition: n.service.Partition(), Version: Version, Door: door}
	cfg.KeySpecs, cfg.Regions, cfg.CA = keySpecs(n.module.Capabilities()), l.ConsoleRegions, n.Authorities
	if n.cfg.Dev {
		cfg.AdminSocket = n.cfg.AdminSocket
	}
	for _, s := range l.SignIns {
		cfg.SignIns = append(cfg.SignIns, console.SignIn{
			Name: s.Name, Issuer: s.Issuer, ClientID: s.ClientID, Scope: s.Scope, TokenEndpoint: s.TokenEndpoint, Role: s.Role,
		})
	}
	return console.New(cfg)
}

// keySpecs returns the key specs that an HSM has, by key usage.
func keySpecs(caps hsm.Capabilities) map[string][]string {
	specs := make(map[string][]string)
	for _, spec := range keyspec.Specs() {
		row, _ := keyspec.Lookup(spec)
		for _, usage := range []shape.KeyUsageType{
			shape.KeyUsageEncryptDecrypt, shape.KeyUsageSignVerify, shape.KeyUsageGenerateVerifyMac, shape.KeyUsageKeyAgreement,
			shape.KeyUsageEncapsulate,
		} {
			if keyspec.CheckPair(spec, shape.Some(usage)) == nil && caps.Can(row.HSM, keyspec.HSMUsage(spec, usage)) {
				specs[string(usage)] = append(specs[string(usage)], string(spec))
			}
		}
	}
	return specs
}

// fromBrowser reports whether a request wants a page.
func fromBrowser(r *http.Request, _ *mux.RouteMatch) bool {
	return strings.Contains(r.Header.Get("Accept"), "text/html")
}

// DevHandler serves the API, health and metrics on one address, since a dev node has one listener. Health and metrics are never POST
// requests, so the API's calls bypass the router. A browser that requests only the address is redirected to the console.
func (n *Node) DevHandler(door *console.Door) http.Handler {
	l := &config.Listener{}
	if len(n.cfg.Listeners) > 0 {
		l = &n.cfg.Listeners[0]
	}
	calls := n.withProxy(n.server.HandlerVia(&api.Endpoint{Console: n.console(door, l)}))
	r := mux.NewRouter().SkipClean(true)
	n.routeOps(r)
	r.Path("/").Methods(http.MethodGet).MatcherFunc(fromBrowser).Handler(http.RedirectHandler(console.Prefix, http.StatusFound))
	r.NotFoundHandler, r.MethodNotAllowedHandler = calls, calls
	return http.HandlerFunc(func(w http.ResponseWriter, q *http.Request) {
		if q.Method == http.MethodPost {
			calls.ServeHTTP(w, q)
			return
		}
		r.ServeHTTP(w, q)
	})
}
