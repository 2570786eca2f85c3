// Package vaultenrol gives a client of Vault's API what it needs: a user with a token or a role, its policy and
// keyrings. It is a client of IAM and KMS, so it can do only what its caller may.
package vaultenrol

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"strconv"
	"strings"

	"github.com/trentkms/trent/cmd/trent/exit"
	"github.com/trentkms/trent/internal/client/awsclient"
	"github.com/trentkms/trent/internal/protocol/vault"
	"github.com/trentkms/trent/region/iam"
)

// PolicyName names the inline policy of an enrolled user.
const PolicyName = "vault"

// Client says what a client is called and may do.
type Client struct {
	// User is the name of the user, or of the role.
	User string
	// Mounts are those of KV. Keys are names of transit keys, in which * stands for any text.
	Mounts, Keys []string
	// Write also allows changing secrets, and creating, rotating and deleting keys.
	Write bool
	// Days is the life of the token, 0 for no end.
	Days int
}

// Token is a new token.
type Token struct {
	ID     string `xml:"ServiceSpecificCredential>ServiceSpecificCredentialId"`
	Secret string `xml:"ServiceSpecificCredential>ServiceCredentialSecret"`
}

type members = map[string]any

func (e *Client) check() error {
	for _, mount := range e.Mounts {
		if vault.KeyringAlias(mount) == "" {
			return fmt.Errorf("%q cannot be the name of a KV mount", mount)
		}
	}
	for _, name := range e.Keys {
		if vault.KeyAlias(strings.ReplaceAll(name, "*", "x")) == "" {
			return fmt.Errorf("%q cannot be the name of a transit key", name)
		}
	}
	if e.Days < 0 || e.Days > 36600 {
		return errors.New("a token lasts up to 36600 days")
	}
	return nil
}

// Enrol makes what is missing and returns a new token. With mounts or keys it replaces the user's policy;
// without any, the user has to exist.
func (e *Client) Enrol(ctx context.Context, c *awsclient.Client) (*Token, error) {
	if err := e.check(); err != nil {
		return nil, exit.Usage(err)
	}
	if len(e.Mounts)+len(e.Keys) > 0 {
		if err := e.allow(ctx, c); err != nil {
			return nil, err
		}
	}
	in := url.Values{"UserName": {e.User}, "ServiceName": {iam.TokenService}}
	if e.Days > 0 {
		in.Set("CredentialAgeDays", strconv.Itoa(e.Days))
	}
	var token Token
	return &token, c.IAM(ctx, "CreateServiceSpecificCredential", in, &token)
}

func (e *Client) allow(ctx context.Context, c *awsclient.Client) error {
	var user struct {
		ARN string `xml:"User>Arn"`
	}
	err := c.IAM(ctx, "GetUser", url.Values{"UserName": {e.User}}, &user)
	if awsclient.IsCode(err, "NoSuchEntity") {
		err = c.IAM(ctx, "CreateUser", url.Values{"UserName": {e.User}}, &user)
	}
	if err != nil {
		return err
	}
	return e.putPolicy(ctx, c, "User", user.ARN)
}

// putPolicy makes the keyrings, and replaces the policy of a user or role.
func (e *Client) putPolicy(ctx context.Context, c *awsclient.Client, kind, identity string) error {
	parts := strings.Split(identity, ":")
	if len(parts) < 6 {
		return fmt.Errorf("the client has the ARN %q", identity)
	}
	partition, account := parts[1], parts[4]
	statements := e.transitStatements("arn:" + partition + ":kms:" + c.Region + ":" + account + ":")
	var rings []string
	for _, mount := range e.Mounts {
		arn, err := keyring(ctx, c, mount, account)
		if err != nil {
			return fmt.Errorf("the keyring of the mount %s: %w", mount, err)
		}
		rings = append(rings, arn)
	}
	if actions := "secrets:GetSecretValue secrets:DescribeSecret secrets:ListSecrets"; rings != nil {
		if e.Write {
			actions = "secrets:*"
		}
		statements = append(statements, allow(actions, rings, nil))
	}
	return c.IAM(ctx, "Put"+kind+"Policy", url.Values{kind + "Name": {e.User}, "PolicyName": {PolicyName}, "PolicyDocument": {document(statements...)}}, nil)
}

func allow(actions string, resources any, condition members) members {
	s := members{"Effect": "Allow", "Action": strings.Fields(actions), "Resource": resources}
	if condition != nil {
		s["Condition"] = condition
	}
	return s
}

func document(statements ...members) string {
	text, _ := json.Marshal(members{"Version": "2012-10-17", "Statement": statements}) // only strings
	return string(text)
}

// transitStatements allow keys by their aliases. prefix begins the ARNs of the account's keys and aliases.
func (e *Client) transitStatements(prefix string) []members {
	if len(e.Keys) == 0 {
		return nil
	}
	var aliases, arns []string
	for _, name := range e.Keys {
		alias := "alias/" + strings.ReplaceAll(name, ".", "/")
		aliases, arns = append(aliases, alias), append(arns, prefix+alias)
	}
	named := members{"ForAnyValue:StringLike": members{"kms:ResourceAliases": aliases}}
	use := "kms:Encrypt kms:Decrypt kms:ReEncrypt* kms:GenerateDataKey kms:GenerateDataKeyWithoutPlaintext " +
		"kms:Sign kms:Verify kms:GenerateMac kms:VerifyMac kms:DescribeKey kms:GetPublicKey"
	if !e.Write {
		return []members{allow(use, prefix+"key/*", named), allow("kms:GenerateRandom", "*", nil)}
	}
	return []members{
		allow(use+" kms:RotateKeyOnDemand kms:TagResource kms:UntagResource kms:ScheduleKeyDeletion kms:DeleteAlias", prefix+"key/*", named),
		allow("kms:GenerateRandom kms:CreateKey kms:ListAliases", "*", nil),
		allow("kms:CreateAlias kms:DeleteAlias", arns, nil),
	}
}

// keyring returns the ARN of a mount's keyring. A new one leaves access to the account's identity policies.
func keyring(ctx context.Context, c *awsclient.Client, mount, account string) (string, error) {
	var key struct{ KeyMetadata struct{ Arn string } }
	alias := vault.KeyringAlias(mount)
	if err := c.KMS(ctx, "DescribeKey", members{"KeyId": alias}, &key); !awsclient.IsCode(err, "NotFoundException") {
		return key.KeyMetadata.Arn, err
	}
	all := allow("kms:* secrets:*", "*", nil)
	all["Principal"] = members{"AWS": account}
	if err := c.KMS(ctx, "CreateKey", members{"Description": "Keyring of the KV mount " + mount, "Policy": document(all)}, &key); err != nil {
		return "", err
	}
	return key.KeyMetadata.Arn, c.KMS(ctx, "CreateAlias", members{"AliasName": alias, "TargetKeyId": key.KeyMetadata.Arn}, nil)
}
