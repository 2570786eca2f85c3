package operatorcmd

import (
	"context"
	"io"
	"time"

	"github.com/spf13/cobra"

	"github.com/trentkms/trent/cluster/backup"
	"github.com/trentkms/trent/hsm/recovery"
	"github.com/trentkms/trent/internal/base/terminal"
	"github.com/trentkms/trent/internal/cli"
	"github.com/trentkms/trent/internal/cli/admin"
	"github.com/trentkms/trent/internal/service/operator"
	"github.com/trentkms/trent/region"
)

func recordRehearsalCommand() *cobra.Command {
	return admin.Command(&cobra.Command{
		Use: "record-rehearsal RECEIPT", Short: "Record that a recovery key has opened a snapshot",
		Args: cli.Arguments(cobra.ExactArgs(1)),
		Long: "Record that a recovery key has opened a snapshot, so that 'trent operator status' shows the date.\n" +
			"'trent operator recovery-key rehearse SNAPSHOT' prints the receipt, which is no secret.",
		Example: "  trent operator recovery-key record-rehearsal recovery-3f9a1c2e7b4d8a60.1.1798300800.5be1c07d93a2f4681c3e",
	}, operator.RecordRehearsal, func(args []string) operator.Receipt { return operator.Receipt{Receipt: args[0]} },
		func(w io.Writer, r operator.Rehearsal) error {
			return terminal.Say(w, "Recorded: %s opened a snapshot on %s.\n", r.RecoveryKey, r.At.Format(time.DateOnly))
		})
}

// rehearsalReceipt returns the proof that a recovery key has opened the snapshot with this header.
func rehearsalReceipt(ctx context.Context, key *recovery.Key, name string, h *backup.Header) (string, error) {
	newest := &h.DomainKeys[len(h.DomainKeys)-1]
	domain, err := region.OpenBackupDomain(key, newest)
	if err != nil {
		return "", err
	}
	defer domain.Wipe()
	// The clock of a machine without a network may never have been set.
	r := operator.Rehearsal{RecoveryKey: name, At: time.UnixMilli(max(time.Now().UnixMilli(), h.CreatedAt))}
	return r.Receipt(newest.Version, func(label string, input []byte) ([32]byte, error) {
		return domain.PRF(ctx, label, input)
	})
}
