package console_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/kms"

	"github.com/trentkms/trent/integration/trenttest"
	"github.com/trentkms/trent/internal/testing/testutil"
)

// TestRegionSwitch: the switch leads to the same multi-Region key in another region, and back.
func TestRegionSwitch(t *testing.T) {
	t.Parallel()
	s := trenttest.Start(t, trenttest.Options{Args: []string{"--regions", "us-east-1,eu-west-1"}})
	key := testutil.Must(s.Client().CreateKey(t.Context(), &kms.CreateKeyInput{MultiRegion: aws.Bool(true)}))(t).KeyMetadata
	testutil.Must(s.Client().ReplicateKey(t.Context(), &kms.ReplicateKeyInput{KeyId: key.KeyId, ReplicaRegion: aws.String("eu-west-1")}))(t)
	p := newTab(t, browser(t))
	p.open(s.Console())
	p.press("Region")
	p.see("eu-west-1 federated")
	p.see("trent operator region token create REGION")
	p.press("Keys")
	p.press("No alias")
	p.see("us-east-1 (primary)")
	p.press("Switch region: us-east-1")
	p.accessible()
	p.do("switch", click("//header//a[.='eu-west-1']"))
	p.write("Access key ID", s.AccessKeyID)
	p.write("Secret access key", s.Secret)
	p.press("Sign in")
	p.see("arn:aws:kms:eu-west-1:111122223333:key/" + *key.KeyId)
	p.press("Switch region: eu-west-1")
	p.do("switch back", click("//header//a[.='us-east-1']"))
	p.see(*key.Arn) // still signed in
}

// TestDeadNode: the overview begins with a node that is down, and the audit log says whose records it lacks.
func TestDeadNode(t *testing.T) {
	t.Parallel()
	args := []string{"--nodes", "3"}
	s := trenttest.Start(t, trenttest.Options{Args: args, Faults: true})
	if err := s.Stop(); err != nil {
		t.Fatal(err)
	}
	args[1] = "2"
	if err := os.Rename(filepath.Join(s.Dir, "node-3"), filepath.Join(s.Dir, "lost")); err != nil {
		t.Fatal(err)
	}
	testutil.Must(s.Restart())(t)
	p := newTab(t, browser(t))
	p.signIn(s, s.AccessKeyID, s.Secret)
	p.await("Overview", "2 of 3 nodes are up")
	if first := eval[string](p, "document.querySelector('.attention li').innerText"); !strings.Contains(first, "Unreachable") {
		t.Errorf("the first item that needs attention is %q, want the unreachable node", first)
	}
	p.accessible()
	p.press("Audit log")
	p.see("Export CSV")
	p.accessible()
	if above := eval[string](p, "document.querySelector('.events').previousElementSibling.innerText"); !strings.HasPrefix(above, "Incomplete. Node ") {
		t.Errorf("above the records stands %q, want the node whose records are missing", above)
	}
}
