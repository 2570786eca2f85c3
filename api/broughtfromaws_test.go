package api_test

import (
	"encoding/json"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/iam"
	"github.com/aws/aws-sdk-go-v2/service/kms"
	"github.com/aws/aws-sdk-go-v2/service/kms/types"
	"github.com/aws/aws-sdk-go-v2/service/sts"
	ststypes "github.com/aws/aws-sdk-go-v2/service/sts/types"

	"github.com/trentkms/trent/internal/testing/testutil"
)

// TestBroughtFromAWS: policies, scripts and tools that were made for AWS work as they are.
func TestBroughtFromAWS(t *testing.T) {
	l := newGrantLab(t)
	for name, run := range map[string]func(*testing.T, *grantLab){
		"service principals": servicePrincipals, "presigned identity": presignedIdentity, "predefined aliases": predefinedAliases,
		"managed policies": managedPolicies, "deleting a user": deletingUser, "ciphertexts as text": ciphertextsAsText,
		"encryption contexts": largeContexts, "answers of IAM": answersOfIAM, "session tags": sessionTags, "service-linked roles": serviceLinkedRoles,
	} {
		t.Run(name, func(t *testing.T) { run(t, l) })
	}
}

// servicePrincipals: key policies and trust policies take the principal of every service, also under the name of another region.
func servicePrincipals(t *testing.T, l *grantLab) {
	who, key := l.root(owner), l.key()
	put := func(service string) error {
		policy := keyPolicy(rootStatement, `{"Effect":"Allow","Principal":{"Service":"`+service+`"},"Action":"kms:Decrypt","Resource":"*"}`)
		_, err := who.kms.PutKeyPolicy(t.Context(), &kms.PutKeyPolicyInput{KeyId: key, Policy: &policy})
		return err
	}
	trust := func(service string) error {
		document := statement("Allow", "sts:AssumeRole", "", `"Principal":{"Service":"`+service+`"}`)
		name := aws.String("of-" + service)
		_, err := who.iam.CreateRole(t.Context(), &iam.CreateRoleInput{RoleName: name, AssumeRolePolicyDocument: &document})
		return err
	}
	for _, service := range []string{
		"cloudfront.amazonaws.com", "guardduty.amazonaws.com", "eks.amazonaws.com", "autoscaling.amazonaws.com", "delivery.logs.amazonaws.com",
		"logs.eu-west-1.amazonaws.com", "logs.us-east-1.amazonaws.com", "vpc-flow-logs.amazonaws.com", "replicator.lambda.amazonaws.com",
	} {
		wantFailure(t, service, put(service), "")
		wantFailure(t, service, trust(service), "")
	}
	for _, service := range []string{"nosuch.amazonaws.com", "logs.nowhere.amazonaws.com", "logs.example.com", "logs", "eu-west-1.amazonaws.com"} {
		wantFailure(t, service, put(service), "MalformedPolicyDocumentException: Policy contains a statement with one or more invalid service principals.")
		wantFailure(t, service, trust(service), `MalformedPolicyDocument: Invalid principal in policy: "SERVICE":"`+service+`"`)
	}
}

// presignedIdentity: a presigned GetCallerIdentity proves the signer's identity to a third party that sends it, as with aws eks get-token.
func presignedIdentity(t *testing.T, l *grantLab) {
	signed := testutil.Must(sts.NewPresignClient(l.root(owner).sts).PresignGetCallerIdentity(t.Context(), &sts.GetCallerIdentityInput{}))(t)
	get := func(accept string, change func(*http.Request)) (int, string) {
		r := testutil.Must(http.NewRequestWithContext(t.Context(), signed.Method, signed.URL, nil))(t)
		r.Header.Set("Accept", accept)
		if change != nil {
			change(r)
		}
		a := testutil.Must(http.DefaultClient.Do(r))(t)
		defer func() { _ = a.Body.Close() }()
		return a.StatusCode, string(testutil.Must(io.ReadAll(a.Body))(t))
	}
	if signed.Method != http.MethodGet {
		t.Errorf("the SDK presigns a %s", signed.Method)
	}
	if status, body := get("*/*", nil); status != http.StatusOK || !strings.Contains(body, "<Arn>"+rootOf(owner)+"</Arn>") {
		t.Errorf("%d %s", status, body)
	}
	var answer struct {
		GetCallerIdentityResponse struct {
			GetCallerIdentityResult struct{ Account, Arn, UserId string } //nolint:revive // as on the wire
		}
	}
	status, body := get("application/json", nil)
	if err := json.Unmarshal([]byte(body), &answer); err != nil || status != http.StatusOK ||
		answer.GetCallerIdentityResponse.GetCallerIdentityResult.Arn != rootOf(owner) {
		t.Errorf("%d %s, %v", status, body, err)
	}
	status, body = get("application/json", func(r *http.Request) {
		q := r.URL.Query()
		q.Set("Action", "GetSessionToken")
		r.URL.RawQuery = q.Encode()
	})
	if status != http.StatusForbidden || !strings.Contains(body, `"Code":"SignatureDoesNotMatch"`) {
		t.Errorf("another action under the signature: %d %s", status, body)
	}
	// POST with the parameters in the URL.
	if status, body := l.sendSigned(http.MethodPost, "/?Action=GetCallerIdentity&Version=2011-06-15"); status != http.StatusOK {
		t.Errorf("POST: %d %s", status, body)
	}
	if status, body := l.sendSigned(http.MethodGet, "/?Action=GetCallerIdentity&Version=2011-06-15"); status != http.StatusOK {
		t.Errorf("GET: %d %s", status, body)
	}
	if a := testutil.Must(http.Get(l.url + "/"))(t); a.StatusCode != http.StatusNotFound {
		t.Errorf("GET / without a call: %d", a.StatusCode)
	}
}

// predefinedAliases: every account has the aliases of AWS managed keys, and a caller that describes one gets the key.
func predefinedAliases(t *testing.T, l *grantLab) {
	who := l.as(partner)
	var names []string
	pages := kms.NewListAliasesPaginator(who, &kms.ListAliasesInput{Limit: aws.Int32(7)})
	for pages.HasMorePages() {
		for _, a := range testutil.Must(pages.NextPage(t.Context()))(t).Aliases {
			names = append(names, *a.AliasName)
			if a.TargetKeyId != nil || a.CreationDate != nil || a.LastUpdatedDate != nil || *a.AliasArn != "arn:aws:kms:us-east-1:"+partner+":"+*a.AliasName {
				t.Errorf("%+v", a)
			}
		}
	}
	if !slices.IsSorted(names) || len(slices.Compact(slices.Clone(names))) != len(names) || !slices.Contains(names, "alias/aws/s3") || !slices.Contains(names, "alias/aws/ebs") {
		t.Errorf("aliases %v", names)
	}
	_, err := who.Encrypt(t.Context(), &kms.EncryptInput{KeyId: aws.String("alias/aws/s3"), Plaintext: []byte("x")})
	wantFailure(t, "use", err, "NotFoundException: Alias arn:aws:kms:us-east-1:"+partner+":alias/aws/s3 is not found.")
	nobody := l.newUser(partner, "nobody", "")
	_, err = nobody.kms.DescribeKey(t.Context(), &kms.DescribeKeyInput{KeyId: aws.String("alias/aws/s3")})
	wantFailure(t, "without permission", err, "AccessDeniedException: …")
	if n := len(testutil.Must(who.ListKeys(t.Context(), &kms.ListKeysInput{}))(t).Keys); n != 0 {
		t.Errorf("%d keys after a refusal", n)
	}
	md := testutil.Must(who.DescribeKey(t.Context(), &kms.DescribeKeyInput{KeyId: aws.String("alias/aws/s3")}))(t).KeyMetadata
	if md.KeyManager != types.KeyManagerTypeAws || md.KeyState != types.KeyStateEnabled {
		t.Errorf("%+v", md)
	}
	for _, a := range testutil.Must(who.ListAliases(t.Context(), &kms.ListAliasesInput{Limit: aws.Int32(100)}))(t).Aliases {
		if (*a.AliasName == "alias/aws/s3") != (a.TargetKeyId != nil) {
			t.Errorf("after DescribeKey: %+v", a)
		}
	}
	_, err = who.DescribeKey(t.Context(), &kms.DescribeKeyInput{KeyId: aws.String("alias/aws/nosuch")})
	wantFailure(t, "no service's", err, "NotFoundException: …")
}

// managedPolicies: the managed policies of AWS can be attached, and allow in KMS what they allow there.
func managedPolicies(t *testing.T, l *grantLab) {
	admin, key := l.root(owner), l.key()
	reader := l.newUser(owner, "reader", "")
	describe := func() error {
		_, err := reader.kms.DescribeKey(t.Context(), &kms.DescribeKeyInput{KeyId: key})
		return err
	}
	if describe() == nil {
		t.Error("allowed without a policy")
	}
	for _, name := range []string{"ReadOnlyAccess", "AmazonS3ReadOnlyAccess", "job-function/ViewOnlyAccess", "service-role/AWSLambdaBasicExecutionRole"} {
		arn := aws.String("arn:aws:iam::aws:policy/" + name)
		testutil.Must(admin.iam.AttachUserPolicy(t.Context(), &iam.AttachUserPolicyInput{UserName: aws.String("reader"), PolicyArn: arn}))(t)
		if p := testutil.Must(admin.iam.GetPolicy(t.Context(), &iam.GetPolicyInput{PolicyArn: arn}))(t).Policy; *p.AttachmentCount != 1 || !p.IsAttachable {
			t.Errorf("%+v", p)
		}
		v := testutil.Must(admin.iam.GetPolicyVersion(t.Context(), &iam.GetPolicyVersionInput{PolicyArn: arn, VersionId: aws.String("v1")}))(t).PolicyVersion
		if document := testutil.Must(url.PathUnescape(*v.Document))(t); !json.Valid([]byte(document)) || !strings.Contains(document, `"Statement"`) {
			t.Errorf("%s: %s", name, document)
		}
	}
	wantFailure(t, "ReadOnlyAccess: DescribeKey", describe(), "")
	wantEncrypt(t, "ReadOnlyAccess: Encrypt", reader, key, "AccessDeniedException: …")
	_, err := admin.iam.AttachUserPolicy(t.Context(), &iam.AttachUserPolicyInput{
		UserName: aws.String("reader"), PolicyArn: aws.String("arn:aws:iam::aws:policy/aws-service-role/AutoScalingServiceRolePolicy"),
	})
	wantFailure(t, "of a service-linked role", err, "PolicyNotAttachable: Cannot attach a Service Role Policy to a Customer Role.")
	n := 0
	pages := iam.NewListPoliciesPaginator(admin.iam, &iam.ListPoliciesInput{Scope: "AWS", MaxItems: aws.Int32(1000)})
	for pages.HasMorePages() {
		n += len(testutil.Must(pages.NextPage(t.Context()))(t).Policies)
	}
	if n < 1500 {
		t.Errorf("%d managed policies", n)
	}
	used := testutil.Must(admin.iam.ListPolicies(t.Context(), &iam.ListPoliciesInput{Scope: "AWS", OnlyAttached: true}))(t).Policies
	if len(used) != 4 {
		t.Errorf("%d policies are attached", len(used))
	}
}

// deletingUser: what Terraform asks for before it deletes a user with force_destroy.
func deletingUser(t *testing.T, l *grantLab) {
	c, ctx, name := l.root(owner).iam, t.Context(), aws.String("leaver")
	leaver := l.newUser(owner, *name, "")
	if out := testutil.Must(c.ListSSHPublicKeys(ctx, &iam.ListSSHPublicKeysInput{UserName: name}))(t); len(out.SSHPublicKeys) != 0 || out.IsTruncated {
		t.Errorf("%+v", out)
	}
	if out := testutil.Must(c.ListVirtualMFADevices(ctx, &iam.ListVirtualMFADevicesInput{AssignmentStatus: "Assigned"}))(t); len(out.VirtualMFADevices) != 0 {
		t.Errorf("%+v", out)
	}
	if out := testutil.Must(c.ListMFADevices(ctx, &iam.ListMFADevicesInput{UserName: name}))(t); len(out.MFADevices) != 0 {
		t.Errorf("%+v", out)
	}
	if out := testutil.Must(c.ListSigningCertificates(ctx, &iam.ListSigningCertificatesInput{UserName: name}))(t); len(out.Certificates) != 0 {
		t.Errorf("%+v", out)
	}
	if out := testutil.Must(c.ListServiceSpecificCredentials(ctx, &iam.ListServiceSpecificCredentialsInput{UserName: name}))(t); len(out.ServiceSpecificCredentials) != 0 {
		t.Errorf("%+v", out)
	}
	_, err := c.DeleteLoginProfile(ctx, &iam.DeleteLoginProfileInput{UserName: name})
	wantFailure(t, "DeleteLoginProfile", err, "NoSuchEntity: Login Profile for User leaver cannot be found.")
	_, err = c.GetLoginProfile(ctx, &iam.GetLoginProfileInput{UserName: name})
	wantFailure(t, "GetLoginProfile", err, "NoSuchEntity: Login Profile for User leaver cannot be found.")
	_, err = c.ListMFADevices(ctx, &iam.ListMFADevicesInput{UserName: aws.String("stranger")})
	wantFailure(t, "of nobody", err, "NoSuchEntity: The user with name stranger cannot be found.")
	_, err = c.GetAccountPasswordPolicy(ctx, &iam.GetAccountPasswordPolicyInput{})
	wantFailure(t, "GetAccountPasswordPolicy", err, "NoSuchEntity: The Password Policy with domain name "+owner+" cannot be found.")
	if out := testutil.Must(c.ListAccountAliases(ctx, &iam.ListAccountAliasesInput{}))(t); len(out.AccountAliases) != 0 {
		t.Errorf("%+v", out)
	}
	last := testutil.Must(c.GetAccessKeyLastUsed(ctx, &iam.GetAccessKeyLastUsedInput{AccessKeyId: &leaver.id}))(t)
	if *last.UserName != *name || *last.AccessKeyLastUsed.ServiceName != "N/A" || last.AccessKeyLastUsed.LastUsedDate != nil {
		t.Errorf("%+v", last)
	}
	if _, err := leaver.kms.ListKeys(ctx, &kms.ListKeysInput{}); err == nil {
		t.Error("a user without policies lists keys")
	}
	last = testutil.Must(c.GetAccessKeyLastUsed(ctx, &iam.GetAccessKeyLastUsedInput{AccessKeyId: &leaver.id}))(t)
	if u := last.AccessKeyLastUsed; *u.ServiceName != "kms" || *u.Region != "us-east-1" || u.LastUsedDate == nil || time.Since(*u.LastUsedDate).Abs() > time.Hour {
		t.Errorf("after a call: %+v", u)
	}
	_, err = l.root(partner).iam.GetAccessKeyLastUsed(ctx, &iam.GetAccessKeyLastUsedInput{AccessKeyId: &leaver.id})
	wantFailure(t, "another account's key", err, "NoSuchEntity: The Access Key with id "+leaver.id+" cannot be found.")
	testutil.Must(c.DeleteAccessKey(ctx, &iam.DeleteAccessKeyInput{UserName: name, AccessKeyId: &leaver.id}))(t)
	testutil.Must(c.DeleteUser(ctx, &iam.DeleteUserInput{UserName: name}))(t)
}

// ciphertextsAsText: a ciphertext that a program has treated as text is invalid, whatever key it seems to name.
func ciphertextsAsText(t *testing.T, l *grantLab) {
	who, key := l.as(owner), l.key()
	blob := testutil.Must(who.Encrypt(t.Context(), &kms.EncryptInput{KeyId: key, Plaintext: []byte("hello")}))(t).CiphertextBlob
	latin := make([]rune, len(blob))
	for i, b := range blob {
		latin[i] = rune(b)
	}
	for name, text := range map[string]string{
		"replaced": strings.ToValidUTF8(string(blob), "\uFFFD"), "Latin-1": string(latin),
		"question marks": strings.Map(func(r rune) rune {
			if r > 0x7f {
				return '?'
			}
			return r
		}, string(latin)),
	} {
		_, err := who.Decrypt(t.Context(), &kms.DecryptInput{CiphertextBlob: []byte(text)})
		wantFailure(t, name, err, "InvalidCiphertextException")
		_, err = who.Decrypt(t.Context(), &kms.DecryptInput{CiphertextBlob: []byte(text), KeyId: key})
		wantFailure(t, name+", key named", err, "InvalidCiphertextException")
	}
	// A refusal only says what the caller's own policies lack.
	const about = " on the resource associated with this ciphertext because "
	lacks := l.newUser(owner, "lacks", "")
	may := l.newUser(partner, "may", statement("Allow", "kms:*", "*"))
	for who, want := range map[*login]string{
		lacks: "user/lacks is not authorized to perform: kms:Decrypt" + about + "no identity-based policy allows the kms:Decrypt action",
		may:   "user/may is not authorized to perform: kms:Decrypt" + about + strings.TrimPrefix(hidden, " on this resource because "),
	} {
		_, err := who.kms.Decrypt(t.Context(), &kms.DecryptInput{CiphertextBlob: blob})
		if got := failure(err); !strings.HasPrefix(got, "AccessDeniedException: User: arn:aws:iam::") || !strings.HasSuffix(got, want) {
			t.Errorf("got  %s\nwant … %s", got, want)
		}
		_, err = who.kms.ReEncrypt(t.Context(), &kms.ReEncryptInput{CiphertextBlob: blob, DestinationKeyId: key})
		if got := failure(err); !strings.HasSuffix(got, strings.ReplaceAll(want, "kms:Decrypt", "kms:ReEncryptFrom")) {
			t.Errorf("ReEncrypt: %s", got)
		}
	}
}

// largeContexts: the limit of encryption contexts, and who has none.
func largeContexts(t *testing.T, l *grantLab) {
	who, key := l.as(owner), l.key()
	with := func(n int) error {
		_, err := who.Encrypt(t.Context(), &kms.EncryptInput{KeyId: key, Plaintext: []byte("x"), EncryptionContext: map[string]string{"0123456789": strings.Repeat("v", n)}})
		return err
	}
	wantFailure(t, "8,140", with(8140), "")
	wantFailure(t, "8,141", with(8141), "ValidationException: Invalid EncryptionContext")
	rsa := l.key(func(in *kms.CreateKeyInput) {
		in.KeySpec, in.KeyUsage = types.KeySpecRsa2048, types.KeyUsageTypeEncryptDecrypt
	})
	_, err := who.Encrypt(t.Context(), &kms.EncryptInput{
		KeyId: rsa, Plaintext: []byte("x"), EncryptionAlgorithm: types.EncryptionAlgorithmSpecRsaesOaepSha256, EncryptionContext: map[string]string{"a": "b"},
	})
	wantFailure(t, "RSA", err, "ValidationException: EncryptionContext is not supported when encrypting/decrypting with asymmetric CMKs.")
	testutil.Must(who.DisableKey(t.Context(), &kms.DisableKeyInput{KeyId: rsa}))(t)
	_, err = who.RotateKeyOnDemand(t.Context(), &kms.RotateKeyOnDemandInput{KeyId: rsa})
	wantFailure(t, "rotate a disabled RSA key", err, "DisabledException: "+*rsa+" is disabled.")
}

// answersOfIAM: members that are there only if they were asked for, and errors that tools match.
func answersOfIAM(t *testing.T, l *grantLab) {
	c, ctx, name := l.root(owner).iam, t.Context(), aws.String("plain")
	trust := statement("Allow", "sts:AssumeRole", "", `"Principal":{"AWS":"`+rootOf(owner)+`"}`)
	made := testutil.Must(c.CreateRole(ctx, &iam.CreateRoleInput{RoleName: name, AssumeRolePolicyDocument: &trust}))(t).Role
	if made.Description != nil || made.MaxSessionDuration != nil || made.RoleLastUsed != nil {
		t.Errorf("CreateRole: %+v", made)
	}
	if got := testutil.Must(c.GetRole(ctx, &iam.GetRoleInput{RoleName: name}))(t).Role; got.RoleLastUsed == nil || *got.MaxSessionDuration != 3600 || got.Description != nil {
		t.Errorf("GetRole: %+v", got)
	}
	if got := testutil.Must(c.GetRole(ctx, &iam.GetRoleInput{RoleName: name}))(t).Role.RoleLastUsed; got.LastUsedDate != nil || got.Region != nil {
		t.Errorf("never used: %+v", got)
	}
	s := l.newSession(l.newUser(owner, "assumer", statement("Allow", "sts:AssumeRole", "*")), &sts.AssumeRoleInput{RoleArn: made.Arn})
	testutil.Must(s.sts.GetCallerIdentity(ctx, &sts.GetCallerIdentityInput{}))(t)
	if got := testutil.Must(c.GetRole(ctx, &iam.GetRoleInput{RoleName: name}))(t).Role.RoleLastUsed; got.LastUsedDate == nil || *got.Region != "us-east-1" {
		t.Errorf("used: %+v", got)
	}
	for arn, want := range map[string]string{
		"arn:aws:iam::aws:policyReadOnlyAccess": "ARN arn:aws:iam::aws:policyReadOnlyAccess is not valid.",
		"not an ARN at all, but long":           "Invalid ARN:  Could not be parsed!",
	} {
		_, err := c.AttachRolePolicy(ctx, &iam.AttachRolePolicyInput{RoleName: name, PolicyArn: &arn})
		wantFailure(t, arn, err, "ValidationError: "+want)
	}
	_, err := c.AttachRolePolicy(ctx, &iam.AttachRolePolicyInput{RoleName: name, PolicyArn: aws.String("arn:aws:iam::aws:policy/NoSuchPolicy")})
	wantFailure(t, "no policy", err, "NoSuchEntity: Policy arn:aws:iam::aws:policy/NoSuchPolicy does not exist or is not attachable.")
	_, err = c.ListRoles(ctx, &iam.ListRolesInput{Marker: aws.String("x")})
	wantFailure(t, "marker", err, "ValidationError: Invalid Marker.")
}

// sessionTags: the rules of AssumeRole.
func sessionTags(t *testing.T, l *grantLab) {
	document := `{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Principal":{"AWS":"` + rootOf(owner) + `"},"Action":["sts:AssumeRole","sts:TagSession"]}]}`
	role := testutil.Must(l.root(owner).iam.CreateRole(t.Context(), &iam.CreateRoleInput{RoleName: aws.String("tagged"), AssumeRolePolicyDocument: &document}))(t).Role.Arn
	testutil.Must(l.root(owner).iam.PutRolePolicy(t.Context(), &iam.PutRolePolicyInput{RoleName: aws.String("tagged"), PolicyName: aws.String("p"), PolicyDocument: aws.String(statement("Allow", "sts:*", "*"))}))(t)
	who := l.newUser(owner, "tagger", statement("Allow", "sts:*", "*"))
	tag := func(keys ...string) (tags []ststypes.Tag) {
		for _, k := range keys {
			tags = append(tags, ststypes.Tag{Key: &k, Value: aws.String("v")})
		}
		return tags
	}
	assume := func(who *login, tags []ststypes.Tag, transitive ...string) error {
		_, err := who.sts.AssumeRole(t.Context(), &sts.AssumeRoleInput{RoleArn: role, RoleSessionName: aws.String("s1"), Tags: tags, TransitiveTagKeys: transitive})
		return err
	}
	wantFailure(t, "not a tag", assume(who, tag("a"), "b"), "InvalidParameterValue: The specified transitive tag key must be included in the requested tags.")
	wantFailure(t, "twice", assume(who, tag("a", "A")), "InvalidParameterValue: Duplicate tag keys found. Please note that Tag keys are case insensitive.")
	first := l.newSession(who, &sts.AssumeRoleInput{RoleArn: role, Tags: tag("a"), TransitiveTagKeys: []string{"a"}})
	wantFailure(t, "overridden", assume(first, tag("a")),
		"InvalidParameterValue: One of the specified transitive tag keys can't be set because it conflicts with a transitive tag key from the calling session.")
}

// serviceLinkedRoles: the roles of services can be made, so that key policies can name them, but nobody can change them.
func serviceLinkedRoles(t *testing.T, l *grantLab) {
	c, ctx := l.root(owner).iam, t.Context()
	role := testutil.Must(c.CreateServiceLinkedRole(ctx, &iam.CreateServiceLinkedRoleInput{AWSServiceName: aws.String("autoscaling.amazonaws.com")}))(t).Role
	if *role.Arn != "arn:aws:iam::"+owner+":role/aws-service-role/autoscaling.amazonaws.com/AWSServiceRoleForAutoScaling" {
		t.Errorf("made %s", *role.Arn)
	}
	l.keyWith(keyPolicy(rootStatement, named(*role.Arn, "kms:CreateGrant")))
	_, err := c.CreateServiceLinkedRole(ctx, &iam.CreateServiceLinkedRoleInput{AWSServiceName: aws.String("autoscaling.amazonaws.com")})
	wantFailure(t, "twice", err, "InvalidInput: Service role name AWSServiceRoleForAutoScaling has been taken in this account, please try a different suffix.")
	_, err = c.CreateServiceLinkedRole(ctx, &iam.CreateServiceLinkedRoleInput{AWSServiceName: aws.String("nosuch.amazonaws.com")})
	wantFailure(t, "no service", err, "InvalidInput: …")
	_, err = c.AttachRolePolicy(ctx, &iam.AttachRolePolicyInput{RoleName: role.RoleName, PolicyArn: aws.String("arn:aws:iam::aws:policy/AdministratorAccess")})
	wantFailure(t, "attach", err, "UnmodifiableEntity: …")
	_, err = c.DeleteRole(ctx, &iam.DeleteRoleInput{RoleName: role.RoleName})
	wantFailure(t, "DeleteRole", err, "UnmodifiableEntity: …")
	task := testutil.Must(c.DeleteServiceLinkedRole(ctx, &iam.DeleteServiceLinkedRoleInput{RoleName: role.RoleName}))(t).DeletionTaskId
	if got := testutil.Must(c.GetServiceLinkedRoleDeletionStatus(ctx, &iam.GetServiceLinkedRoleDeletionStatusInput{DeletionTaskId: task}))(t); got.Status != "SUCCEEDED" {
		t.Errorf("%+v", got)
	}
	_, err = c.GetRole(ctx, &iam.GetRoleInput{RoleName: role.RoleName})
	wantFailure(t, "afterwards", err, "NoSuchEntity: …")
}

// TestTokensOfAllUsers: AllUsers lists the account's tokens in pages, and no other account's.
func TestTokensOfAllUsers(t *testing.T) {
	l := newGrantLab(t)
	c, ctx := l.root(owner).iam, t.Context()
	for _, user := range []string{"ann", "ben"} {
		l.newUser(owner, user, "")
		testutil.Must(c.CreateServiceSpecificCredential(ctx,
			&iam.CreateServiceSpecificCredentialInput{UserName: &user, ServiceName: aws.String("vault")}))(t)
	}
	in := &iam.ListServiceSpecificCredentialsInput{AllUsers: aws.Bool(true), MaxItems: aws.Int32(1)}
	if out := testutil.Must(l.root(partner).iam.ListServiceSpecificCredentials(ctx, in))(t); len(out.ServiceSpecificCredentials) != 0 {
		t.Errorf("ListServiceSpecificCredentials(another account) = %+v, want none", out.ServiceSpecificCredentials)
	}
	users := map[string]int{}
	for more := true; more; {
		out := testutil.Must(c.ListServiceSpecificCredentials(ctx, in))(t)
		for _, token := range out.ServiceSpecificCredentials {
			users[*token.UserName]++
		}
		more, in.Marker = out.IsTruncated, out.Marker
	}
	if users["ann"] != 1 || users["ben"] != 1 || len(users) != 2 {
		t.Errorf("ListServiceSpecificCredentials(AllUsers) lists tokens of %v, want one each of ann and ben", users)
	}
}
