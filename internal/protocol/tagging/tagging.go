// Package tagging is the Resource Groups Tagging API, for the keys of the caller's account. As at AWS,
// its own permissions decide what is read, and a change is also a call of KMS for each key.
package tagging

import (
	"context"
	"encoding/base64"
	"fmt"
	"iter"
	"maps"
	"slices"

	"github.com/trentkms/trent/api/jsonapi"
	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/internal/base/answer"
	"github.com/trentkms/trent/internal/base/effect"
	"github.com/trentkms/trent/region"
	"github.com/trentkms/trent/region/arn"
	"github.com/trentkms/trent/region/shape"
)

// API returns the table of operations.
func API(keyARN func(*fsm.Key) string) *jsonapi.API {
	ops := map[string]*jsonapi.Operation{
		"GetResources": jsonapi.Define(resources(keyARN).get, "TagFilters", "ResourceTypeFilters", "ResourceARNList", "ResourcesPerPage").
			With(effect.ReadsMetadata),
		"GetTagKeys":   jsonapi.Define(getTagKeys).With(effect.ReadsMetadata),
		"GetTagValues": jsonapi.Define(getTagValues, "Key").With(effect.ReadsMetadata),

		"TagResources":   jsonapi.DefineChange(tagResources, "ResourceARNList", "Tags").With(effect.ChangesRights),
		"UntagResources": jsonapi.DefineChange(untagResources, "ResourceARNList", "TagKeys").With(effect.ChangesRights),
	}
	for name, op := range ops {
		op.Permission = "tag:" + name
	}
	return &jsonapi.API{
		Target: "ResourceGroupsTaggingAPI_20170126.", Service: "tagging", Source: "tagging.amazonaws.com", Rate: 15, Operations: ops,
	}
}

type tagFilter struct {
	Key    string   `wire:"Key,required" len:"1..128"`
	Values []string `wire:"Values" size:"0..20" len:"0..256"`
}

type getResourcesInput struct {
	Token      string           `wire:"PaginationToken" len:"0..2048" default:""`
	TagFilters []tagFilter      `wire:"TagFilters" size:"0..50"`
	PerPage    shape.Opt[int32] `wire:"ResourcesPerPage"`
	Tags       shape.Opt[int32] `wire:"TagsPerPage"`
	Types      []string         `wire:"ResourceTypeFilters" size:"0..100" len:"0..256"`
	ARNs       []string         `wire:"ResourceARNList" size:"1..100" len:"1..1011"`
	// ExcludeCompliant leaves nothing, since there are no tag policies to break.
	ExcludeCompliant shape.Opt[bool] `wire:"ExcludeCompliantResources"`
}

type tag struct {
	Key   string `wire:"Key"`
	Value string `wire:"Value"`
}

type mapping struct {
	ARN  string `wire:"ResourceARN"`
	Tags []tag  `wire:"Tags"`
}

type getResourcesOutput struct {
	Token    string    `wire:"PaginationToken"` // empty on the last page
	Mappings []mapping `wire:"ResourceTagMappingList"`
}

func invalid(format string, args ...any) error {
	return &jsonapi.Error{Name: "InvalidParameterException", Message: fmt.Sprintf(format, args...)}
}

func (in *getResourcesInput) check() error {
	switch n, tags := in.PerPage.Or(100), in.Tags.Or(500); {
	case n < 1 || n > 100:
		return invalid("ResourcesPerPage must be between 1 and 100.")
	case tags < 100 || tags > 500:
		return invalid("TagsPerPage must be between 100 and 500.")
	case len(in.ARNs) > 0 && (len(in.TagFilters)+len(in.Types) > 0 || in.PerPage.Set || in.Tags.Set || in.Token != ""):
		return invalid("ResourceARNList cannot be combined with filters or with pagination.")
	}
	return nil
}

func (in *getResourcesInput) selects(k *fsm.Key) bool {
	for _, f := range in.TagFilters {
		i := slices.IndexFunc(k.Tags, func(t fsm.Tag) bool { return t.Key == f.Key })
		if i < 0 || len(f.Values) > 0 && !slices.Contains(f.Values, k.Tags[i].Value) {
			return false
		}
	}
	return len(k.Tags) > 0
}

// resources names keys.
type resources func(*fsm.Key) string

// named returns the caller's keys among some ARNs, each once.
func (name resources) named(c *region.Call, arns []string) iter.Seq[*fsm.Key] {
	var keys []*fsm.Key
	for _, text := range slices.Compact(slices.Sorted(slices.Values(arns))) {
		if a, ok := arn.Parse(text); ok && len(a.Resource) > len("key/") {
			if k := c.State.Key(c.Caller.Account, a.Resource[len("key/"):]); k != nil && name(k) == text {
				keys = append(keys, k)
			}
		}
	}
	return slices.Values(keys)
}

func (name resources) get(_ context.Context, c *region.Call, in *getResourcesInput) (*getResourcesOutput, error) {
	after, err := decodeToken(in.Token)
	if err != nil {
		return nil, err
	}
	if err := in.check(); err != nil {
		return nil, err
	}
	out := &getResourcesOutput{Mappings: []mapping{}}
	if in.ExcludeCompliant.Value || len(in.Types) > 0 && !slices.Contains(in.Types, "kms") && !slices.Contains(in.Types, "kms:key") {
		return out, nil
	}
	if len(in.TagFilters) > 0 { // all tags of the account may be read
		if err := c.Work.Expensive(); err != nil {
			return nil, err
		}
	}
	keys := c.State.Keys(c.Caller.Account, after)
	if len(in.ARNs) > 0 {
		keys = name.named(c, in.ARNs)
	}
	tags := 0
	for k := range keys {
		if !in.selects(k) {
			continue
		}
		if tags += len(k.Tags); len(out.Mappings) == int(in.PerPage.Or(100)) || in.Tags.Set && tags > int(in.Tags.Value) {
			out.Token = encodeToken(after)
			break
		}
		m := mapping{ARN: name(k)}
		for _, t := range k.Tags {
			m.Tags = append(m.Tags, tag{t.Key, t.Value})
		}
		if !answer.Add(c.Work, &out.Mappings, m) {
			out.Token = encodeToken(after)
			break
		}
		after = k.ID
	}
	return out, nil
}

// A token is the last name of its page after one byte, since a tag's value may be empty.
func encodeToken(last string) string { return base64.StdEncoding.EncodeToString([]byte(">" + last)) }

func decodeToken(token string) (string, error) {
	if token == "" {
		return "", nil
	}
	b, err := base64.StdEncoding.DecodeString(token)
	if err != nil || len(b) == 0 || b[0] != '>' {
		return "", invalid("The PaginationToken is not valid.")
	}
	return string(b[1:]), nil
}

const textsPerPage = 1000

// texts returns a sorted page of what pick takes from the account's tags, and the token of the next.
func texts(c *region.Call, token string, pick func(fsm.Tag) (string, bool)) (page []string, next string, err error) {
	after, err := decodeToken(token)
	if err != nil {
		return nil, "", err
	}
	if err := c.Work.Expensive(); err != nil { // every page reads all tags
		return nil, "", err
	}
	found := map[string]bool{}
	for k := range c.State.Keys(c.Caller.Account, "") {
		for _, t := range k.Tags {
			if text, ok := pick(t); ok && (token == "" || text > after) {
				found[text] = true
			}
		}
		if len(found) > 4*textsPerPage { // only the first ones can be on this page
			for _, text := range slices.Sorted(maps.Keys(found))[textsPerPage+1:] {
				delete(found, text)
			}
		}
	}
	page = slices.AppendSeq([]string{}, maps.Keys(found))
	if slices.Sort(page); len(page) > textsPerPage {
		return page[:textsPerPage], encodeToken(page[textsPerPage-1]), nil
	}
	return page, "", nil
}

type getTagKeysInput struct {
	Token string `wire:"PaginationToken" len:"0..2048" default:""`
}

type getTagKeysOutput struct {
	Token string   `wire:"PaginationToken"`
	Keys  []string `wire:"TagKeys"`
}

func getTagKeys(_ context.Context, c *region.Call, in *getTagKeysInput) (*getTagKeysOutput, error) {
	page, next, err := texts(c, in.Token, func(t fsm.Tag) (string, bool) { return t.Key, true })
	return &getTagKeysOutput{next, page}, err
}

type getTagValuesInput struct {
	Token string `wire:"PaginationToken" len:"0..2048" default:""`
	Key   string `wire:"Key,required" len:"1..128"`
}

type getTagValuesOutput struct {
	Token  string   `wire:"PaginationToken"`
	Values []string `wire:"TagValues"`
}

func getTagValues(_ context.Context, c *region.Call, in *getTagValuesInput) (*getTagValuesOutput, error) {
	page, next, err := texts(c, in.Token, func(t fsm.Tag) (string, bool) { return t.Value, t.Key == in.Key })
	return &getTagValuesOutput{next, page}, err
}
