// Package kmipenrol makes the keys and certificates of KMIP clients, asks a node to enrol them, and
// renews their certificates.
package kmipenrol

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"regexp"
	"slices"

	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/internal/base/clientcert"
	"github.com/trentkms/trent/internal/client/awsclient"
	"github.com/trentkms/trent/internal/client/enrolapi"
	"github.com/trentkms/trent/internal/protocol/enrolment"
	"github.com/trentkms/trent/internal/protocol/kmip"
)

// validName suits a user, an alias and a folder.
var validName = regexp.MustCompile(`^[A-Za-z0-9][\w-]{0,63}$`)

// ErrEnrolled is for a client that has a certificate already, and a keyring in the region.
var ErrEnrolled = errors.New("the client is enrolled already")

// Client is a KMIP client.
type Client struct {
	api *awsclient.Client
	// Name and ARN are its user's.
	Name, ARN string
	// Keyring is the ARN of its key in this region, "" until it has one.
	Keyring string
	// Enrolled says that it has a keyring in some region.
	Enrolled bool
}

// CheckName refuses a name that no client can have.
func CheckName(name string) error {
	if !validName.MatchString(name) {
		return fmt.Errorf("the name %.80q is not 1 to 64 letters, digits, hyphens and underscores", name)
	}
	return nil
}

// Alias is that of the keyring that Enrol makes for a client.
func Alias(name string) string { return enrolment.KMIPAliases + name }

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

func (c *Client) read(ctx context.Context) error {
	var user struct {
		ARN  string    `xml:"User>Arn"`
		Tags []fsm.Tag `xml:"User>Tags>member"`
	}
	err := c.iam(ctx, "GetUser", &user)
	c.ARN, c.Keyring = user.ARN, kmip.KeyringIn(user.Tags, c.api.Region).Value
	c.Enrolled = slices.ContainsFunc(user.Tags, kmip.IsKeyringTag)
	return err
}

// Find returns a client that exists.
func Find(ctx context.Context, api *awsclient.Client, name string) (*Client, error) {
	c := &Client{api: api, Name: name}
	if err := c.read(ctx); err != nil {
		return nil, err
	}
	if !c.Enrolled {
		return nil, fmt.Errorf("the user %s is no KMIP client: it has no tag %s", name, kmip.KeyringTag)
	}
	return c, nil
}

// Named returns a client that may not exist yet, with the ARN that its certificate has to be proven
// for.
func Named(ctx context.Context, api *awsclient.Client, name string) (*Client, error) {
	c := &Client{api: api, Name: name}
	if err := c.read(ctx); !awsclient.IsCode(err, "NoSuchEntity") {
		return c, err
	}
	account, partition, err := api.Caller(ctx)
	c.ARN = "arn:" + partition + ":iam::" + account + ":user" + enrolment.KMIPPath + name
	return c, err
}

// Enrol gives the client its user, its keyring in this region and, unless id is nil, a certificate.
// keyring names a key that exists, "" for a new one.
func (c *Client) Enrol(ctx context.Context, keyring string, id *Identity) (out *enrolment.KMIPOutput, err error) {
	in := enrolment.KMIPInput{Name: c.Name, Keyring: keyring}
	if id != nil {
		in.CertificateBody, err = clientcert.Body(id.Certificate.Raw, id.key, c.ARN)
		if err != nil {
			return nil, err
		}
	}
	out, err = enrolapi.Call[enrolment.KMIPOutput](ctx, c.api, "EnrolKMIPClient", in)
	if err != nil {
		return nil, err
	}
	c.ARN, c.Keyring = out.ARN, out.Keyring
	c.Enrolled = true
	return out, nil
}

// Enrol enrols a client that gets its certificate afterwards. With ErrEnrolled it returns the
// client too.
func Enrol(ctx context.Context, api *awsclient.Client, name, keyring string) (*Client, error) {
	c := &Client{api: api, Name: name}
	_, err := c.Enrol(ctx, keyring, nil)
	if awsclient.IsCode(err, enrolment.AlreadyEnrolled) {
		if err := c.read(ctx); err != nil {
			return nil, err
		}
		return c, ErrEnrolled
	}
	if err != nil {
		return nil, err
	}
	return c, nil
}
