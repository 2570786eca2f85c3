package api_test

import (
	"cmp"
	"crypto/sha256"
	"flag"
	"fmt"
	"html"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/trentkms/trent/api/iam"
	"github.com/trentkms/trent/api/sigv4"
	"github.com/trentkms/trent/api/sts"
	"github.com/trentkms/trent/cluster"
	"github.com/trentkms/trent/hsm/hsmtest"
	"github.com/trentkms/trent/internal/testing/testutil"
)

var writeIdentities = flag.Bool("write-identities", false, "write the answers in testdata/identities.txt anew, to be read before they are committed")

// handle gives a handler a request ("POST /") with headers, as name and value in turn. It is signed unless who is nil.
func (l *grantLab) handle(h http.Handler, who *login, service, request, body string, headers ...string) *httptest.ResponseRecorder {
	return l.handleIn("us-east-1", h, who, service, request, body, headers...)
}

// handleIn is handle with a signature for any region.
func (l *grantLab) handleIn(name string, h http.Handler, who *login, service, request, body string, headers ...string) *httptest.ResponseRecorder {
	l.t.Helper()
	method, path, _ := strings.Cut(request, " ")
	r := httptest.NewRequest(method, path, strings.NewReader(body))
	for pair := range slices.Chunk(headers, 2) {
		r.Header.Set(pair[0], pair[1])
	}
	if who != nil {
		signer := testutil.Must(sigv4.NewSigner(sigv4.Credentials{AccessKeyID: who.id, SecretAccessKey: []byte(who.secret), SessionToken: who.token}, name, service))(l.t)
		if err := signer.Sign(r, sha256.Sum256([]byte(body)), now()); err != nil {
			l.t.Fatal(err)
		}
	}
	w := httptest.NewRecorder()
	h.ServeHTTP(w, r)
	return w
}

// TestIdentityTranscript holds the answers of IAM and STS against testdata/identities.txt, which explains its notation.
func TestIdentityTranscript(t *testing.T) {
	if testing.Short() {
		t.Skip("is slow under the race detector and has no concurrency of its own; make test runs it")
	}
	const path = "testdata/identities.txt"
	l := newGrantLab(t)
	key, handler := *l.key(), l.server.Handler()
	known := map[string]string{"key": key, "keyId": key[strings.IndexByte(key, '/')+1:], "keySet": newIDP(t).keySet()}
	logins := map[string]*login{"root": l.root(owner), "partner": l.root(partner)}
	l.raw(logins["root"], "sts", now(), "", "Action=GetSessionToken&Version=2011-06-15") // derives the key for tokens
	var got strings.Builder
	want, who := string(testutil.Must(os.ReadFile(path))(t)), logins["root"]
	for line := range strings.Lines(want) {
		if line[0] == '\t' {
			continue
		}
		got.WriteString(line)
		words := strings.Fields(os.Expand(line, func(name string) string { return known[name] }))
		switch {
		case len(words) == 0 || words[0] == "#":
		case words[0] == "let":
			known[words[1]] = words[2]
		case words[0] == "as":
			if logins[words[1]] == nil {
				logins[words[1]] = &login{id: known["AccessKeyId"], secret: known["SecretAccessKey"], token: known["SessionToken"]}
			}
			who = logins[words[1]]
		default:
			answer := l.queryThoroughly(handler, who, formOfWords(words), strconv.Itoa(got.Len()))
			for _, m := range xmlLeaf.FindAllStringSubmatch(answer, -1) {
				known[m[1]] = m[2]
			}
			answer = taskID.ReplaceAllString(answer, "/…</DeletionTaskId>")
			if brief := briefAnswer(strings.NewReplacer(known["keyId"], "…", strings.ReplaceAll(known["keySet"], `"`, "&#34;"), "…").Replace(answer)); brief != "" {
				got.WriteString("\t" + brief + "\n")
			}
		}
	}
	if *writeIdentities {
		if err := os.WriteFile(path, []byte(got.String()), 0o644); err != nil {
			t.Fatal(err)
		}
		return
	}
	wanted := strings.Split(want, "\n")
	for i, line := range strings.Split(got.String(), "\n") {
		if w := wanted[min(i, len(wanted)-1)]; line != w {
			t.Fatalf("%s:%d\ngot  %s\nwant %s", path, i+1, line, w)
		}
	}
}

var taskID = regexp.MustCompile(`/[0-9a-f-]{36}</DeletionTaskId>`)

func formOfWords(words []string) url.Values {
	form := url.Values{"Action": {words[0]}}
	for _, word := range words[1:] {
		name, value, _ := strings.Cut(word, "=")
		if m := paddedValue.FindStringSubmatch(value); m != nil {
			size, _ := strconv.Atoi(m[3])
			fill := map[string]string{"x": "x", "blank": " "}[m[2]]
			value = m[1] + strings.Repeat(fill, size-len(m[1])-len(m[4])) + m[4]
		}
		if m := listRange.FindStringSubmatch(name); m != nil {
			n, _ := strconv.Atoi(m[2])
			for i := 1; i <= n; i++ {
				form.Set(fmt.Sprint(m[1], ".member.", i, m[3]), strings.ReplaceAll(value, "#", strconv.Itoa(i)))
			}
			continue
		}
		form.Set(strings.NewReplacer("[", ".member.", "]", "").Replace(name), value)
	}
	return form
}

// queryThoroughly makes a call and returns its answer, after checking what must hold for every call.
func (l *grantLab) queryThoroughly(h http.Handler, who *login, form url.Values, invocation string) (answer string) {
	table, action := iam.API(), form.Get("Action")
	if table.Operations[action] == nil {
		table = sts.API()
	}
	form.Set("Version", table.Version)
	send := func(attempt string, changed ...string) string {
		f := maps.Clone(form)
		for pair := range slices.Chunk(changed, 2) {
			f.Set(pair[0], pair[1])
		}
		w := l.handle(h, who, table.Service, "POST /", f.Encode(), "Content-Type", "application/x-www-form-urlencoded",
			"Amz-Sdk-Invocation-Id", invocation, "Amz-Sdk-Request", "attempt="+attempt)
		return xmlEnvelope.ReplaceAllString(w.Body.String(), "")
	}
	check := func(ok bool, what, answer string) {
		if !ok {
			l.t.Errorf("%.150s, %s: %s", form.Encode(), what, briefAnswer(answer))
		}
	}
	intercept := func(before func(), refusal error) {
		l.mu.Lock()
		defer l.mu.Unlock()
		l.before, l.refusal = before, refusal
	}

	// Nothing is proposed if the HSM fails, and nothing is acknowledged if the cluster does.
	proposed := false
	intercept(func() { proposed = true }, cluster.ErrNoLeader)
	for n := 0; ; n++ {
		before := l.hsm.Calls("Random")
		l.hsm.Inject(hsmtest.Fault{Method: "Random", Skip: n, Times: 1})
		answer = send("1")
		if l.hsm.Heal(); l.hsm.Calls("Random")-before <= n {
			break
		}
		check(!proposed && strings.Contains(answer, "<Type>Receiver<") && !strings.Contains(answer, "ServiceFailure"), "without random bytes", answer)
	}
	intercept(nil, nil)
	if proposed {
		check(strings.Contains(answer, "<Code>ServiceUnavailable<"), "without a leader", answer)
		if action == "CreateAccessKey" || action == "DeleteAccessKey" || action == "DeleteServiceLinkedRole" { // their repeats do not get the first answer
			answer = send("1")
		} else {
			// The first attempt takes effect while the second is under way; a third comes later.
			intercept(func() { answer = send("1") }, nil)
			for _, attempt := range []string{"2", "3"} {
				again := send(attempt)
				check(again == answer, "attempt "+attempt, again)
			}
		}
	}
	if strings.HasPrefix(answer, "<Error>") {
		return answer
	}

	// What a call names must exist. Other callers than the root user may be refused before that.
	for _, name := range []string{"UserName", "GroupName", "RoleName", "PolicyArn", "PermissionsBoundary", "OpenIDConnectProviderArn", "VersionId", "PolicySourceArn"} {
		made := action == "CreateUser" || action == "CreateGroup" || action == "CreateRole"
		if form.Has(name) && who.id == "AKIA"+owner && !made && action != "DeleteOpenIDConnectProvider" {
			missing := send("1", name, form.Get(name)+"404")
			check(strings.Contains(missing, "<Code>NoSuchEntity<") && strings.Contains(missing, form.Get(name)+"404"), "with another "+name, missing)
		}
	}

	// Pages of one item add up to the whole, and only their own markers are taken.
	if !strings.Contains(answer, "<IsTruncated>false") {
		return answer
	}
	refused := send("1", "Marker", "invented")
	check(strings.Contains(refused, "Invalid Marker."), "with an invented marker", refused)
	page := send("1", "MaxItems", "1")
	pages := page
	for n := 0; strings.Contains(page, "<IsTruncated>true") && n < 100; n++ {
		page = send("1", "MaxItems", "1", "Marker", xmlMarker.FindStringSubmatch(page)[1])
		pages += page
	}
	whole, paged := itemsOfAnswer(answer), itemsOfAnswer(pages)
	check(slices.Equal(whole, paged) && strings.Count(pages, "<IsTruncated>") == max(1, len(whole)), "in pages", pages)
	return answer
}

// itemsOfAnswer returns the members of the outermost lists, sorted.
func itemsOfAnswer(answer string) (items []string) {
	item := ""
	for part := range strings.SplitAfterSeq(answer, "</member>") {
		item += part
		if at := strings.Index(item, "<member>"); at >= 0 && strings.Count(item, "<member>") == strings.Count(item, "</member>") {
			items, item = append(items, item[at:]), ""
		}
	}
	slices.Sort(items)
	return items
}

var (
	paddedValue = regexp.MustCompile(`^(.*)<(x|blank):(\d+)>(.*)$`)
	listRange   = regexp.MustCompile(`^(\w+)\[1-(\d+)\](.*)$`)
	xmlEnvelope = regexp.MustCompile(`</?\w+(Response|Result)\b[^>]*>|</?ResponseMetadata>|<RequestId>.*</RequestId>|\n`)
	xmlLeaf     = regexp.MustCompile(`<(\w+)>([^<]*)</\w+>`)
	xmlMarker   = regexp.MustCompile(`<Marker>([^<]*)`)
	xmlNoise    = regexp.MustCompile(`<Type>Sender</Type>|<IsTruncated>false</IsTruncated>|<EvalSteps>.*?</EvalSteps>|<\w+></\w+>`)
	xmlClose    = regexp.MustCompile(`</\w+>`)
	uniqueID    = regexp.MustCompile(`\b(A[A-Z]{3})[A-Z2-7]{16,}|(x)x{9,}`)
)

// briefAnswer writes XML shortly, without secrets and what differs from run to run.
func briefAnswer(answer string) string {
	answer = xmlLeaf.ReplaceAllStringFunc(xmlNoise.ReplaceAllString(answer, ""), func(leaf string) string {
		m := xmlLeaf.FindStringSubmatch(leaf)
		if at, err := time.Parse(time.RFC3339, m[2]); err == nil {
			m[2] = "now+" + time.Until(at).Round(15*time.Minute).String()
		}
		if m[1] == "SecretAccessKey" || m[1] == "SessionToken" || m[1] == "PackedPolicySize" {
			m[2] = "…"
		}
		text, _ := url.PathUnescape(m[2])
		return m[1] + "=" + strings.Join(strings.Fields(cmp.Or(text, m[2])), " ") + " "
	})
	answer = strings.NewReplacer("<member>", "{", "member=", "", "<", "", ">", "{", "+0s", "", "arn:aws:iam::"+owner, "$iam").Replace(xmlClose.ReplaceAllString(answer, "} "))
	return strings.TrimSpace(html.UnescapeString(uniqueID.ReplaceAllString(strings.ReplaceAll(answer, " }", "}"), "$1$2…")))
}
