package vault

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/trentkms/trent/api/audit"
	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/internal/base/effect"
	"github.com/trentkms/trent/internal/request/pipeline"
	"github.com/trentkms/trent/internal/service/secrets"
	"github.com/trentkms/trent/region/fault"
	"github.com/trentkms/trent/region/shape"
)

// A secret of KV has its path as its ID and the JSON object "data" as its value.
var kvRoutes = map[string]route{
	"read config":     {event: "DescribeMount", effects: effect.ReadsMetadata, prepare: readConfig},
	"read data":       {event: "GetSecretValue", effects: effect.UsesKey | effect.ReleasesPlaintext, prepare: readData},
	"write data":      {event: "PutSecretValue", effects: effect.UsesKey | effect.AddsMaterial, prepare: writeData, stores: true},
	"patch data":      {event: "PutSecretValue", effects: effect.UsesKey | effect.AddsMaterial, prepare: patchData},
	"delete data":     {event: "DestroySecret", effects: effect.Destroys, prepare: markVersions(secrets.DestroySecret, softDelete, true)},
	"write delete":    {event: "DestroySecret", effects: effect.Destroys, prepare: markVersions(secrets.DestroySecret, softDelete, false)},
	"write undelete":  {event: "UndeleteSecret", effects: effect.Rescues, prepare: markVersions(secrets.UndeleteSecret, undelete, false)},
	"write destroy":   {event: "DestroySecret", effects: effect.Destroys, prepare: markVersions(secrets.DestroySecret, destroy, false)},
	"read metadata":   {event: "DescribeSecret", effects: effect.ReadsMetadata, prepare: readMetadata},
	"write metadata":  {event: "UpdateSecret", effects: effect.ChangesRights, prepare: writeMetadata},
	"patch metadata":  {event: "UpdateSecret", effects: effect.ChangesRights, prepare: patchMetadata},
	"delete metadata": {event: "DestroySecret", effects: effect.Destroys, prepare: deleteMetadata},
	"list metadata":   {event: "ListSecrets", effects: effect.ReadsMetadata, prepare: listSecrets},
}

// The attributes that hold KV's metadata.
const (
	CASAttribute = "cas_required"
	CustomPrefix = "custom_metadata:"
)

// onSecret plans an action on the secret of the path. If the secret does not exist and creates is set, the
// action is CreateSecret instead, and do gets a new secret. also are further actions.
func (x *exchange) onSecret(a secrets.Action, creates bool, do func(context.Context, *secrets.Keyring, *fsm.Secret) (any, error),
	also ...secrets.Action,
) (plan, error) {
	id := x.route.name
	if slices.ContainsFunc(strings.Split(id, "/"), func(s string) bool { return s == "" || s == "." || s == ".." }) {
		return plan{}, invalid("the path of a secret has no empty part, and neither . nor .. as one")
	}
	k, p, err := x.onKeyring()
	if err != nil {
		return p, err
	}
	if creates = creates && !k.Exists(id); creates {
		a = secrets.CreateSecret
		x.call("CreateSecret")
	}
	k.Need(a, id)
	for _, further := range also {
		k.Need(further, id)
	}
	p.do = func(ctx context.Context, _ any) (any, error) {
		if creates {
			return do(ctx, k, &fsm.Secret{ID: id, Type: secrets.TypeKeyValue})
		}
		s, err := k.Find(id)
		switch {
		case errors.Is(err, secrets.ErrNotFound) && (a == secrets.DestroySecret || a == secrets.UndeleteSecret):
			return nil, nil // as in Vault
		case err != nil:
			return nil, err
		case s.Type != secrets.TypeKeyValue:
			return nil, invalid("the secret has the type %s, and KV serves only %s", s.Type, secrets.TypeKeyValue)
		}
		return do(ctx, k, s)
	}
	return p, nil
}

func (x *exchange) onKeyring() (*secrets.Keyring, plan, error) {
	alias, err := x.keyring()
	if err != nil {
		return nil, plan{}, err
	}
	k, err := secrets.Resolve(x.srv.Service, &x.r.Call, alias)
	return k, plan{describe: func(record *audit.Record) {
		name := x.route.name
		record.RequestParameters = appendJSON(nil, object{"keyId": alias, "secretId": name[:min(len(name), fsm.MaxSecretID)]})
	}}, err
}

func readConfig(x *exchange) (plan, error) {
	return plan{open: true, do: func(context.Context, any) (any, error) {
		_, err := x.keyring()
		// Clients take 0 for Vault's default of 10, and Percona's MongoDB then stops rotating.
		return object{"max_versions": fsm.MaxSecretVersions, "cas_required": false, "delete_version_after": "0s"}, err
	}}, nil
}

func customMetadata(s *fsm.Secret) any {
	custom := object{}
	for _, a := range s.Attributes {
		if name, ok := strings.CutPrefix(a.Name, CustomPrefix); ok {
			custom[name] = a.Value
		}
	}
	if len(custom) == 0 {
		return nil
	}
	return custom
}

// appendVersion appends a member of "versions". A secret can have 10,000, so it makes no object.
func appendVersion(b []byte, v *fsm.SecretVersion) []byte {
	b = strconv.AppendInt(append(b, '"'), v.Number, 10)
	b = audit.AppendString(append(b, `":{"created_time":`...), timeOf(v.CreatedAt))
	b = audit.AppendString(append(b, `,"deletion_time":`...), timeOf(v.DeletedAt))
	return append(strconv.AppendBool(append(b, `,"destroyed":`...), v.EraseAt != 0), '}')
}

func versionMetadata(s *fsm.Secret, v *fsm.SecretVersion) object {
	return object{
		"version": v.Number, "custom_metadata": customMetadata(s),
		"created_time": timeOf(v.CreatedAt), "deletion_time": timeOf(v.DeletedAt), "destroyed": v.EraseAt != 0,
	}
}

func isObject(text []byte) bool {
	return bytes.HasPrefix(bytes.TrimSpace(text), []byte("{")) && json.Valid(text)
}

func readData(x *exchange) (plan, error) {
	var number int64
	if text := x.http.URL.Query().Get("version"); text != "" {
		number = x.params.natural("version", text)
	}
	return x.onSecret(secrets.GetSecretValue, false, func(ctx context.Context, k *secrets.Keyring, s *fsm.Secret) (any, error) {
		value, metadata, err := x.valueOf(ctx, k, s, number)
		switch {
		case err == nil:
			return object{"data": value, "metadata": metadata}, nil
		case metadata != nil:
			return object{"data": nil, "metadata": metadata}, err
		}
		return nil, err
	})
}

// valueOf decrypts a version, with 0 the current one. A deleted one has metadata beside the error.
func (x *exchange) valueOf(ctx context.Context, k *secrets.Keyring, s *fsm.Secret, number int64) (json.RawMessage, object, error) {
	value, v, err := k.Value(ctx, s, number)
	if errors.Is(err, secrets.ErrNotFound) {
		if v, _ := k.Version(s, number); v != nil {
			return nil, versionMetadata(s, v), err
		}
	}
	if err != nil {
		return nil, nil, err
	}
	if !isObject(x.keep(value.Bytes())) { // another protocol has stored it
		return nil, nil, invalid("the value of the secret is no JSON object")
	}
	return value.Bytes(), versionMetadata(s, v), nil
}

// newData is what a request gives for a new version.
type newData struct {
	data json.RawMessage
	// cas is the version that the client expects, if checked is set.
	cas     int64
	checked bool
}

func (x *exchange) newData() (d newData, err error) {
	d.data = x.params.raw("data")
	if !isObject(d.data) {
		return d, malformed("no data provided")
	}
	options, err := parseParams(x.params.raw("options"), &x.secrets)
	if err != nil {
		return d, err
	}
	d.cas, d.checked = options.number("cas")
	x.params.fail(options.err())
	return d, nil
}

func (d *newData) check(s *fsm.Secret) error {
	switch {
	case d.checked && d.cas != s.Current:
		return malformed("check-and-set parameter did not match the current version")
	case !d.checked && secrets.CASRequired(s):
		return malformed("check-and-set parameter required for this call")
	}
	return nil
}

// compact copies valid JSON without its white space.
func (x *exchange) compact(text []byte) []byte {
	b := bytes.NewBuffer(x.keep(make([]byte, len(text)))[:0])
	_ = json.Compact(b, text) // it is valid
	return b.Bytes()
}

// addVersion stores a value. If the secret has changed meanwhile, the pipeline decides again.
func (x *exchange) addVersion(ctx context.Context, k *secrets.Keyring, s *fsm.Secret, value []byte, checked bool) (any, error) {
	v := &fsm.SecretVersion{Number: s.Current + 1, CreatedAt: x.r.Call.Millis()}
	_, err := k.Commit(ctx, nil, secrets.Change{
		Secret: *s, Add: []secrets.NewVersion{{Number: v.Number, Value: shape.NewSecret(value)}}, Checked: checked,
	})
	return versionMetadata(s, v), err
}

func writeData(x *exchange) (plan, error) {
	d, err := x.newData()
	if err != nil {
		return plan{}, err
	}
	return x.onSecret(secrets.PutSecretValue, true, func(ctx context.Context, k *secrets.Keyring, s *fsm.Secret) (any, error) {
		if err := d.check(s); err != nil {
			return nil, err
		}
		return x.addVersion(ctx, k, s, x.compact(d.data), d.checked)
	})
}

func patchData(x *exchange) (plan, error) {
	d, err := x.newData()
	if err != nil {
		return plan{}, err
	}
	patch := x.compact(d.data)
	if len(patch) > secrets.MaxValue {
		return plan{}, invalid("a patch has at most %d bytes, like a value", secrets.MaxValue)
	}
	do := func(ctx context.Context, k *secrets.Keyring, s *fsm.Secret) (any, error) {
		if err := d.check(s); err != nil {
			return nil, err
		}
		old, deleted, err := x.valueOf(ctx, k, s, 0)
		switch {
		case err != nil && deleted != nil:
			return deleted, err
		case err != nil:
			return nil, err
		}
		if !x.r.Reserve(3 * (len(old) + len(patch))) { // compacted, merged and sealed
			return nil, fault.Unavailable(pipeline.ErrCrowded)
		}
		room := x.keep(make([]byte, len(old)+len(patch)))[:0]
		value, err := appendPatched(room, x.compact(old), patch, maxPatchDepth)
		if err != nil {
			return nil, err
		}
		return x.addVersion(ctx, k, s, value, d.checked)
	}
	// Whether a patch still fits tells about the value, so the caller must be allowed to read it.
	return x.onSecret(secrets.PutSecretValue, false, do, secrets.GetSecretValue)
}

// A marking changes the dates of a version that is not destroyed.
type marking func(m *fsm.VersionMark, k *secrets.Keyring, now int64)

func softDelete(m *fsm.VersionMark, _ *secrets.Keyring, now int64) {
	if m.DeletedAt == 0 || m.DeletedAt > now {
		m.DeletedAt = now
	}
}

func undelete(m *fsm.VersionMark, _ *secrets.Keyring, _ int64) { m.DeletedAt = 0 }

func destroy(m *fsm.VersionMark, k *secrets.Keyring, _ int64) {
	m.EraseAt = k.EraseAt(secrets.DefaultWindowDays)
}

// markVersions marks the current version, or those that the request lists. As in Vault, it skips those
// that do not exist.
func markVersions(a secrets.Action, mark marking, current bool) func(*exchange) (plan, error) {
	return func(x *exchange) (plan, error) {
		numbers := []int64{0}
		if !current {
			if numbers = x.params.numbers("versions"); len(numbers) == 0 {
				return plan{}, invalid("no version number provided")
			}
		}
		return x.onSecret(a, false, func(ctx context.Context, k *secrets.Keyring, s *fsm.Secret) (any, error) {
			change := secrets.Change{Secret: *s}
			for _, n := range numbers {
				v, _ := k.Version(s, n)
				if v == nil || v.EraseAt != 0 || n == 0 && !current {
					continue
				}
				was := fsm.VersionMark{Number: v.Number, DeletedAt: v.DeletedAt}
				m := was
				if mark(&m, k, x.r.Call.Millis()); m != was {
					change.Marks = append(change.Marks, m)
				}
			}
			if len(change.Marks) == 0 {
				return nil, nil
			}
			_, err := k.Commit(ctx, nil, change)
			return nil, err
		})
	}
}

func readMetadata(x *exchange) (plan, error) {
	return x.onSecret(secrets.DescribeSecret, false, func(_ context.Context, k *secrets.Keyring, s *fsm.Secret) (any, error) {
		versions := x.collect('{')
		var member []byte
		for v := range k.Versions(s) {
			member = appendVersion(member[:0], v)
			if err := versions.add(member); err != nil {
				return nil, err
			}
		}
		return object{
			"current_version": s.Current, "oldest_version": 0, "max_versions": 0, "delete_version_after": "0s",
			"cas_required": secrets.CASRequired(s), "custom_metadata": customMetadata(s), "versions": versions.close('}'),
			"created_time": timeOf(s.CreatedAt), "updated_time": timeOf(s.UpdatedAt),
		}, nil
	})
}

func writeMetadata(x *exchange) (plan, error) { return x.setMetadata(false) }

func patchMetadata(x *exchange) (plan, error) { return x.setMetadata(true) }

// setMetadata replaces custom_metadata as a whole or, for a patch, member by member.
func (x *exchange) setMetadata(patch bool) (plan, error) {
	p := &x.params
	for _, name := range []string{"max_versions", "delete_version_after"} {
		p.refuse(name, "Trent never drops a version unasked")
	}
	var custom map[string]*string
	p.decode("custom_metadata", "an object of strings", &custom)
	cas, casGiven := p.flag(CASAttribute), p.raw(CASAttribute) != nil
	dropsCustom := custom != nil
	if patch { // null removes
		dropsCustom = string(p.values["custom_metadata"]) == "null"
		casGiven = p.values[CASAttribute] != nil
	}
	return x.onSecret(secrets.UpdateSecret, !patch, func(ctx context.Context, k *secrets.Keyring, s *fsm.Secret) (any, error) {
		next := *s
		next.Attributes = slices.DeleteFunc(slices.Clone(s.Attributes), func(a fsm.SecretAttribute) bool {
			name, isCustom := strings.CutPrefix(a.Name, CustomPrefix)
			_, given := custom[name]
			return casGiven && a.Name == CASAttribute || isCustom && (dropsCustom || given)
		})
		if cas {
			next.Attributes = append(next.Attributes, fsm.SecretAttribute{Name: CASAttribute, Type: secrets.Boolean, Value: "true"})
		}
		for _, name := range slices.Sorted(maps.Keys(custom)) {
			a := fsm.SecretAttribute{Name: CustomPrefix + name, Type: secrets.Text}
			if value := custom[name]; value != nil {
				a.Value = *value
			} else if patch {
				continue
			}
			next.Attributes = append(next.Attributes, a)
		}
		_, err := k.Commit(ctx, nil, secrets.Change{Secret: next})
		return nil, err
	})
}

func deleteMetadata(x *exchange) (plan, error) {
	return x.onSecret(secrets.DestroySecret, false, func(ctx context.Context, k *secrets.Keyring, s *fsm.Secret) (any, error) {
		next := *s
		next.EraseAt = k.EraseAt(secrets.DefaultWindowDays)
		_, err := k.Commit(ctx, nil, secrets.Change{Secret: next})
		return nil, err
	})
}

func listSecrets(x *exchange) (plan, error) {
	k, p, err := x.onKeyring()
	if err != nil {
		return p, err
	}
	k.Need(secrets.ListSecrets, "")
	p.do = func(context.Context, any) (any, error) {
		names, err := k.Children(strings.TrimLeft(strings.TrimRight(x.route.name, "/")+"/", "/"))
		if err != nil {
			return nil, err
		}
		return listOf(names)
	}
	return p, nil
}

func listOf(names []string) (any, error) {
	if len(names) == 0 {
		return nil, absent("The list is empty.")
	}
	return object{"keys": names}, nil
}
