package main

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"math"
	mathrand "math/rand/v2"
	"net/url"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/trentkms/trent/api/sigv4"
	"github.com/trentkms/trent/internal/client/awsclient"
)

// fleetSize says how many keys and sessions a fleet's traffic has.
type fleetSize struct {
	keys, sessions int
	// skewed draws a key in inverse proportion to its rank (Zipf's law). Otherwise all are as likely.
	skewed bool
}

func (s fleetSize) String() string {
	switch {
	case s.keys == 1:
		return "one key, one session"
	case s.skewed:
		return fmt.Sprintf("%d keys drawn skewed, %d sessions", s.keys, s.sessions)
	}
	return fmt.Sprintf("%d keys, %d sessions", s.keys, s.sessions)
}

func (s fleetSize) drawKey() int {
	if s.skewed {
		return int(math.Pow(float64(s.keys+1), mathrand.Float64())) - 1
	}
	return drawBelow(s.keys)
}

// accounts is the number of accounts. Keys and sessions belong to them in turn, so the number of
// sessions is a multiple of it.
func (s fleetSize) accounts() int { return min(s.keys, fleetAccounts) }

// drawSession draws a session of the account that has the key.
func (s fleetSize) drawSession(key int) int {
	return drawBelow(s.sessions/s.accounts())*s.accounts() + key%s.accounts()
}

// drawKeyOf draws a key of the account that has the session.
func (s fleetSize) drawKeyOf(session int) int {
	return s.drawKey()/s.accounts()*s.accounts() + session%s.accounts()
}

// fleetAccount is the id of the nth account. The first is the one that the region begins with.
func fleetAccount(n int) string {
	if n == 0 {
		return benchAccount
	}
	return fmt.Sprintf("3%011d", n)
}

func drawBelow(n int) int { return mathrand.IntN(n) }

// drawOperation gives 60 % Decrypt, 30 % GenerateDataKey and 10 % Encrypt.
func drawOperation() string {
	switch n := drawBelow(10); {
	case n < 6:
		return "Decrypt"
	case n < 9:
		return "GenerateDataKey"
	}
	return "Encrypt"
}

// fleet is the traffic of many programs: sessions of roles use keys that each have an alias, a tag
// and a policy of their own.
type fleet struct {
	fleetSize
	key     []fleetKey
	session []*sigv4.Signer
}

// fleetKey is a key with something to decrypt.
type fleetKey struct {
	ARN        string
	Ciphertext string // in Base64
}

const (
	fleetAccounts = 10
	fleetRoles    = 10 // of each account
	// fleetPlaintext is 32 bytes in Base64.
	fleetPlaintext = "AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA="
	fleetRoot      = `{"AWS":"arn:aws:iam::%[1]s:root"}`
	fleetActions   = `["kms:Encrypt","kms:Decrypt","kms:GenerateDataKey"]`
	fleetTrust     = `{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Principal":` + fleetRoot +
		`,"Action":"sts:AssumeRole"}]}`
	// fleetTrust takes an account, fleetRolePolicy the number of a role, and fleetKeyPolicy an
	// account and the number of a key.
	fleetRolePolicy = `{"Version":"2012-10-17","Statement":[{"Sid":"Role%d","Effect":"Allow","Action":` + fleetActions +
		`,"Resource":"*","Condition":{"StringEquals":{"aws:ResourceTag/service":"orders"}}}]}`
	fleetKeyPolicy = `{"Version":"2012-10-17","Statement":[{"Sid":"Manage","Effect":"Allow","Principal":` + fleetRoot +
		`,"Action":["kms:Create*","kms:Describe*","kms:Get*","kms:List*","kms:Put*","kms:Update*","kms:Delete*",` +
		`"kms:TagResource","kms:RotateKeyOnDemand","kms:ScheduleKeyDeletion"],"Resource":"*"},` +
		`{"Sid":"Use","Effect":"Allow","Principal":` + fleetRoot + `,"Action":` + fleetActions +
		`,"Resource":"*","Condition":{"StringEquals":{"kms:EncryptionContext:tenant":"tenant-%[2]d"}}}]}`
)

func fleetAlias(key int) string { return fmt.Sprint("alias/key-", key) }

func fleetContext(key int) map[string]string {
	return map[string]string{"purpose": "orders", "tenant": fmt.Sprint("tenant-", key)}
}

func (f *fleet) next(q *request) *request {
	return f.onKey(q, f.drawKey())
}

// onKey makes q any call on a key, by any session of its account.
func (f *fleet) onKey(q *request, key int) *request {
	return f.request(q, drawOperation(), key, f.drawSession(key))
}

// from returns the traffic of the first n accounts alone.
func (f *fleet) from(n int) traffic {
	return trafficFunc(func(q *request) *request {
		return f.onKey(q, f.drawKeyOf(drawBelow(n)))
	})
}

// request makes q a session's call on a key.
func (f *fleet) request(q *request, operation string, key, session int) *request {
	b := fmt.Appendf(q.body[:0], `{"EncryptionContext":{"purpose":"orders","tenant":"tenant-%d"},`, key)
	switch operation {
	case "Decrypt":
		b = fmt.Appendf(b, `"KeyId":"%s","CiphertextBlob":"%s"}`, f.key[key].ARN, f.key[key].Ciphertext)
	case "GenerateDataKey":
		b = fmt.Appendf(b, `"KeyId":"alias/key-%d","NumberOfBytes":32}`, key)
	default:
		b = fmt.Appendf(b, `"KeyId":"alias/key-%d","Plaintext":"%s"}`, key, fleetPlaintext)
	}
	*q = request{operation: operation, body: b, hash: sha256.Sum256(b), signer: f.session[session]}
	return q
}

// warmKeys is how many keys are used before a measurement, at most. Those that a skewed draw
// prefers come last.
const warmKeys = 20_000

// warm uses the keys and sessions once, as a node has that has been running for a while.
func (f *fleet) warm(ctx context.Context, l *load) error {
	keys := min(f.keys, warmKeys)
	return l.each(ctx, max(keys, f.sessions, 500), func(c *conn, i int) error {
		_, err := c.do(f.request(&c.drawn, "Decrypt", keys-1-i%keys, f.sessions-1-i%f.sessions))
		return err
	})
}

// atCeiling returns the same traffic for the ceiling: the same headers, its secret, its ciphertexts.
func (f *fleet) atCeiling() (*fleet, error) {
	aead, err := ceilingCipher()
	if err != nil {
		return nil, err
	}
	c := &fleet{fleetSize: f.fleetSize, key: slices.Clone(f.key)}
	for i := range c.key {
		sealed := aead.Seal(nil, nil, make([]byte, 32), flatten(fleetContext(i)))
		c.key[i].Ciphertext = base64.StdEncoding.EncodeToString(sealed)
	}
	for _, s := range f.session {
		signer, err := sigv4.NewSigner(sigv4.Credentials{
			AccessKeyID: accessKey, SecretAccessKey: []byte(secretKey), SessionToken: s.Credentials.SessionToken,
		}, regionName, "kms")
		if err != nil {
			return nil, err
		}
		c.session = append(c.session, signer)
	}
	return c, nil
}

// createKey makes a key with its alias.
func (r *fleetRegion) createKey(c *conn, key int) (fleetKey, error) {
	root := r.owner(key)
	var made struct{ KeyMetadata struct{ Arn string } }
	var sealed struct{ CiphertextBlob string }
	err := c.call(root, "CreateKey", fields{
		"Policy": fmt.Sprintf(fleetKeyPolicy, fleetAccount(key%r.accounts()), key), "Tags": []fields{{"TagKey": "service", "TagValue": "orders"}},
	}, &made)
	arn := made.KeyMetadata.Arn
	if err == nil {
		err = c.call(root, "CreateAlias", fields{"AliasName": fleetAlias(key), "TargetKeyId": arn}, nil)
	}
	if err == nil {
		in := fields{"KeyId": arn, "Plaintext": fleetPlaintext, "EncryptionContext": fleetContext(key)}
		err = c.call(root, "Encrypt", in, &sealed)
	}
	return fleetKey{arn, sealed.CiphertextBlob}, err
}

// call sends one request and decodes its answer into out, which may be nil.
func (c *conn) call(signer *sigv4.Signer, operation string, in fields, out any) error {
	q, err := newCall(operation, in)
	if err != nil {
		return err
	}
	q.signer = signer
	return c.decode(q, out)
}

func (c *conn) decode(q *request, out any) error {
	answer, err := c.do(q)
	if err != nil {
		return fmt.Errorf("%s: %w", cmp.Or(q.operation, q.vaultPath), err)
	}
	if out == nil {
		return nil
	}
	return json.Unmarshal(answer, out)
}

// createRoles makes an account's roles, and returns the access key of a user who may assume them.
func createRoles(ctx context.Context, root *awsclient.Client, account string) (sigv4.Credentials, error) {
	var err error
	do := func(operation string, in url.Values, out any) {
		if err == nil {
			err = root.IAM(ctx, operation, in, out)
		}
	}
	trust := fmt.Sprintf(fleetTrust, account)
	for i := range fleetRoles {
		name := []string{fmt.Sprint("role-", i)}
		do("CreateRole", url.Values{"RoleName": name, "AssumeRolePolicyDocument": {trust}, "MaxSessionDuration": {"43200"}}, nil)
		do("AttachRolePolicy", url.Values{"RoleName": name, "PolicyArn": {"arn:aws:iam::aws:policy/ReadOnlyAccess"}}, nil)
		do("PutRolePolicy", url.Values{"RoleName": name, "PolicyName": {"keys"}, "PolicyDocument": {fmt.Sprintf(fleetRolePolicy, i)}}, nil)
	}
	const assume = `{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Action":"sts:AssumeRole","Resource":"*"}]}`
	var made struct{ AccessKey credentialsXML }
	name := []string{"launcher"}
	do("CreateUser", url.Values{"UserName": name}, nil)
	do("PutUserPolicy", url.Values{"UserName": name, "PolicyName": {"assume"}, "PolicyDocument": {assume}}, nil)
	do("CreateAccessKey", url.Values{"UserName": name}, &made)
	return made.AccessKey.credentials(), err
}

// credentialsXML is how IAM and STS answer with credentials.
type credentialsXML struct {
	AccessKeyID                   string `xml:"AccessKeyId"`
	SecretAccessKey, SessionToken string
}

func (c credentialsXML) credentials() sigv4.Credentials {
	return sigv4.Credentials{AccessKeyID: c.AccessKeyID, SecretAccessKey: []byte(c.SecretAccessKey), SessionToken: c.SessionToken}
}

// assumeRole begins the nth session. SDKs ask for an hour by default.
func (r *fleetRegion) assumeRole(ctx context.Context, n int, lasts time.Duration) (*sigv4.Signer, error) {
	account, role := n%r.accounts(), n/r.accounts()%fleetRoles
	var made struct{ Credentials credentialsXML }
	err := r.launchers[account].STS(ctx, "AssumeRole", url.Values{
		"RoleArn":         {fmt.Sprintf("arn:aws:iam::%s:role/role-%d", fleetAccount(account), role)},
		"RoleSessionName": {fmt.Sprint("session-", n)}, "DurationSeconds": {fmt.Sprint(lasts.Seconds())},
	}, &made)
	if err != nil {
		return nil, fmt.Errorf("AssumeRole: %w", err)
	}
	return sigv4.NewSigner(made.Credentials.credentials(), regionName, "kms")
}

// each runs f for the numbers from 0 to n-1, on whichever connection is free. The first failure ends it.
func (l *load) each(ctx context.Context, n int, f func(c *conn, i int) error) error {
	ctx, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	var wg sync.WaitGroup
	var next atomic.Int64
	for _, c := range l.conns {
		wg.Go(func() {
			for i := int(next.Add(1)); i <= n && ctx.Err() == nil; i = int(next.Add(1)) {
				if err := f(c, i-1); err != nil {
					stop(err)
				}
			}
		})
	}
	wg.Wait()
	return context.Cause(ctx)
}
