package stackcmd

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/trentkms/trent/internal/cli/clitest"
	"github.com/trentkms/trent/internal/client/awsclient"
	"github.com/trentkms/trent/internal/client/iamfile"
	"github.com/trentkms/trent/internal/client/stack"
	"github.com/trentkms/trent/internal/testing/inputtest"
	"github.com/trentkms/trent/internal/testing/testutil"
)

// TestInputs deploys each property into an empty account, and over the template that lacks the
// property. So the other half of an update takes the property away.
func TestInputs(t *testing.T) {
	t.Parallel()
	source := inputtest.Load(t, "../../client/stack")
	properties := source.Reads(inputtest.Reader{Type: "properties", Handler: "map[string]string, error"})
	inputs := slices.Concat(
		inputtest.Each(properties, "create", "update"),
		inputtest.Each(source.Elements("known"), "attribute"),
		inputtest.Each(source.Elements("sections"), "section"),
		inputtest.Each(source.Elements("measures"), "parameter"),
	)
	s := clitest.Serve(t)
	inputtest.Matters(t, "testdata/inputs.txt", inputs, func(trial inputtest.Trial) string {
		a := &account{t: t, Client: s.NewAccount()}
		templates := strings.Split(trial.Text, "\nthen\n")
		if trial.Word(0) == "update" {
			before, _, _ := strings.Cut(trial.Opposite, "\nthen\n")
			_, _ = a.deploy(before, false) // what is refused is part of the other half's result
		}
		var outputs map[string]string
		for _, template := range templates {
			var err error
			outputs, err = a.deploy(template, trial.With)
			if err != nil {
				if !meantRefusal.MatchString(err.Error()) {
					t.Errorf("%s: deploying\n%s\nfails: %v", trial.Input, template, err)
				}
				return a.named("refused: " + err.Error())
			}
		}
		return a.named(fmt.Sprintln(a.holdings(), outputs))
	})
}

var meantRefusal = regexp.MustCompile(`cannot change|in the future|parameter|NoSuchEntity.*fence`)

// account is an account with one stack.
type account struct {
	t *testing.T
	*awsclient.Client
	primaries []string // $first and its ID, $second and its ID
}

func (a *account) kms(operation string, in map[string]any) string {
	a.t.Helper()
	var out json.RawMessage
	if err := a.KMS(a.t.Context(), operation, in, &out); err != nil {
		return err.Error()
	}
	return string(out)
}

// deploy deploys a template, which may be only its resources. With again, a second plan must
// have no changes.
func (a *account) deploy(text string, again bool) (map[string]string, error) {
	a.t.Helper()
	s := &stack.Stack{Name: "s", Client: a.Client, RemoveKeys: true, Log: io.Discard}
	if strings.Contains(text, "AWS::KMS::ReplicaKey") {
		other := a.otherRegion()
		defer other.Close()
		s.Primary = testutil.Must(awsclient.At(other.URL, a.Region, a.Credentials, ""))(a.t)
		text = strings.NewReplacer(a.primaries...).Replace(text)
	}
	if !strings.Contains(text, "Resources:") {
		text = "Resources:\n  " + strings.ReplaceAll(text, "\n", "\n  ")
	}
	s.Template = testutil.Must(stack.Parse([]byte(text)))(a.t)
	outputs, err := s.Deploy(a.t.Context())
	if err != nil || !again {
		return outputs, err
	}
	var plan strings.Builder
	s.Log = &plan
	err = s.Plan(a.t.Context())
	if err != nil || plan.String() != "No changes.\n" {
		a.t.Errorf("after deploying\n%s\nthe plan is %s%v, want no changes", text, &plan, err)
	}
	return outputs, nil
}

// otherRegion stands in for the region of two primary keys. Their replicas are keys of this region
// that have no tag, so that the stack does not see them until ReplicateKey gives them their
// settings.
func (a *account) otherRegion() *httptest.Server {
	for _, name := range []string{"$first", "$second"}[len(a.primaries)/2:] {
		id := keyID.FindStringSubmatch(a.kms("CreateKey", map[string]any{"MultiRegion": true}))[1]
		a.primaries = append(a.primaries, name, id)
	}
	return httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var in map[string]any
		if err := json.NewDecoder(r.Body).Decode(&in); err != nil {
			a.t.Error(err)
			return
		}
		id := path.Base(fmt.Sprint(in["KeyId"]))
		if r.Header.Get("X-Amz-Target") == "TrentService.ReplicateKey" && in["ReplicaRegion"] == a.Region {
			a.kms("UpdateKeyDescription", map[string]any{"KeyId": id, "Description": in["Description"]})
			a.kms("TagResource", map[string]any{"KeyId": id, "Tags": in["Tags"]})
			a.kms("PutKeyPolicy", map[string]any{"KeyId": id, "Policy": in["Policy"]})
		}
		_, _ = io.WriteString(w, `{"KeyMetadata":{"Origin":"AWS_KMS"}}`)
	}))
}

var keyID = regexp.MustCompile(`"KeyId":"([^"]+)"`)

// holdings has a line for each key, and one with the export of the identities.
func (a *account) holdings() string {
	var all, identities bytes.Buffer
	for _, found := range keyID.FindAllStringSubmatch(a.kms("ListKeys", map[string]any{}), -1) {
		key := map[string]any{"KeyId": found[1]}
		for _, operation := range []string{"DescribeKey", "GetKeyPolicy", "GetKeyRotationStatus", "ListResourceTags", "ListAliases"} {
			answer := a.kms(operation, key)
			all.WriteString(answer + " ")
			var described struct {
				KeyMetadata struct{ DeletionDate float64 }
			}
			if json.Unmarshal([]byte(answer), &described) == nil && described.KeyMetadata.DeletionDate > 0 {
				left := time.Until(time.Unix(int64(described.KeyMetadata.DeletionDate), 0))
				fmt.Fprintf(&all, "deleted in %.0f days ", left.Hours()/24)
			}
		}
		all.WriteString("\n")
	}
	if err := iamfile.Export(a.t.Context(), a.Client, &identities); err != nil {
		a.t.Fatal(err)
	}
	if err := json.Compact(&all, identities.Bytes()); err != nil {
		a.t.Fatal(err)
	}
	return all.String()
}

// named puts the names of the primary keys in the place of their IDs.
func (a *account) named(text string) string {
	for pair := range slices.Chunk(a.primaries, 2) {
		text = strings.ReplaceAll(text, pair[1], pair[0][1:])
	}
	return text
}
