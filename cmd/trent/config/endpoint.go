package config

import (
	"errors"
	"fmt"
	"net/netip"
	"regexp"
)

// What a listener serves.
const (
	ServesAPI = "api" // the KMS, IAM and STS APIs
	ServesOps = "ops" // health and metrics
	ServesXKS = "xks" // served key stores, to the external key stores of others
	// ServesKMIP is the secrets of keyrings, to clients with certificates.
	ServesKMIP = "kmip"
	// ServesVault is transit and KV of Vault's API.
	ServesVault = "vault"
)

// Uses of the PROXY protocol.
const (
	proxyOff      = "off"
	proxyOptional = "optional"
	ProxyRequired = "required"
)

var (
	listenerName = regexp.MustCompile(`^[a-z][a-z0-9-]{0,62}$`)
	vpceID       = regexp.MustCompile(`^vpce-[0-9a-f]{17}$`)
	vpcID        = regexp.MustCompile(`^vpc-([0-9a-f]{8}|[0-9a-f]{17})$`)
)

// completeEndpoint checks the settings that a listener adds to its requests.
func (l *Listener) completeEndpoint(base string) error {
	setDefault(&l.ProxyProtocol, proxyOff)
	switch {
	case l.EndpointID != "" && !vpceID.MatchString(l.EndpointID):
		return fmt.Errorf("endpoint_id %q is not vpce- and 17 hex digits", l.EndpointID)
	case l.VpcID != "" && !vpcID.MatchString(l.VpcID):
		return fmt.Errorf("vpc_id %q is not vpc- and 8 or 17 hex digits", l.VpcID)
	case l.VpcID != "" && l.EndpointID == "":
		return errors.New("vpc_id needs endpoint_id: only requests through an endpoint come from a network of that kind")
	case l.ProxyProtocol != proxyOff && l.ProxyProtocol != proxyOptional && l.ProxyProtocol != ProxyRequired:
		return fmt.Errorf("proxy_protocol is %q; it is \"off\", \"optional\" or \"required\"", l.ProxyProtocol)
	case (l.ProxyProtocol == proxyOff) != (len(l.TrustedProxies) == 0):
		return errors.New("proxy_protocol and trusted_proxies (the addresses of the load balancers) go together")
	case l.TLSBefore && (!l.PlainHTTP || l.ProxyProtocol != ProxyRequired):
		return errors.New("tls_terminated needs plain_http = true and proxy_protocol = \"required\": only the load balancer may connect")
	case l.Serves == ServesKMIP && l.PlainHTTP:
		return errors.New("KMIP needs TLS that ends at the node, which checks the client's certificate: leave plain_http out")
	case (l.Serves == ServesXKS || l.Serves == ServesKMIP) && (l.EndpointID != "" || l.EndpointPolicyFile != "" || l.Console):
		return errors.New("console, endpoint_id and endpoint_policy_file are for listeners of the API")
	case l.Serves == ServesVault && l.Console:
		return errors.New("console is for listeners of the API")
	case l.Serves == ServesOps && (l.EndpointID != "" || l.EndpointPolicyFile != "" || l.ProxyProtocol != proxyOff || l.Console):
		return errors.New("console, endpoint_id, endpoint_policy_file and proxy_protocol are for listeners of the API")
	}
	for _, s := range l.TrustedProxies {
		p, err := netip.ParsePrefix(s)
		if err != nil {
			a, err := netip.ParseAddr(s)
			if err != nil {
				return fmt.Errorf("trusted_proxies: %q is neither an address nor a network like 10.0.0.0/8", s)
			}
			p = netip.PrefixFrom(a, a.BitLen())
		}
		if p.Addr().Is4In6() { // connections from IPv4 addresses are compared as IPv4
			return fmt.Errorf("trusted_proxies: write %q as an IPv4 address or network", s)
		}
		l.Proxies = append(l.Proxies, p.Masked())
	}
	resolve(base, &l.EndpointPolicyFile)
	return nil
}
