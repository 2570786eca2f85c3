// Package awsclient calls KMS, IAM and STS with the settings of the AWS CLI's environment variables.
package awsclient

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"strings"
	"time"

	"github.com/trentkms/trent/api/sigv4"
	"github.com/trentkms/trent/cmd/trent/exit"
	"github.com/trentkms/trent/cmd/trent/textfile"
	"github.com/trentkms/trent/internal/base/terminal"
)

// Client calls IAM and STS with the settings of the environment, in the variables of the AWS CLI and SDKs.
type Client struct {
	endpoint    string
	Region      string
	HTTP        *http.Client
	Credentials sigv4.Credentials
}

// FromEnvironment reads the environment that env.sh sets.
func FromEnvironment() (*Client, error) {
	return New(cmp.Or(os.Getenv("AWS_ENDPOINT_URL_IAM"), os.Getenv("AWS_ENDPOINT_URL_KMS"), os.Getenv("AWS_ENDPOINT_URL")))
}

// New reads the environment, except for the endpoint.
func New(endpoint string) (*Client, error) {
	c := &Client{
		endpoint: endpoint,
		Region:   cmp.Or(os.Getenv("AWS_REGION"), os.Getenv("AWS_DEFAULT_REGION")),
		Credentials: sigv4.Credentials{
			AccessKeyID: os.Getenv("AWS_ACCESS_KEY_ID"), SecretAccessKey: []byte(os.Getenv("AWS_SECRET_ACCESS_KEY")),
			SessionToken: os.Getenv("AWS_SESSION_TOKEN"),
		},
	}
	for name, value := range map[string]string{
		"AWS_ENDPOINT_URL_IAM": c.endpoint, "AWS_REGION": c.Region, "AWS_ACCESS_KEY_ID": c.Credentials.AccessKeyID,
		"AWS_SECRET_ACCESS_KEY": string(c.Credentials.SecretAccessKey),
	} {
		if value == "" {
			return nil, exit.Usage(fmt.Errorf("%s is not set; 'trent operator env' on a node prints what clients need, and trent dev writes it to env.sh", name))
		}
	}
	return At(c.endpoint, c.Region, c.Credentials, os.Getenv("AWS_CA_BUNDLE"))
}

// Endpoint returns the URL that the client calls.
func (c *Client) Endpoint() string { return c.endpoint }

// At reads no environment. file has the authorities to trust, "" for the system's.
func At(endpoint, region string, credentials sigv4.Credentials, file string) (*Client, error) {
	c := &Client{endpoint: endpoint, Region: region, Credentials: credentials}
	transport := http.DefaultTransport.(*http.Transport).Clone()
	if file != "" {
		pem, err := textfile.Read(file)
		if err != nil {
			return nil, err
		}
		pool := x509.NewCertPool()
		if !pool.AppendCertsFromPEM(pem) {
			return nil, exit.Usage(fmt.Errorf("%s (AWS_CA_BUNDLE) has no certificates", file))
		}
		transport.TLSClientConfig = &tls.Config{RootCAs: pool, MinVersion: tls.VersionTLS12}
	}
	c.HTTP = &http.Client{Transport: transport, Timeout: time.Minute}
	return c, nil
}

// apiError is an error answer.
type apiError struct {
	Code, Message string
	status        int // known for JSON services only
}

// Error returns code and message.
func (e *apiError) Error() string { return terminal.InLine(e.Code + ": " + e.Message) }

// IsCode reports whether an error is an answer with a code.
func IsCode(err error, code string) bool {
	var e *apiError
	return errors.As(err, &e) && e.Code == code
}

// IsRefusal reports whether a JSON service has refused a call. After other errors the outcome is
// unknown.
func IsRefusal(err error) bool {
	e, ok := errors.AsType[*apiError](err)
	return ok && e.status/100 == 4
}

// IAM calls an operation of IAM. out receives the element <Operation>Result; nil ignores it.
func (c *Client) IAM(ctx context.Context, operation string, in url.Values, out any) error {
	return c.call(ctx, "iam", "2010-05-08", operation, in, out)
}

// STS is IAM for an operation of STS.
func (c *Client) STS(ctx context.Context, operation string, in url.Values, out any) error {
	return c.call(ctx, "sts", "2011-06-15", operation, in, out)
}

// maxAnswer bounds an answer, in bytes.
const maxAnswer = 64 << 20

// Do sends a signed request. The certificates of many nodes come from the region's own authority, which no system trusts.
func (c *Client) Do(r *http.Request) (*http.Response, error) {
	resp, err := c.HTTP.Do(r)
	if errors.As(err, &x509.UnknownAuthorityError{}) {
		err = fmt.Errorf("%w; set AWS_CA_BUNDLE to the CA certificate that 'trent operator env' prints on a node", err)
	}
	return resp, err
}

func (c *Client) call(ctx context.Context, service, version, operation string, in url.Values, out any) error {
	form := url.Values{"Action": {operation}, "Version": {version}}
	for name, values := range in {
		form[name] = values
	}
	body := []byte(form.Encode())
	r, err := http.NewRequestWithContext(ctx, http.MethodPost, strings.TrimSuffix(c.endpoint, "/")+"/", bytes.NewReader(body))
	if err != nil {
		return err
	}
	r.Header.Set("Content-Type", "application/x-www-form-urlencoded; charset=utf-8")
	signer, err := sigv4.NewSigner(c.Credentials, c.Region, service)
	if err != nil {
		return err
	}
	if err := signer.Sign(r, sha256.Sum256(body), time.Now()); err != nil {
		return err
	}
	resp, err := c.Do(r)
	if err != nil {
		return err
	}
	defer func() { _ = resp.Body.Close() }()
	answer, err := io.ReadAll(io.LimitReader(resp.Body, maxAnswer))
	if err != nil {
		return err
	}
	if resp.StatusCode != http.StatusOK {
		return c.explain(service, errorOf(resp.Status, answer))
	}
	if out == nil {
		return nil
	}
	return decodeResult(answer, operation+"Result", out)
}

// explain adds the likely cause to IAM's refusal of a session, which reads as if the token were
// damaged. The JSON operations that are signed for IAM have the second code.
func (c *Client) explain(service string, err error) error {
	unknown := IsCode(err, "InvalidClientTokenId") || IsCode(err, "UnrecognizedClientException")
	if !unknown || service != "iam" || c.Credentials.SessionToken == "" {
		return err
	}
	return fmt.Errorf("%w This command calls IAM, which refuses the temporary credentials of 'trent operator env --credentials' "+
		"and of GetSessionToken. Unset AWS_SESSION_TOKEN, and set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY to an "+
		"administrator's access key, or to the root access key that 'trent operator init' printed", err)
}

func errorOf(status string, answer []byte) error {
	var e struct{ Error apiError }
	if err := xml.Unmarshal(answer, &e); err != nil || e.Error.Code == "" {
		return fmt.Errorf("HTTP %s: %.200s", status, answer)
	}
	return &e.Error
}

// decodeResult decodes the element with a name in the answer.
func decodeResult(answer []byte, name string, out any) error {
	for d := xml.NewDecoder(bytes.NewReader(answer)); ; {
		token, err := d.Token()
		if err != nil {
			return fmt.Errorf("the answer has no %s: %w", name, err)
		}
		if start, ok := token.(xml.StartElement); ok && start.Name.Local == name {
			return d.DecodeElement(out, &start)
		}
	}
}

// policyText is a policy document, percent-encoded in answers.
type policyText string

// UnmarshalText implements encoding.TextUnmarshaler.
func (p *policyText) UnmarshalText(b []byte) error {
	s, err := url.PathUnescape(string(b))
	*p = policyText(s)
	return err
}

// Parts of the answer of GetAccountAuthorizationDetails.
type (
	inlineDetail struct {
		Name     string     `xml:"PolicyName"`
		Document policyText `xml:"PolicyDocument"`
	}
	tagDetail struct {
		Key   string `xml:"Key"`
		Value string `xml:"Value"`
	}
	IdentityDetail struct {
		Path        string         `xml:"Path"`
		UserName    string         `xml:"UserName"`
		GroupName   string         `xml:"GroupName"`
		RoleName    string         `xml:"RoleName"`
		ARN         string         `xml:"Arn"`
		Trust       policyText     `xml:"AssumeRolePolicyDocument"`
		UserInline  []inlineDetail `xml:"UserPolicyList>member"`
		GroupInline []inlineDetail `xml:"GroupPolicyList>member"`
		RoleInline  []inlineDetail `xml:"RolePolicyList>member"`
		Groups      []string       `xml:"GroupList>member"`
		Attached    []string       `xml:"AttachedManagedPolicies>member>PolicyArn"`
		Boundary    string         `xml:"PermissionsBoundary>PermissionsBoundaryArn"`
		Tags        []tagDetail    `xml:"Tags>member"`
	}
	PolicyVersion struct {
		ID        string     `xml:"VersionId"`
		Document  policyText `xml:"Document"`
		IsDefault bool       `xml:"IsDefaultVersion"`
	}
	PolicyDetail struct {
		Name        string          `xml:"PolicyName"`
		ARN         string          `xml:"Arn"`
		Path        string          `xml:"Path"`
		Description string          `xml:"Description"`
		Versions    []PolicyVersion `xml:"PolicyVersionList>member"`
	}
	accountDetails struct {
		Users    []IdentityDetail `xml:"UserDetailList>member"`
		Groups   []IdentityDetail `xml:"GroupDetailList>member"`
		Roles    []IdentityDetail `xml:"RoleDetailList>member"`
		Policies []PolicyDetail   `xml:"Policies>member"`
		More     bool             `xml:"IsTruncated"`
		Marker   string           `xml:"Marker"`
	}
)

// Details reads all identities and customer managed policies of the account.
func (c *Client) Details(ctx context.Context) (*accountDetails, error) {
	all := &accountDetails{}
	in := url.Values{"MaxItems": {"1000"}}
	for i, filter := range []string{"User", "Group", "Role", "LocalManagedPolicy"} {
		in.Set(fmt.Sprint("Filter.member.", i+1), filter)
	}
	for {
		var page accountDetails
		if err := c.IAM(ctx, "GetAccountAuthorizationDetails", in, &page); err != nil {
			return nil, err
		}
		all.Users, all.Groups = append(all.Users, page.Users...), append(all.Groups, page.Groups...)
		all.Roles, all.Policies = append(all.Roles, page.Roles...), append(all.Policies, page.Policies...)
		if !page.More {
			return all, nil
		}
		in.Set("Marker", page.Marker)
	}
}

// Account returns the account of the credentials.
func (c *Client) Account(ctx context.Context) (string, error) {
	var me struct{ Account string }
	err := c.call(ctx, "sts", "2011-06-15", "GetCallerIdentity", nil, &me)
	return me.Account, err
}

// Caller returns the account of the credentials and its partition.
func (c *Client) Caller(ctx context.Context) (account, partition string, err error) {
	var me struct{ Account, Arn string }
	err = c.call(ctx, "sts", "2011-06-15", "GetCallerIdentity", nil, &me)
	partition, _, _ = strings.Cut(strings.TrimPrefix(me.Arn, "arn:"), ":")
	return me.Account, partition, err
}
