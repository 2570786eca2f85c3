package api

import (
	"reflect"
	"slices"
	"testing"

	"github.com/trentkms/trent/api/audit"
	"github.com/trentkms/trent/internal/base/effect"
	"github.com/trentkms/trent/region/shape"
)

// TestSecretsInAnswersAreDeclared: a row says that it hands out a secret exactly if its output has
// one.
func TestSecretsInAnswersAreDeclared(t *testing.T) {
	t.Parallel()
	check := func(name string, output reflect.Type, effects, want effect.Set) {
		if has := holdsSecret(output); has != effects.Has(want) {
			t.Errorf("%s declares %v, want %v only if its output has a secret, which is %t", name, effects, want, has)
		}
	}
	// Wiped too, but protected by no key: random bytes, a wrapping key, an access key's ID.
	unprotected := []string{"GenerateRandom", "GetParametersForImport", "DescribeCustomKeyStores"}
	for _, op := range slices.Concat(Operations(), Additions()) {
		if !slices.Contains(unprotected, op.Name) {
			check(op.Name, op.output.Type(), op.Effects, effect.ReleasesPlaintext)
		}
		if op.Effects.Has(effect.IssuesCredential) {
			t.Errorf("%s issues a credential, want it in a table that refuses console sessions", op.Name)
		}
	}
	for _, service := range NewServer(Config{}).queryAPIs {
		for name, op := range service.Operations {
			check(name, op.Output(), op.Effects, effect.ReturnsCredential)
		}
	}
}

// TestServedRowsAreKnown: searches and the console know every row that a server has, and not only
// those of the exported tables.
func TestServedRowsAreKnown(t *testing.T) {
	t.Parallel()
	for name, op := range NewServer(Config{}).ops {
		if got := effect.OfEvent(audit.EventSourceKMS, name); got != op.Effects {
			t.Errorf("OfEvent(%s) = %v, want %v as its row declares", name, got, op.Effects)
		}
	}
}

func holdsSecret(t reflect.Type) bool {
	if t == reflect.TypeFor[shape.Secret]() {
		return true
	}
	switch t.Kind() {
	case reflect.Pointer, reflect.Slice:
		return holdsSecret(t.Elem())
	case reflect.Struct:
		for i := range t.NumField() {
			if f := t.Field(i); f.IsExported() && holdsSecret(f.Type) {
				return true
			}
		}
	}
	return false
}
