package restore

import (
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/trentkms/trent/cmd/trent/exit"
	"github.com/trentkms/trent/region"
)

// During a restore no region runs that could hold the request until a second operator confirms it. So that operator confirms with a code
// that only the secret of an access key can make, and the restored region checks the code before it begins.

// confirmed returns the digest that a second operator confirms. It covers what the options decide:
// the state, which deleted keys return and which do not, whether unknown ones may, and the
// switches. For a restore that knows no more than the state, it is the state's own digest.
func (r *Options) confirmed(report *Report) string {
	digest := report.Snapshot.Digest
	if report.Replay != nil {
		digest = report.Replay.Digest
	}
	terms := slices.Concat(report.Returned, report.NotRevived, report.BroughtBack)
	switches := map[string]bool{"complete": report.Complete, "new CA": r.NewCA, "unusable keys": r.AcceptUnusable}
	switches["rehearsal"] = r.Rehearses()
	for term, holds := range switches {
		if holds {
			terms = append(terms, term)
		}
	}
	if len(terms) == 0 {
		return digest
	}
	slices.Sort(terms)
	return fmt.Sprintf("%x", sha256.Sum256([]byte(digest+"\x00"+strings.Join(terms, "\x00"))))
}

// ConfirmationCode returns the code that confirms restoring the snapshot with a digest although that may bring back what was deleted.
func ConfirmationCode(secret []byte, digest string) string {
	mac := hmac.New(sha256.New, secret)
	mac.Write([]byte("trent/restore with revival/1\x00" + digest))
	return hex.EncodeToString(mac.Sum(nil))
}

// checkConfirmation returns the named operator who has confirmed the restore of a snapshot. confirmation is ACCESS-KEY-ID:CODE.
func checkConfirmation(ctx context.Context, s *region.Service, confirmation, digest string) (operator string, err error) {
	id, code, ok := strings.Cut(strings.TrimSpace(confirmation), ":")
	st, err := s.View(ctx)
	if err != nil {
		return "", err
	}
	k := st.OperatorKey(id)
	if !ok || k == nil {
		return "", exit.Usage(errors.New("--confirmation is not from a named operator in the snapshot"))
	}
	secret, err := s.AccessSecret(ctx, st, &k.AccessKey)
	if err != nil {
		return "", err
	}
	defer secret.Wipe()
	if !hmac.Equal([]byte(strings.ToLower(code)), []byte(ConfirmationCode(secret.Bytes(), digest))) {
		return "", exit.Usage(errors.New("--confirmation is not for this snapshot with these options, or was made with another secret"))
	}
	return s.NamedOperatorARN(s.OperatorAccount(st), region.OperatorOf(k)), nil
}
