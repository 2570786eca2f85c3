package console_test

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/kms"
	"github.com/aws/aws-sdk-go-v2/service/kms/types"
	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"

	"github.com/trentkms/trent/integration/trenttest"
	"github.com/trentkms/trent/internal/testing/testutil"
)

func TestMain(m *testing.M) {
	_, err := axeSource() // installing needs the machine's network
	if err == nil {
		err = trenttest.OwnNetwork()
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "FAIL:", err)
		os.Exit(1)
	}
	status := trenttest.Main(m)
	if chromium.end != nil {
		chromium.end()
	}
	os.Exit(status)
}

// signIn signs in with typed credentials.
func (p *tab) signIn(s *trenttest.Server, id, secret string) {
	p.t.Helper()
	p.open(s.Endpoint + "/")
	p.write("Access key ID", id)
	p.write("Secret access key", secret)
	p.do("sign in", chromedp.KeyEvent(kb.Enter))
}

// user creates a user with an access key on the console's pages, and returns the key.
func (p *tab) user(name string) (id, secret string) {
	p.t.Helper()
	p.press("Identities")
	p.press("Create a user")
	p.write("Name", name)
	p.press("Create")
	p.press("Create an access key")
	p.see("The secret is shown this once")
	shown := eval[[]string](p, `[...document.querySelectorAll('dialog code')].map((c) => c.textContent)`)
	p.press("Close")
	return shown[0], shown[1]
}

// TestConsole: a user creates a key, lets a colleague use it, sees why another colleague is refused, and finds both attempts.
func TestConsole(t *testing.T) {
	s := trenttest.Shared(t)
	b := browser(t)
	p := newTab(t, b)
	first := s.Console()
	p.open(first)
	p.see("Keys")
	if hash := eval[string](p, "location.hash"); hash != "" {
		t.Errorf("the token stays in the address: %s", hash)
	}
	if s.Console() == first {
		t.Error("no new address was printed")
	}
	mariaID, mariaSecret := p.user("maria")
	nilsID, nilsSecret := p.user("nils")

	p.press("Keys")
	p.press("Create a key")
	p.write("Alias", "orders")
	p.write("Description", "Card numbers of the shop")
	p.write("Tags", "team=payments")
	p.press("Create key")
	p.see("The key orders is ready")
	p.see("Card numbers of the shop")
	id := eval[string](p, "location.hash.split('/')[2]")

	p.press("Key policy")
	p.see("Valid")
	p.write("Key policy", `{"Version": "2012-10-17",}`)
	p.see("Line 1")
	p.write("Key policy", `{"Version": "2012-10-17", "Statement": {"Effect": "Alow", "Principal": "*", "Action": "kms:*", "Resource": "*"}}`)
	p.see(`The Effect of statement 1 must be "Allow" or "Deny".`)
	p.press("Tags")
	p.see("Unsaved changes to the key policy of orders")
	p.press("Review")
	p.see(`The Effect of statement 1 must be "Allow" or "Deny".`)
	p.press("Start over")
	p.press("Discard")
	p.see("Valid")
	p.write("Key policy", `{"Version": "2012-10-17", "Statement": [
		{"Effect": "Allow", "Principal": {"AWS": "111122223333"}, "Action": "kms:*", "Resource": "*"},
		{"Effect": "Allow", "Principal": {"AWS": "arn:aws:iam::111122223333:user/nils"}, "Action": "kms:Decrypt", "Resource": "*",
		 "Condition": {"StringEquals": {"kms:EncryptionContext:tenant": "acme"}}}]}`)
	p.press("Review and save")
	p.see("nils gains Decrypt, only if encryption context tenant = acme")
	p.accessible()
	p.press("Save")
	p.see("The key policy is saved")

	p.press("Access")
	p.see("nils user No Only if encryption context tenant = acme")
	p.press("Give access")
	p.write("User or role", "maria")
	p.see("maria gains Decrypt, DescribeKey")
	p.press("Save")
	p.see("maria user No Yes No")
	p.press("Why maria may or may not")
	p.see("Allow Decrypt only")
	p.accessible()
	p.press("Close")

	blob, err := s.Client().Encrypt(t.Context(), &kms.EncryptInput{KeyId: &id, Plaintext: []byte("4111")})
	if err != nil {
		t.Fatal(err)
	}
	decrypt := func(id, secret string) error {
		_, err := s.Client(as(id, secret)).Decrypt(t.Context(), &kms.DecryptInput{CiphertextBlob: blob.CiphertextBlob})
		return err
	}
	if err := decrypt(mariaID, mariaSecret); err != nil {
		t.Errorf("maria: %v", err)
	}
	if err := decrypt(nilsID, nilsSecret); err == nil {
		t.Error("nils decrypts")
	}
	p.press("Audit log")
	p.write("Operation", "Decrypt")
	p.press("Search")
	p.see("nils Decrypt orders AccessDenied Why? 127.0.0.1")
	p.see("maria Decrypt orders OK")
	p.press("Audit log")
	p.see("PutKeyPolicy")

	t.Run("manage", func(t *testing.T) { manage(t, p, id) })
	t.Run("no rights", func(t *testing.T) { noRights(t, s, newTab(t, b), nilsID, nilsSecret) })
	t.Run("looks", func(t *testing.T) { looks(t, s, p) })
	t.Run("hostile", func(t *testing.T) { hostile(t, s, p) })
	t.Run("keyboard", func(t *testing.T) { keyboard(t, p) })
	p.t = t
	t.Run("token", func(t *testing.T) {
		q := newTab(t, b)
		q.open(first)
		q.see("This address was used before")
	})
}

// as signs with another access key.
func as(id, secret string) func(*kms.Options) {
	return func(o *kms.Options) {
		o.Credentials = aws.CredentialsProviderFunc(func(context.Context) (aws.Credentials, error) {
			return aws.Credentials{AccessKeyID: id, SecretAccessKey: secret}, nil
		})
	}
}

// manage does everything else that can be done with a key.
func manage(t *testing.T, p *tab, id string) {
	p.t = t
	p.press("Keys")
	p.press("orders")
	p.press("Try it")
	p.write("Plaintext", "grüezi <b>")
	p.press("Encrypt")
	p.see("Encrypted.")
	p.write("Encryption context", "tenant=other")
	p.press("Decrypt")
	p.see("another key or encryption context")
	p.write("Encryption context", " ")
	p.press("Decrypt")
	p.see("Decrypted: grüezi <b>")
	p.press("Aliases")
	p.press("Add an alias")
	p.write("Alias", "cards")
	p.press("Add")
	p.see("alias/cards")
	p.press("Tags")
	p.press("Edit team")
	p.write("Value", "checkout")
	p.press("Save")
	p.see("checkout")
	p.press("Rotation")
	p.press("Turn on")
	p.press("Save")
	p.see("Every 365 days")
	p.press("Rotate now")
	p.press("Rotate")
	p.see("On demand")
	p.press("Grants")
	p.press("Create a grant")
	p.tick("nils")
	p.press("Create")
	p.see(":user/nils")
	p.press("Revoke the grant to arn:aws:iam::111122223333:user/nils")
	p.press("Revoke")
	p.see("Nothing here yet")
	p.press("Disable")
	p.press("Disable")
	p.see("Disabled")
	p.press("Enable")
	p.see("Enabled")
	p.press("Schedule deletion")
	p.see("by root (Decrypt")
	p.press("Schedule deletion")
	p.see("Tick the box to confirm")
	p.tick("Nothing needs this any more. Delete it after 30 days.")
	p.press("Schedule deletion")
	p.see("The deletion is scheduled") // said while the dialog was open
	p.see("This key will be deleted in")
	p.press("Upcoming")
	p.see("Key deletion")
	p.open(eval[string](p, "location.origin") + "/console/#/key/" + id)
}

// noRights: every page says so to a user without permissions, and the end of a session leads to the sign-in page.
func noRights(t *testing.T, s *trenttest.Server, p *tab, id, secret string) {
	p.signIn(s, id, secret)
	p.see("Hidden by your permissions")
	p.press("Keys")
	p.see("You may not do this")
	p.see("is not authorized to perform: kms:ListKeys")
	for _, page := range []string{"Upcoming", "Identities", "Audit log", "Region"} {
		p.press(page)
		p.do(page, chromedp.WaitVisible(`main [role=alert]`))
	}
	owner := newTab(t, p.ctx)
	owner.open(s.Console())
	owner.press("Identities")
	owner.press("nils")
	owner.press("Delete the access key " + id)
	owner.press("Delete")
	owner.see("No credentials")
	p.press("Keys")
	p.see("Your session has ended")
	p.see("Sign in to Trent")
}

// hostile: names that users choose are always shown as text.
func hostile(t *testing.T, s *trenttest.Server, p *tab) {
	p.t = t
	script := `<script>document.title='taken'</script><img src=x onerror="document.title='taken'">`
	turned := "\u202Eevil\u202C שלום עולם"
	long := script + turned + strings.Repeat(" é<b>", 1400)
	key, err := s.Client().CreateKey(t.Context(), &kms.CreateKeyInput{
		Description: &long, Tags: []types.Tag{{TagKey: aws.String("שלום"), TagValue: aws.String("a+b=c @ :/")}},
	})
	if err != nil {
		t.Fatal(err)
	}
	id := *key.KeyMetadata.KeyId
	p.press("Keys")
	p.write("Search keys", "onerror")
	p.see("1 of")
	p.press("No alias")
	p.see("<script>document.title='taken'</script><img src=x")
	p.press("Tags")
	p.see("שלום")
	p.press("Activity")
	p.see("CreateKey")
	p.press("Details of CreateKey")
	p.see("onerror")
	p.press("Close")
	if title, extra := eval[string](p, "document.title"), eval[int](p, "document.querySelectorAll('main script, main img, main b, dialog b').length"); title != "Key – Trent" || extra != 0 {
		t.Errorf("title %q, and %d elements from a description", title, extra)
	}
	if wide := eval[bool](p, "document.documentElement.scrollWidth > innerWidth"); wide {
		t.Errorf("key %s makes the page wider than the window", id)
	}
}

// looks: on a phone nothing is cut off, not even in dark mode.
func looks(t *testing.T, s *trenttest.Server, p *tab) {
	p.t = t
	for name, in := range map[string]*kms.CreateKeyInput{
		"invoices":        {Description: aws.String("Seals the PDFs of the billing system")},
		"backup/db":       {MultiRegion: aws.Bool(true)},
		"release-signing": {KeySpec: types.KeySpecEccNistP256, KeyUsage: types.KeyUsageTypeSignVerify, Description: aws.String("Signs what we ship")},
		"tokens":          {KeySpec: types.KeySpecHmac256, KeyUsage: types.KeyUsageTypeGenerateVerifyMac},
	} {
		key, err := s.Client().CreateKey(t.Context(), in)
		if err == nil {
			_, err = s.Client().CreateAlias(t.Context(), &kms.CreateAliasInput{AliasName: aws.String("alias/" + name), TargetKeyId: key.KeyMetadata.KeyId})
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	p.press("Keys")
	p.see("release-signing")
	p.press("Create a key")
	p.see("maria user")
	p.press("Region")
	p.see("Healthy, but not redundant")
	p.see("On-demand rotations per KMS key 1 25")
	p.see("trent operator rotate-domain-key --socket /")
	p.see("start trent dev with --regions")
	if strings.Contains(eval[string](p, "document.body.innerText"), "Federate with") {
		t.Error("a node without a cluster port shows the command to federate")
	}
	p.press("Keys")
	p.press("Columns")
	p.tick("Regions")
	p.press("Save")
	p.see("Multi-Region primary")
	p.do("come again", chromedp.Reload())
	p.see("Multi-Region primary")
	p.press("Columns")
	p.tick("Regions")
	p.press("Save")
	_, err := chromedp.Call(p.ctx, emulation.SetEmulatedMedia, emulation.SetEmulatedMediaParams{Features: []*emulation.MediaFeature{{Name: "prefers-color-scheme", Value: "dark"}}})
	if err != nil {
		t.Fatal(err)
	}
	p.do("take a phone", chromedp.EmulateViewport(390, 780, chromedp.EmulateMobile))
	for _, page := range []string{"Region", "Audit log", "Identities", "Upcoming", "Overview", "Keys"} {
		p.press(page)
		p.do(page, chromedp.WaitNotPresent(`main .skeleton`))
		if over := eval[int](p, "document.documentElement.scrollWidth - innerWidth"); over > 0 {
			t.Errorf("%s is %d pixels wider than a phone", page, over)
		}
	}
	p.do("back to the desk", chromedp.EmulateViewport(1440, 900))
}

// keyboard: all controls can be reached and left without a mouse.
func keyboard(t *testing.T, p *tab) {
	p.t = t
	focused := func() string { return eval[string](p, "document.activeElement.textContent") }
	p.press("Region")
	p.see("Quotas")
	eval[bool](p, "document.activeElement.blur(), scrollTo(0, 0), document.querySelector('.skip').focus(), true")
	p.do("skip", chromedp.KeyEvent(kb.Enter))
	if got := focused(); got != "Region" {
		t.Errorf("after the skip link %q has the focus", got)
	}
	eval[bool](p, "document.querySelector('.menu a').focus(), true")
	p.do("go on", chromedp.KeyEvent(strings.Repeat(kb.Tab, 3)), chromedp.KeyEvent(kb.Enter))
	p.see("Create a user")
	if got := focused(); got != "Identities" {
		t.Errorf("on a new page %q has the focus", got)
	}
	p.do("open a dialog", chromedp.KeyEvent(kb.Tab), chromedp.KeyEvent(kb.Enter), chromedp.WaitVisible("dialog[open]"))
	if !eval[bool](p, "document.querySelector('dialog').contains(document.activeElement)") {
		t.Error("the focus is not in the dialog")
	}
	p.do("close it", chromedp.KeyEvent(kb.Escape), chromedp.WaitNotPresent("dialog"))
	if got := focused(); got != "Create a user" {
		t.Errorf("after the dialog %q has the focus", got)
	}
	p.do("search", chromedp.KeyEvent("/"), chromedp.WaitVisible("dialog[open]"), chromedp.KeyEvent("release-s"+kb.Enter))
	p.see("Signs what we ship")
	p.press("Try it")
	p.write("Message", "v1")
	p.press("Sign")
	p.see("Signed.")
	p.press("Verify")
	p.see("The signature is valid")
	p.write("Message", "v2")
	p.press("Verify")
	p.see("Not valid for this message")
	p.press("Disable")
	p.press("Disable")
	p.see("Disabled")
	if got := focused(); got != "release-signing" {
		t.Errorf("after its button has gone %.40q has the focus, want the title", got)
	}
}

// TestNodeDies: the page says that the node does not answer, and continues when the node is back.
func TestNodeDies(t *testing.T) {
	t.Parallel()
	s := trenttest.Start(t, trenttest.Options{})
	p := newTab(t, browser(t))
	p.open(s.Console())
	p.see("No keys yet")
	p.see("aws kms create-key --endpoint-url " + s.Endpoint)
	if err := s.Kill(); err != nil {
		t.Fatal(err)
	}
	began := time.Now()
	p.press("Upcoming")
	p.see("The node is unreachable")
	if _, err := s.Restart(); err != nil {
		t.Fatal(err)
	}
	p.press("Try again")
	p.see("Nothing is due")
	t.Logf("%v", time.Since(began))
}

// TestAccountTrail: a user who is not an operator sees what happened in the user's own account.
func TestAccountTrail(t *testing.T) {
	s := trenttest.Shared(t)
	b := browser(t)
	p := newTab(t, b)
	p.open(s.Console())
	id, secret := p.user("auditor")
	p.press("Add an inline policy")
	p.write("Name", "look")
	p.write("Document", `{"Version":"2012-10-17","Statement":{"Effect":"Allow","Action":"cloudtrail:LookupEvents","Resource":"*"}}`)
	p.do("leave", chromedp.KeyEvent(kb.Escape))
	p.see("Discard the unsaved changes?")
	p.press("Cancel")
	p.press("Save")
	p.see("The policy is saved")
	q := newTab(t, b)
	q.signIn(s, id, secret)
	q.see("Hidden: you need kms:ListKeys")
	q.press("Audit log")
	q.see("PutUserPolicy")
	q.write("Operation", "CreateAccessKey")
	for searchEvents(t, s) == http.StatusOK { // uses up the account's requests for this second
	}
	q.press("Search")
	q.see("root CreateAccessKey")
}

// TestFewPermissions: a user sees what the policies allow, and is told what is hidden.
func TestFewPermissions(t *testing.T) {
	s, ctx := trenttest.Shared(t), t.Context()
	key := testutil.Must(s.Client().CreateKey(ctx, &kms.CreateKeyInput{Description: aws.String("Payroll")}))(t).KeyMetadata
	testutil.Must(s.Client().CreateAlias(ctx, &kms.CreateAliasInput{AliasName: aws.String("alias/payroll"), TargetKeyId: key.KeyId}))(t)
	root, user := rootOf(t, s), url.Values{"UserName": {"lee"}}
	var made struct {
		ID     string `xml:"AccessKey>AccessKeyId"`
		Secret string `xml:"AccessKey>SecretAccessKey"`
	}
	const few = `{"Version":"2012-10-17","Statement":{"Effect":"Allow","Action":["kms:DescribeKey","iam:GetUser","iam:ListAccessKeys"],"Resource":"*"}}`
	if err := errors.Join(root.IAM(ctx, "CreateUser", user, nil), root.IAM(ctx, "CreateAccessKey", user, &made),
		root.IAM(ctx, "PutUserPolicy", url.Values{"UserName": {"lee"}, "PolicyName": {"few"}, "PolicyDocument": {few}}, nil)); err != nil {
		t.Fatal(err)
	}
	p := newTab(t, browser(t))
	visit := func(page string) { eval[string](p, "location.hash = "+literal(page)) }
	p.signIn(s, made.ID, made.Secret)
	p.see("Hidden by your permissions")
	p.accessible()
	visit("#/key/" + *key.KeyId)
	p.see("Payroll")
	p.see("Its aliases are hidden from you")
	p.see("Hidden: you need kms:ListResourceTags")
	p.see("Hidden: you need cloudtrail:LookupEvents")
	p.accessible()
	visit("#/identities/user/lee")
	p.see("Access key " + made.ID)
	p.see("Some are hidden: you need iam:ListServiceSpecificCredentials, iam:ListSigningCertificates")
	visit("#/overview/%E0") // an address that was cut short
	p.reload()
	p.see("Hidden by your permissions")
	log := testutil.Must(root.JSON(ctx, "cloudtrail", "TrentAudit.SearchEvents", []byte(`{"Principal":"lee","MaxResults":200}`)))(t)
	if n := strings.Count(string(log), "/v1/"); n > 1 {
		t.Errorf("the audit log has %d denied calls of the operator API, want one for the session", n)
	}
}

func searchEvents(t *testing.T, s *trenttest.Server) (status int) {
	t.Helper()
	answer, err := s.Do(t.Context(), trenttest.Request{Body: []byte(`{}`), Service: "cloudtrail", Header: map[string][]string{
		"X-Amz-Target": {"TrentAudit.SearchEvents"},
	}})
	if err != nil {
		t.Fatal(err)
	}
	return answer.Status
}
