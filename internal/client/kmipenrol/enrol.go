// Package kmipenrol makes KMIP clients and renews their certificates, as a client of IAM and KMS.
//
// An enrolment that broke off can be repeated. It never gives a client a keyring that exists, unless
// that is asked for, and never a new one in the place of its old one.
package kmipenrol

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"regexp"
	"slices"
	"strings"

	"github.com/trentkms/trent/internal/client/awsclient"
	"github.com/trentkms/trent/internal/protocol/kmip"
	"github.com/trentkms/trent/internal/service/secrets"
)

// userPath is the path of the users that Enrol makes.
const userPath = "/kmip/"

// validName suits a user, an alias and a folder.
var validName = regexp.MustCompile(`^[A-Za-z0-9][\w-]{0,63}$`)

// ErrEnrolled is for a client that has a certificate already.
var ErrEnrolled = errors.New("the client is enrolled already")

// Client is a KMIP client.
type Client struct {
	api *awsclient.Client
	// Name and ARN are its user's.
	Name, ARN string
	// Keyring is a key's ARN, "" until it has one.
	Keyring string
	path    string
}

// CheckName refuses a name that no client can have.
func CheckName(name string) error {
	if !validName.MatchString(name) {
		return fmt.Errorf("the name %.80q is not 1 to 64 letters, digits, hyphens and underscores", name)
	}
	return nil
}

// Alias is that of the keyring that Enrol makes for a client.
func Alias(name string) string { return "alias/kmip/" + name }

func (c *Client) iam(ctx context.Context, operation string, out any, members ...string) error {
	in := url.Values{"UserName": {c.Name}}
	for pair := range slices.Chunk(members, 2) {
		in.Set(pair[0], pair[1])
	}
	if err := c.api.IAM(ctx, operation, in, out); err != nil {
		return fmt.Errorf("%s %s: %w", operation, c.Name, err)
	}
	return nil
}

func (c *Client) kms(ctx context.Context, operation string, in map[string]any, out any) error {
	if err := c.api.KMS(ctx, operation, in, out); err != nil {
		return fmt.Errorf("%s: %w", operation, err)
	}
	return nil
}

// user calls an operation that answers with the user.
func (c *Client) user(ctx context.Context, operation string, members ...string) error {
	var out struct {
		User struct {
			Arn, Path string
			Tags      []struct{ Key, Value string } `xml:"Tags>member"`
		}
	}
	err := c.iam(ctx, operation, &out, members...)
	c.ARN, c.path = out.User.Arn, out.User.Path
	for _, tag := range out.User.Tags {
		if tag.Key == kmip.KeyringTag {
			c.Keyring = tag.Value
		}
	}
	return err
}

// Find returns a client that exists.
func Find(ctx context.Context, api *awsclient.Client, name string) (*Client, error) {
	c := &Client{api: api, Name: name}
	if err := c.user(ctx, "GetUser"); err != nil {
		return nil, err
	}
	if c.Keyring == "" {
		return nil, fmt.Errorf("the user %s is no KMIP client: it has no tag %s", name, kmip.KeyringTag)
	}
	return c, nil
}

// Enrol makes the user and the keyring of a client, and allows the one to use the other. keyring names
// a key that exists, "" for a new one. The client still needs a certificate.
func Enrol(ctx context.Context, api *awsclient.Client, name, keyring string) (*Client, error) {
	c := &Client{api: api, Name: name}
	err := c.user(ctx, "GetUser")
	switch {
	case awsclient.IsCode(err, "NoSuchEntity"):
		err = c.user(ctx, "CreateUser", "Path", userPath)
	case err == nil && c.path != userPath:
		err = fmt.Errorf("there is a user %s already, and it is no KMIP client: choose another name", name)
	}
	if err != nil {
		return nil, err
	}
	if have, err := c.certificates(ctx); err != nil {
		return nil, err
	} else if len(have) > 0 {
		return c, fmt.Errorf("%w; 'trent kmip renew %s' gives it a new certificate", ErrEnrolled, name)
	}
	if err := c.chooseKeyring(ctx, keyring); err != nil {
		return nil, err
	}
	return c, c.allow(ctx)
}

type describedKey struct {
	KeyMetadata struct {
		Arn, KeySpec, KeyManager, Origin string
		MultiRegion                      bool
	}
}

func (c *Client) chooseKeyring(ctx context.Context, given string) error {
	var key describedKey
	if given == "" && c.Keyring != "" {
		return nil
	}
	err := c.kms(ctx, "DescribeKey", map[string]any{"KeyId": cmp.Or(given, Alias(c.Name))}, &key)
	switch m := &key.KeyMetadata; {
	case given == "" && awsclient.IsCode(err, "NotFoundException"):
		err = c.createKeyring(ctx, &key)
	case err != nil:
	case given == "":
		err = fmt.Errorf("the keyring %s exists already: to give the client its secrets, add --keyring %[1]s", Alias(c.Name))
	case m.KeySpec != "SYMMETRIC_DEFAULT" || m.KeyManager != "CUSTOMER" || m.Origin != "AWS_KMS" || m.MultiRegion:
		err = fmt.Errorf("%s cannot be a keyring: that is a single-Region, symmetric customer managed key with the origin AWS_KMS", given)
	}
	if err != nil {
		return err
	}
	c.Keyring = key.KeyMetadata.Arn
	return c.iam(ctx, "TagUser", nil, "Tags.member.1.Key", kmip.KeyringTag, "Tags.member.1.Value", c.Keyring)
}

func statement(sid, principal string, actions ...secrets.Action) map[string]any {
	return map[string]any{"Sid": sid, "Effect": "Allow", "Principal": map[string]any{"AWS": principal}, "Action": actions, "Resource": "*"}
}

// createKeyring lets the account's IAM policies allow everything but the use of values.
func (c *Client) createKeyring(ctx context.Context, key *describedKey) error {
	account, _, _ := strings.Cut(c.ARN, ":user/")
	document, err := json.Marshal(map[string]any{"Version": "2012-10-17", "Statement": []any{
		statement("Administrators", account+":root", "kms:*", secrets.CreateSecret, secrets.DescribeSecret, secrets.DestroySecret,
			secrets.ListSecrets, secrets.UndeleteSecret, secrets.UpdateSecret),
	}})
	if err != nil {
		return err
	}
	if err := c.kms(ctx, "CreateKey", map[string]any{"Description": "Keyring of the KMIP client " + c.Name, "Policy": string(document)}, key); err != nil {
		return err
	}
	if err := c.kms(ctx, "CreateAlias", map[string]any{"AliasName": Alias(c.Name), "TargetKeyId": key.KeyMetadata.Arn}, nil); err != nil {
		return fmt.Errorf("%w; to go on with the key that was made, add --keyring %s", err, key.KeyMetadata.Arn)
	}
	return nil
}

// allow puts the client's statement into the keyring's policy.
func (c *Client) allow(ctx context.Context) error {
	var have struct{ Policy string }
	if err := c.kms(ctx, "GetKeyPolicy", map[string]any{"KeyId": c.Keyring}, &have); err != nil {
		return err
	}
	var document map[string]json.RawMessage
	if err := json.Unmarshal([]byte(have.Policy), &document); err != nil {
		return fmt.Errorf("the policy of %s: %w", c.Keyring, err)
	}
	var statements []json.RawMessage
	if json.Unmarshal(document["Statement"], &statements) != nil { // a single one need not be in a list
		statements = []json.RawMessage{document["Statement"]}
	}
	sid := "KMIP client " + c.Name
	statements = slices.DeleteFunc(statements, func(raw json.RawMessage) bool {
		var s struct{ Sid string }
		return json.Unmarshal(raw, &s) == nil && s.Sid == sid
	})
	own, err := json.Marshal(statement(sid, c.ARN, secrets.CreateSecret, secrets.DescribeSecret, secrets.DestroySecret,
		secrets.GetSecretValue, secrets.ListSecrets, secrets.UpdateSecret, secrets.UseSecret))
	if err != nil {
		return err
	}
	if document["Statement"], err = json.Marshal(append(statements, own)); err != nil {
		return err
	}
	text, err := json.MarshalIndent(document, "", "  ")
	if err != nil {
		return err
	}
	return c.kms(ctx, "PutKeyPolicy", map[string]any{"KeyId": c.Keyring, "Policy": string(text)}, nil)
}
