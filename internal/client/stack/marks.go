package stack

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strings"

	"github.com/trentkms/trent/internal/client/awsclient"
)

// markPrefix begins the keys of the tags that hold the state of stacks.
const markPrefix = "trent:stack:"

// kind is what a stack can own. Marks store these words.
type kind string

const (
	kindAlias      kind = "Alias"      // marked on its key
	kindInline     kind = "Inline"     // marked on its role
	kindAttachment kind = "Attachment" // marked on its role
	kindKey        kind = "Key"
	kindPolicy     kind = "Policy"
	kindRole       kind = "Role"
)

// holder is a resource that has tags: a key by its ID, a role by its name, a policy by its ARN.
type holder struct {
	kind kind
	id   string
}

// mark is the tag that says that a stack owns something. Its key is trent:stack:REGION:STACK:HASH, with a
// hash of the thing's kind and name. Its value has the other fields, separated by spaces.
type mark struct {
	on       holder
	key      string
	kind     kind
	deletion string // Delete, Retain or deleting
	window   int    // days, of a key
	// digest is that of the properties that were last deployed, which tells drift from a change.
	digest string
	id     string // in the template
}

// deleting tells a key whose deletion the stack has scheduled from one that somebody else has. The mark
// stays, since the tags of a key that is pending deletion cannot change.
const deleting = "Deleting"

func (m *mark) value() string {
	return fmt.Sprint(m.kind, " ", m.deletion, " ", m.window, " ", m.digest, " ", m.id)
}

func (m *mark) tag() map[string]string { return map[string]string{m.key: m.value()} }

// among returns some tags with the mark.
func (m *mark) among(tags map[string]string) map[string]string {
	all := m.tag()
	maps.Copy(all, tags)
	return all
}

func hash(parts ...any) string {
	sum := sha256.Sum256([]byte(toJSON(parts)))
	return hex.EncodeToString(sum[:8])
}

func (s *Stack) tagPrefix() string { return markPrefix + s.Client.Region + ":" + s.Name + ":" }

// markKey has the stack's name in its hash too, since IAM ignores the case of tag keys.
func (s *Stack) markKey(k kind, names ...string) string {
	return s.tagPrefix() + hash(s.Name, k, names)
}

// inventory is what the account has when a run begins.
type inventory struct {
	account, partition string
	marks              []mark
	tags               map[holder]map[string]string // without marks
	aliases            map[string]string            // the IDs of their keys
	roles              map[string]*awsclient.IdentityDetail
	policies           map[string]*awsclient.PolicyDetail // by ARN
	// noIAM is the refusal to read roles and policies, which a stack of keys alone can do without.
	noIAM error
}

type tagList []struct{ Key, Value string }

func (inv *inventory) addTag(prefix string, on holder, key, value string) error {
	if !strings.HasPrefix(key, markPrefix) {
		if inv.tags[on] == nil {
			inv.tags[on] = map[string]string{}
		}
		inv.tags[on][key] = value
		return nil
	}
	if !strings.HasPrefix(key, prefix) {
		return nil
	}
	m := mark{on: on, key: key}
	_, err := fmt.Sscan(value, &m.kind, &m.deletion, &m.window, &m.digest, &m.id)
	holders := map[kind]kind{
		kindAlias: kindKey, kindKey: kindKey, kindInline: kindRole, kindAttachment: kindRole, kindRole: kindRole, kindPolicy: kindPolicy,
	}
	if err != nil || holders[m.kind] != on.kind || !slices.Contains([]string{"Delete", "Retain", deleting}, m.deletion) {
		return fmt.Errorf("the tag %s of %s was not written by trent stack; put its value back from the audit log", key, on.id)
	}
	inv.marks = append(inv.marks, m)
	return nil
}

func (s *Stack) readInventory(ctx context.Context) (*inventory, error) {
	inv := &inventory{
		tags: map[holder]map[string]string{}, aliases: map[string]string{},
		roles: map[string]*awsclient.IdentityDetail{}, policies: map[string]*awsclient.PolicyDetail{},
	}
	var err error
	if inv.account, inv.partition, err = s.Client.Caller(ctx); err != nil {
		return nil, err
	}
	// The tagging API also shows keys whose policy shuts the caller out, so none is made a second time.
	for in := (object{}); ; {
		var page struct {
			PaginationToken        string
			ResourceTagMappingList []struct {
				ResourceARN string
				Tags        tagList
			}
		}
		if err := callJSON(ctx, s.Client, "tagging", "ResourceGroupsTaggingAPI_20170126.GetResources", in, &page); err != nil {
			return nil, err
		}
		for _, key := range page.ResourceTagMappingList {
			for _, t := range key.Tags {
				if err := inv.addTag(s.tagPrefix(), holder{kindKey, lastPart(key.ResourceARN)}, t.Key, t.Value); err != nil {
					return nil, err
				}
			}
		}
		if in["PaginationToken"] = page.PaginationToken; page.PaginationToken == "" {
			break
		}
	}
	for in := (object{"Limit": 100}); ; {
		var page struct {
			NextMarker string
			Aliases    []struct{ AliasName, TargetKeyID string }
		}
		if err := s.kms(ctx, "ListAliases", in, &page); err != nil {
			return nil, err
		}
		for _, a := range page.Aliases {
			inv.aliases[a.AliasName] = a.TargetKeyID
		}
		if in["Marker"] = page.NextMarker; page.NextMarker == "" {
			return inv, s.readIAM(ctx, inv)
		}
	}
}

func (s *Stack) readIAM(ctx context.Context, inv *inventory) error {
	all, err := s.Client.Details(ctx)
	if awsclient.IsCode(err, "AccessDenied") {
		inv.noIAM = err
		return nil
	} else if err != nil {
		return err
	}
	for i, role := range all.Roles {
		inv.roles[role.RoleName] = &all.Roles[i]
		for _, t := range role.Tags {
			if err := inv.addTag(s.tagPrefix(), holder{kindRole, role.RoleName}, t.Key, t.Value); err != nil {
				return err
			}
		}
	}
	for i, policy := range all.Policies {
		inv.policies[policy.ARN] = &all.Policies[i]
		var out struct {
			Tags tagList `xml:"Tags>member"`
		}
		if err := s.Client.IAM(ctx, "ListPolicyTags", form("PolicyArn", policy.ARN), &out); err != nil {
			return err
		}
		for _, t := range out.Tags {
			if err := inv.addTag(s.tagPrefix(), holder{kindPolicy, policy.ARN}, t.Key, t.Value); err != nil {
				return err
			}
		}
	}
	return nil
}

func lastPart(arn string) string { return arn[strings.LastIndexByte(arn, '/')+1:] }

// form makes parameters of names and values in turn.
func form(pairs ...string) url.Values {
	in := url.Values{}
	for i := 0; i+1 < len(pairs); i += 2 {
		in.Set(pairs[i], pairs[i+1])
	}
	return in
}

func withTags(in url.Values, tags map[string]string) url.Values {
	for i, key := range sortedKeys(tags) {
		in.Set(fmt.Sprintf("Tags.member.%d.Key", i+1), key)
		in.Set(fmt.Sprintf("Tags.member.%d.Value", i+1), tags[key])
	}
	return in
}

func keyTags(tags map[string]string) (list []object) {
	for _, key := range sortedKeys(tags) {
		list = append(list, object{"TagKey": key, "TagValue": tags[key]})
	}
	return list
}

// iamName names a role or a policy in a request.
func (h holder) iamName() url.Values {
	if h.kind == kindRole {
		return form("RoleName", h.id)
	}
	return form("PolicyArn", h.id)
}

func (r *run) tag(on holder, tags map[string]string) error {
	switch {
	case len(tags) == 0:
		return nil
	case on.kind == kindKey:
		return r.changeKMS("TagResource", object{"KeyId": on.id, "Tags": keyTags(tags)})
	}
	return r.changeIAM("Tag"+string(on.kind), withTags(on.iamName(), tags))
}

func (r *run) untag(on holder, key string) error {
	if on.kind == kindKey {
		return r.changeKMS("UntagResource", object{"KeyId": on.id, "TagKeys": []string{key}})
	}
	in := on.iamName()
	in.Set("TagKeys.member.1", key)
	return r.changeIAM("Untag"+string(on.kind), in)
}

// tagsField makes the tags of a holder, but for marks, those of the template.
func (r *run) tagsField(on holder, want map[string]string) field {
	have := map[string]string{}
	maps.Copy(have, r.tags[on])
	return field{"Tags", toJSON(have), toJSON(want), func() error {
		for _, key := range sortedKeys(have) {
			if _, stays := want[key]; !stays {
				if err := r.untag(on, key); err != nil {
					return err
				}
			}
		}
		return r.tag(on, want)
	}}
}
