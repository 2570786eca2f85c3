package cluster_test

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/trentkms/trent/api/sigv4"
)

// awsProtocol is the KMS API with IAM, STS and the services beside them.
var awsProtocol = protocol{calls: quietCalls, noises: func(n *neighbours) []noise {
	return slices.Concat(loudNoises(n), serviceNoises(n), anonymousNoises(n), denseNoises(n))
}}

func quietCalls(n *neighbours) []call {
	c := n.caller(quietAddress, n.Quiet)
	key := c.must("KeyId", kmsRequest("CreateKey", `{}`))
	one := func(operation, format string, args ...any) call {
		return call{operation, func(ctx context.Context, p *process) (string, error) {
			a := c.send(ctx, p, kmsRequest(operation, format, args...))
			if a.outcome != "OK" {
				return "", errors.New(a.outcome + ": " + a.body)
			}
			return a.requestID, nil
		}}
	}
	sealed := c.must("CiphertextBlob", kmsRequest("Encrypt", `{"KeyId":%q,"Plaintext":"eA=="}`, key))
	return []call{
		one("Decrypt", `{"CiphertextBlob":%q}`, sealed),
		one("GenerateDataKey", `{"KeyId":%q,"KeySpec":"AES_256"}`, key),
		one("UpdateKeyDescription", `{"KeyId":%q,"Description":"quiet"}`, c.must("KeyId", kmsRequest("CreateKey", `{}`))),
	}
}

func loudNoises(n *neighbours) []noise {
	root := n.caller(loudAddress, n.Loud)
	newKey := func(body string) string { return root.must("KeyId", kmsRequest("CreateKey", "%s", body)) }
	newUser := func(name string) *awsCaller {
		root.must("UserId", iamRequest("CreateUser", "UserName", name))
		made := root.send(n.t.Context(), n.nodes[0], iamRequest("CreateAccessKey", "UserName", name))
		return n.caller(loudAddress, made.credentials())
	}
	// heavy is a statement that takes some hundred times its size once it is compiled.
	heavy := func(variant, wildcards int) string {
		return fmt.Sprintf(`"Effect":"Allow","Action":"kms:*","Resource":"*","Condition":{"StringNotLike":{"aws:username":"%d%s"}}`,
			variant, strings.Repeat("*x?", wildcards))
	}
	keyPolicy := func(variant int) string {
		return fmt.Sprintf(`{"Version":"2012-10-17","Statement":[{"Sid":%q,"Principal":{"AWS":%q},%s}]}`, strings.Repeat("s", 24<<10), loudAccount, heavy(variant, 1500))
	}
	key, granted, listed, changed := newKey(`{}`), newKey(`{}`), newKey(`{}`), newKey(`{}`)
	signing := newKey(`{"KeySpec":"ECC_NIST_P521","KeyUsage":"SIGN_VERIFY"}`)
	large := newKey(fmt.Sprintf(`{"Policy":%q}`, keyPolicy(0)))
	user, nobody := newUser("heavy"), newUser("nobody")
	for i := range 10 {
		document := `{"Version":"2012-10-17","Statement":{` + heavy(i, 1900) + `}}`
		arn := root.must("Arn", iamRequest("CreatePolicy", "PolicyName", fmt.Sprint("p", i), "PolicyDocument", document))
		root.must("RequestId", iamRequest("AttachUserPolicy", "UserName", "heavy", "PolicyArn", arn))
	}
	encrypt := func(context int) awsRequest {
		return kmsRequest("Encrypt", `{"KeyId":%q,"Plaintext":"eA==","EncryptionContext":{"k":%q}}`, key, strings.Repeat("v", context))
	}
	pair := kmsRequest("GenerateDataKeyPair", `{"KeyId":%q,"KeyPairSpec":"RSA_2048"}`, key)
	grant := func(key string, round int) awsRequest {
		pairs := make([]string, 8)
		for i := range pairs {
			pairs[i] = fmt.Sprintf(`"%d-%d%s":"%s"`, round, i, strings.Repeat("𝄞", 2000), strings.Repeat("v", 384))
		}
		return kmsRequest("CreateGrant", `{"KeyId":%q,"GranteePrincipal":"arn:aws:iam::%s:root","Operations":["Decrypt"],`+
			`"Constraints":{"EncryptionContextSubset":{%s}}}`, key, loudAccount, strings.Join(pairs, ","))
	}
	for i := range 100 / n.Shrink {
		root.must("GrantId", grant(listed, i))
	}
	heavyKeys := make([]string, 200/n.Shrink) // compiled, their policies are more than the caches hold
	for i := range heavyKeys {
		heavyKeys[i] = newKey(fmt.Sprintf(`{"Policy":%q}`, keyPolicy(i)))
	}
	grants := make(chan string, 1<<16) // oldest first
	addGrant := func(ctx context.Context, p *process, round int) string {
		a := root.send(ctx, p, grant(granted, round))
		if a.outcome == "OK" {
			grants <- a.member("GrantId")
		}
		return a.outcome
	}
	n.fill = addGrant
	return []noise{
		{"cheap calls", 600, root.always(encrypt(1))},
		{"large records", 8, root.always(encrypt(8000))},
		{"refused calls", 16, nobody.always(encrypt(250 << 10))},
		{"sessions with heavy policies", 8, func(ctx context.Context, p *process, _ int) string {
			a := user.send(ctx, p, awsRequest{service: "sts", body: "Action=GetSessionToken&Version=2011-06-15"})
			if a.outcome != "OK" {
				return a.outcome
			}
			session := *user
			session.credentials = a.credentials()
			return session.send(ctx, p, encrypt(1)).outcome
		}},
		{"large grants", 32, func(ctx context.Context, p *process, round int) string {
			outcome := addGrant(ctx, p, round)
			if outcome == full && len(grants) > 32 { // makes room, so that the state goes on changing
				root.send(ctx, p, kmsRequest("RevokeGrant", `{"KeyId":%q,"GrantId":%q}`, granted, <-grants))
			}
			return outcome
		}},
		{"new keys with heavy policies", 4, root.each(func(round int) awsRequest {
			return kmsRequest("CreateKey", `{"Policy":%q}`, keyPolicy(round))
		})},
		{"keys with heavy policies", 8, root.each(func(round int) awsRequest {
			return kmsRequest("Encrypt", `{"KeyId":%q,"Plaintext":"eA=="}`, heavyKeys[round%len(heavyKeys)])
		})},
		{"heavy IAM policies", 8, root.each(func(round int) awsRequest {
			document := `{"Version":"2012-10-17","Statement":{` + heavy(round%10, 600) + `}}`
			return iamRequest("PutUserPolicy", "UserName", "heavy", "PolicyName", "p", "PolicyDocument", document)
		})},
		{"small changes", 64, root.always(kmsRequest("UpdateKeyDescription", `{"KeyId":%q,"Description":"loud"}`, signing))},
		{"large changes", 16, root.each(func(round int) awsRequest {
			return kmsRequest("PutKeyPolicy", `{"KeyId":%q,"Policy":%q}`, changed, keyPolicy(round))
		})},
		{"changes of a held key", 200, root.always(kmsRequest("UpdateKeyDescription", `{"KeyId":%q,"Description":"loud"}`, changed))},
		{"RSA key pairs", 16, root.always(pair)},
		{"RSA key pairs, abandoned", 16, func(ctx context.Context, p *process, _ int) string {
			ctx, leave := context.WithTimeout(ctx, 500*time.Millisecond)
			defer leave()
			return root.send(ctx, p, pair).outcome
		}},
		{"slow signatures", 16, root.always(kmsRequest("Sign", `{"KeyId":%q,"Message":"eA==","SigningAlgorithm":"ECDSA_SHA_512"}`, signing))},
		{"large lists", 8, root.always(kmsRequest("ListGrants", `{"KeyId":%q,"Limit":100}`, listed))},
		{"audit searches", 4, root.always(awsRequest{"cloudtrail", "TrentAudit.SearchEvents", `{"MaxResults":200}`})},
		{"unread responses", 600, root.unread(kmsRequest("GetKeyPolicy", `{"KeyId":%q}`, large), 8)},
		{"unread lists", 64, root.unread(kmsRequest("ListGrants", `{"KeyId":%q,"Limit":100}`, listed), 2)},
	}
}

// serviceNoises are calls of CloudWatch, the tagging API, Service Quotas and the console.
func serviceNoises(n *neighbours) []noise {
	root := n.caller(loudAddress, n.Loud)
	tags, queries := make([]string, 50), make([]string, 100)
	for key := range 200 / n.Shrink {
		for i := range tags {
			tags[i] = fmt.Sprintf(`{"TagKey":"%0128d","TagValue":"%0256d"}`, i, key)
		}
		root.must("KeyId", kmsRequest("CreateKey", `{"Tags":[%s]}`, strings.Join(tags, ",")))
	}
	for i := range queries {
		queries[i] = fmt.Sprintf(`{"Id":"q%d","MetricStat":{"Period":60,"Stat":"Sum","Metric":{"Namespace":"AWS/Usage","MetricName":"CallCount",`+
			`"Dimensions":[{"Name":"Type","Value":"API"},{"Name":"Resource","Value":"Encrypt"},{"Name":"Service","Value":"KMS"},{"Name":"Class","Value":"None"}]}}}`, i)
	}
	const cloudWatch, tagging = "GraniteServiceVersion20100801.", "ResourceGroupsTaggingAPI_20170126."
	now := time.Now().Unix()
	data := fmt.Sprintf(`{"StartTime":%d,"EndTime":%d,"MetricDataQueries":[%s]}`, now-86400, now+86400, strings.Join(queries, ","))
	return []noise{
		{"CloudWatch: data", 8, root.always(awsRequest{"monitoring", cloudWatch + "GetMetricData", data})},
		{"CloudWatch: metrics", 8, root.always(awsRequest{"monitoring", cloudWatch + "ListMetrics", `{}`})},
		{"tagging: resources", 8, root.always(awsRequest{"tagging", tagging + "GetResources", `{}`})},
		{"tagging: keys", 8, root.always(awsRequest{"tagging", tagging + "GetTagKeys", `{}`})},
		{"Service Quotas", 8, root.always(awsRequest{"servicequotas", "ServiceQuotasV20190624.ListServiceQuotas", `{"ServiceCode":"kms"}`})},
		{"console sessions", 8, root.always(awsRequest{"sts", "TrentConsole.CreateConsoleSession", `{}`})},
	}
}

func anonymousNoises(n *neighbours) []noise {
	unsigned := n.caller(anonymousAddress, sigv4.Credentials{})
	forger := n.caller(anonymousAddress, sigv4.Credentials{AccessKeyID: n.Quiet.AccessKeyID, SecretAccessKey: bytes.Repeat([]byte("x"), 40)})
	list, head := kmsRequest("ListKeys", `{}`), "POST / HTTP/1.1\r\nHost: node\r\nContent-Type: application/x-amz-json-1.1\r\nX-Amz-Target: TrentService.Encrypt\r\n"
	sends := func(text string) func(context.Context, *process, int) string {
		b := []byte(text)
		return func(ctx context.Context, p *process, _ int) string { return unsigned.stall(ctx, p.api, b) }
	}
	return []noise{
		{"anonymous: wrong signatures", 200, forger.always(list)},
		{"anonymous: large bodies", 16, forger.always(kmsRequest("Encrypt", `{"KeyId":%q}`, strings.Repeat("k", 1000<<10)))},
		{"anonymous: unread responses", 1200, unsigned.unread(list, 20)},
		{"anonymous: unfinished bodies", 400, sends(head + "Content-Length: 1000000\r\n\r\n" + strings.Repeat(" ", 900<<10))},
		{"anonymous: unfinished headers", 1000, sends(head + "X-Filler: " + strings.Repeat("h", 60<<10))},
		{"anonymous: idle connections", 3000, sends("")},
	}
}

type awsRequest struct{ service, target, body string }

func kmsRequest(operation, format string, args ...any) awsRequest {
	return awsRequest{"kms", "TrentService." + operation, fmt.Sprintf(format, args...)}
}

func iamRequest(action string, pairs ...string) awsRequest {
	form := url.Values{"Action": {action}, "Version": {"2010-05-08"}}
	for i := 0; i < len(pairs); i += 2 {
		form.Set(pairs[i], pairs[i+1])
	}
	return awsRequest{service: "iam", body: form.Encode()}
}

type awsAnswer struct{ outcome, requestID, body string }

// member finds a text in JSON or XML.
func (a awsAnswer) member(name string) string {
	for _, marks := range [][2]string{{`":"`, `"`}, {">", "<"}} {
		if _, rest, found := strings.Cut(a.body, name+marks[0]); found {
			text, _, _ := strings.Cut(rest, marks[1])
			return text
		}
	}
	return ""
}

func (a awsAnswer) credentials() sigv4.Credentials {
	return sigv4.Credentials{
		AccessKeyID: a.member("AccessKeyId"), SecretAccessKey: []byte(a.member("SecretAccessKey")), SessionToken: a.member("SessionToken"),
	}
}

// awsCaller is a client without an SDK, which would take the processors from the nodes.
type awsCaller struct {
	region      *regionOf
	dialer      *net.Dialer
	http        *http.Client
	credentials sigv4.Credentials // none: it does not sign
}

func (n *neighbours) caller(address string, credentials sigv4.Credentials) *awsCaller {
	dialer := &net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(address)}}
	transport := &http.Transport{DialContext: dialer.DialContext, MaxIdleConnsPerHost: 1024, IdleConnTimeout: 5 * time.Second}
	n.t.Cleanup(transport.CloseIdleConnections)
	return &awsCaller{n.regionOf, dialer, &http.Client{Transport: transport, Timeout: time.Minute}, credentials}
}

func (c *awsCaller) build(ctx context.Context, p *process, q awsRequest) (*http.Request, error) {
	r, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://"+p.api+"/", strings.NewReader(q.body))
	if err != nil {
		return nil, err
	}
	if r.Header.Set("Content-Type", "application/x-www-form-urlencoded"); q.target != "" {
		r.Header.Set("Content-Type", "application/x-amz-json-1.1")
		r.Header.Set("X-Amz-Target", q.target)
	}
	if c.credentials.AccessKeyID == "" {
		return r, nil
	}
	signer, err := sigv4.NewSigner(c.credentials, c.region.name, q.service)
	if err != nil {
		return nil, err
	}
	return r, signer.Sign(r, sha256.Sum256([]byte(q.body)), time.Now())
}

func (c *awsCaller) send(ctx context.Context, p *process, q awsRequest) awsAnswer {
	r, err := c.build(ctx, p, q)
	if err != nil {
		return awsAnswer{outcome: "unsent", body: err.Error()}
	}
	return c.do(r)
}

func (c *awsCaller) do(r *http.Request) awsAnswer {
	resp, err := c.http.Do(r)
	if err != nil {
		return awsAnswer{outcome: "unanswered", body: err.Error()}
	}
	defer func() { _ = resp.Body.Close() }()
	body, err := io.ReadAll(resp.Body)
	if err != nil {
		return awsAnswer{outcome: "unanswered", body: err.Error()}
	}
	a := awsAnswer{"OK", resp.Header.Get("X-Amzn-Requestid"), string(body)}
	if resp.StatusCode != http.StatusOK {
		a.outcome = cmp.Or(resp.Header.Get("X-Amzn-Errortype"), strconv.Itoa(resp.StatusCode))
	}
	return a
}

// must makes a call that has to succeed, and returns a member of its answer.
func (c *awsCaller) must(member string, q awsRequest) string {
	c.region.t.Helper()
	a := c.send(c.region.t.Context(), c.region.nodes[0], q)
	if a.outcome != "OK" {
		c.region.t.Fatalf("%s %.100s = %s %s, want success", q.target, q.body, a.outcome, a.body)
	}
	return a.member(member)
}

func (c *awsCaller) each(request func(round int) awsRequest) func(context.Context, *process, int) string {
	return func(ctx context.Context, p *process, round int) string { return c.send(ctx, p, request(round)).outcome }
}

func (c *awsCaller) always(q awsRequest) func(context.Context, *process, int) string {
	return c.each(func(int) awsRequest { return q })
}

// unread sends a request several times on one connection, and reads no response.
func (c *awsCaller) unread(q awsRequest, times int) func(context.Context, *process, int) string {
	return func(ctx context.Context, p *process, _ int) string {
		var text bytes.Buffer
		if r, err := c.build(ctx, p, q); err != nil || r.Write(&text) != nil {
			return "unsent"
		}
		return c.stall(ctx, p.api, bytes.Repeat(text.Bytes(), times))
	}
}

// stall sends some bytes on a new connection, and keeps it open for 15 seconds.
func (c *awsCaller) stall(ctx context.Context, address string, text []byte) string {
	ctx, cancel := context.WithTimeout(ctx, 15*time.Second)
	defer cancel()
	defer func() { <-ctx.Done() }()
	conn, err := c.dialer.DialContext(ctx, "tcp", address)
	if err != nil {
		return "unconnected"
	}
	context.AfterFunc(ctx, func() { _ = conn.Close() })
	_ = conn.(*net.TCPConn).SetReadBuffer(4 << 10) // or the kernel would read for the client
	_ = conn.(*net.TCPConn).SetLinger(0)           // so that its port is free again at once
	if _, err := conn.Write(text); err != nil {
		return "cut off"
	}
	return "sent"
}
