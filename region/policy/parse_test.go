package policy

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
)

// stmt is a valid key policy statement with one more member, or a replaced one.
const okStatement = `"Effect": "Allow", "Principal": {"AWS": "arn:aws:iam::111122223333:root"}, "Action": "kms:*", "Resource": "*"`

func TestParseKeyPolicy(t *testing.T) {
	one := func(members string) string { return `{"Statement": {` + members + `}}` }
	condition := func(c string) string { return one(okStatement + `, "Condition": ` + c) }
	principal := func(p string) string {
		return one(`"Effect": "Allow", "Principal": ` + p + `, "Action": "kms:*", "Resource": "*"`)
	}
	tests := []struct {
		rule, document string
		want           string // part of the error, "" for none
	}{
		{"default policy", DefaultKeyPolicy("aws", accountK), ""},
		{"empty", ``, "a value is expected"},
		{"array", `[]`, "must be an object"},
		{"string", `"x"`, "must be an object"},
		{"syntax", `{"Statement": [}`, "line 1, column 16"},
		{"text after the end", one(okStatement) + ` x`, "after the end"},
		{"repeated key", one(okStatement + `, "Effect": "Deny"`), "is there twice"},
		{"repeated escaped key", one(okStatement + `, "\u0045ffect": "Deny"`), "is there twice"},
		{"repeated condition key", condition(`{"Bool": {"a:b": true, "a:b": false}}`), "is there twice"},
		{"unknown element", `{"Statement": {` + okStatement + `}, "Comment": "x"}`, `unknown element "Comment"`},
		{"unknown statement element", one(okStatement + `, "Actions": "x"`), `unknown element "Actions"`},
		{"element names have a case", one(okStatement + `, "sid": "x"`), `unknown element "sid"`},
		{"comment", `{"Statement": {` + okStatement + `}} // done`, "after the end"},
		{"trailing comma", `{"Statement": {` + okStatement + `},}`, "member name"},
		{"single quotes", `{'Statement': {}}`, "member name"},
		{"lone surrogate", one(okStatement + `, "Sid": "\ud800"`), "surrogate"},
		{"raw line feed in a string", one(okStatement + ", \"Sid\": \"a\nb\""), "must be escaped"},
		{"no statement", `{"Version": "2012-10-17"}`, "no Statement"},
		{"empty statements", `{"Statement": []}`, "no Statement"},
		{"statement is a string", `{"Statement": "x"}`, "an object or an array"},
		{"statement in the list is a string", `{"Statement": ["x"]}`, "must be an object"},
		{"version 2008", `{"Version": "2008-10-17", "Statement": {` + okStatement + `}}`, ""},
		{"version absent", one(okStatement), ""},
		{"other version", `{"Version": "2012-10-18", "Statement": {` + okStatement + `}}`, "Version must be"},
		{"version is a number", `{"Version": 2012, "Statement": {` + okStatement + `}}`, "Version must be"},
		{"id", `{"Id": "any text", "Statement": {` + okStatement + `}}`, ""},
		{"id is a number", `{"Id": 1, "Statement": {` + okStatement + `}}`, "Id is a number"},
		{"sid with spaces", one(okStatement + `, "Sid": "Allow use of the key"`), ""},
		{"sid twice", `{"Statement": [{"Sid": "a", ` + okStatement + `}, {"Sid": "a", ` + okStatement + `}]}`, ""},
		{"sid is null", one(okStatement + `, "Sid": null`), "Sid of statement 1 is null"},
		{"effect missing", one(`"Principal": "*", "Action": "kms:*", "Resource": "*"`), "Effect of statement 1"},
		{"effect in lower case", one(`"Effect": "allow", "Principal": "*", "Action": "kms:*", "Resource": "*"`), "Effect of statement 1"},
		{"principal missing", one(`"Effect": "Allow", "Action": "kms:*", "Resource": "*"`), "no principal"},
		{"both principals", one(`"Effect": "Deny", "Principal": "*", "NotPrincipal": "*", "Action": "kms:*", "Resource": "*"`), "both Principal"},
		{"principal empty", principal(`{}`), "must be"},
		{"principal list empty", principal(`{"AWS": []}`), "is empty"},
		{"action missing", one(`"Effect": "Allow", "Principal": "*", "Resource": "*"`), ""},
		{"action list empty", one(`"Effect": "Allow", "Principal": "*", "Action": [], "Resource": "*"`), ""},
		{"resource missing", one(`"Effect": "Allow", "Principal": "*", "Action": "kms:*"`), ""},
		{"both actions", one(okStatement + `, "NotAction": "kms:Encrypt"`), "both Action and NotAction"},
		{"both resources", one(okStatement + `, "NotResource": "*"`), "both Resource and NotResource"},
		{"action of unknown name", one(`"Effect": "Allow", "Principal": "*", "Action": "kms:NoSuch", "Resource": "*"`), ""},
		{"action without vendor", one(`"Effect": "Allow", "Principal": "*", "Action": "Encrypt", "Resource": "*"`), "vendor:name"},
		{"action with wildcard vendor", one(`"Effect": "Allow", "Principal": "*", "Action": "k*:Encrypt", "Resource": "*"`), "vendor:name"},
		{"action is an object", one(`"Effect": "Allow", "Principal": "*", "Action": {}, "Resource": "*"`), "a string or an array"},
		{"action list has a number", one(`"Effect": "Allow", "Principal": "*", "Action": [1], "Resource": "*"`), "has a number"},
		{"resource is a key id", one(`"Effect": "Allow", "Principal": "*", "Action": "kms:*", "Resource": "1234abcd-12ab"`), ""},
		{"condition with bare boolean", condition(`{"Bool": {"kms:GrantIsForAWSResource": true}}`), ""},
		{"condition with number", condition(`{"NumericEquals": {"kms:RotationPeriodInDays": 180}}`), ""},
		{"unknown operator", condition(`{"StringMatches": {"aws:userid": "x"}}`), "unknown condition operator"},
		{"unknown key", condition(`{"StringEquals": {"kms:NoSuchKey": "x"}}`), ""},
		{"condition is a list", condition(`[]`), "must be an object"},
		{"operator has a string", condition(`{"Bool": "true"}`), "object of condition keys"},
		{"condition value is an object", condition(`{"Bool": {"a:b": {}}}`), "has an object as a value"},
		{"condition value is null", condition(`{"Bool": {"a:b": null}}`), "has null as a value"},
		{"condition without value", condition(`{"Bool": {"a:b": []}}`), "has no value"},
		{"condition key empty", condition(`{"Bool": {"": true}}`), "empty condition key"},
		{"everybody", principal(`"*"`), ""},
		{"everybody by AWS", principal(`{"AWS": "*"}`), ""},
		{"another string", principal(`"111122223333"`), "must be"},
		{"account id", principal(`{"AWS": "111122223333"}`), ""},
		{"user with path", principal(`{"AWS": "arn:aws:iam::111122223333:user/division/alice"}`), ""},
		{"role", principal(`{"AWS": ["arn:aws:iam::111122223333:role/a", "arn:aws-cn:iam::444455556666:role/b"]}`), ""},
		{"session", principal(`{"AWS": "arn:aws:sts::111122223333:assumed-role/a/session@example.com"}`), ""},
		{"federated user", principal(`{"AWS": "arn:aws:sts::111122223333:federated-user/bob"}`), ""},
		{"unique id", principal(`{"AWS": "AROA4KJY2TU23Y7NK62MV"}`), ""},
		{"service", principal(`{"Service": ["ses.amazonaws.com", "logs.us-east-1.amazonaws.com"]}`), ""},
		{"wildcard in a name", principal(`{"AWS": "arn:aws:iam::111122223333:user/*"}`), invalidPrincipalMessage},
		{"wildcard service", principal(`{"Service": "*"}`), invalidServiceMessage},
		{"federated", principal(`{"Federated": "accounts.google.com"}`), "does not know"},
		{"canonical user", principal(`{"CanonicalUser": "79a59df9"}`), "does not know"},
		{"nonsense", principal(`{"AWS": "alice"}`), invalidPrincipalMessage},
		{"eleven digits", principal(`{"AWS": "11112222333"}`), invalidPrincipalMessage},
		{"empty name", principal(`{"AWS": ""}`), invalidPrincipalMessage},
		{"bad ARN", principal(`{"AWS": "arn:aws:iam::111122223333:person/alice"}`), invalidARNMessage},
		{"ARN without service", principal(`{"AWS": "arn:aws::111122223333:root"}`), invalidARNMessage},
		{"ARN with bad account", principal(`{"AWS": "arn:aws:iam::1111:root"}`), invalidARNMessage},
		{"ARN with region", principal(`{"AWS": "arn:aws:iam:us-east-1:111122223333:root"}`), invalidARNMessage},
		{"group", principal(`{"AWS": "arn:aws:iam::111122223333:group/admins"}`), invalidARNMessage},
		{"role without name", principal(`{"AWS": "arn:aws:iam::111122223333:role/"}`), invalidARNMessage},
		{"session without name", principal(`{"AWS": "arn:aws:sts::111122223333:assumed-role/a"}`), invalidARNMessage},
		{"session with path", principal(`{"AWS": "arn:aws:sts::111122223333:assumed-role/p/a/s"}`), invalidARNMessage},
		{"root with path", principal(`{"AWS": "arn:aws:iam::111122223333:root/x"}`), invalidARNMessage},
		{"allow with NotPrincipal", one(`"Effect": "Allow", "NotPrincipal": {"AWS": "111122223333"}, "Action": "kms:*", "Resource": "*"`), "allows with NotPrincipal"},
		{"deny with NotPrincipal", one(`"Effect": "Deny", "NotPrincipal": {"AWS": "111122223333"}, "Action": "kms:*", "Resource": "*"`), ""},
		{"context", condition(`{"ForAllValues:StringEquals": {"kms:EncryptionContext:a": "x"}}`), looseContextMessage},
		{"context in other case", condition(`{"ForAllValues:StringLikeIfExists": {"KMS:encryptioncontext:a": "x"}}`), looseContextMessage},
		{"tag", condition(`{"ForAllValues:StringEquals": {"aws:RequestTag/a": "x"}}`), looseTagMessage},
		{"keys", condition(`{"ForAllValues:StringEquals": {"kms:EncryptionContextKeys": "x"}}`), ""},
		{"any value", condition(`{"ForAnyValue:StringEquals": {"kms:EncryptionContext:a": "x"}}`), ""},
		{"other key", condition(`{"ForAllValues:StringEquals": {"kms:CallerAccount": "x"}}`), ""},
		{"prefix on Null", condition(`{"ForAnyValue:Null": {"aws:TagKeys": true}}`), "unknown condition operator"},
		{"IfExists on Null", condition(`{"NullIfExists": {"aws:TagKeys": true}}`), "unknown condition operator"},
		{"prefix and IfExists", condition(`{"ForAnyValue:StringLikeIfExists": {"aws:TagKeys": "x"}}`), ""},
	}
	for _, test := range tests {
		t.Run(test.rule, func(t *testing.T) { wantError(t, KeyPolicy, test.document, test.want) })
	}
}

func wantError(t *testing.T, kind Kind, document, want string) {
	t.Helper()
	p, err := Parse(document, kind)
	switch {
	case want == "" && err != nil:
		t.Errorf("refused: %v\n%s", err, document)
	case want != "" && err == nil:
		t.Errorf("accepted, want %q\n%s", want, document)
	case want != "" && (!strings.Contains(err.Error(), want) || p != nil):
		t.Errorf("error %q, want %q", err, want)
	}
}

func TestParseOtherKinds(t *testing.T) {
	identity := func(members string) string {
		return `{"Statement": {"Effect": "Allow", ` + members + `}}`
	}
	const plain = `"Action": "kms:*", "Resource": "*"`
	tests := []struct {
		rule     string
		kind     Kind
		document string
		want     string
	}{
		{"plain", IdentityPolicy, identity(plain), ""},
		{"principal", IdentityPolicy, identity(plain + `, "Principal": "*"`), "has a principal"},
		{"not principal", IdentityPolicy, identity(plain + `, "NotPrincipal": "*"`), "has a principal"},
		{"id", IdentityPolicy, `{"Id": "x", "Statement": {"Effect": "Allow", ` + plain + `}}`, ""},
		{"sid", IdentityPolicy, identity(plain + `, "Sid": "Ab1"`), ""},
		{"sid with space", IdentityPolicy, identity(plain + `, "Sid": "a b"`), "letters and digits"},
		{"sid twice", IdentityPolicy, statementsDoc(`{"Sid": "a", "Effect": "Allow", ` + plain + `}, {"Sid": "a", "Effect": "Allow", ` + plain + `}`), "used twice"},
		{"sid empty twice", IdentityPolicy, statementsDoc(`{"Sid": "", "Effect": "Allow", ` + plain + `}, {"Sid": "", "Effect": "Allow", ` + plain + `}`), ""},
		{"not action is an object", IdentityPolicy, identity(`"NotAction": {}, "Resource": "*"`), "The NotAction of statement 1"},
		{"no action", IdentityPolicy, identity(`"Resource": "*"`), "no Action"},
		{"no resource", IdentityPolicy, identity(`"Action": "kms:*"`), "no Resource"},
		{"empty resource", IdentityPolicy, identity(`"Action": "kms:*", "Resource": []`), "no Resource"},
		{"resource no ARN", IdentityPolicy, identity(`"Action": "kms:*", "Resource": "1234abcd"`), "must be an ARN"},
		{"other service", IdentityPolicy, identity(`"Action": "iam:ListUsers", "Resource": "*"`), ""},
		{"set operator on a tag", IdentityPolicy, identity(plain + `, "Condition": {"ForAllValues:StringEquals": {"aws:RequestTag/a": "x"}}`), looseTagMessage},
		{"boundary", Boundary, identity(plain), ""},
		{"session", SessionPolicy, identity(plain), ""},
		{"session principal", SessionPolicy, identity(plain + `, "Principal": "*"`), "has a principal"},
		{"guardrail", Guardrail, identity(plain), ""},
		{"default", EndpointPolicy, DefaultEndpointPolicy, ""},
		{"no principal", EndpointPolicy, identity(plain), "no Principal"},
		{"no action", EndpointPolicy, identity(`"Principal": "*", "Resource": "*"`), "no Action"},
		{"no resource", EndpointPolicy, identity(`"Principal": "*", "Action": "*"`), "no Resource"},
		{"trust", TrustPolicy, identity(`"Principal": {"AWS": "111122223333"}, "Action": "sts:AssumeRole"`), ""},
		{"trust provider", TrustPolicy, identity(`"Principal": {"Federated": "accounts.google.com"}, "Action": "sts:AssumeRoleWithWebIdentity"`), ""},
		{"trust provider ARN", TrustPolicy, identity(`"Principal": {"Federated": "arn:aws:iam::111122223333:saml-provider/corp"}, "Action": "sts:AssumeRoleWithSAML"`), ""},
		{"trust bad provider", TrustPolicy, identity(`"Principal": {"Federated": "*"}, "Action": "sts:AssumeRoleWithSAML"`), invalidPrincipalMessage},
		{"trust not resource", TrustPolicy, identity(`"Principal": "*", "Action": "sts:AssumeRole", "NotResource": "*"`), "has a NotResource"},
		{"trust resource", TrustPolicy, identity(`"Principal": "*", "Action": "sts:AssumeRole", "Resource": "*"`), "has a Resource"},
		{"unknown kind", Kind(99), identity(plain), "kind 99"},
	}
	for _, test := range tests {
		t.Run(test.rule, func(t *testing.T) { wantError(t, test.kind, test.document, test.want) })
	}
}

// TestParseErrorTypes: the caller tells the API errors apart by type.
func TestParseErrorTypes(t *testing.T) {
	document := func(principal string) string {
		return `{"Statement": {"Effect": "Allow", "Principal": {"AWS": "` + principal + `"}, "Action": "kms:*", "Resource": "*"}}`
	}
	var malformed *MalformedError
	if _, err := Parse(document("nobody"), KeyPolicy); !errors.As(err, &malformed) || !errors.Is(err, ErrInvalidPrincipal) {
		t.Errorf("invalid principal: %#v", err)
	}
	var arn *InvalidARNError
	if _, err := Parse(document("arn:aws:iam::1:root"), KeyPolicy); !errors.As(err, &arn) || arn.ARN != "arn:aws:iam::1:root" {
		t.Errorf("invalid ARN: %#v", err)
	}
	if _, err := Parse(`{`, KeyPolicy); !errors.As(err, &malformed) {
		t.Errorf("syntax: %#v", err)
	}
	var characters *CharactersError
	if _, err := Parse("{\n  \u20ac", KeyPolicy); !errors.As(err, &characters) || *characters != (CharactersError{2, 3, '€'}) {
		t.Errorf("characters: %#v", err)
	}
	var large *TooLargeError
	if _, err := Parse(strings.Repeat(" ", KeyPolicyLimit+1), KeyPolicy); !errors.As(err, &large) || large.Limit != KeyPolicyLimit || large.Size != KeyPolicyLimit+1 {
		t.Errorf("size: %#v", err)
	}
}

func TestSize(t *testing.T) {
	pad := func(document string, size int) string { return document + strings.Repeat(" ", size-len(document)) }
	key := DefaultKeyPolicy("aws", accountK)
	tests := []struct {
		name     string
		kind     Kind
		document string
		ok       bool
	}{
		{"key policy at its limit", KeyPolicy, pad(key, KeyPolicyLimit), true},
		{"key policy over it by a space", KeyPolicy, pad(key, KeyPolicyLimit+1), false},
		{"key policy over it in bytes, not in characters", KeyPolicy, strings.Replace(key, "key-default-1", strings.Repeat("é", 16300), 1), false},
		{"identity policy, white space is free", IdentityPolicy, pad(statementsDoc(allowAll), 100000), true},
		{"identity policy of text", IdentityPolicy, `{"Statement": {"Effect": "Allow", "Action": "*", "Resource": "arn:` + strings.Repeat("x", RoleInlineLimit) + `"}}`, false},
		{"session policy of text", SessionPolicy, `{"Statement": {"Effect": "Allow", "Action": "*", "Resource": "arn:` + strings.Repeat("x", SessionPolicyLimit) + `"}}`, false},
		{"endpoint policy over its limit", EndpointPolicy, pad(DefaultEndpointPolicy, EndpointPolicyLimit+1), false},
		{"more white space than any request has", IdentityPolicy, pad(statementsDoc(allowAll), outerLimit+1), false},
	}
	for _, test := range tests {
		_, err := Parse(test.document, test.kind)
		var large *TooLargeError
		if test.ok && err != nil || !test.ok && !errors.As(err, &large) {
			t.Errorf("%s: %v", test.name, err)
		}
	}
	if n := Size(" {\t\"a b\": \"é\"}\r\n"); n != 10 {
		t.Errorf("Size: %d", n)
	}
}

func TestCharacters(t *testing.T) {
	document := func(sid string) string {
		return `{"Statement": {"Sid": "` + sid + `", "Effect": "Allow", "Principal": "*", "Action": "kms:*", "Resource": "*"}}`
	}
	for sid, ok := range map[string]bool{
		"plain": true, "Grüße": true, "\u00ff": true, `\u00fc`: true, `tab\tand\nnewline`: true, `a\/b`: true,
		"\u0100": false, "日本": false, `\u65e5`: false, `\ud83d\ude00`: false, `\u0007`: false, `\b`: false, "\xff\xfe": false, "\x00": false,
	} {
		_, err := Parse(document(sid), KeyPolicy)
		var bad *CharactersError
		if ok && err != nil || !ok && !errors.As(err, &bad) {
			t.Errorf("%q: %v", sid, err)
		}
	}
}

// TestParseStored: what new documents may not have, stored ones may; what no document may have, they may not either.
func TestParseStored(t *testing.T) {
	loose := statementsDoc(`{` + okStatement + `, "Condition": {"ForAllValues:StringEquals": {"kms:EncryptionContext:a": "x"}}}`)
	if _, err := ParseStored(loose, KeyPolicy); err != nil {
		t.Errorf("ParseStored of a loose condition: %v", err)
	}
	if _, err := ParseStored(DefaultKeyPolicy("aws", accountK)+strings.Repeat(" ", KeyPolicyLimit), KeyPolicy); err != nil {
		t.Errorf("size: %v", err)
	}
	for _, bad := range []string{`{}`, strings.Repeat(" ", outerLimit+1), "\x00"} {
		if _, err := ParseStored(bad, KeyPolicy); err == nil {
			t.Errorf("accepted %.20q", bad)
		}
	}
}

// TestHostileDocuments: depth and width are bounded in time and memory, whatever the document.
func TestHostileDocuments(t *testing.T) {
	var wide, widest strings.Builder
	for i := range 3000 {
		fmt.Fprintf(&wide, `"k%d":1,`, i)
	}
	for i := range 20000 {
		fmt.Fprintf(&widest, `"k%d":1,`, i)
	}
	for name, document := range map[string]string{
		"deep arrays":  strings.Repeat("[", 30000),
		"deep objects": strings.Repeat(`{"a":`, 5000),
		"wide":         "{" + strings.TrimSuffix(wide.String(), ",") + "}",
		"wide, twice":  "{" + wide.String() + `"k7":2}`,
		"long number":  `{"Version": ` + strings.Repeat("9", 30000) + `}`,
	} {
		if _, err := Parse(document, KeyPolicy); err == nil {
			t.Errorf("%s: accepted", name)
		}
	}
	if _, err := ParseStored("{"+widest.String()+`"k19999":1}`, KeyPolicy); err == nil || !strings.Contains(err.Error(), "twice") {
		t.Errorf("widest: %v", err)
	}
}

func TestJSONNumbers(t *testing.T) {
	for text, ok := range map[string]bool{
		"0": true, "-0": true, "10": true, "1.50": true, "1e3": true, "1E+3": true, "-1.5e-3": true,
		"01": false, "1.": false, ".5": false, "+1": false, "-": false, "1e": false, "0x1": false, "NaN": false,
	} {
		n, err := parseJSON("[" + text + "]")
		if (err == nil) != ok {
			t.Errorf("%s: %v", text, err)
		}
		if ok && n.elements[0].text != text {
			t.Errorf("%s was read as %s", text, n.elements[0].text)
		}
	}
}

func TestParsePrincipals(t *testing.T) {
	p := keyPolicyOf(t, `
		{"Effect": "Allow", "Principal": {"AWS": ["111122223333", "arn:aws:iam::111122223333:user/alice"], "Service": "ses.amazonaws.com"}, "Action": "kms:*", "Resource": "*"},
		{"Effect": "Deny", "NotPrincipal": {"AWS": ["arn:aws:iam::111122223333:user/alice", "AROA4KJY2TU23Y7NK62MV", "arn:aws:sts::444455556666:assumed-role/r/s"]}, "Action": "kms:*", "Resource": "*"},
		{"Effect": "Allow", "Principal": "*", "Action": "kms:*"}`)
	want := []PrincipalRef{
		{AccountPrincipal, "111122223333", "arn:aws:iam::111122223333:root", "111122223333"},
		{UserPrincipal, "arn:aws:iam::111122223333:user/alice", "arn:aws:iam::111122223333:user/alice", "111122223333"},
		{ServicePrincipal, "ses.amazonaws.com", "", ""},
		{UniqueIDPrincipal, "AROA4KJY2TU23Y7NK62MV", "", ""},
		{SessionPrincipal, "arn:aws:sts::444455556666:assumed-role/r/s", "arn:aws:sts::444455556666:assumed-role/r/s", "444455556666"},
	}
	if got := p.Principals(); !slices.Equal(slices.Sorted(refNames(got)), slices.Sorted(refNames(want))) {
		t.Errorf("got %v", got)
	}
	if p.Kind() != KeyPolicy || p.Version() != "2012-10-17" || p.Len() != 3 || p.ID() != "" || p.Sid(0) != "" {
		t.Errorf("accessors: %v %v %v", p.Kind(), p.Version(), p.Len())
	}
}

func refNames(refs []PrincipalRef) func(func(string) bool) {
	return func(yield func(string) bool) {
		for _, r := range refs {
			if !yield(fmt.Sprintf("%+v", r)) {
				return
			}
		}
	}
}

func TestContextKeys(t *testing.T) {
	p := identityOf(t, `{"Effect": "Allow", "Action": "*", "Resource": ["arn:aws:iam::111122223333:user/${aws:username}", "*"],
		"Condition": {"StringLike": {"kms:EncryptionContext:App": ["x-${aws:PrincipalTag/team}", "${AWS:UserName}"]}, "ArnLike": {"aws:SourceArn": ["arn:aws:s3:::${x:a}", "${x:b}"]}}}`)
	want := []string{"aws:username", "kms:EncryptionContext:App", "aws:PrincipalTag/team", "aws:SourceArn", "x:a", "x:b"}
	if got := p.ContextKeys(); !slices.Equal(got, want) {
		t.Errorf("%q", got)
	}
}

// TestErrorTexts: every error says what is wrong in words.
func TestErrorTexts(t *testing.T) {
	for want, err := range map[string]error{
		"The key policy has a size of 40000 and may have 32768. Shorten it.":                                                        &TooLargeError{KeyPolicy, 40000, 32768},
		`The policy has the character '\u20ac' at line 2, column 3. Use only tab, line feed, carriage return and U+0020 to U+00FF.`: &CharactersError{2, 3, '€'},
		invalidARNMessage: &InvalidARNError{"arn:x"},
	} {
		if err.Error() != want {
			t.Errorf("%s\nwant %s", err, want)
		}
	}
	if _, err := Parse(`{"`+strings.Repeat("x", 200)+`": 1}`, KeyPolicy); err == nil || len(err.Error()) > 200 {
		t.Errorf("%v", err)
	}
	if got := Kind(99).String() + PrincipalType(99).String() + EncryptionContextEquals.String() + NoConstraint.String(); got != "unknown policyunknown principalEncryptionContextEquals" {
		t.Error(got)
	}
}
