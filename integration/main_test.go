package integration_test

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/trentkms/trent/api"
	"github.com/trentkms/trent/integration/trenttest"
	"github.com/trentkms/trent/region/fault"
)

func TestMain(m *testing.M) { os.Exit(trenttest.Main(m, everyOperation, everyError)) }

// elsewhere are the operations that need a second region: TestRegions makes each succeed, and return each error that it declares. Those of custom key
// stores need an external key store proxy, which the tests of internal/server/node have; TestKeyStoresRefused and TestAuditOfKeyStores cover what works
// without one.
var elsewhere = []string{
	"ReplicateKey", "UpdatePrimaryRegion",
	"ConnectCustomKeyStore", "CreateCustomKeyStore", "DeleteCustomKeyStore", "DescribeCustomKeyStores", "DisconnectCustomKeyStore", "UpdateCustomKeyStore",
}

// everyOperation checks that the tests have seen each operation succeed and fail.
func everyOperation(j *trenttest.Journal) error {
	succeeded, failed := make(map[string]bool), make(map[string]bool)
	for _, a := range j.Answers() {
		if a.Error == "" {
			succeeded[a.Operation] = true
		} else {
			failed[a.Operation] = true
		}
	}
	var errs []error
	for _, op := range api.Operations() {
		if (!succeeded[op.Name] || !failed[op.Name]) && !slices.Contains(elsewhere, op.Name) {
			errs = append(errs, fmt.Errorf("%s: seen to succeed: %v, to fail: %v", op.Name, succeeded[op.Name], failed[op.Name]))
		}
	}
	for _, name := range api.Unsupported() {
		if succeeded[name] || !failed[name] {
			errs = append(errs, fmt.Errorf("%s is not supported: seen to succeed: %v, to be refused: %v", name, succeeded[name], failed[name]))
		}
	}
	return errors.Join(errs...)
}

// unreachable are declared errors that a healthy node without key stores has no reason to return, or that take a day. The tests of packages region
// and hsm cover those that can be provoked.
var unreachable = []fault.Code{
	fault.DependencyTimeoutException, fault.KMSInternalException, fault.KeyUnavailableException,
	fault.CustomKeyStoreInvalidStateException, fault.CloudHsmClusterInvalidConfigurationException, fault.XksKeyAlreadyInUseException,
	fault.XksKeyInvalidConfigurationException, fault.XksKeyNotFoundException, fault.ExpiredImportTokenException,
	fault.ConflictException,
}

// undue are pairs of operation and error that the model declares, but for which no cause is documented, or only one that this service does not have.
var undue = map[string]string{
	"GetPublicKey DisabledException":                     "public keys of disabled keys are returned",
	"GetPublicKey InvalidKeyUsageException":              "it works with every usage",
	"DisableKeyRotation KMSInvalidStateException":        "",
	"DeleteAlias KMSInvalidStateException":               "works in every state",
	"GetKeyPolicy KMSInvalidStateException":              "works in every state",
	"ListKeyPolicies KMSInvalidStateException":           "works in every state",
	"PutKeyPolicy KMSInvalidStateException":              "works in every state",
	"GetKeyRotationStatus KMSInvalidStateException":      "works in every state",
	"GetKeyRotationStatus UnsupportedOperationException": "custom key stores only",
	"ListKeyRotations KMSInvalidStateException":          "works in every state",
	"DeleteImportedKeyMaterial KMSInvalidStateException": "replicas only",
	"EnableKey LimitExceededException":                   "a quota that no longer exists",
	"CreateGrant LimitExceededException":                 "needs 50,000 grants; package api's tests lower the quota",
	"ListGrants KMSInvalidStateException":                "works in every state",
	"RetireGrant KMSInvalidStateException":               "works in every state",
	"RevokeGrant KMSInvalidStateException":               "works in every state",
	"ListRetirableGrants NotFoundException":              "a principal that does not exist has no grants",
	"TagResource LimitExceededException":                 "too many tags are a TagException",
	"GenerateRandom UnsupportedOperationException":       "external key stores only",
}

// everyError checks that the tests have seen each operation return each error that it declares, except for those above.
func everyError(j *trenttest.Journal) error {
	seen := make(map[string]bool)
	for _, a := range j.Answers() {
		seen[a.Operation+" "+a.Error] = true
	}
	var missing []string
	for _, op := range api.Operations() {
		if slices.Contains(elsewhere, op.Name) {
			continue
		}
		for _, code := range op.Errors {
			pair := op.Name + " " + code.Name()
			if _, ok := undue[pair]; !ok && !seen[pair] && !slices.Contains(unreachable, code) {
				missing = append(missing, pair)
			}
		}
	}
	if len(missing) > 0 {
		return fmt.Errorf("never answered:\n  %s", strings.Join(missing, "\n  "))
	}
	return nil
}
