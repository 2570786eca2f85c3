package target

import (
	"bytes"
	"cmp"
	"context"
	"crypto/fips140"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/credentials/stscreds"
	"github.com/aws/aws-sdk-go-v2/service/sts"

	"github.com/trentkms/trent/cmd/trent/textfile"
)

// shortestFIPSKey is the length of a secret access key that gives HMAC a key of 112 bits. With a
// shorter one, the SDK's signer panics under fips140=only.
const shortestFIPSKey = 112/8 - len("AWS4")

// newCredentials returns the one source that the options name. The SDK's default chain would go on
// to the environment and to the metadata service.
func newCredentials(o S3Options, region string, client httpClient) aws.CredentialsProvider {
	retrieve := func(context.Context) (aws.Credentials, error) { return readCredentials(o.CredentialsFile) }
	if o.RoleARN != "" {
		retrieve = assumeRole(o, region, client)
	}
	return aws.CredentialsProviderFunc(func(ctx context.Context) (aws.Credentials, error) {
		c, err := retrieve(ctx)
		if err == nil && fips140.Enforced() && len(c.SecretAccessKey) < shortestFIPSKey {
			err = fmt.Errorf("fips140=only needs a secret access key of %d characters or more", shortestFIPSKey)
		}
		if err != nil {
			return aws.Credentials{}, &failure{"credentials: " + err.Error(), ctx.Err()}
		}
		return c, nil
	})
}

// readCredentials reads the profile "default". It runs for each request, so a new key needs no
// restart. Its errors repeat nothing of the file.
func readCredentials(path string) (aws.Credentials, error) {
	text, err := textfile.Read(path)
	if err != nil {
		return aws.Credentials{}, fmt.Errorf("%w; this user must be able to read the bucket's access key there", err)
	}
	defer clear(text)
	values := map[string]string{}
	profile := "default"
	for line := range strings.Lines(string(text)) {
		line = strings.TrimSpace(line)
		if rest, ok := strings.CutPrefix(line, "["); ok {
			profile, _, _ = strings.Cut(rest, "]")
		} else if name, value, ok := strings.Cut(line, "="); ok && strings.TrimSpace(profile) == "default" {
			values[strings.ToLower(strings.TrimSpace(name))] = strings.TrimSpace(value)
		}
	}
	c := aws.Credentials{
		AccessKeyID: values["aws_access_key_id"], SecretAccessKey: values["aws_secret_access_key"],
		SessionToken: values["aws_session_token"],
	}
	if !c.HasKeys() {
		return c, fmt.Errorf("%s needs aws_access_key_id and aws_secret_access_key under [default]", path)
	}
	return c, nil
}

// assumeRole returns a source that exchanges the token for credentials, and again before they end.
func assumeRole(o S3Options, region string, client httpClient) aws.CredentialsProviderFunc {
	service := sts.New(sts.Options{
		Region: region, BaseEndpoint: orNil(cmp.Or(o.STSEndpoint, o.Endpoint)), HTTPClient: client, Retryer: newRetryer(),
	})
	role := stscreds.NewWebIdentityRoleProvider(service, o.RoleARN, tokenFile(o.TokenFile),
		func(o *stscreds.WebIdentityRoleOptions) { o.RoleSessionName = "trent-backup" })
	// The cache drops the caller's deadline, and all callers wait for the one request.
	bounded := aws.CredentialsProviderFunc(func(ctx context.Context) (aws.Credentials, error) {
		ctx, cancel := context.WithTimeout(ctx, callTimeout)
		defer cancel()
		return role.Retrieve(ctx)
	})
	cache := aws.NewCredentialsCache(bounded, func(o *aws.CredentialsCacheOptions) { o.ExpiryWindow = 5 * time.Minute })
	return func(ctx context.Context) (aws.Credentials, error) {
		c, err := cache.Retrieve(ctx)
		if err != nil {
			cause, _ := describe(err)
			return c, fmt.Errorf("assume the role %s with the token in %s: %s", o.RoleARN, o.TokenFile, cause)
		}
		return c, nil
	}
}

// tokenFile is read for each exchange, since its issuer renews it.
type tokenFile string

// GetIdentityToken implements stscreds.IdentityTokenRetriever.
func (f tokenFile) GetIdentityToken() ([]byte, error) {
	text, err := textfile.Read(string(f))
	token := bytes.TrimSpace(text)
	if err == nil && len(token) == 0 {
		err = errors.New("the file is empty")
	}
	if err != nil {
		return nil, &failure{text: err.Error()}
	}
	return token, nil
}
