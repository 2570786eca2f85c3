package awsclient

import (
	"context"
	"errors"
	"net/url"
	"strings"
)

// ProviderDetail is an OpenID Connect provider as GetOpenIDConnectProvider shows it.
type ProviderDetail struct {
	ARN         string
	URL         string      `xml:"Url"` // without https://
	ClientIDs   []string    `xml:"ClientIDList>member"`
	Thumbprints []string    `xml:"ThumbprintList>member"`
	KeySet      string      `xml:"OfflineKeySet"`
	IgnoresAzp  bool        `xml:"IgnoresAzp"`
	Tags        []tagDetail `xml:"Tags>member"`
}

// ProviderARN returns the ARN of the account's provider for an issuer.
func (c *Client) ProviderARN(ctx context.Context, issuer string) (string, error) {
	arns, err := c.providerARNs(ctx)
	if err != nil {
		return "", err
	}
	for _, arn := range arns {
		if strings.HasSuffix(arn, ":oidc-provider/"+strings.TrimPrefix(issuer, "https://")) {
			return arn, nil
		}
	}
	return "", errors.New("it exists but is not in the list of providers")
}

func (c *Client) providerARNs(ctx context.Context) ([]string, error) {
	var list struct {
		ARNs []string `xml:"OpenIDConnectProviderList>member>Arn"`
	}
	err := c.IAM(ctx, "ListOpenIDConnectProviders", nil, &list)
	return list.ARNs, err
}

// Providers reads all OpenID Connect providers of the account.
func (c *Client) Providers(ctx context.Context) ([]ProviderDetail, error) {
	arns, err := c.providerARNs(ctx)
	if err != nil {
		return nil, err
	}
	all := make([]ProviderDetail, len(arns))
	for i, arn := range arns {
		if err := c.IAM(ctx, "GetOpenIDConnectProvider", url.Values{"OpenIDConnectProviderArn": {arn}}, &all[i]); err != nil {
			return nil, err
		}
		all[i].ARN = arn
	}
	return all, nil
}
