package vault

import (
	"net/http"
	"regexp"
	"strconv"
	"strings"

	"github.com/trentkms/trent/api/audit"
	"github.com/trentkms/trent/internal/base/effect"
	"github.com/trentkms/trent/region/fault"
)

const methodList = "LIST"

// verbOf says what a request asks for, in the words of Vault's command.
func verbOf(r *http.Request) string {
	switch r.Method {
	case http.MethodGet:
		if list, _ := strconv.ParseBool(r.URL.Query().Get("list")); list {
			return "list"
		}
		return "read"
	case methodList:
		return "list"
	case http.MethodPost, http.MethodPut:
		return "write"
	case http.MethodDelete:
		return "delete"
	case http.MethodPatch:
		return "patch"
	}
	return "other"
}

// routeOf never fails: a client learns that a path is wrong only once its token is right, unless
// it is that of a login.
func routeOf(r *http.Request) route {
	path, ok := strings.CutPrefix(r.URL.Path, Prefix)
	mount, rest, _ := strings.Cut(path, "/")
	var found route
	transit, below := cutTransitMount(path)
	switch verb := verbOf(r); {
	case !ok:
	case mount == "auth":
		found = authRoute(verb, rest)
	case mount == "sys":
		found = mountRoute(verb, rest)
	case transit != "":
		found = transitRoute(verb, below)
		found.mount = transit
	default:
		kind, name, _ := strings.Cut(rest, "/")
		found = kvRoutes[verb+" "+kind]
		found.mount, found.name = mount, name
		if found.prepare == nil { // it may be meant for KV's version 1, or a mount with a slash
			found.stores = verb == "write" && rest != "config"
		}
	}
	if found.prepare == nil {
		otherLogin := otherLogins.MatchString(r.URL.Path)
		return route{event: "Unsupported", prepare: unsupported, otherLogin: otherLogin, stores: found.stores}
	}
	return found
}

// Events returns the events that the routes record, with their effects: 0 where two routes
// disagree.
func Events() map[effect.Event]effect.Set {
	all := map[effect.Event]effect.Set{
		{Source: loginSource, Name: loginEvent}:    loginEffects,
		{Source: loginSource, Name: jwtLoginEvent}: loginEffects,
	}
	for _, routes := range []map[string]route{transitRoutes, keyRoutes, kvRoutes, tokenRoutes, mountRoutes} {
		for _, r := range routes {
			e := effect.Event{Source: audit.EventSourceKMS, Name: r.event}
			if other, shared := all[e]; shared && other != r.effects {
				r.effects = 0
			}
			all[e] = r.effects
		}
	}
	return all
}

// otherLogins matches the logins of userpass, LDAP, Okta and RADIUS, which name the user, and the first
// step of OIDC. Their clients have no token, and would take a 403 for a wrong password.
var otherLogins = regexp.MustCompile(`^` + Prefix + `auth/.+/(login/[^/]+|oidc/auth_url)$`)

var errOtherLogin = fault.Wrap(fault.UnsupportedOperationException, errUnsupported,
	"unsupported login method: Trent has logins by AppRole, Kubernetes and JWT")

func unsupported(x *exchange) (plan, error) {
	x.r.OmitRecord()
	return plan{}, fault.Wrap(fault.UnsupportedOperationException, errUnsupported, // the path may hold a token
		"unsupported operation: Trent serves transit, KV version 2, logins by AppRole, Kubernetes and JWT, and the paths of one's own token")
}
