package api

import (
	"github.com/trentkms/trent/internal/base/effect"
	"github.com/trentkms/trent/internal/service/secrets"
	"github.com/trentkms/trent/region/fault"
	"github.com/trentkms/trent/region/keystate"
	"github.com/trentkms/trent/region/policy"
)

// secretOperations are about the secrets of a keyring. Package secrets names their permissions, and
// checks the keyring's type and state.
func secretOperations() []*Operation {
	row := func(name string, class Class, quota Quota, request ...string) Row {
		return Row{
			Name: name, Class: class, Quota: quota, States: keystate.Always, Request: append([]string{"KeyId"}, request...),
			Effects: secrets.Action(policy.SecretsPrefix + name).Effects(),
			Errors: also(ofKey, fault.DisabledException, fault.KeyUnavailableException, fault.InvalidKeyUsageException,
				fault.AlreadyExistsException, fault.ConflictException, fault.LimitExceededException, fault.InvalidMarkerException,
				fault.UnsupportedOperationException),
		}
	}
	guard := row("GuardKeyring", Write, QuotaOfChanges)
	guard.Effects = effect.RevokesRights // it has no action of its own
	compare := row("CompareSecretValue", Crypto, QuotaOfKeys, "SecretId")
	compare.Effects = effect.UsesKey // it needs the action of CreateSecret
	return []*Operation{
		define(compare, secrets.Compare),
		repeatable(define(row("CreateSecret", Write, QuotaOfKeys, "SecretId", "NumberOfBytes", "Type", "State", "Names"),
			secrets.Create), secrets.CreateAgain),
		define(row("DescribeSecret", Read, QuotaOfNone, "SecretId"), secrets.Describe),
		define(row("DestroySecret", Write, QuotaOfNone, "SecretId", "VersionNumber", "PendingWindowInDays"), secrets.Destroy),
		define(row("GetSecretValue", Crypto, QuotaOfKeys, "SecretId", "VersionNumber"), secrets.Get),
		define(guard, secrets.Guard),
		define(row("ListSecrets", Read, QuotaOfNone, "Name", "Prefix", "Destroyed", "Limit"), secrets.List),
		repeatable(define(row("PutSecretValue", Write, QuotaOfKeys, "SecretId", "VersionNumber", "CheckAndSet"),
			secrets.Put), secrets.PutAgain),
		define(row("UndeleteSecret", Write, QuotaOfNone, "SecretId", "Serial", "VersionNumber"), secrets.Undelete),
		define(row("UpdateSecret", Write, QuotaOfNone, "SecretId", "RemoveNames", "State"), secrets.Update),
	}
}
