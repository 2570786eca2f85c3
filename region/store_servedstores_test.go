package region

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/trentkms/trent/hsm/xks"
	"github.com/trentkms/trent/region/shape"
)

// TestServedStores: what an operator can and cannot ask of served stores, and what the list shows of it.
func TestServedStores(t *testing.T) {
	l := newClockLab(t)
	s, ctx := l.service, t.Context()
	serve := func(name, path string) error { _, err := s.ServeStore(ctx, name, path); return err }
	key, old, idle := l.createKey(), l.createKey(), l.createKey()
	if _, err := perform(l, "CreateAlias", (*Service).CreateAlias, &CreateAliasInput{AliasName: "alias/old", TargetKeyID: old.KeyID}); err != nil {
		t.Fatal(err)
	}
	mac := l.createKey(func(in *CreateKeyInput) {
		in.KeySpec, in.KeyUsage = shape.Some(shape.KeySpecHMAC256), shape.Some(shape.KeyUsageGenerateVerifyMac)
	})
	with := func(k, id string, use ...string) error {
		_, err := s.ServeKey(ctx, "a", ServedKeyWish{Key: k, ID: id, Use: &use})
		return err
	}
	credential := func(name string) error { _, err := s.AddServedCredential(ctx, name); return err }
	long, both := strings.Repeat("a", 63), []string{xks.UsageEncrypt, xks.UsageDecrypt}
	for _, step := range []struct {
		what string
		got  error
		want error
	}{
		{"a name of 63 characters", serve(long, ""), nil},
		{"a name of 64 characters", serve(long+"a", ""), ErrServedWish},
		{"no name", serve("", "/x/kms/xks/v1"), ErrServedWish},
		{"a name with a hyphen first", serve("-a", ""), ErrServedWish},
		{"a path of its own", serve("a", "/one/two/kms/xks/v1"), nil},
		{"the name of another store", serve("a", ""), ErrServedExists},
		{"the path of another store", serve("b", "/one/two/kms/xks/v1"), ErrServedExists},
		{"a path of 128 characters", serve("b", "/"+strings.Repeat("b", 116)+"/kms/xks/v1"), nil},
		{"a path of 129 characters", serve("c", "/"+strings.Repeat("c", 117)+"/kms/xks/v1"), ErrServedWish},
		{"a path with another end", serve("c", "/c/kms/xks/v2"), ErrServedWish},
		{"a second credential", credential("a"), nil},
		{"a third credential", credential("a"), ErrServedExists},
		{"a credential of no store", credential("none"), ErrNoServed},
		{"the end of an unknown credential", s.RemoveServedCredential(ctx, "a", "AKIANONE"), ErrNoServed},
		{"a key by its id", with(key.KeyID, "", both...), nil},
		{"a key by its alias, to decrypt", with("alias/old", "old", xks.UsageDecrypt), nil},
		{"a key by its ARN, for nothing", with(idle.Arn, "idle"), nil},
		{"no such key", with("0123abcd-0000-4000-8000-000000000000", "x", both...), ErrNoServed},
		{"no such alias", with("alias/none", "x", both...), ErrNoServed},
		{"a key that does not encrypt", with(mac.KeyID, "x", both...), ErrServedWish},
		{"an id with a space", with(key.KeyID, "x y", both...), ErrServedWish},
		{"another use", with(key.KeyID, "x", "SIGN"), ErrServedWish},
		{"no policy", s.SetServedPolicy(ctx, "a", "{}"), ErrServedWish},
		{"a block", s.BlockServedStore(ctx, "b", true), nil},
		{"a block of no store", s.BlockServedStore(ctx, "none", true), ErrNoServed},
		{"the end of a key", s.StopServingKey(ctx, "a", "old"), nil},
		{"the end of a key that is served no more", s.StopServingKey(ctx, "a", "old"), ErrNoServed},
		{"the end of a store", s.DeleteServedStore(ctx, long), nil},
		{"the end of no store", s.DeleteServedStore(ctx, long), ErrNoServed},
	} {
		if !errors.Is(step.got, step.want) {
			t.Errorf("%s: %v, want %v", step.what, step.got, step.want)
		}
	}
	if err := with(key.KeyID, "again", both...); err == nil {
		t.Error("a store serves a key under two ids")
	}
	all, err := s.ServedStores(ctx)
	if err != nil || len(all) != 2 {
		t.Fatalf("stores %+v, %v", all, err)
	}
	a, b := all[0], all[1]
	want := []ServedKeyInfo{{key.KeyID, key.Arn, both}, {"idle", idle.Arn, []string{}}}
	if a.Name != "a" || a.Path != "/one/two/kms/xks/v1" || a.Blocked || len(a.Credentials) != 2 || asJSON(a.Keys) != asJSON(want) {
		t.Errorf("store %+v, want the keys %+v", a, want)
	}
	if b.Name != "b" || !b.Blocked || len(b.Credentials) != 1 || len(b.Keys) != 0 {
		t.Errorf("store %+v", b)
	}
	made, err := s.ServeKey(ctx, "b", ServedKeyWish{})
	if err != nil || made.Key == key.Arn || !slices.Equal(made.Use, both) || !strings.HasSuffix(made.Key, "/"+made.ID) {
		t.Errorf("a new key: %+v, %v", made, err)
	}
}
