package operatorcmd

import (
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/trentkms/trent/cmd/trent/config"
	"github.com/trentkms/trent/cmd/trent/exit"
	"github.com/trentkms/trent/hsm/recovery"
	"github.com/trentkms/trent/internal/cli"
	"github.com/trentkms/trent/internal/restore"
	"github.com/trentkms/trent/internal/setup"
	"github.com/trentkms/trent/internal/terminal"
)

func snapshotRestoreCommand() *cobra.Command {
	var (
		r                          restore.Options
		path, until                string
		recoveryFiles, passphrases []string
		custodians                 shareFlags
		form                       cli.Format
	)
	cmd := &cobra.Command{
		Use: "restore FILE|DIRECTORY", Short: "Begin a new cluster of the region with the state of a snapshot", Args: cli.Arguments(cobra.ExactArgs(1)),
		Long: "Begin a new cluster of the region with the state of a snapshot, on this node. No node of the old cluster may run on; further\n" +
			"nodes join as new ones. The server must not be running.\n\n" +
			"A directory is a copy of the target of continuous backup: the segments in it are replayed onto its newest snapshot.\n\n" +
			"The HSM must hold the domain key, or take it in by way of a recovery key. Give the audit logs written since the snapshot\n" +
			"(--audit-log, once for each node's): keys and material that were deleted since are not revived, and what was revoked or\n" +
			"changed since is listed, to be done again. Without a trail that is complete the restore needs --accept-restoring-deleted-keys.\n\n" +
			"Until the new state is complete the old one is not touched; what --replace replaces is kept beside it.",
		Example: "  trent operator snapshot restore region.snapshot --audit-log /backup/n1/audit\n" +
			"  trent operator snapshot restore /backup/target --recovery-key recovery.key --passphrase-file passphrase --dry-run\n" +
			"  trent operator snapshot restore /backup/target --until 2026-03-01T14:05:00Z --audit-log /var/lib/trent/audit --replace",
		RunE: func(cmd *cobra.Command, args []string) error {
			cfg, err := config.Load(path)
			if err != nil {
				return exit.Usage(err)
			}
			defer setup.KeepOwner(cfg, terminal.NewLogger(cfg.Log))()
			if err := cli.ProtectProcess(); err != nil {
				return err
			}
			r.File = args[0]
			if until != "" {
				if r.Until, err = time.Parse(time.RFC3339, until); err != nil {
					return exit.Usage(fmt.Errorf("--until is %q; it is a time with its zone, like 2026-03-01T14:05:00Z", until))
				}
			}
			r.RecoveryKeys = func() ([]*recovery.Key, error) { return custodians.keysAnd(cmd, recoveryFiles, passphrases) }
			report, err := r.Run(cmd.Context(), cfg)
			switch {
			case err == nil:
				return printRestore(cmd.OutOrStdout(), form, report)
			case report != nil:
				return errors.Join(printRestore(cmd.ErrOrStderr(), form, report), err)
			}
			return err
		},
	}
	flags := cmd.Flags()
	flags.StringVar(&path, "config", "", config.Usage)
	flags.StringArrayVar(&r.AuditLogs, "audit-log", nil, "directory with the audit log of a node since the snapshot; can be given more than once")
	flags.BoolVar(&r.AcceptRevival, "accept-restoring-deleted-keys", false, "restore although deleted keys and revoked rights may come back; it is audited")
	flags.StringVar(&r.Confirmation, "confirmation", "", "what a second operator has made with 'trent operator confirmations restore DIGEST'")
	flags.BoolVar(&r.AcceptUnusable, "accept-unusable-keys", false, "restore although the HSM cannot use every key; they stay in the state")
	flags.BoolVar(&r.Replace, "replace", false, "replace the state that the data directory holds")
	flags.BoolVar(&r.DryRun, "dry-run", false, "check everything, say what would be done and do nothing")
	flags.StringVar(&r.Segments, "segments", "", "directory with segments of continuous backup to replay onto the snapshot")
	flags.StringVar(&until, "until", "", "replay only the changes before this time (RFC 3339); later ones are listed")
	flags.StringArrayVar(&r.DeletedKeys, "restore-deleted-key", nil, "id or ARN of a key that returns although it was deleted since; can be given more than once")
	flags.StringArrayVar(&recoveryFiles, "recovery-key", nil, "recovery key by which the HSM takes the domain key in; can be given more than once")
	flags.StringArrayVar(&passphrases, "passphrase-file", nil, "file with the recovery key's passphrase, - for standard input; one for all keys, or one for each")
	cli.RenamedFlag(cmd, "audit-trail", "audit-log")
	cli.RenamedFlag(cmd, "accept-revival", "accept-restoring-deleted-keys")
	newCAFlag(cmd, &r.NewCA)
	custodians.add(cmd)
	cli.FormatFlag(cmd, &form)
	return cmd
}

func readRecoveryKeys(files, passphrases []string, stdin io.Reader) (keys []*recovery.Key, err error) {
	for i, file := range files {
		passphrase := ""
		if len(passphrases) > 0 {
			passphrase = passphrases[min(i, len(passphrases)-1)]
		}
		key, err := readRecoveryKey(file, passphrase, stdin)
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
	section("Lost", len(report.Lost), func() { printChanges(&b, report.Lost) })
	section("Not revived", len(report.NotRevived), func() {
		for _, what := range report.NotRevived {
			terminal.Say(&b, "  %s\n", what)
		}
	})
	section("To do again", len(report.Reapply), func() { printChanges(&b, report.Reapply) })
	terminal.Say(&b, "snapshot of region %s, %s, index %d: %s, %s, %s\n", report.Snapshot.Region,
		report.Snapshot.RegionTime.Format(time.RFC3339), report.Snapshot.Index,
		cli.Count(report.Snapshot.Accounts, "account"), cli.Count(report.Snapshot.Keys, "key"), cli.Count(report.Snapshot.Grants, "grant"))
	if p := report.Replay; p != nil {
		terminal.Say(&b, "from %s; %s cover the time until %s\n", p.SnapshotFile, cli.Count(p.Segments, "segment"), p.Covered.Format(time.RFC3339))
		for _, note := range p.Notes {
			terminal.Say(&b, "NOTE: %s\n", note)
		}
		terminal.Say(&b, "replayed up to %s, index %d: %s\n", p.RegionTime.Format(time.RFC3339), p.Index, cli.Count(p.Keys, "key"))
	}
	for _, id := range report.Returned {
		terminal.Say(&b, "key %s was deleted since then, and returns because it was named\n", id)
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
	terminal.Say(&b, "%s since then lost\n", known(len(report.Lost), "other change"))
	if len(report.Gaps) == 0 {
		terminal.Say(&b, "%s since then kept: what was deleted stays deleted\n", cli.Count(len(report.NotRevived), "deletion"))
	} else {
		terminal.Say(&b, "%s since then: those that no audit log shows are undone\n", known(len(report.NotRevived), "deletion"))
	}
	terminal.Say(&b, "%s since then undone, such as revocations: repeat what is listed under \"To do again\"\n", known(len(report.Reapply), "change"))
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
		fmt.Fprintln(&b, "Once the node runs, the other regions send again what had come from them, and what they know of this region's multi-Region keys.")
	}
	if len(report.Federations) > 0 {
		terminal.Say(&b, "%d federations made since, which are lost: %s\n", len(report.Federations), strings.Join(report.Federations, ", "))
		if report.Keyless {
			terminal.Say(&b, "The snapshot is from before this region had its signing key. In each of them: trent operator region forget %s\n", report.Snapshot.Region)
		}
		terminal.Say(&b, "Federate anew with each: there 'trent operator region token create %s', here 'trent operator region join'.\n", report.Snapshot.Region)
	}
	switch {
	case report.DryRun:
		fmt.Fprintln(&b, "nothing was done")
	case report.ClusterID != "":
		terminal.Say(&b, "restored as cluster %s, node %s\n", report.ClusterID, report.NodeID)
		if report.Kept != "" {
			terminal.Say(&b, "what was there before is in %s\n", report.Kept)
		}
		fmt.Fprintln(&b, "Start it with 'trent server', repeat what is listed, and join further nodes as new ones.")
		fmt.Fprintln(&b, newAuthority(report.Reissued))
	}
	_, err := io.WriteString(out, b.String())
	return err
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
			return terminal.Say(cmd.OutOrStdout(), "%s:%s\n", id, restore.ConfirmationCode(secret, digest))
		},
	}
}
