package transitcopy

import (
	"context"
	"errors"
	"maps"
	"net/http"
	"slices"
	"strings"

	"github.com/trentkms/trent/internal/client/awsclient"
)

// lacking is a refusal for capabilities that Vault's token does not have.
type lacking struct{ error }

func (l lacking) Unwrap() error { return l.error }

// denied reports whether a permission is missing on either side.
func denied(err error) bool {
	_, lacks := errors.AsType[lacking](err)
	answer, answered := errors.AsType[*vaultError](err)
	return lacks || answered && answer.status == http.StatusForbidden || awsclient.IsCode(err, "AccessDeniedException")
}

// checkToken asks Vault whether the token may make the requests that move a key.
func (c *Copy) checkToken(ctx context.Context, p *plan) error {
	wrapping := c.keyPath(c.wrapping.name)
	needs := map[string]string{wrapping + "/import": "update", wrapping + "/config": "update", wrapping: "delete"}
	if !p.key.Exportable {
		needs[c.keyPath(p.key.Name)+"/config"] = "update"
	}
	for _, check := range p.missing {
		needs[c.exportPath(p.key, check)] = "read"
	}
	paths := slices.Sorted(maps.Keys(needs))
	var has map[string][]string
	err := c.From.call(ctx, http.MethodPost, "sys/capabilities-self", members{"paths": paths}, &has)
	if denied(err) { // the token is without the policy default
		return c.tryExport(ctx, p)
	}
	if err != nil {
		return err
	}
	var lacks []string
	for _, path := range paths {
		if !slices.Contains(has[path], needs[path]) && !slices.Contains(has[path], "root") {
			lacks = append(lacks, needs[path]+" on "+path)
		}
	}
	if len(lacks) > 0 {
		return lacking{refusal("Vault's token lacks " + strings.Join(lacks[:min(len(lacks), 5)], ", "))}
	}
	return nil
}

// tryExport asks for the exports while Vault has no wrapping key. Each fails, but only a missing
// permission gives 403. These are the only requests that a move needs after the change for good.
func (c *Copy) tryExport(ctx context.Context, p *plan) error {
	for _, check := range p.missing {
		err := c.From.call(ctx, http.MethodGet, c.exportPath(p.key, check), nil, nil)
		if denied(err) || err != nil && !concernsOneKey(err) {
			return err
		}
	}
	if c.DryRun {
		c.say(p.key.Name, "the token's writes to keys/ are not checked: it may not ask sys/capabilities-self")
	}
	return nil
}
