package operatorcmd

import (
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"os"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/trentkms/trent/cmd/trent/exit"
	"github.com/trentkms/trent/hsm/recovery"
	"github.com/trentkms/trent/internal/base/terminal"
	"github.com/trentkms/trent/internal/cli"
	"github.com/trentkms/trent/internal/server/node"
	"github.com/trentkms/trent/internal/server/restore"
)

func snapshotRestoreCommand() *cobra.Command {
	var (
		r                          restore.Options
		c                          configFlags
		until                      string
		recoveryFiles, passphrases []string
		rehearsal                  bool
		custodians                 shareFlags
		form                       cli.Format
	)
	cmd := &cobra.Command{
		Use: "restore TARGET|FILE", Short: "Restore a backup into a new cluster on this node", Args: cli.Arguments(cobra.ExactArgs(1)),
		Long: "Restore a backup into a new cluster on this node. Stop all old nodes first, including this one,\n" +
			"and never start the others again: join their machines as new nodes.\n\n" +
			"A TARGET is s3://BUCKET/PREFIX or a directory. Its segments are replayed onto its newest snapshot.\n" +
			"A FILE is a snapshot.\n\n" +
			"On a new machine, give the flags of 'trent operator init': they write the configuration. The region's\n" +
			"name and account come from the backup, and the node backs up to TARGET again.\n\n" +
			"The HSM must hold the domain key, or import it with a recovery key. Pass each node's audit log with\n" +
			"--audit-log: keys and key material deleted since the snapshot then stay deleted, and later\n" +
			"revocations and changes are listed for you to reapply. Without complete audit logs you need\n" +
			"--accept-restoring-deleted-keys.\n\n" +
			"The old state is untouched until the new one is complete, and --replace keeps a copy of it.",
		Example: "  trent operator snapshot restore s3://example-backup/eu-central-1/ --address 10.0.0.1 --seal tpm \\\n" +
			"    --recovery-key recovery.key --passphrase-file passphrase --dry-run\n" +
			"  trent operator snapshot restore region.snapshot --audit-log /backup/n1/audit\n" +
			"  trent operator snapshot restore /backup/target --until 2026-03-01T14:05:00Z --audit-log /var/lib/trent/audit --replace",
		RunE: func(cmd *cobra.Command, args []string) (err error) {
			if err := cli.ProtectProcess(); err != nil {
				return err
			}
			r.File = args[0]
			if cmd.Flags().Changed("rehearsal") {
				r.Rehearsal = &rehearsal
			}
			if until != "" {
				if r.Until, err = time.Parse(time.RFC3339, until); err != nil {
					return exit.Usage(fmt.Errorf("--until is %q; it must be a time with a zone, such as 2026-03-01T14:05:00Z", until))
				}
			}
			r.RecoveryKeys = func() ([]*recovery.Key, error) { return custodians.keysAnd(cmd, recoveryFiles, passphrases) }
			putBack := c.remember()
			cfg, err := c.loadForRestore(cmd, &r)
			if err != nil {
				return err
			}
			report, err := c.restore(cmd, &r, cfg)
			if err != nil && c.given() && !r.DryRun {
				err = errors.Join(err, putBack(cmd, cfg))
			}
			switch {
			case err == nil:
				if form != cli.FormatJSON && r.FromTarget() && !r.DryRun && !r.Rehearses() && !ships(cfg) {
					_ = terminal.Say(cmd.ErrOrStderr(), "WARNING: this node ships no backups. Set target in the backup block of %s.\n", cfg.Path)
				}
				return errors.Join(printRestore(cmd.OutOrStdout(), form, report), c.correctAccount(cfg, report))
			case report != nil:
				return errors.Join(printRestore(cmd.ErrOrStderr(), form, report), err)
			}
			return err
		},
	}
	flags := cmd.Flags()
	flags.StringVar(&r.Cluster, "cluster", "", "ID of the cluster to restore, if the target has several")
	flags.StringVar(&r.Snapshot, "snapshot", "", "name of the target's snapshot to begin with (default: the newest)")
	flags.StringArrayVar(&r.Skip, "skip", nil, "name of a file in the target not to read; * matches any text (repeatable)")
	flags.StringArrayVar(&r.AuditLogs, "audit-log", nil, "directory with a node's audit log since the snapshot (repeatable)")
	flags.BoolVar(&r.AcceptRevival, "accept-restoring-deleted-keys", false, "restore even if deleted keys and revoked permissions may come back; recorded in the audit log")
	flags.StringVar(&r.Confirmation, "confirmation", "", "code from a second operator's 'trent operator confirmations restore DIGEST'")
	flags.BoolVar(&r.AcceptUnusable, "accept-unusable-keys", false, "restore even if the HSM cannot use every key; such keys are kept")
	flags.BoolVar(&r.Replace, "replace", false, "replace the state in the data directory")
	flags.BoolVar(&rehearsal, "rehearsal", false, "restore a copy that never writes backups and never contacts the old nodes or other regions")
	flags.BoolVar(&r.DryRun, "dry-run", false, "check everything and show what would happen, without changing anything")
	flags.StringVar(&r.Segments, "segments", "", "target with the segments to replay onto FILE")
	flags.StringVar(&until, "until", "", "replay only the changes before this time (RFC 3339); later ones are listed")
	flags.StringArrayVar(&r.DeletedKeys, "restore-deleted-key", nil, "ID or ARN of a key to restore even though it was deleted since (repeatable)")
	flags.StringArrayVar(&recoveryFiles, "recovery-key", nil, "recovery key to import the domain key with (repeatable)")
	flags.StringArrayVar(&passphrases, "passphrase-file", nil, "file with the passphrase, or - for standard input; one for all recovery keys, or one for each")
	cli.RenamedFlag(cmd, "audit-trail", "audit-log")
	cli.RenamedFlag(cmd, "accept-revival", "accept-restoring-deleted-keys")
	newCAFlag(cmd, &r.NewCA)
	custodians.add(cmd)
	c.addOfFirstNode(cmd)
	flags.Lookup("region").Usage = "the region's name (default: the backup's)"
	flags.Lookup("account").Usage = "the first account's 12 digits (default: the backup's)"
	flags.BoolVar(&c.options.NoBackup, "no-backup", false, "do not configure the node to back up to TARGET")
	cli.FormatFlag(cmd, &form)
	return cmd
}

func readRecoveryKeys(cmd *cobra.Command, files, passphrases []string) (keys []*recovery.Key, err error) {
	for i, file := range files {
		passphrase := ""
		if len(passphrases) > 0 {
			passphrase = passphrases[min(i, len(passphrases)-1)]
		}
		key, err := readRecoveryKey(cmd, file, passphrase)
		if err != nil {
			return nil, err
		}
		if key != nil {
			keys = append(keys, key)
		}
	}
	return keys, nil
}

func printRestore(out io.Writer, form cli.Format, report *restore.Report) error {
	if form == cli.FormatJSON {
		return encode(out, report)
	}
	var b strings.Builder
	// The lists can be long; what they come to stands last, where a terminal shows it.
	section := func(title string, items int, show func()) {
		if items > 0 {
			terminal.Say(&b, "%s:\n", title)
			show()
			fmt.Fprintln(&b)
		}
	}
	others := otherChanges(report)
	section("Other changes", len(others), func() { printChanges(&b, others) })
	section("Lost", len(report.LostMaterial), func() { printChanges(&b, report.LostMaterial) })
	section("Still deleted", len(report.NotRevived), func() {
		for _, what := range report.NotRevived {
			terminal.Say(&b, "  %s\n", what)
		}
	})
	section("Brought back", len(report.BroughtBack), func() {
		for _, what := range report.BroughtBack {
			terminal.Say(&b, "  %s\n", what)
		}
	})
	section("To reapply", len(report.Reapply), func() { printChanges(&b, report.Reapply) })
	terminal.Say(&b, "snapshot of region %s, %s, index %d: %s, %s, %s\n", report.Snapshot.Region,
		report.Snapshot.RegionTime.Format(time.RFC3339), report.Snapshot.Index,
		cli.Count(report.Snapshot.Accounts, "account"), cli.Count(report.Snapshot.Keys, "key"), cli.Count(report.Snapshot.Grants, "grant"))
	if p := report.Replay; p != nil {
		terminal.Say(&b, "from %s, of cluster %s; %s cover the time until %s\n", p.SnapshotFile, report.Snapshot.ClusterID,
			cli.Count(p.Segments, "segment"), p.Covered.Format(time.RFC3339))
		for _, note := range p.Notes {
			terminal.Say(&b, "NOTE: %s\n", note)
		}
		terminal.Say(&b, "replayed up to %s, index %d: %s\n", p.RegionTime.Format(time.RFC3339), p.Index, cli.Count(p.Keys, "key"))
	}
	for _, id := range report.Returned {
		terminal.Say(&b, "key %s was deleted since then and is restored as requested\n", id)
	}
	known := func(n int, what string) string {
		switch {
		case len(report.Gaps) == 0:
			return cli.Count(n, what)
		case n == 0:
			return "an unknown number of " + what + "s"
		}
		return "an unknown number of " + what + fmt.Sprintf("s (at least %d)", n)
	}
	terminal.Say(&b, "%s since then lost that added a key, key material or a secret", known(len(report.LostMaterial), "change"))
	if len(report.LostMaterial) > 0 {
		b.WriteString(": what was encrypted with them cannot be read; see the list \"Lost\"")
	}
	terminal.Say(&b, "\n%s since then lost\n", known(len(others), "other change"))
	if len(report.Gaps) == 0 {
		terminal.Say(&b, "%s since then kept: what was deleted stays deleted\n", cli.Count(len(report.NotRevived), "deletion"))
	} else {
		terminal.Say(&b, "%s since then: those that no audit log shows are undone\n", known(len(report.NotRevived), "deletion"))
	}
	terminal.Say(&b, "%s since then undone, such as revocations: see the list \"To reapply\"\n", known(len(report.Reapply), "change"))
	if !report.LogsEnd.IsZero() {
		terminal.Say(&b, "the audit logs end at %s: if the region served after that, later changes are not counted\n", report.LogsEnd.UTC().Format(time.RFC3339))
	}
	if report.HSMError != "" {
		terminal.Say(&b, "WARNING: only the backup was checked, not this node's HSM: %s\n", report.HSMError)
	}
	for _, g := range report.Gaps {
		terminal.Say(&b, "WARNING: %s\n", g)
	}
	if slices.ContainsFunc(report.Lost, func(c restore.Change) bool {
		return c.Event == "SynchronizeMultiRegionKey" || c.Event == "SynchronizeIdentities"
	}) {
		fmt.Fprintln(&b, "Once the node is running, it syncs identities and multi-Region keys from the other regions again.")
	}
	if len(report.Federations) > 0 {
		terminal.Say(&b, "%d federations made since, which are lost: %s\n", len(report.Federations), strings.Join(report.Federations, ", "))
		if report.Keyless {
			terminal.Say(&b, "The snapshot is from before this region had its signing key. In each of them: trent operator region forget %s\n", report.Snapshot.Region)
		}
		terminal.Say(&b, "Federate again with each: there 'trent operator region token create %s', here 'trent operator region join'.\n", report.Snapshot.Region)
	}
	switch {
	case report.DryRun:
		fmt.Fprintln(&b, "nothing was done")
	case report.ClusterID != "":
		terminal.Say(&b, "restored as cluster %s, node %s\n", report.ClusterID, report.NodeID)
		if report.Kept != "" {
			terminal.Say(&b, "the previous state is in %s\n", report.Kept)
		}
		if report.Rehearsal {
			fmt.Fprintln(&b, node.RehearsalNotice)
		}
		fmt.Fprintln(&b, "Start it with 'trent server', reapply the listed changes, and join the other nodes as new ones.")
		fmt.Fprintln(&b, newAuthority(report.Reissued))
	}
	_, err := io.WriteString(out, b.String())
	return err
}

// otherChanges returns the lost changes that leave every ciphertext readable.
func otherChanges(report *restore.Report) (others []restore.Change) {
	material := report.LostMaterial // in the same order
	for _, c := range report.Lost {
		if len(material) > 0 && reflect.DeepEqual(c, material[0]) {
			material = material[1:]
		} else {
			others = append(others, c)
		}
	}
	return others
}

func printChanges(b *strings.Builder, all []restore.Change) {
	for _, c := range all {
		terminal.Say(b, "  %s %s", c.Time.Format(time.RFC3339), c.Event)
		if c.Resource != "" {
			terminal.Say(b, " %s", c.Resource)
		}
		if c.Principal != "" {
			terminal.Say(b, " by %s", c.Principal)
		}
		if len(c.Request) > 0 && string(c.Request) != "null" {
			terminal.Say(b, " %s", []byte(c.Request))
		}
		b.WriteByte('\n')
	}
}

func confirmationsRestoreCommand() *cobra.Command {
	return &cobra.Command{
		Use: "restore DIGEST", Short: "Confirm a restore that may bring back deleted keys", Args: cli.Arguments(cobra.ExactArgs(1)),
		Long: "Confirm a restore that may bring back deleted keys and revoked permissions. 'trent operator snapshot\n" +
			"restore' prints the digest, and takes the code printed here as --confirmation.\n\n" +
			"Set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY to a named operator's credentials. No node is\n" +
			"contacted.",
		Example: "  trent operator confirmations restore 9f86d081884c7d659a2feaa0c55ad015a3bf4f1b2b0b822cd15d6c15b0f00a08",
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
			return terminal.Say(cmd.OutOrStdout(), "%s:%s\n", id, restore.ConfirmationCode(secret, digest))
		},
	}
}
