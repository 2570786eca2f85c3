package vault_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"testing"

	"github.com/trentkms/trent/internal/client/vaultenrol"
	"github.com/trentkms/trent/internal/protocol/vault"
	"github.com/trentkms/trent/internal/testing/inputtest"
	"github.com/trentkms/trent/internal/testing/testutil"
)

// TestInputs sends each parameter of a body or a query, and each header, that a route reads.
func TestInputs(t *testing.T) {
	t.Parallel()
	reader := inputtest.Reader{Type: "params", Methods: []string{"Get"}, Handler: "plan, error"}
	l, trials := newLab(t), 0
	admin := l.admin()
	l.role(l.root)
	app := &vaultenrol.Client{User: "app", Mounts: []string{"secret"}}
	secret, token := testutil.Must(app.Enrol(t.Context(), l.root))(t).Secret, jwt(t)
	admin.want(`PUT transit/keys/rsa {"type":"rsa-2048"} => 204`)
	sealed := httptest.NewServer(&vault.Server{Service: l.Node.Service(), Ready: func(*http.Request) bool { return false }})
	defer sealed.Close()
	inputtest.Matters(t, "testdata/inputs.txt", inputtest.Load(t, ".").Reads(reader), func(trial inputtest.Trial) string {
		trials++
		names := strings.NewReplacer("$k", "k"+strconv.Itoa(trials), "$secret", secret, "$jwt", token, "$token", admin.token)
		c := l.client(admin.token)
		var headers, answers []string
		for _, line := range strings.Split(names.Replace(trial.Text), "\n") {
			switch word, rest, _ := strings.Cut(line, " "); {
			case line == "":
			case strings.HasSuffix(word, ":"):
				headers = append(headers, strings.TrimSuffix(word, ":"), rest)
			case word == "sealed":
				c.address = sealed.URL
			case word == "token":
				c.token = rest
			default:
				status, answer := c.send(line, headers...)
				if login := clientToken.FindStringSubmatch(answer); login != nil {
					c.token = login[1]
				}
				answers = append(answers, fmt.Sprint(status, " ", strings.TrimSpace(answer)))
			}
		}
		return strings.Join(answers, "\n")
	})
}
