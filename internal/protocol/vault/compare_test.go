package vault_test

import (
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/trentkms/trent/internal/server/node/nodetest"
	"github.com/trentkms/trent/internal/testing/testutil"
)

// realVault starts Vault with the mounts secret and transit.
func realVault(t *testing.T) *client {
	t.Helper()
	program := filepath.Join(os.Getenv("TRENT_CLIENTS"), "vault")
	if _, err := os.Stat(program); err != nil {
		t.Skip("make clients runs it, if Vault can be installed")
	}
	free := testutil.Must(net.Listen("tcp", "127.0.0.1:0"))(t)
	address := free.Addr().String()
	_ = free.Close()
	//nolint:gosec // the program that make clients has installed
	cmd := exec.CommandContext(t.Context(), program, "server", "-dev", "-dev-no-store-token", "-dev-root-token-id=root", "-dev-listen-address="+address)
	cmd.Env = []string{"CHECKPOINT_DISABLE=1", "AWS_EC2_METADATA_DISABLED=true", "HOME=" + t.TempDir()}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = cmd.Wait() })
	c := &client{t: t, address: "http://" + address, token: "root"}
	nodetest.Wait(t, "Vault serves KV", func() bool {
		conn, err := net.Dial("tcp", address)
		if err != nil {
			return false
		}
		_ = conn.Close()
		status, _ := c.send("GET secret/config")
		return status == http.StatusOK
	})
	c.want(`POST sys/mounts/transit {"type":"transit"} => 204`)
	return c
}

// members lists the paths and types of all values that are not null.
func members(path string, v any) (all []string) {
	switch v := v.(type) {
	case nil:
	case map[string]any:
		for name, member := range v {
			all = append(all, members(path+"."+name, member)...)
		}
	case []any:
		for _, item := range v {
			all = append(all, members(path+"[]", item)...)
		}
	default:
		all = []string{fmt.Sprintf("%s(%T)", path, v)}
	}
	slices.Sort(all)
	return slices.Compact(all)
}

func shapeOf(answer string) []string {
	var v any
	_ = json.Unmarshal([]byte(answer), &v) // no body has no members
	return members("", v)
}

// TestAgainstVault sends the script to both, and compares statuses and the members of the answers.
func TestAgainstVault(t *testing.T) {
	t.Parallel()
	theirs := realVault(t)
	ours := newLab(t).admin()
	for _, line := range script(t, "requests.txt") {
		line, differs := strings.CutPrefix(line, "! ")
		request, _, _ := strings.Cut(line, " => ")
		status, answer := ours.want(line)
		wanted, original := theirs.send(request)
		if differs == (status == wanted) {
			t.Errorf("%s: Trent answers %d, Vault %d %.200s; marked as different: %t", request, status, wanted, original, differs)
		}
		if status != wanted || strings.Contains(request, " sys/") || strings.Contains(request, " auth/") {
			continue // of mounts and tokens, Trent shows only what clients read
		}
		got, want := shapeOf(answer), shapeOf(original)
		for _, m := range slices.Concat(got, want) {
			if slices.Contains(got, m) != slices.Contains(want, m) && !onlyOne(m) {
				t.Errorf("%s: of Trent and Vault, %s is in the answer of %t, %t", request, m, slices.Contains(got, m), slices.Contains(want, m))
			}
		}
	}
}

// onlyOne reports whether a member is known to be in the answers of only one of the two.
func onlyOne(member string) bool {
	return slices.ContainsFunc([]string{".mount_type", ".warnings", "_by.", ".hybrid_public_key"}, func(s string) bool { return strings.Contains(member, s) })
}
