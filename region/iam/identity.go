package iam

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/region"
	"github.com/trentkms/trent/region/arn"
	"github.com/trentkms/trent/region/iamfault"
	"github.com/trentkms/trent/region/shape"
)

// The longest documents, in bytes with white space, which IAM's own limits do not count. They bound the rows of the replicated
// state, which have several documents.
const (
	maxDocument  = 32 << 10
	maxDocuments = 96 << 10 // all inline policies of an identity
)

// Quotas of one identity.
const (
	maxAttached      = 10
	maxUserGroups    = 10
	maxIdentityTags  = 50
	trustPolicyLimit = 2048
	managedLimit     = 6144
)

// resolveIdentity adds the identity of an IAM operation as a target. A missing identity is a target too: only callers with the
// permission may learn that it does not exist (see identityOf).
func resolveIdentity(r *region.Resolver, of fsm.IdentityType, name string, cond region.Conditions) error {
	me := r.Call.Caller.Account
	t := region.Target{Permission: r.Permission, Account: me, Conditions: cond}
	if t.Identity = r.Call.State.IdentityNamed(me, of, name); t.Identity != nil {
		t.ARN = r.Service.IdentityARN(t.Identity)
	} else {
		t.ARN = r.Service.IAMARN(me, region.IdentityKindOf(of).Resource+"/"+name)
	}
	if r.Bounded && t.Identity != nil && t.Identity.Boundary != "" {
		in := region.IAMConditions{}
		if cond.IAM != nil {
			in = *cond.IAM
		}
		in.PermissionsBoundary = Service{r.Service}.policyName(r.Call.State, t.Identity.Boundary)
		t.Conditions.IAM = &in
	}
	r.Call.Targets = append(r.Call.Targets, t)
	return nil
}

// resolveNamed adds a resource of the caller's account that is named by the request alone.
func resolveNamed(r *region.Resolver, resource string, cond region.Conditions) error {
	me := r.Call.Caller.Account
	r.Call.Targets = append(r.Call.Targets, region.Target{Permission: r.Permission, Account: me, ARN: r.Service.IAMARN(me, resource), Conditions: cond})
	return nil
}

// resolveMade adds the targets of an operation that creates a resource of IAM: one for creating it and, with tags, one for tagging it.
func resolveMade(r *region.Resolver, resource, tagging string, cond region.Conditions) error {
	if err := resolveNamed(r, resource, cond); err != nil || len(cond.RequestTags) == 0 {
		return err
	}
	me := r.Call.Caller.Account
	r.Call.Targets = append(r.Call.Targets, region.Target{
		Permission: tagging, Account: me, ARN: r.Service.IAMARN(me, resource), Conditions: region.Conditions{RequestTags: cond.RequestTags},
	})
	return nil
}

// ResolvePrincipal adds a user, group or role of the caller's account by its ARN.
func ResolvePrincipal(r *region.Resolver, name string) error {
	p, ok := arn.ParsePrincipal(name)
	of := map[arn.PrincipalKind]fsm.IdentityType{arn.User: fsm.IdentityUser, arn.Group: fsm.IdentityGroup, arn.Role: fsm.IdentityRole}[p.Kind]
	if !ok || of == 0 || p.Account != r.Call.Caller.Account {
		return iamfault.InvalidInput("Invalid Entity Arn: %s does not clearly define entity type and name.", name)
	}
	return resolveIdentity(r, of, p.Name, region.Conditions{})
}

// identityOf is the identity of the call's first target, or the error that it does not exist.
func identityOf(c *region.Call, of fsm.IdentityType, name string) (*fsm.Identity, error) {
	i := c.Targets[0].Identity
	if i == nil {
		return nil, noIdentity(of, name)
	}
	return i, nil
}

func noIdentity(of fsm.IdentityType, name string) error {
	if of == fsm.IdentityProfile {
		return iamfault.NoSuchEntity("Instance Profile %s cannot be found.", name)
	}
	return iamfault.NoSuchEntity("The %s with name %s cannot be found.", region.IdentityKindOf(of).Resource, name)
}

// putIdentity proposes an identity's row in the place of the one that the call saw, nil for a new one.
func (s Service) putIdentity(ctx context.Context, c *region.Call, was *fsm.Identity, next fsm.Identity, out any) (repeat bool, err error) {
	body := &fsm.PutIdentity{Identity: next}
	if was != nil {
		body.Was = was.Version
	}
	res, err := s.Propose(ctx, c, body, out)
	c.Objects = res.Objects
	return res.Repeat, err
}

// changeIdentity proposes a changed copy of the identity that the call is about.
func (s Service) changeIdentity(ctx context.Context, c *region.Call, i *fsm.Identity, change func(*fsm.Identity)) (*region.None, error) {
	if ServiceLinked(i) {
		return nil, unmodifiable(i)
	}
	return s.labelIdentity(ctx, c, i, change)
}

// labelIdentity is changeIdentity for tags and the description, which a service-linked role takes too.
func (s Service) labelIdentity(ctx context.Context, c *region.Call, i *fsm.Identity, change func(*fsm.Identity)) (*region.None, error) {
	next := *i
	change(&next)
	if _, err := s.putIdentity(ctx, c, i, next, nil); err != nil {
		return nil, err
	}
	return &region.None{}, nil
}

// nameFree refuses a name that another identity of the type has in whatever case.
func nameFree(c *region.Call, of fsm.IdentityType, name string, self *fsm.Identity) error {
	if other := c.State.IdentityNamed(c.Caller.Account, of, name); other != nil && (self == nil || other.ID != self.ID) {
		if of == fsm.IdentityProfile {
			return iamfault.EntityAlreadyExists("Instance Profile %s already exists.", name)
		}
		return iamfault.EntityAlreadyExists("%s with name %s already exists.", region.IdentityKindOf(of).Title, name)
	}
	return nil
}

// madeIdentity is the identity that the first attempt of a repeated operation made.
func (s Service) madeIdentity(c *region.Call) (*fsm.Identity, error) {
	id, err := c.Made()
	if err != nil {
		return nil, err
	}
	i := s.State().Identity(id)
	if i == nil {
		return nil, iamfault.NoSuchEntity("The identity with id %s cannot be found.", id)
	}
	return i, nil
}

// policySize counts a document as IAM does: characters, white space left out.
func policySize(document string) int {
	n := 0
	for _, r := range document {
		if !strings.ContainsRune(" \t\r\n", r) {
			n++
		}
	}
	return n
}

func checkDocumentSize(document string, limit int, quota string) error {
	if policySize(document) > limit || len(document) > maxDocument {
		return iamfault.LimitExceeded("Cannot exceed quota for %s: %d", quota, limit)
	}
	return nil
}

// iamTags checks and sorts the tags of a request.
func iamTags(tags []region.IAMTag) ([]fsm.Tag, error) {
	if len(tags) > maxIdentityTags {
		return nil, iamfault.LimitExceeded("The number of tags has reached the maximum limit.")
	}
	rows := make([]fsm.Tag, len(tags))
	for i, t := range tags {
		if region.ReservedTag(t.Key) {
			return nil, iamfault.InvalidInput("Tag keys that begin with aws: are reserved.")
		}
		if slices.ContainsFunc(rows[:i], func(r fsm.Tag) bool { return strings.EqualFold(r.Key, t.Key) }) {
			return nil, iamfault.InvalidInput("Duplicate tag keys found. Please note that Tag keys are case insensitive.")
		}
		rows[i] = fsm.Tag{Key: t.Key, Value: t.Value}
	}
	slices.SortFunc(rows, func(a, b fsm.Tag) int { return strings.Compare(a.Key, b.Key) })
	return rows, nil
}

func requestTags(tags []region.IAMTag) []fsm.Tag {
	rows := make([]fsm.Tag, len(tags))
	for i, t := range tags {
		rows[i] = fsm.Tag{Key: t.Key, Value: t.Value}
	}
	return rows
}

func showTags(rows []fsm.Tag) []region.IAMTag {
	if len(rows) == 0 {
		return nil
	}
	tags := make([]region.IAMTag, len(rows))
	for i, t := range rows {
		tags[i] = region.IAMTag{Key: t.Key, Value: t.Value}
	}
	return tags
}

// AttachedBoundary is a permissions boundary as users and roles show it.
type AttachedBoundary struct {
	PermissionsBoundaryType string `wire:"PermissionsBoundaryType"`
	PermissionsBoundaryARN  string `wire:"PermissionsBoundaryArn"`
}

func (s Service) boundary(st *fsm.State, i *fsm.Identity) *AttachedBoundary {
	if i.Boundary == "" {
		return nil
	}
	return &AttachedBoundary{"Policy", s.policyName(st, i.Boundary)}
}

// policyName is the ARN of a managed policy as identities refer to it.
func (s Service) policyName(st *fsm.State, ref string) string {
	if strings.HasPrefix(ref, arn.Prefix) {
		return ref
	}
	if p := st.ManagedPolicy(ref); p != nil {
		return s.PolicyARN(p)
	}
	return ref
}

func instant(ms int64) time.Time { return time.UnixMilli(ms).UTC().Truncate(time.Second) }

// page is what lists of IAM have in common.
type page struct {
	marker   shape.Opt[string]
	maxItems shape.Opt[int32]
}

func (p page) limit() int { return int(p.maxItems.Or(100)) }
