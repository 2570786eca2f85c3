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
	"github.com/trentkms/trent/internal/service/secrets"
	"github.com/trentkms/trent/region/shape"
)

// A secret of KV has its path as its ID and the JSON object "data" as its value.
var kvRoutes = map[string]route{
	"read config":     {event: "DescribeMount", effects: effect.ReadsMetadata, prepare: readConfig},
	"read data":       {event: "GetSecretValue", effects: effect.UsesKey | effect.ReleasesPlaintext, prepare: readData},
	"write data":      {event: "PutSecretValue", effects: effect.UsesKey | effect.AddsMaterial, prepare: writeData},
	"delete data":     {event: "DestroySecret", effects: effect.Destroys, prepare: markVersions(secrets.DestroySecret, softDelete, true)},
	"write delete":    {event: "DestroySecret", effects: effect.Destroys, prepare: markVersions(secrets.DestroySecret, softDelete, false)},
	"write undelete":  {event: "UndeleteSecret", effects: effect.Rescues, prepare: markVersions(secrets.UndeleteSecret, undelete, false)},
	"write destroy":   {event: "DestroySecret", effects: effect.Destroys, prepare: markVersions(secrets.DestroySecret, destroy, false)},
	"read metadata":   {event: "DescribeSecret", effects: effect.ReadsMetadata, prepare: readMetadata},
	"write metadata":  {event: "UpdateSecret", effects: effect.ChangesRights, prepare: writeMetadata},
	"delete metadata": {event: "DestroySecret", effects: effect.Destroys, prepare: deleteMetadata},
	"list metadata":   {event: "ListSecrets", effects: effect.ReadsMetadata, prepare: listSecrets},
}

// The attributes that hold KV's metadata.
const (
	CASAttribute = "cas_required"
	CustomPrefix = "custom_metadata:"
)

// onSecret plans an action on the secret of the path. If the secret does not exist and creates is set, the
// action is CreateSecret instead, and do gets a new secret.
func (x *exchange) onSecret(a secrets.Action, creates bool, do func(context.Context, *secrets.Keyring, *fsm.Secret) (any, error)) (plan, error) {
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
		return object{"max_versions": 0, "cas_required": false, "delete_version_after": "0s"}, err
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
		value, v, err := k.Value(ctx, s, number)
		if errors.Is(err, secrets.ErrNotFound) {
			if v, _ := k.Version(s, number); v != nil {
				return object{"data": nil, "metadata": versionMetadata(s, v)}, err
			}
		}
		if err != nil {
			return nil, err
		}
		if !isObject(x.keep(value.Bytes())) { // another protocol has stored it
			return nil, invalid("the value of the secret is no JSON object")
		}
		return object{"data": json.RawMessage(value.Bytes()), "metadata": versionMetadata(s, v)}, nil
	})
}

func writeData(x *exchange) (plan, error) {
	data := x.params.raw("data")
	if !isObject(data) {
		return plan{}, invalid("no data provided")
	}
	options, err := parseParams(x.params.raw("options"), &x.secrets)
	if err != nil {
		return plan{}, err
	}
	cas, checked := options.number("cas")
	x.params.fail(options.err())
	return x.onSecret(secrets.PutSecretValue, true, func(ctx context.Context, k *secrets.Keyring, s *fsm.Secret) (any, error) {
		if checked && cas != s.Current {
			return nil, invalid("check-and-set parameter did not match the current version")
		}
		value := bytes.NewBuffer(x.keep(make([]byte, len(data)))[:0])
		_ = json.Compact(value, data) // it is valid
		v := &fsm.SecretVersion{Number: s.Current + 1, CreatedAt: x.r.Call.Millis()}
		_, err := k.Commit(ctx, nil, secrets.Change{
			Secret: *s, Add: []secrets.NewVersion{{Number: v.Number, Value: shape.NewSecret(value.Bytes())}},
			Checked: checked,
		})
		if errors.Is(err, secrets.ErrUnchecked) {
			return nil, invalid("check-and-set parameter required for this call")
		}
		return versionMetadata(s, v), err
	})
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

func writeMetadata(x *exchange) (plan, error) {
	p := &x.params
	for _, name := range []string{"max_versions", "delete_version_after"} {
		p.refuse(name, "Trent never drops a version unasked")
	}
	var custom map[string]string
	p.decode("custom_metadata", "an object of strings", &custom)
	cas, casGiven := p.flag(CASAttribute), p.raw(CASAttribute) != nil
	return x.onSecret(secrets.UpdateSecret, true, func(ctx context.Context, k *secrets.Keyring, s *fsm.Secret) (any, error) {
		next := *s
		next.Attributes = slices.DeleteFunc(slices.Clone(s.Attributes), func(a fsm.SecretAttribute) bool {
			return casGiven && a.Name == CASAttribute || custom != nil && strings.HasPrefix(a.Name, CustomPrefix)
		})
		if cas {
			next.Attributes = append(next.Attributes, fsm.SecretAttribute{Name: CASAttribute, Type: secrets.Boolean, Value: "true"})
		}
		for _, name := range slices.Sorted(maps.Keys(custom)) {
			next.Attributes = append(next.Attributes, fsm.SecretAttribute{Name: CustomPrefix + name, Type: secrets.Text, Value: custom[name]})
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
