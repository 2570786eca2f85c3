package region

import (
	"strings"
	"testing"

	"github.com/trentkms/trent/region/fault"
	"github.com/trentkms/trent/region/shape"
)

// TestKeyStoreParameters: each type of custom key store and each way to its proxy has its own parameters.
func TestKeyStoreParameters(t *testing.T) {
	some := shape.Some[string]
	private := shape.Some(shape.XksProxyConnectivityVPCEndpointService)
	for _, c := range []struct {
		what     string
		external bool
		change   func(*CreateCustomKeyStoreInput)
		want     string // "" if it is valid
	}{
		{"an HSM cluster", false, func(*CreateCustomKeyStoreInput) {}, ""},
		{"without a cluster", false, func(in *CreateCustomKeyStoreInput) { in.CloudHsmClusterID = shape.Opt[string]{} }, "are required"},
		{"without a trust anchor", false, func(in *CreateCustomKeyStoreInput) { in.TrustAnchorCertificate = shape.Opt[string]{} }, "are required"},
		{"without a password", false, func(in *CreateCustomKeyStoreInput) { in.KeyStorePassword = shape.Secret{} }, "are required"},
		{"a cluster with an endpoint", false, func(in *CreateCustomKeyStoreInput) { in.Endpoint = some("https://x.example") }, "Parameters of an external key store"},
		{"a cluster with a path", false, func(in *CreateCustomKeyStoreInput) { in.Path = some("/kms/xks/v1") }, "Parameters of an external key store"},
		{"a cluster with the owner of a service", false, func(in *CreateCustomKeyStoreInput) { in.ServiceOwner = some(labAccount) }, "Parameters of an external key store"},

		{"a proxy", true, func(*CreateCustomKeyStoreInput) {}, ""},
		{"a proxy without an endpoint", true, func(in *CreateCustomKeyStoreInput) { in.Endpoint = shape.Opt[string]{} }, "are required"},
		{"a proxy without a credential", true, func(in *CreateCustomKeyStoreInput) { in.Credential = nil }, "are required"},
		{"a proxy without connectivity", true, func(in *CreateCustomKeyStoreInput) { in.Connectivity = shape.Opt[shape.XksProxyConnectivityType]{} }, "are required"},
		{"a proxy and a cluster", true, func(in *CreateCustomKeyStoreInput) { in.CloudHsmClusterID = some("cluster-1") }, "not valid for the CustomKeyStoreType EXTERNAL_KEY_STORE"},
		{"a proxy at another path", true, func(in *CreateCustomKeyStoreInput) { in.Path = some("/kms/xks/v2") }, "must end with"},
		{"a public proxy with an endpoint service", true, func(in *CreateCustomKeyStoreInput) { in.Service = some("s") }, "only valid for the XksProxyConnectivity VPC_ENDPOINT_SERVICE"},
		{"a public proxy with the owner of a service", true, func(in *CreateCustomKeyStoreInput) { in.ServiceOwner = some(labAccount) }, "only valid for the XksProxyConnectivity VPC_ENDPOINT_SERVICE"},
		{"a private proxy without an endpoint service", true, func(in *CreateCustomKeyStoreInput) { in.Connectivity = private }, "XksProxyVpcEndpointServiceName is required"},
		{"a private proxy", true, func(in *CreateCustomKeyStoreInput) { in.Connectivity, in.Service = private, some("s") }, ""},
		{"an address", true, func(in *CreateCustomKeyStoreInput) { in.Endpoint = some("https://192.0.2.1") }, "not an IP address"},
		{"an address as one number", true, func(in *CreateCustomKeyStoreInput) { in.Endpoint = some("https://3221225985") }, "not an IP address"},
		{"a name that ends like an address", true, func(in *CreateCustomKeyStoreInput) { in.Endpoint = some("https://x.example9.") }, "not an IP address"},
		{"a name with digits", true, func(in *CreateCustomKeyStoreInput) { in.Endpoint = some("https://10.example") }, ""},
	} {
		in := &CreateCustomKeyStoreInput{
			Name: "n", Type: shape.CustomKeyStoreAWSCloudHSM, CloudHsmClusterID: some("cluster-1"), TrustAnchorCertificate: some("cert"), KeyStorePassword: shape.NewSecret([]byte("password")),
		}
		if c.external {
			in = &CreateCustomKeyStoreInput{
				Name: "n", Type: shape.CustomKeyStoreExternalKeyStore, Endpoint: some("https://x.example"), Path: some("/a/kms/xks/v1"), Credential: &XksCredential{},
				Connectivity: shape.Some(shape.XksProxyConnectivityPublicEndpoint),
			}
		}
		c.change(in)
		err := fault.From(in.Check())
		if err == nil && c.want != "" || err != nil && (c.want == "" || err.Code != fault.ValidationException || !strings.Contains(err.Message, c.want)) {
			t.Errorf("%s: %v, want %q", c.what, err, c.want)
		}
	}
}
