// Package auditsearch turns what people have at hand, such as an alias or the name of a role, into
// the values that audit records have. It also has the operations by which accounts search their
// records and read their usage.
//
// A name is looked up in the state first, and then in the log, which still knows what was deleted.
// One that neither knows is an error, so that an empty result means that nothing happened.
package auditsearch

import (
	"cmp"
	"context"
	"encoding/json"
	"iter"
	"slices"
	"strings"
	"sync"

	"github.com/trentkms/trent/api/audit"
	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/internal/base/effect"
	"github.com/trentkms/trent/internal/base/errkind"
	"github.com/trentkms/trent/region/arn"
	"github.com/trentkms/trent/region/fault"
)

// Page is a page of records from all nodes, newest first.
type Page struct {
	Records []json.RawMessage
	Next    string // the cursor to continue with, "" if nothing is left
	Gaps    []audit.Gap
}

// Partial reports whether asking again may find more.
func Partial(gaps []audit.Gap) bool {
	return slices.ContainsFunc(gaps, func(g audit.Gap) bool { return g.Reason == audit.GapUnreachable })
}

// InDirectory searches the log of one node, or a copy of it.
func InDirectory(dir string) func(context.Context, audit.Filter) (Page, error) {
	return func(ctx context.Context, f audit.Filter) (Page, error) {
		found, err := audit.Search(ctx, dir, f)
		page := Page{Next: found.Next}
		for _, e := range found.Entries {
			page.Records = append(page.Records, e.Line)
		}
		return page, err
	}
}

// Resolver resolves the names of one search.
type Resolver struct {
	// State is nil if there is only a log.
	State *fsm.State
	Find  func(context.Context, audit.Filter) (Page, error)
	// Pages is how often Find may still be called. A value that could not be checked within that, or
	// because a node is silent, is searched for as it is.
	Pages int
	// Future says that the search waits for new records, which may have values that none had before.
	Future bool

	account string // the only one whose names count, "" for all
	unsure  bool   // a search of the log was not complete
}

// Resolve returns the filter with the values that records have. Its AccountID limits the names to
// those of one account. Refusals are errors of package errkind.
func (r *Resolver) Resolve(ctx context.Context, f audit.Filter) (audit.Filter, error) {
	r.account = f.AccountID
	if !f.To.IsZero() && !f.From.Before(f.To) {
		return f, errkind.Invalid.New("the start must be before the end")
	}
	if r.account != "" && (r.State == nil || r.State.Account(r.account) == nil) {
		if _, err := r.exact(ctx, "an account", r.account, audit.Filter{}); err != nil {
			return f, err
		}
	}
	for _, field := range []struct {
		value   *string
		resolve func(context.Context, string) (string, error)
	}{
		{&f.Key, r.key}, {&f.Principal, r.principal}, {&f.UserName, r.user}, {&f.EventName, r.event}, {&f.ErrorCode, r.errorCode},
		{&f.EventSource, r.source}, {&f.AccessKeyID, r.accessKey}, {&f.EventID, r.eventID},
	} {
		if *field.value == "" {
			continue
		}
		var err error
		if *field.value, err = field.resolve(ctx, cmp.Or(strings.TrimSpace(*field.value), *field.value)); err != nil {
			return f, err
		}
	}
	return f, nil
}

// record is what names are taken from.
type record struct {
	EventName, ErrorCode string
	UserIdentity         struct{ Type, ARN, UserName string }
	Resources            []struct{ ARN string }
}

// scan visits the records that a filter selects, newest first, until visit returns true.
func (r *Resolver) scan(ctx context.Context, f audit.Filter, visit func(*record) bool) (found bool, err error) {
	f.AccountID, f.Limit = r.account, cmp.Or(f.Limit, 1)
	for r.Pages > 0 {
		r.Pages--
		page, err := r.Find(ctx, f)
		if err != nil {
			return false, err
		}
		for _, text := range page.Records {
			var rec record
			if json.Unmarshal(text, &rec) == nil && visit(&rec) {
				return true, nil
			}
		}
		if Partial(page.Gaps) {
			break // each further page would wait for the silent node
		}
		if f.Cursor = page.Next; f.Cursor == "" {
			return false, nil
		}
	}
	r.unsure = true
	return false, nil
}

// first returns what take makes of the newest record that a filter selects, or the value if the log cannot tell.
func (r *Resolver) first(ctx context.Context, what, value string, f audit.Filter, take func(*record) string) (string, error) {
	found, err := r.scan(ctx, f, func(rec *record) bool {
		value = take(rec)
		return true
	})
	if err == nil && !found && !r.unsure {
		err = r.unknown(what, value)
	}
	return value, err
}

// exact checks that a record has a value.
func (r *Resolver) exact(ctx context.Context, what, value string, f audit.Filter) (string, error) {
	return r.first(ctx, what, value, f, func(*record) string { return value })
}

// accounts yields those whose names count.
func (r *Resolver) accounts() iter.Seq[string] {
	return func(yield func(string) bool) {
		switch {
		case r.State == nil:
		case r.account != "":
			yield(r.account)
		default:
			for a := range r.State.Accounts("") {
				if !yield(a.ID) {
					return
				}
			}
		}
	}
}

// one returns the only candidate, or "" if there is none.
func one(value string, candidates []string) (string, error) {
	slices.Sort(candidates)
	switch candidates = slices.Compact(candidates); len(candidates) {
	case 0:
		return "", nil
	case 1:
		return candidates[0], nil
	}
	return "", errkind.Invalid.New("%q is ambiguous: it could be %s", value, strings.Join(candidates[:min(len(candidates), maxCandidates)], " or "))
}

const (
	maxCandidates = 5
	// manyRecords is the size of a page when more than the newest record is needed.
	manyRecords = 500
)

func (r *Resolver) event(ctx context.Context, name string) (string, error) {
	bare := name[strings.IndexByte(name, ':')+1:] // as in a policy: kms:Decrypt
	for _, e := range knownEvents() {
		if strings.EqualFold(e.Name, bare) {
			return e.Name, nil
		}
	}
	return r.first(ctx, "an event", name, audit.Filter{EventName: bare, AnyCase: true}, func(rec *record) string { return rec.EventName })
}

func (r *Resolver) errorCode(ctx context.Context, name string) (string, error) {
	for _, c := range fault.Codes() {
		if strings.EqualFold(c.Name(), name) || strings.EqualFold(c.Name(), name+"Exception") {
			return c.AuditCode(), nil
		}
	}
	return r.unlessFuture(name)(r.first(ctx, "an error code", name, audit.Filter{ErrorCode: name, AnyCase: true},
		func(rec *record) string { return rec.ErrorCode }))
}

// unlessFuture accepts a value that nothing has yet, if the search waits for new records.
func (r *Resolver) unlessFuture(value string) func(string, error) (string, error) {
	return func(found string, err error) (string, error) {
		if r.Future && isNotFound(err) {
			return value, nil
		}
		return found, err
	}
}

func isNotFound(err error) bool { return errkind.Status(err) == int(errkind.NotFound) }

// knownEvents have the names and sources that a search accepts even if no record has them.
var knownEvents = sync.OnceValue(effect.Events)

func (r *Resolver) source(ctx context.Context, name string) (string, error) {
	name = strings.ToLower(name)
	for _, e := range knownEvents() {
		if service, _, _ := strings.Cut(e.Source, "."); name == service || name == e.Source {
			return e.Source, nil
		}
	}
	if !strings.Contains(name, ".") {
		name += ".amazonaws.com"
	}
	return r.unlessFuture(name)(r.exact(ctx, "an event source", name, audit.Filter{EventSource: name}))
}

func (r *Resolver) accessKey(ctx context.Context, id string) (string, error) {
	if r.State != nil {
		if k := r.State.AccessKey(id); k != nil && (r.account == "" || k.Account == r.account) {
			return id, nil
		}
	}
	return r.unlessFuture(id)(r.exact(ctx, "an access key", id, audit.Filter{AccessKeyID: id}))
}

func (r *Resolver) eventID(ctx context.Context, id string) (string, error) {
	id = strings.ToLower(id)
	return r.unlessFuture(id)(r.exact(ctx, "an event ID", id, audit.Filter{EventID: id}))
}

// user resolves the name of a user or a session, or root.
func (r *Resolver) user(ctx context.Context, name string) (string, error) {
	if name == "root" {
		return name, nil
	}
	var names []string
	for account := range r.accounts() {
		if i := r.State.IdentityNamed(account, fsm.IdentityUser, name); i != nil {
			names = append(names, i.Name)
		}
	}
	if slices.Contains(names, name) {
		return name, nil
	}
	if len(names) > 0 {
		return one(name, names)
	}
	return r.unlessFuture(name)(r.first(ctx, "a user or session", name, audit.Filter{UserName: name, AnyCase: true}, func(rec *record) string {
		u := &rec.UserIdentity
		return audit.UserName(u.Type, u.UserName, u.ARN)
	}))
}

// principal resolves an ARN, a unique ID, or the name of a user, role or session, with or without user/ or role/.
func (r *Resolver) principal(ctx context.Context, value string) (string, error) {
	const what = "a user or role"
	kind, name, account := "", value, ""
	if a, ok := arn.Parse(value); ok {
		name, account = a.Resource, a.Account
	}
	if at := strings.LastIndexByte(name, '/'); at >= 0 {
		kind, name = name[:strings.IndexByte(name, '/')], name[at+1:]
	}
	if found, err := one(value, r.identities(account, kind, name)); found != "" || err != nil {
		if account == "" || found == value || err != nil {
			return found, err
		}
		// An earlier identity of that name may have had the path that was given.
		if had, err := r.scan(ctx, audit.Filter{Principal: value}, func(*record) bool { return true }); had || err != nil {
			return value, err
		}
		return found, nil
	}
	if account != "" {
		return r.exact(ctx, what, value, audit.Filter{Principal: value})
	}
	if r.State != nil {
		if i := r.State.Identity(value); i != nil && (r.account == "" || i.Account == r.account) {
			if i.Type == fsm.IdentityRole { // records have its ID only with a session's name
				return r.identityARN(i), nil
			}
			return value, nil
		}
	}
	var found string
	var err error
	if kind != "user" { // a role that has been deleted was assumed before it called
		_, err = r.scan(ctx, audit.Filter{ResourceType: "AWS::IAM::Role", ResourceName: name}, func(rec *record) bool {
			found = rec.Resources[0].ARN
			return true
		})
	}
	if found == "" && err == nil && kind != "role" {
		_, err = r.scan(ctx, audit.Filter{UserName: name, AnyCase: true}, func(rec *record) bool {
			found = rec.UserIdentity.ARN
			return true
		})
	}
	if found != "" || err != nil {
		return found, err
	}
	if isID, err := r.scan(ctx, audit.Filter{Principal: value}, func(*record) bool { return true }); isID || err != nil {
		return value, err
	}
	return "", r.unknown(what, value)
}

// identities returns the ARNs of the users and roles of a name. account and kind may be empty.
func (r *Resolver) identities(account, kind, name string) (found []string) {
	for a := range r.accounts() {
		if account != "" && a != account {
			continue
		}
		if name == "root" && kind == "" {
			found = append(found, r.iamARN(a, name))
		}
		for word, of := range map[string]fsm.IdentityType{"user": fsm.IdentityUser, "role": fsm.IdentityRole} {
			if i := r.State.IdentityNamed(a, of, name); i != nil && (kind == "" || kind == word) {
				found = append(found, r.identityARN(i))
			}
		}
	}
	return found
}

func (r *Resolver) identityARN(i *fsm.Identity) string {
	if i.Type == fsm.IdentityRole {
		return r.iamARN(i.Account, "role"+i.Path+i.Name)
	}
	return r.iamARN(i.Account, "user"+i.Path+i.Name)
}

func (r *Resolver) iamARN(account, resource string) string {
	return arn.Prefix + r.State.Region().Partition + ":iam::" + account + ":" + resource
}

// unknown is the error for a name that nothing has.
func (r *Resolver) unknown(what, value string) error {
	if r.unsure {
		return errkind.NotFound.New("%q is not %s that exists now, and the audit log could not be searched to its end: "+
			"give the ARN, or try again when all nodes answer", value, what)
	}
	return errkind.NotFound.New("%q is not %s that this region or its audit log knows", value, what)
}
