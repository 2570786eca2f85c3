package nodeconfig

import (
	"net"

	"github.com/hashicorp/hcl/v2/hclwrite"

	"github.com/trentkms/trent/cmd/trent/config"
)

// addListeners adds those for KMIP and Vault's API beside the API's: on its host, under its names
// and behind its load balancer. KMIP does not get the API's certificate files, since appliances pin
// the certificate and files are renewed.
func (o *Options) addListeners(root *hclwrite.Body) {
	shared := []string{"tls_names", "proxy_protocol", "trusted_proxies"}
	if o.KMIP {
		addListener(root, config.ServesKMIP, "5696", shared)
	}
	if o.Vault {
		addListener(root, config.ServesVault, "8200", append(shared, "tls_cert_file", "tls_key_file"))
	}
}

// addListener copies settings from the API's listener. It leaves a file alone that has a listener
// for the protocol.
func addListener(root *hclwrite.Body, protocol, port string, settings []string) {
	if len(listenersOf(root, protocol)) > 0 {
		return
	}
	api := blockOf(root, "listener", "api")
	name := protocol
	for root.FirstMatchingBlock("listener", []string{name}) != nil {
		name += "-2"
	}
	added := blockOf(root, "listener", name)
	host, _, _ := net.SplitHostPort(textOf(api, "address")) // the result is checked as a whole
	setText(added, "serves", protocol)
	setText(added, "address", net.JoinHostPort(host, port))
	for _, setting := range settings {
		if a := api.GetAttribute(setting); a != nil {
			added.SetAttributeRaw(setting, a.Expr().BuildTokens(nil))
		}
	}
}

// shareCertificate gives the API's new certificate files to the listeners of Vault's API that have
// its present ones, which may be another machine's from a join token.
func (o *Options) shareCertificate(root *hclwrite.Body) {
	api := root.FirstMatchingBlock("listener", []string{"api"})
	if api == nil {
		return
	}
	for _, l := range listenersOf(root, config.ServesVault) {
		if file := textOf(l, "tls_cert_file"); file != "" && file == textOf(api.Body(), "tls_cert_file") {
			setPath(l, "tls_cert_file", o.TLSCertFile)
			setPath(l, "tls_key_file", o.TLSKeyFile)
		}
	}
}

func listenersOf(root *hclwrite.Body, protocol string) (found []*hclwrite.Body) {
	for _, b := range root.Blocks() {
		if b.Type() == "listener" && textOf(b.Body(), "serves") == protocol {
			found = append(found, b.Body())
		}
	}
	return found
}
