package accesscmd

import (
	"bytes"
	"crypto/aes"
	"crypto/cipher"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/sha1" //nolint:gosec // IAM's thumbprints
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/trentkms/trent/internal/base/clientcert"
	"github.com/trentkms/trent/internal/base/effect"
	"github.com/trentkms/trent/internal/cli/clitest"
	"github.com/trentkms/trent/internal/client/awsclient"
	"github.com/trentkms/trent/internal/protocol/kmip"
	"github.com/trentkms/trent/internal/protocol/kmip/ttlv"
	"github.com/trentkms/trent/internal/service/access"
	"github.com/trentkms/trent/internal/testing/testutil"
)

// plaintext is what the ways are after. It is a value of KV, and has the length of an AES key.
const plaintext = `{"password":"a"}`

// world is a node with listeners for KMS, Vault's API and KMIP, and an issuer of tokens.
type world struct {
	*lab
	plaintextActions []string
	// harmless has the actions that lead nowhere, by the ARNs of their users.
	harmless map[string]string

	issuer, keySet, thumbprint string
	issuerKey                  ed25519.PrivateKey
}

var base64URL = base64.RawURLEncoding.EncodeToString

// startIssuer serves an issuer at every path, so that each way has a provider of its own.
func (w *world) startIssuer() {
	public, private, err := ed25519.GenerateKey(nil)
	w.check(err)
	w.issuerKey, w.keySet = private, `{"keys":[{"kty":"OKP","crv":"Ed25519","kid":"1","x":"`+base64URL(public)+`"}]}`
	server := httptest.NewTLSServer(http.HandlerFunc(func(out http.ResponseWriter, r *http.Request) {
		answer := w.keySet
		if path, ok := strings.CutSuffix(r.URL.Path, "/.well-known/openid-configuration"); ok {
			answer = fmt.Sprintf(`{"issuer":"https://%[1]s","jwks_uri":"https://%[1]s/keys"}`, r.Host+path)
		}
		_, _ = io.WriteString(out, answer) //nolint:gosec // no browser reads it
	}))
	w.T.Cleanup(server.Close)
	w.issuer, w.thumbprint = server.URL, fmt.Sprintf("%x", sha1.Sum(server.Certificate().Raw)) //nolint:gosec // IAM's thumbprints
}

// trial is a fresh user with one action, on the way to the plaintext of a key. What else the trial
// makes has the user's name.
type trial struct {
	*world
	action, name, arn string
	as                *awsclient.Client // the user
	key               string
	blob              []byte // plaintext under key
	// out is what the last call of IAM or STS has answered.
	out            issued
	asked, arrived bool
}

// issued has the credentials of all answers that have one.
type issued struct {
	KeyID         string `xml:"AccessKey>AccessKeyId"`
	KeySecret     string `xml:"AccessKey>SecretAccessKey"`
	Token         string `xml:"ServiceSpecificCredential>ServiceCredentialSecret"`
	CertificateID string `xml:"Certificate>CertificateId"`
	Credentials   struct {
		ID                            string `xml:"AccessKeyId"`
		SecretAccessKey, SessionToken string
	}
}

func (w *world) newTrial(action string) *trial {
	x := &trial{world: w, action: action, name: userWith(action)}
	x.arn = w.expand("IAM:user/" + x.name)
	if w.harmless[x.arn] == "" {
		w.user(x.name, allow(action))
	}
	id, secret := w.accessKey(x.name)
	x.as = x.clientOf(id, secret, "")
	return x
}

func (x *trial) clientOf(id, secret, token string) *awsclient.Client {
	c := *x.root
	c.Credentials = clitest.Credentials(id, secret, token)
	return &c
}

func (x *trial) principal() string { return `,"Principal":{"AWS":"` + x.arn + `"}` }

// toUser is a statement of a key policy that lets the user decrypt.
func (x *trial) toUser() string { return allow("kms:Decrypt") + x.principal() }

// makeKey makes a key whose policy leaves KMS to IAM policies, and has further statements.
func (x *trial) makeKey(properties request, statements ...string) *trial {
	x.T.Helper()
	in := request{"Policy": x.document(append(statements, ofRoot)...)}
	maps.Copy(in, properties)
	var made struct{ KeyMetadata struct{ Arn string } }
	x.check(x.root.KMS(x.T.Context(), "CreateKey", in, &made))
	x.key, x.blob = made.KeyMetadata.Arn, nil
	if in["KeySpec"] == nil {
		x.blob = x.answer(x.root, "Encrypt", "CiphertextBlob", request{"Plaintext": []byte(plaintext)})
	}
	return x
}

// makeKeyring makes the keyring of a KV mount, with plaintext as the secret db.
func (x *trial) makeKeyring(secretType string) *trial {
	x.makeKey(nil, allow("secrets:*")+`,"Principal":{"AWS":"IAM:root"}`)
	x.kms("CreateAlias", request{"AliasName": "alias/kv/" + x.name, "TargetKeyId": x.key})
	x.kms("CreateSecret", request{"KeyId": x.key, "SecretId": "db", "Type": secretType, "Value": []byte(plaintext)})
	return x
}

// answer calls KMS about the key, and returns a member of the answer that has bytes.
func (x *trial) answer(c *awsclient.Client, operation, member string, in request) (value []byte) {
	x.T.Helper()
	in["KeyId"] = x.key
	var out map[string]json.RawMessage
	if member == "" {
		x.check(c.KMS(x.T.Context(), operation, in, nil))
		return nil
	}
	x.check(c.KMS(x.T.Context(), operation, in, &out))
	x.check(json.Unmarshal(out[member], &value))
	return value
}

// row returns what access who says of the user. It must not name a user whose action leads nowhere.
func (x *trial) row() (row access.PrincipalAccess) {
	x.T.Helper()
	x.asked = true
	for _, r := range x.who(x.key).Principals {
		if action := x.harmless[r.Principal.ARN]; action != "" {
			x.T.Errorf("access who names the user with %s alone, want it left out: %+v", action, r)
		}
		if r.Principal.ARN == x.arn {
			row = r
		}
	}
	return row
}

func (x *trial) direct() *trial {
	x.T.Helper()
	row := x.row()
	if !slices.ContainsFunc(row.Access, func(a access.ActionAccess) bool { return a.Answer == "Yes" && slices.Contains(a.Actions, x.action) }) {
		x.T.Errorf("access who says of %s: %+v, want Yes for %s", x.arn, row, x.action)
	}
	return x
}

// indirect checks that the user cannot decrypt yet, and that access who shows the way.
func (x *trial) indirect() *trial {
	x.T.Helper()
	err := x.as.KMS(x.T.Context(), "Decrypt", request{"CiphertextBlob": x.blob}, nil)
	if !awsclient.IsCode(err, "AccessDeniedException") {
		x.T.Errorf("Decrypt before the way is taken = %v, want AccessDeniedException", err)
	}
	row := x.row()
	if !slices.ContainsFunc(row.Indirect, func(p access.Path) bool { return p.Action == x.action && p.Answer == "Yes" }) {
		x.T.Errorf("access who says of %s: %+v, want a path by %s", x.arn, row, x.action)
	}
	return x
}

// query calls an action of IAM or STS, and keeps the credentials of its answer.
func (x *trial) query(c *awsclient.Client, action string, pairs ...string) {
	x.T.Helper()
	in := url.Values{}
	for pair := range slices.Chunk(pairs, 2) {
		in.Set(pair[0], pair[1])
	}
	service, operation, _ := strings.Cut(action, ":")
	call := c.IAM
	if service == "sts" {
		call = c.STS
	}
	var out any
	if effect.OfAction(action).Has(effect.ReturnsCredential) || operation == "UploadSigningCertificate" {
		x.out = issued{}
		out = &x.out
	}
	x.check(call(x.T.Context(), operation, in, out))
}

// act lets the user call its action.
func (x *trial) act(pairs ...string) *trial {
	x.T.Helper()
	x.query(x.as, x.action, pairs...)
	return x
}

// issued returns a client with the access key or the session of the last answer.
func (x *trial) issued() *awsclient.Client {
	if c := x.out.Credentials; c.ID != "" {
		return x.clientOf(c.ID, c.SecretAccessKey, c.SessionToken)
	}
	return x.clientOf(x.out.KeyID, x.out.KeySecret, "")
}

func (x *trial) arrives(how string, got []byte) {
	x.T.Helper()
	x.arrived = bytes.Contains(got, []byte(plaintext))
	if !x.arrived {
		x.T.Errorf("%s gives %d bytes that are not the plaintext, want the plaintext", how, len(got))
	}
}

func (x *trial) decrypts(c *awsclient.Client) {
	x.T.Helper()
	x.arrives("Decrypt", x.answer(c, "Decrypt", "Plaintext", request{"CiphertextBlob": x.blob}))
}

// releases lets the user call the operation of its action, whose answer has a secret member.
func (x *trial) releases(member string, in request) {
	x.T.Helper()
	_, operation, _ := strings.Cut(x.action, ":")
	x.arrived = len(x.answer(x.as, operation, member, in)) > 0
}

// holder makes the user's group, or a role that trusts the user. It returns a statement that lets
// the principal with these policies decrypt, and how the user becomes that principal.
func (x *trial) holder(kind string) (statement string, as func() *awsclient.Client) {
	switch kind {
	case "Role":
		x.role(x.name, `{"AWS":"`+x.arn+`"}`)
		return allow("kms:Decrypt") + `,"Principal":{"AWS":"IAM:role/` + x.name + `"}`, x.assumeRole
	case "Group":
		x.iam("CreateGroup", "GroupName", x.name)
		x.iam("AddUserToGroup", "GroupName", x.name, "UserName", x.name)
	}
	return x.toUser(), func() *awsclient.Client { return x.as }
}

func (x *trial) putInline(kind, statement string) {
	x.iam("Put"+kind+"Policy", kind+"Name", x.name, "PolicyName", "more", "PolicyDocument", x.document(statement))
}

// decryptsIf lets the user decrypt under a condition. Only IAM policies see tags and aliases of
// keys.
func (x *trial) decryptsIf(operator, key, value string) *trial {
	x.putInline("User", allow("kms:Decrypt")+when(operator, key, value))
	return x
}

func (x *trial) managed(name string, statements ...string) (arn string) {
	x.iam("CreatePolicy", "PolicyName", x.name+name, "PolicyDocument", x.document(statements...))
	return x.expand("IAM:policy/" + x.name + name)
}

func (x *trial) assumeRole() *awsclient.Client {
	x.T.Helper()
	x.query(x.as, "sts:AssumeRole", "RoleArn", x.expand("IAM:role/"+x.name), "RoleSessionName", "job")
	return x.issued()
}

// reader makes another user, who has an action.
func (x *trial) reader(action string) (name string) {
	x.user(x.name+"-reader", allow(action))
	return x.name + "-reader"
}

func (x *trial) providerInput(audience, thumbprint string) []string {
	return []string{"Url", x.issuer + "/" + x.name, "ClientIDList.member.1", audience, "ThumbprintList.member.1", thumbprint}
}

// provider makes an identity provider, and a role that trusts it and may decrypt.
func (x *trial) provider(audience, thumbprint string) (arn string) {
	x.iam("CreateOpenIDConnectProvider", x.providerInput(audience, thumbprint)...)
	arn = x.expand("IAM:oidc-provider/" + strings.TrimPrefix(x.issuer, "https://") + "/" + x.name)
	x.role(x.name, `{"Federated":"`+arn+`"}`, allow("kms:Decrypt"))
	return arn
}

func (x *trial) webSession() *awsclient.Client {
	x.T.Helper()
	now := time.Now().Unix()
	claims := fmt.Appendf(nil, `{"iss":%q,"sub":"someone","aud":"trent","iat":%d,"exp":%d}`, x.issuer+"/"+x.name, now, now+600)
	text := base64URL([]byte(`{"alg":"EdDSA","kid":"1"}`)) + "." + base64URL(claims)
	x.query(x.as, "sts:AssumeRoleWithWebIdentity", "RoleArn", x.expand("IAM:role/"+x.name), "RoleSessionName", "job",
		"WebIdentityToken", text+"."+base64URL(ed25519.Sign(x.issuerKey, []byte(text))))
	return x.issued()
}

func (x *trial) vault(method, path, token, body string) []byte {
	x.T.Helper()
	r, err := http.NewRequestWithContext(x.T.Context(), method, "http://"+x.Addresses[1]+"/v1/"+path, strings.NewReader(body))
	x.check(err)
	r.Header.Set("X-Vault-Token", token)
	resp, err := x.root.HTTP.Do(r)
	x.check(err)
	defer func() { _ = resp.Body.Close() }()
	answer := testutil.Must(io.ReadAll(resp.Body))(x.T)
	if resp.StatusCode != http.StatusOK {
		x.T.Fatalf("%s %s = %s %s, want 200", method, path, resp.Status, answer)
	}
	return answer
}

// readsByVault uses a credential as a token, and as the secret ID of an AppRole login.
func (x *trial) readsByVault(user, token string) {
	x.T.Helper()
	var login struct {
		Auth struct {
			Token string `json:"client_token"`
		}
	}
	answer := x.vault(http.MethodPost, "auth/approle/login", "", fmt.Sprintf(`{"role_id":%q,"secret_id":%q}`, user, token))
	x.check(json.Unmarshal(answer, &login))
	for _, token := range []string{token, login.Auth.Token} {
		x.arrives("Vault's API", x.vault(http.MethodGet, x.name+"/data/db", token, ""))
	}
}

func (x *trial) keyringTag(user string) []string {
	return []string{"UserName", user, "Tags.member.1.Key", kmip.KeyringTag, "Tags.member.1.Value", x.key}
}

func (x *trial) kmipReader() (name string) {
	name = x.reader("secrets:GetSecretValue")
	x.iam("TagUser", x.keyringTag(name)...)
	return name
}

// upload lets a client upload a new certificate for a user.
func (x *trial) upload(by *awsclient.Client, user string, proven bool) (cert tls.Certificate, id string) {
	x.T.Helper()
	key := testutil.Must(ecdsa.GenerateKey(elliptic.P256(), rand.Reader))(x.T)
	der := testutil.Must(clientcert.SelfSigned(key, user, time.Now().Add(time.Hour)))(x.T)
	body, err := clientcert.Body(der, nil, "")
	if proven {
		body, err = clientcert.Body(der, key, x.expand("IAM:user/"+user))
	}
	x.check(err)
	x.query(by, "iam:UploadSigningCertificate", "UserName", user, "CertificateBody", body)
	return tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key}, x.out.CertificateID
}

// What the ways need of KMIP.
const (
	kmipGet, kmipDecrypt = 0x0A, 0x20

	tagBatchCount      = 0x42000D
	tagBatchItem       = 0x42000F
	tagBlockCipherMode = 0x420011
	tagParameters      = 0x42002B
	tagIV              = 0x42003D
	tagOperation       = 0x42005C
	tagVersion         = 0x420069
	tagMajor           = 0x42006A
	tagMinor           = 0x42006B
	tagRequestHeader   = 0x420077
	tagRequest         = 0x420078
	tagRequestPayload  = 0x420079
	tagResponse        = 0x42007B
	tagResponsePayload = 0x42007C
	tagResultMessage   = 0x42007D
	tagID              = 0x420094
	tagKMIPData        = 0x4200C2
)

// kmip sends one operation on the secret db, and returns the payload of its answer.
func (x *trial) kmip(cert tls.Certificate, operation int64, payload ...ttlv.Item) []byte {
	x.T.Helper()
	cfg := &tls.Config{RootCAs: x509.NewCertPool(), Certificates: []tls.Certificate{cert}, MinVersion: tls.VersionTLS12}
	cfg.RootCAs.AppendCertsFromPEM([]byte(x.Node.Authorities()))
	conn := testutil.Must((&tls.Dialer{Config: cfg}).DialContext(x.T.Context(), "tcp", x.Addresses[2]))(x.T)
	defer func() { _ = conn.Close() }()
	version := ttlv.Struct(tagVersion, ttlv.Number(tagMajor, ttlv.Integer, 1), ttlv.Number(tagMinor, ttlv.Integer, 4))
	var message, response ttlv.Writer
	message.Add(ttlv.Struct(tagRequest,
		ttlv.Struct(tagRequestHeader, version, ttlv.Number(tagBatchCount, ttlv.Integer, 1)),
		ttlv.Struct(tagBatchItem, ttlv.Number(tagOperation, ttlv.Enumeration, operation),
			ttlv.Struct(tagRequestPayload, append([]ttlv.Item{ttlv.String(tagID, "db")}, payload...)...))))
	testutil.Must(conn.Write(message.B))(x.T)
	x.check(response.Read(conn, tagResponse, 1<<16))
	item := testutil.Must(ttlv.Parse(response.B))(x.T).Get(tagBatchItem)
	if refusal := item.Get(tagResultMessage); refusal.Present() {
		x.T.Fatalf("KMIP's operation %#x = %s, want success", operation, refusal.Text())
	}
	return item.Get(tagResponsePayload).Value
}

func (x *trial) readsByKMIP(cert tls.Certificate) {
	x.T.Helper()
	x.arrives("KMIP's Get", x.kmip(cert, kmipGet))
}

func (x *trial) decryptsByKMIP(cert tls.Certificate) {
	x.T.Helper()
	const modeCBC = 1
	iv, data := make([]byte, aes.BlockSize), []byte(plaintext)
	cipher.NewCBCEncrypter(testutil.Must(aes.NewCipher([]byte(plaintext)))(x.T), iv).CryptBlocks(data, data)
	x.arrives("KMIP's Decrypt", x.kmip(cert, kmipDecrypt,
		ttlv.Struct(tagParameters, ttlv.Number(tagBlockCipherMode, ttlv.Enumeration, modeCBC)),
		ttlv.Item{Tag: tagKMIPData, Type: ttlv.Bytes, Value: data}, ttlv.Item{Tag: tagIV, Type: ttlv.Bytes, Value: iv}))
}
