package iamfile

import (
	"context"
	"fmt"
	"net/url"

	"github.com/trentkms/trent/internal/client/awsclient"
)

// fileProvider is an OpenID Connect provider in an identity file.
type fileProvider struct {
	URL         string            `json:"url"`
	ClientIDs   []string          `json:"clientIds,omitempty"`
	Thumbprints []string          `json:"thumbprints,omitempty"`
	KeySet      string            `json:"keySet,omitempty"` // public keys, where none are fetched
	Tags        map[string]string `json:"tags,omitempty"`
}

func fileOfProvider(p *awsclient.ProviderDetail) fileProvider {
	f := fileProvider{URL: "https://" + p.URL, ClientIDs: p.ClientIDs, Thumbprints: p.Thumbprints, KeySet: p.KeySet}
	for _, t := range p.Tags {
		if f.Tags == nil {
			f.Tags = make(map[string]string)
		}
		f.Tags[t.Key] = t.Value
	}
	return f
}

// provider creates an OpenID Connect provider, or updates an existing one from the file.
func (m *importer) provider(ctx context.Context, p *fileProvider) error {
	var arn string
	on := func(operation string, more url.Values) error {
		more.Set("OpenIDConnectProviderArn", arn)
		return m.c.IAM(ctx, operation, more, nil)
	}
	err := m.c.IAM(ctx, "CreateOpenIDConnectProvider", url.Values{"Url": {p.URL}}, nil)
	switch {
	case err == nil:
		m.say("created provider %s", p.URL)
	case !awsclient.IsCode(err, "EntityAlreadyExists"):
		return err
	}
	if arn, err = m.c.ProviderARN(ctx, p.URL); err != nil {
		return err
	}
	for _, id := range p.ClientIDs {
		if err := on("AddClientIDToOpenIDConnectProvider", url.Values{"ClientID": {id}}); err != nil {
			return err
		}
	}
	if len(p.Thumbprints) > 0 {
		in := url.Values{}
		for i, t := range p.Thumbprints {
			in.Set(fmt.Sprint("ThumbprintList.member.", i+1), t)
		}
		if err := on("UpdateOpenIDConnectProviderThumbprint", in); err != nil {
			return err
		}
	}
	if p.KeySet != "" {
		if err := on("PutOpenIDConnectProviderKeys", url.Values{"KeySet": {p.KeySet}}); err != nil {
			return err
		}
	}
	if len(p.Tags) == 0 {
		return nil
	}
	return on("TagOpenIDConnectProvider", tagValues(p.Tags))
}

// tagValues encodes tags as parameters.
func tagValues(tags map[string]string) url.Values {
	in := url.Values{}
	for key, value := range tags {
		n := len(in)/2 + 1
		in.Set(fmt.Sprintf("Tags.member.%d.Key", n), key)
		in.Set(fmt.Sprintf("Tags.member.%d.Value", n), value)
	}
	return in
}
