package config

import (
	"errors"
	"fmt"
	"net"
	"regexp"
	"slices"
	"strings"

	"github.com/trentkms/trent/region/arn"
)

var routeHost = regexp.MustCompile(`^[a-zA-Z0-9-]+(\.[a-zA-Z0-9-]+)*$`)

// completeRoutes checks the routes to external key stores.
func (f *File) completeRoutes(base string) error {
	seen := map[string]bool{}
	for i := range f.Routes {
		r := &f.Routes[i]
		r.Host = strings.ToLower(r.Host)
		if seen[r.Host] {
			return fmt.Errorf("route %q is given twice", r.Host)
		}
		seen[r.Host] = true
		if err := r.complete(base); err != nil {
			return fmt.Errorf("route %q: %w", r.Host, err)
		}
	}
	return nil
}

func (r *Route) complete(base string) error {
	host, port, err := net.SplitHostPort(r.Address)
	switch {
	case !routeHost.MatchString(r.Host):
		return errors.New("the name is the host of the key store's XksProxyUriEndpoint, like xks.example.com")
	case err != nil || host == "" || port == "":
		return fmt.Errorf("address %q is not host:port", r.Address)
	case (r.CertFile == "") != (r.KeyFile == ""):
		return errors.New("tls_cert_file and tls_key_file go together")
	case (r.ServiceName == "") != (r.ServiceOwner == ""):
		return errors.New("service_name and service_owner (the account) go together")
	case r.ServiceOwner != "" && !arn.ValidAccount(r.ServiceOwner):
		return fmt.Errorf("service_owner %q is not 12 digits", r.ServiceOwner)
	case r.Accounts != nil && (len(*r.Accounts) == 0 || slices.ContainsFunc(*r.Accounts, func(a string) bool { return !arn.ValidAccount(a) })):
		return fmt.Errorf("accounts is %q; it lists at least one account that may use the route, each as 12 digits in quotation marks", *r.Accounts)
	}
	for _, path := range []*string{&r.CAFile, &r.CertFile, &r.KeyFile} {
		resolve(base, path)
	}
	return nil
}

// completeClients checks what a listener requires of the certificates of clients.
func (l *Listener) completeClients(base string) error {
	switch {
	case l.ClientCAFile == "" && len(l.ClientNames) == 0:
		return nil
	case l.Serves != ServesXKS:
		return errors.New("client_ca_file and client_names are for listeners of served stores (serves = \"xks\")")
	case l.ClientCAFile == "" || len(l.ClientNames) == 0:
		return errors.New("client_ca_file and client_names go together: an authority alone would admit everybody that it has ever certified")
	case l.CertFile == "":
		return errors.New("client_ca_file needs tls_cert_file: client certificates are only visible where TLS ends")
	}
	resolve(base, &l.ClientCAFile)
	return nil
}
