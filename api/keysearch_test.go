package api_test

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/kms"
	"github.com/aws/aws-sdk-go-v2/service/kms/types"

	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/internal/testing/testutil"
)

// foundKeys is the answer of SearchKeys, as far as these tests look at it.
type foundKeys struct {
	Keys []struct {
		KeyID       string `json:"KeyId"`
		AliasNames  []string
		KeyMetadata *struct{ Description string }
	}
	NextMarker string
	Truncated  bool
	KeyCount   int
}

// search asks SearchKeys with an input in JSON.
func (l *grantLab) search(who *login, input string) (found foundKeys) {
	l.t.Helper()
	status, answer, _ := strings.Cut(l.raw(who, "kms", time.Now(), "TrentService.SearchKeys", input), "\n")
	if err := json.Unmarshal([]byte(answer), &found); err != nil || !strings.HasPrefix(status, "200") {
		l.t.Fatalf("%s: %s %s", input, status, answer)
	}
	return found
}

// names are the first aliases of what was found, "-" for keys without one.
func (f *foundKeys) names() string {
	var all []string
	for _, k := range f.Keys {
		all = append(all, strings.TrimPrefix(append(k.AliasNames, "-")[0], "alias/"))
	}
	return strings.Join(all, " ")
}

// TestSearchKeys checks what texts, filters and orders find, for a caller who may see everything and for one who may not.
func TestSearchKeys(t *testing.T) {
	l := newGrantLab(t)
	ctx, keys := t.Context(), l.as(owner)
	ids := make(map[string]*string)
	add := func(alias string, change func(*kms.CreateKeyInput)) {
		ids[alias] = l.key(change)
		if alias != "" {
			testutil.Must(keys.CreateAlias(ctx, &kms.CreateAliasInput{AliasName: aws.String("alias/" + alias), TargetKeyId: ids[alias]}))(t)
		}
	}
	add("orders", func(in *kms.CreateKeyInput) {
		in.Description, in.Tags = aws.String("Card Numbers"), []types.Tag{{TagKey: aws.String("team"), TagValue: aws.String("red")}}
	})
	add("Billing", func(in *kms.CreateKeyInput) { in.Description = aws.String("invoices and numbers") })
	add("signer", func(in *kms.CreateKeyInput) { in.KeySpec, in.KeyUsage = "ECC_NIST_P256", "SIGN_VERIFY" })
	add("mac", func(in *kms.CreateKeyInput) {
		in.KeySpec, in.KeyUsage, in.MultiRegion = "HMAC_256", "GENERATE_VERIFY_MAC", aws.Bool(true)
	})
	add("", func(in *kms.CreateKeyInput) { in.Origin = "EXTERNAL" })
	testutil.Must(keys.CreateAlias(ctx, &kms.CreateAliasInput{AliasName: aws.String("alias/zorders"), TargetKeyId: ids["orders"]}))(t)
	testutil.Must(keys.DisableKey(ctx, &kms.DisableKeyInput{KeyId: ids["Billing"]}))(t)
	testutil.Must(keys.EnableKeyRotation(ctx, &kms.EnableKeyRotationInput{KeyId: ids["orders"]}))(t)
	testutil.Must(keys.ScheduleKeyDeletion(ctx, &kms.ScheduleKeyDeletionInput{KeyId: ids["signer"], PendingWindowInDays: aws.Int32(7)}))(t)

	filter := func(name, value string) string { return fmt.Sprintf(`{"Name":%q,"Value":%q}`, name, value) }
	some := l.newUser(owner, "some", `{"Version":"2012-10-17","Statement":[
		{"Effect":"Allow","Action":["kms:ListKeys","kms:ListAliases"],"Resource":"*"},
		{"Effect":"Allow","Action":"kms:DescribeKey","Resource":"*","Condition":{"StringEquals":{"kms:KeySpec":"HMAC_256"}}}]}`)
	byID := "Billing signer" // of keys whose type the caller may not see
	if *ids["signer"] < *ids["Billing"] {
		byID = "signer Billing"
	}
	for _, c := range []struct{ input, all, some string }{
		{`{}`, "Billing mac orders signer -", "Billing mac orders signer -"},
		{`{"Descending":true}`, "signer orders mac Billing -", "signer orders mac Billing -"},
		{`{"Text":"ORD"}`, "orders", "orders"},
		{`{"Text":"numbers"}`, "Billing orders", ""},
		{`{"Text":"` + *ids["mac"] + `"}`, "mac", "mac"},
		{`{"Text":"<script>"}`, "", ""},
		{`{"Filters":[` + filter("KeyState", "Enabled") + `]}`, "mac orders", "mac"},
		{`{"Filters":[` + filter("KeyType", "Asymmetric") + `]}`, "signer", ""},
		{`{"Filters":[` + filter("Origin", "EXTERNAL") + `]}`, "-", ""},
		{`{"Filters":[` + filter("Regionality", "Primary") + `]}`, "mac", "mac"},
		{`{"Filters":[` + filter("Regionality", "Replica") + `]}`, "", ""},
		{`{"Filters":[` + filter("Regionality", "SingleRegion") + `]}`, "Billing orders signer -", ""},
		{`{"Filters":[` + filter("KeySpec", "ECC_NIST_P256") + `]}`, "signer", ""},
		{`{"Filters":[` + filter("KeyUsage", "SIGN_VERIFY") + `]}`, "signer", ""},
		{`{"Filters":[` + filter("KeyManager", "CUSTOMER") + `]}`, "Billing mac orders signer -", "mac"},
		{`{"Filters":[` + filter("KeyId", (*ids["signer"])[len(*ids["signer"])-36:]) + `]}`, "signer", "signer"},
		{`{"Text":" arn:aws:kms:us-east-1:` + owner + `:alias/Bill "}`, "Billing", "Billing"},
		{`{"SortBy":"KeyType","Filters":[` + filter("Alias", "g") + `]}`, "signer Billing", byID},
		{`{"SortBy":"KeyType","Descending":true,"Filters":[` + filter("Alias", "g") + `]}`, "Billing signer", byID},
		{`{"Filters":[{"Name":"Tag","Key":"Team","Value":"RED"}]}`, "orders", ""},
		{`{"Filters":[` + filter("CustomKeyStoreId", "cks-1234567890abcdef0") + `]}`, "", ""},
		{`{"Filters":[` + filter("NotUsedFor", "1") + `]}`, "", ""},
		{`{"Filters":[` + filter("Alias", "zo") + `,` + filter("KeyState", "Disabled") + `]}`, "", ""},
		{`{"MatchAny":true,"Filters":[` + filter("Alias", "zo") + `,` + filter("KeyState", "Disabled") + `]}`, "Billing orders", "orders"},
		{`{"SortBy":"DeletionDate"}`, "signer", ""},
		{`{"SortBy":"RotationDate"}`, "orders", ""},
		{`{"SortBy":"ExpirationDate"}`, "", ""},
	} {
		for who, want := range map[*login]string{l.root(owner): c.all, some: c.some} {
			found := l.search(who, c.input)
			if got := found.names(); got != want || found.Truncated || found.KeyCount != len(ids) {
				t.Errorf("%s finds %q, want %q; truncated %v, of %d", c.input, got, want, found.Truncated, found.KeyCount)
			}
		}
	}
	for _, k := range l.search(some, `{}`).Keys {
		if shown := k.KeyMetadata != nil; shown != strings.HasSuffix(*ids["mac"], k.KeyID) {
			t.Errorf("%s %v is described: %v", k.KeyID, k.AliasNames, shown)
		}
	}
	if found := l.search(l.root(partner), `{}`); len(found.Keys) != 0 {
		t.Errorf("another account finds %v", found)
	}
	if answer := l.raw(l.newUser(owner, "nobody", ""), "kms", time.Now(), "TrentService.SearchKeys", `{}`); !strings.Contains(answer, "kms:ListKeys") {
		t.Errorf("somebody without permissions gets %s", answer)
	}
	for _, wrong := range []string{filter("Policy", "x"), filter("NotUsedFor", "long"), filter("NotUsedFor", "0"), filter("NotUsedFor", "3651")} {
		if answer := l.raw(some, "kms", time.Now(), "TrentService.SearchKeys", `{"Filters":[`+wrong+`]}`); !strings.Contains(answer, "ValidationException") {
			t.Errorf("the filter %s gets %s", wrong, answer)
		}
	}
}

// TestSearchUnusedKeys: the search finds the keys that nobody has used for long, and shows the last use to callers who may see it.
func TestSearchUnusedKeys(t *testing.T) {
	l := newGrantLab(t)
	used, idle := l.key(), l.key()
	describer := l.newUser(owner, "describer", `{"Version":"2012-10-17","Statement":{"Effect":"Allow","Action":["kms:ListKeys","kms:ListAliases","kms:DescribeKey"],"Resource":"*"}}`)
	l.ahead.Store(int64(40 * 24 * time.Hour))
	now := func() time.Time { return time.Now().Add(time.Duration(l.ahead.Load())) }
	root := l.root(owner)
	if answer := l.raw(root, "kms", now(), "TrentService.Encrypt", `{"KeyId":"`+*used+`","Plaintext":"eA=="}`); !strings.HasPrefix(answer, "200") {
		t.Fatal(answer)
	}
	for _, c := range []struct {
		who         *login
		days        string
		found, told int
	}{{root, "30", 1, 1}, {root, "41", 0, 0}, {describer, "30", 0, 0}} {
		answer := l.raw(c.who, "kms", now(), "TrentService.SearchKeys", `{"WithLastUsage":true,"Filters":[{"Name":"NotUsedFor","Value":"`+c.days+`"}]}`)
		if got, told := strings.Count(answer, `"KeyArn"`), strings.Count(answer, `"UsageTrackedSince"`); got != c.found || told != c.told || got == 1 && !strings.Contains(answer, *idle) {
			t.Errorf("not used for %s days: %s", c.days, answer)
		}
	}
	if answer := l.raw(root, "kms", now(), "TrentService.SearchKeys", `{"WithLastUsage":true}`); strings.Count(answer, `"LastUsageDate"`) != 1 {
		t.Errorf("the last use is not told: %s", answer)
	}
	if answer := l.raw(describer, "kms", now(), "TrentService.SearchKeys", `{"WithLastUsage":true}`); strings.Contains(answer, `"LastUsageDate"`) || strings.Contains(answer, "Tracked") {
		t.Errorf("who may not get the last use is told it: %s", answer)
	}
}

// manyKeys gives the owner's account n keys, which have up to two aliases each.
func (l *grantLab) manyKeys(n int) {
	l.t.Helper()
	_, id, _ := strings.Cut(*l.key(), "/")
	first := *l.State().Key(owner, id)
	var made, named []fsm.Body
	for i := range n - 1 {
		k := first
		k.ID = fmt.Sprintf("%08x-0000-4000-8000-000000000000", uint32(i)*2654435761)
		k.Rotation = &fsm.Rotation{Enabled: true, PeriodDays: 365, NextAt: k.CreatedAt + int64(i%7)*86_400_000}
		made = append(made, &fsm.CreateKey{Key: k})
		for j := range i % 3 {
			named = append(named, &fsm.CreateAlias{Account: owner, Name: fmt.Sprintf("alias/%d/%d", j, i), KeyID: k.ID})
		}
	}
	l.proposeAll(made)
	l.proposeAll(named)
}

// BenchmarkSearchKeys is how long pages of the console's list take in an account with 100,000 keys: the first one, one of a search that few keys
// match, and one of the keys that nobody uses.
func BenchmarkSearchKeys(b *testing.B) {
	l := newGrantLab(b)
	l.manyKeys(100_000)
	root := l.root(owner)
	for name, input := range map[string]string{
		"first": `{"Limit":50,"WithLastUsage":true}`, "text": `{"Limit":50,"Text":"/99998"}`, "unused": `{"Limit":50,"Filters":[{"Name":"NotUsedFor","Value":"365"}]}`,
	} {
		b.Run(name, func(b *testing.B) {
			for b.Loop() {
				l.search(root, input)
			}
		})
	}
}

// TestSearchManyKeys: in each order the pages have every key once, also where a search ends pages before they are full.
func TestSearchManyKeys(t *testing.T) {
	if testing.Short() {
		t.Skip("takes long under the race detector and has no concurrency of its own; make test runs it")
	}
	l := newGrantLab(t)
	const n = 3000
	l.manyKeys(n)
	root := l.root(owner)
	for _, order := range []string{`"SortBy":"Alias"`, `"SortBy":"Alias","Descending":true`, `"SortBy":"KeyId"`, `"SortBy":"KeyId","Descending":true`, `"SortBy":"KeyType"`, `"SortBy":"RotationDate"`} {
		want := n
		if strings.Contains(order, "Rotation") {
			want--
		}
		seen, pages, marker, began := make(map[string]bool), 0, "", time.Now()
		var ids []string
		for more := true; more; pages++ {
			found := l.search(root, fmt.Sprintf(`{%s,"Limit":700%s}`, order, marker))
			for _, k := range found.Keys {
				seen[k.KeyID] = true
				ids = append(ids, k.KeyID)
			}
			marker, more = fmt.Sprintf(`,"Marker":%q`, found.NextMarker), found.Truncated
		}
		if len(seen) != want || len(ids) != want {
			t.Errorf("%s: %d keys, %d different ones", order, len(ids), len(seen))
		}
		if strings.HasPrefix(order, `"SortBy":"KeyId"`) {
			if strings.Contains(order, "Descending") {
				slices.Reverse(ids)
			}
			if !slices.IsSorted(ids) {
				t.Errorf("%s is not the order", order)
			}
		}
		t.Logf("%s: %d pages in %v", order, pages, time.Since(began))
	}
	if answer := l.raw(root, "kms", time.Now(), "TrentService.SearchKeys", `{"SortBy":"KeyId","Marker":"x"}`); !strings.Contains(answer, "InvalidMarkerException") {
		t.Errorf("a foreign marker gets %s", answer)
	}
}

// TestSearchByTypeHidesTypes: keys that the caller may not describe come last by id, in both directions.
func TestSearchByTypeHidesTypes(t *testing.T) {
	t.Parallel()
	l := newGrantLab(t)
	idOf := func(spec types.KeySpec, usage types.KeyUsageType) string {
		_, id, _ := strings.Cut(*l.key(func(in *kms.CreateKeyInput) { in.KeySpec, in.KeyUsage = spec, usage }), "/")
		return id
	}
	hidden := []string{idOf("SYMMETRIC_DEFAULT", "ENCRYPT_DECRYPT"), idOf("ECC_NIST_P256", "SIGN_VERIFY")}
	slices.Sort(hidden)
	want := append([]string{idOf("HMAC_256", "GENERATE_VERIFY_MAC")}, hidden...)
	who := l.newUser(owner, "some", `{"Version":"2012-10-17","Statement":[
		{"Effect":"Allow","Action":["kms:ListKeys","kms:ListAliases"],"Resource":"*"},
		{"Effect":"Allow","Action":"kms:DescribeKey","Resource":"*","Condition":{"StringEquals":{"kms:KeySpec":"HMAC_256"}}}]}`)
	for _, descending := range []bool{false, true} {
		var got []string
		for marker, more := "", true; more; {
			found := l.search(who, fmt.Sprintf(`{"SortBy":"KeyType","Descending":%t,"Limit":1%s}`, descending, marker))
			for _, k := range found.Keys {
				got = append(got, k.KeyID)
			}
			marker, more = fmt.Sprintf(`,"Marker":%q`, found.NextMarker), found.Truncated
		}
		if !slices.Equal(got, want) {
			t.Errorf("SearchKeys(by type, descending %t) = %v, want %v", descending, got, want)
		}
	}
}
