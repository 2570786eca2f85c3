package operatorcmd

import (
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"os"
	"strings"

	"github.com/spf13/cobra"

	"github.com/trentkms/trent/cmd/trent/exit"
	"github.com/trentkms/trent/internal/cli"
	"github.com/trentkms/trent/internal/terminal"
	"github.com/trentkms/trent/region"
)

// During a restore no region runs that could hold the request until a second operator confirms it. So that operator confirms with a code
// that only the secret of an access key can make, and the restored region checks the code before it begins.

// restoreCode returns the code that confirms restoring the snapshot with a digest although that may bring back what was deleted.
func restoreCode(secret []byte, digest string) string {
	mac := hmac.New(sha256.New, secret)
	mac.Write([]byte("trent/restore with revival/1\x00" + digest))
	return hex.EncodeToString(mac.Sum(nil))
}

// checkRestoreCode returns the named operator who has confirmed the restore of a snapshot. confirmation is ACCESS-KEY-ID:CODE.
func checkRestoreCode(ctx context.Context, s *region.Service, confirmation, digest string) (operator string, err error) {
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
	if !hmac.Equal([]byte(strings.ToLower(code)), []byte(restoreCode(secret.Bytes(), digest))) {
		return "", exit.Usage(errors.New("--confirmation is not for this snapshot, or was made with another secret"))
	}
	return s.NamedOperatorARN(s.OperatorAccount(st), region.OperatorOf(k)), nil
}

func confirmationsRestoreCommand() *cobra.Command {
	return &cobra.Command{
		Use: "restore DIGEST", Short: "Confirm a restore that may bring back what was deleted", Args: cli.Arguments(cobra.ExactArgs(1)),
		Long: "Confirm the restore of a snapshot that may bring back deleted keys and revoked rights. 'trent operator snapshot restore' names the\n" +
			"digest and accepts the code printed here as --confirmation. The environment must have the named operator's credentials\n" +
			"(AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY). No node is contacted.",
		RunE: func(cmd *cobra.Command, args []string) error {
			id, secret := os.Getenv("AWS_ACCESS_KEY_ID"), []byte(os.Getenv("AWS_SECRET_ACCESS_KEY"))
			defer clear(secret)
			if id == "" || len(secret) == 0 {
				return exit.Usage(errors.New("set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY to the credentials of a named operator"))
			}
			digest := strings.ToLower(strings.TrimSpace(args[0]))
			if b, err := hex.DecodeString(digest); err != nil || len(b) != sha256.Size {
				return exit.Usage(fmt.Errorf("%q is not the digest of a snapshot", args[0]))
			}
			return terminal.Say(cmd.OutOrStdout(), "%s:%s\n", id, restoreCode(secret, digest))
		},
	}
}
