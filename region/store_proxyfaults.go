package region

import (
	"errors"

	"github.com/trentkms/trent/hsm/xks"
	"github.com/trentkms/trent/region/fault"
	"github.com/trentkms/trent/region/shape"
)

// proxyUse is what a proxy was asked for. Each use has its own exception for the same failure.
type proxyUse uint8

const (
	forCrypto proxyUse = iota // cryptographic operations: always KMSInvalidStateException
	forStore                  // CreateCustomKeyStore and UpdateCustomKeyStore
	forKey                    // CreateKey
)

const (
	textNotUnderstood = "AWS KMS cannot interpret the response from the external key store proxy. If you see this error repeatedly, report it to your external key store proxy administrator."
	textNoConnection  = "AWS KMS cannot communicate with the external key store proxy. This might be a transient network issue. If you see this error repeatedly, verify that your external key store proxy is active and is connected to the network, and that its endpoint URI is correct in your external key store."
)

// proxyFaults is the table of what can go wrong at a proxy: the exceptions of CreateCustomKeyStore and of CreateKey, the ConnectionErrorCode, and
// the one text that goes with all of them. It says what to do; what the proxy itself says stays in the log.
var proxyFaults = map[xks.Cause]struct {
	store, key fault.Code
	connect    shape.ConnectionErrorCodeType
	text       string
}{
	xks.ValidationException: {
		fault.XksProxyInvalidResponseException, fault.CustomKeyStoreInvalidStateException, shape.ConnectionErrorXKSProxyInvalidResponse, textNotUnderstood,
	},
	xks.InvalidStateException: {
		fault.XksProxyInvalidConfigurationException, fault.XksKeyInvalidConfigurationException, shape.ConnectionErrorXKSProxyInvalidConfiguration,
		"The external key associated with this KMS key in an external key store is not enabled in the external key manager. Enable the external key in the external key manager and retry the request.",
	},
	xks.InvalidCiphertextException: {
		fault.XksProxyInvalidResponseException, fault.CustomKeyStoreInvalidStateException, shape.ConnectionErrorXKSProxyInvalidResponse,
		"The external key store proxy rejected the request because the specified ciphertext or encryption context is corrupted, missing, or otherwise invalid.",
	},
	xks.InvalidKeyUsageException: {
		fault.XksProxyInvalidResponseException, fault.XksKeyInvalidConfigurationException, shape.ConnectionErrorXKSProxyInvalidResponse,
		"The external key associated with this KMS key in an external key store does not support the requested operation. Enable the operation on the key in your external key manager, and try the request again.",
	},
	xks.AuthenticationFailedException: {
		fault.XksProxyIncorrectAuthenticationCredentialException, fault.CustomKeyStoreInvalidStateException, shape.ConnectionErrorInvalidCredentials,
		"The external key store proxy rejected the request because it could not authenticate AWS KMS. Verify the XKS proxy authentication credentials for your external key store and update if necessary.",
	},
	xks.AccessDeniedException: {
		fault.XksProxyInvalidConfigurationException, fault.CustomKeyStoreInvalidStateException, shape.ConnectionErrorXKSProxyAccessDenied,
		"The external key store proxy denied access to the operation. Verify that the user and the external key are both authorized for this operation, and try the request again.",
	},
	xks.KeyNotFoundException: {
		fault.XksProxyInvalidResponseException, fault.XksKeyNotFoundException, shape.ConnectionErrorXKSProxyInvalidResponse,
		"The external key associated with this KMS key in an external key store was not found in its external key manager. If the external key ID associated with this KMS key is incorrect, create a new KMS key with the correct external key ID.",
	},
	xks.InvalidURIPathException: {
		fault.XksProxyInvalidConfigurationException, fault.CustomKeyStoreInvalidStateException, shape.ConnectionErrorXKSProxyInvalidConfiguration,
		"The external key store proxy rejected the request because of an invalid URI path. Verify the URI path for your external key store and update if necessary.",
	},
	xks.ThrottlingException: {
		fault.XksProxyUriUnreachableException, fault.CustomKeyStoreInvalidStateException, shape.ConnectionErrorXKSProxyNotReachable,
		"The external key store proxy rejected the request due to a very high request rate. Reduce the frequency of your calls using KMS keys in this external key store.",
	},
	xks.InternalException: {
		fault.XksProxyInvalidResponseException, fault.CustomKeyStoreInvalidStateException, shape.ConnectionErrorXKSProxyInvalidResponse,
		"The external key store proxy rejected the request because it cannot communicate with the external key manager. Verify that the external key store proxy configuration is correct and that the external key manager is available.",
	},
	xks.UnsupportedOperationException: {
		fault.XksProxyInvalidResponseException, fault.UnsupportedOperationException, shape.ConnectionErrorXKSProxyInvalidResponse,
		"The external key store proxy rejected the request because it does not support the requested operation. If you see this error repeatedly, report it to your external key store proxy administrator.",
	},
	xks.DependencyTimeoutException: {
		fault.XksProxyUriUnreachableException, fault.CustomKeyStoreInvalidStateException, shape.ConnectionErrorXKSProxyTimedOut,
		"The external key store proxy did not respond to the request in the time allotted. Retry the request. If you see this error repeatedly, report it to your external key store proxy administrator.",
	},
	xks.Unreachable: {
		fault.XksProxyUriUnreachableException, fault.CustomKeyStoreInvalidStateException, shape.ConnectionErrorXKSProxyNotReachable, textNoConnection,
	},
	xks.TLSFailure: {
		fault.XksProxyUriUnreachableException, fault.CustomKeyStoreInvalidStateException, shape.ConnectionErrorXKSProxyInvalidTLSConfiguration,
		"AWS KMS cannot establish a TLS connection to the external key store proxy. Verify the TLS configuration, including its certificate.",
	},
	xks.TimedOut: {
		fault.XksProxyUriUnreachableException, fault.CustomKeyStoreInvalidStateException, shape.ConnectionErrorXKSProxyTimedOut,
		"AWS KMS rejected the request because the external key store proxy did not respond in time. Retry the request. If you see this error repeatedly, report it to your external key store proxy administrator.",
	},
	xks.Malformed: {
		fault.XksProxyInvalidResponseException, fault.CustomKeyStoreInvalidStateException, shape.ConnectionErrorXKSProxyInvalidResponse, textNotUnderstood,
	},
	xks.NoManagers: {
		fault.XksProxyUriUnreachableException, fault.CustomKeyStoreInvalidStateException, shape.ConnectionErrorXKSProxyNotReachable, textNoConnection,
	},
}

// proxyFault returns the client's error for a failed request to a proxy.
func proxyFault(err error, use proxyUse) error {
	failed, ok := errors.AsType[*xks.Error](err)
	if !ok {
		if err == nil {
			return nil
		}
		return fault.From(err)
	}
	row := proxyFaults[failed.Cause]
	code := fault.KMSInvalidStateException
	switch use {
	case forStore:
		code = row.store
	case forKey:
		code = row.key
	}
	return fault.Wrap(code, err, "%s", row.text)
}

// connectionError is the ConnectionErrorCode of a failed attempt to connect.
func connectionError(err error) shape.ConnectionErrorCodeType {
	if failed, ok := errors.AsType[*xks.Error](err); ok {
		return proxyFaults[failed.Cause].connect
	}
	switch f := fault.From(err); f.Code {
	case fault.XksProxyVpcEndpointServiceNotFoundException:
		return shape.ConnectionErrorXKSVPCEndpointServiceNotFound
	case fault.XksProxyUriUnreachableException:
		return shape.ConnectionErrorXKSProxyNotReachable
	}
	return shape.ConnectionErrorInternalError
}
