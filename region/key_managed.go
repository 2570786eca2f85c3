package region

import (
	"context"
	"crypto/sha256"
	"fmt"
	"iter"
	"slices"
	"strings"
	"time"

	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/region/arn"
	"github.com/trentkms/trent/region/fault"
	"github.com/trentkms/trent/region/shape"
)

// AWS managed keys: one for each account and service, made when it is first needed.

// predefinedAliases are the names that every account has from the beginning, sorted, without the prefix.
var predefinedAliases = strings.Fields(`acm backup codecommit connect dax dms dynamodb ebs elasticfilesystem es fsx glue kinesis kinesisvideo lambda
	lightsail mq rds redshift s3 secretsmanager ses sns sqs ssm workmail workspaces xray`)

// withPredefined adds the predefined aliases that have no key yet, in their places, beginning after a name.
func withPredefined(account string, rows iter.Seq[*fsm.Alias], after string) iter.Seq[*fsm.Alias] {
	return func(yield func(*fsm.Alias) bool) {
		rest := predefinedAliases
		for len(rest) > 0 && arn.ReservedAliasPrefix+rest[0] <= after {
			rest = rest[1:]
		}
		// before yields those that come before a name.
		before := func(name string) bool {
			for ; len(rest) > 0 && (name == "" || arn.ReservedAliasPrefix+rest[0] < name); rest = rest[1:] {
				if !yield(&fsm.Alias{Account: account, Name: arn.ReservedAliasPrefix + rest[0]}) {
					return false
				}
			}
			return true
		}
		for a := range rows {
			if !before(a.Name) || !yield(a) {
				return
			}
			if len(rest) > 0 && arn.ReservedAliasPrefix+rest[0] == a.Name {
				rest = rest[1:]
			}
		}
		before("")
	}
}

// managedAliases are the services whose AWS managed key has another name than their own.
var managedAliases = map[string]string{"ebs": "ec2"}

// missingManagedKey returns an error if a missing alias is that of an AWS managed key that this call makes, else nil. The key is made when its own
// service calls on behalf of a principal of the account, or when somebody describes a predefined one.
func missingManagedKey(c *Call, ref arn.KeyRef) *ManagedKeyError {
	of, ok := strings.CutPrefix(ref.Alias, arn.ReservedAliasPrefix)
	if !ok || c.DryRun {
		return nil
	}
	service := of
	if other := managedAliases[of]; other != "" {
		service = other
	}
	missing := &ManagedKeyError{Account: ref.Account, Alias: ref.Alias, Service: service}
	switch {
	case c.Service != nil && c.Service.Via != "" && service == c.Service.Name:
		return missing
	case c.Service == nil && c.Operation == "DescribeKey" && slices.Contains(predefinedAliases, of):
		missing.Direct = true
		return missing
	}
	return nil
}

// ManagedKeyError says that a call names an AWS managed key that does not exist yet: MakeManagedKey makes it, then decide again.
type ManagedKeyError struct {
	Account, Alias, Service string
	// Direct says that no service calls: the caller must be allowed to see the key before it is made.
	Direct bool
}

// Error names the alias.
func (e *ManagedKeyError) Error() string {
	return fmt.Sprintf("account %s has no %s yet", e.Account, e.Alias)
}

// PlannedTarget is the key that is to be made, as a permission is asked for on it.
func (s *Service) PlannedTarget(st *fsm.State, permission string, e *ManagedKeyError) Target {
	k := s.managedKey(st, e)
	return Target{Permission: permission, Key: k, Account: k.Account, ARN: s.KeyARN(k), RequestAlias: e.Alias}
}

// managedKey is an AWS managed key without its material. Its id follows from region, account and alias, so that concurrent calls on any nodes
// make only one key, and a call continues where an interrupted one stopped.
func (s *Service) managedKey(st *fsm.State, e *ManagedKeyError) *fsm.Key {
	return &fsm.Key{
		Account: e.Account, ID: managedKeyID(st.Region().ClusterID, e.Account, e.Alias), Spec: string(shape.KeySpecSymmetricDefault),
		Usage: string(shape.KeyUsageEncryptDecrypt), Origin: string(shape.OriginAWSKMS), Manager: string(shape.KeyManagerAWS),
		Description: "Default key of " + e.Service + " for this account", Enabled: true, CreatedAt: s.Now().UnixMilli(),
		Policy: managedKeyPolicy(s.cfg.Partition, e.Account, e.Service, s.ServiceName(e.Service)), Current: -1,
	}
}

// MakeManagedKey makes an AWS managed key and its alias.
func (s *Service) MakeManagedKey(ctx context.Context, e *ManagedKeyError) error {
	st, err := s.View(ctx)
	if err != nil {
		return err
	}
	k := s.managedKey(st, e)
	if st.Key(k.Account, k.ID) == nil {
		m, err := s.NewMaterial(ctx, st, k)
		if err != nil {
			return err
		}
		k.Materials, k.Current = []fsm.Material{m}, 0
		const year = 365
		k.Rotation = &fsm.Rotation{Enabled: true, PeriodDays: year, NextAt: k.CreatedAt + (year * 24 * time.Hour).Milliseconds()}
		ev := InternalEvent{Name: "CreateKey", Key: k, KeyARN: s.KeyARN(k), At: Millis(k.CreatedAt)}
		if err := s.proposeInternal(ctx, &fsm.CreateKey{Key: *k}, ev); err != nil {
			return fault.Unavailable(err)
		}
	}
	if st.Alias(k.Account, e.Alias) == nil {
		if _, err := s.ProposeOwn(ctx, &fsm.CreateAlias{Account: k.Account, Name: e.Alias, KeyID: k.ID}); err != nil {
			return fault.Unavailable(err)
		}
	}
	return nil
}

// managedKeyPolicy is the policy of an AWS managed key, which nobody can change.
func managedKeyPolicy(partition, account, service, via string) string {
	return `{
  "Version" : "2012-10-17",
  "Id" : "auto-` + service + `-1",
  "Statement" : [ {
    "Sid" : "Allow access through ` + service + ` for all principals in the account that are authorized to use it",
    "Effect" : "Allow",
    "Principal" : {
      "AWS" : "*"
    },
    "Action" : [ "kms:Encrypt", "kms:Decrypt", "kms:ReEncrypt*", "kms:GenerateDataKey*", "kms:CreateGrant", "kms:DescribeKey" ],
    "Resource" : "*",
    "Condition" : {
      "StringEquals" : {
        "kms:CallerAccount" : "` + account + `",
        "kms:ViaService" : "` + via + `"
      }
    }
  }, {
    "Sid" : "Allow direct access to key metadata to the account",
    "Effect" : "Allow",
    "Principal" : {
      "AWS" : "` + arn.Root(partition, account) + `"
    },
    "Action" : [ "kms:Describe*", "kms:Get*", "kms:List*", "kms:RevokeGrant" ],
    "Resource" : "*"
  } ]
}`
}

// managedKeyID is the id of the AWS managed key behind an alias.
func managedKeyID(clusterID, account, alias string) string {
	sum := sha256.Sum256([]byte("trent/managed-key/1\x00" + clusterID + "\x00" + account + "\x00" + alias))
	return arn.NewKeyID([16]byte(sum[:16]), false)
}
