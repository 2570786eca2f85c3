package api

import (
	"github.com/trentkms/trent/internal/base/effect"
	"github.com/trentkms/trent/region/fault"
	"github.com/trentkms/trent/region/keystate"
)

// storeOperations make, connect and delete custom key stores.
func storeOperations() []*Operation {
	ofStore := []fault.Code{fault.CustomKeyStoreInvalidStateException, fault.CustomKeyStoreNotFoundException, fault.KMSInternalException}
	// Both operations may find a proxy or cluster that does not meet the requirements.
	ofBacking := []fault.Code{
		fault.CustomKeyStoreNameInUseException, fault.CloudHsmClusterNotFoundException, fault.KMSInternalException,
		fault.CloudHsmClusterNotActiveException, fault.CloudHsmClusterInvalidConfigurationException, fault.XksProxyUriInUseException,
		fault.XksProxyUriEndpointInUseException, fault.XksProxyUriUnreachableException, fault.XksProxyIncorrectAuthenticationCredentialException,
		fault.XksProxyVpcEndpointServiceInUseException, fault.XksProxyVpcEndpointServiceNotFoundException,
		fault.XksProxyVpcEndpointServiceInvalidConfigurationException, fault.XksProxyInvalidResponseException, fault.XksProxyInvalidConfigurationException,
	}
	return []*Operation{
		repeatable(define(Row{
			Name: "ConnectCustomKeyStore", Class: Write, Effects: effect.GrantsRights, Lead: effect.Nowhere,
			States: keystate.Keyless, Rate: 5, Conditions: "CallerAccount",
			Errors:  also(ofStore, fault.CloudHsmClusterNotActiveException, fault.CloudHsmClusterInvalidConfigurationException),
			Request: []string{"CustomKeyStoreId"},
		}, service.ConnectCustomKeyStore), service.StoreChangedAgain),
		repeatable(define(Row{
			Name: "CreateCustomKeyStore", Class: Write, Effects: effect.Changes,
			States: keystate.Keyless, Rate: 5, Conditions: "CallerAccount",
			Errors: also(ofBacking, fault.CloudHsmClusterInUseException, fault.IncorrectTrustAnchorException, fault.LimitExceededException),
			Request: []string{
				"CustomKeyStoreName", "CloudHsmClusterId=clusterId", "CustomKeyStoreType", "XksProxyConnectivity", "XksProxyUriEndpoint", "XksProxyUriPath",
			},
			Response: RespondOutput, Output: []string{"CustomKeyStoreId"},
			Differs: "A cluster is one that an operator has registered for the account. Any PKCS #11 HSM can be one.",
		}, service.CreateCustomKeyStore), service.CreateCustomKeyStoreAgain),
		repeatable(define(Row{
			Name: "DeleteCustomKeyStore", Class: Write, Effects: effect.Destroys,
			States: keystate.Keyless, Rate: 5, Conditions: "CallerAccount",
			Errors:  also(ofStore, fault.CustomKeyStoreHasCMKsException),
			Request: []string{"CustomKeyStoreId"},
		}, service.DeleteCustomKeyStore), service.StoreChangedAgain),
		define(Row{
			Name: "DescribeCustomKeyStores", Class: Read, Effects: effect.ReadsMetadata,
			States: keystate.Keyless, Rate: 5, Conditions: "CallerAccount",
			Errors:  []fault.Code{fault.CustomKeyStoreNotFoundException, fault.InvalidMarkerException, fault.KMSInternalException},
			Request: []string{"CustomKeyStoreId", "CustomKeyStoreName", "Limit", "Marker"},
		}, service.DescribeCustomKeyStores),
		repeatable(define(Row{
			Name: "DisconnectCustomKeyStore", Class: Write, Effects: effect.RevokesRights,
			States: keystate.Keyless, Rate: 5, Conditions: "CallerAccount",
			Errors:  ofStore,
			Request: []string{"CustomKeyStoreId"},
		}, service.DisconnectCustomKeyStore), service.StoreChangedAgain),
		repeatable(define(Row{
			Name: "UpdateCustomKeyStore", Class: Write, Effects: effect.ChangesRights, Lead: effect.NotAnalyzed,
			States: keystate.Keyless, Rate: 5, Conditions: "CallerAccount",
			Errors: also(ofBacking, fault.CustomKeyStoreNotFoundException, fault.CloudHsmClusterNotRelatedException, fault.CustomKeyStoreInvalidStateException),
			Request: []string{
				"CustomKeyStoreId", "NewCustomKeyStoreName", "CloudHsmClusterId=clusterId", "XksProxyUriEndpoint", "XksProxyUriPath",
				"XksProxyVpcEndpointServiceName", "XksProxyConnectivity",
			},
		}, service.UpdateCustomKeyStore), service.UpdateCustomKeyStoreAgain),
	}
}
