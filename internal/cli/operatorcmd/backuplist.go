package operatorcmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/trentkms/trent/cmd/trent/config"
	"github.com/trentkms/trent/cmd/trent/exit"
	"github.com/trentkms/trent/internal/base/terminal"
	"github.com/trentkms/trent/internal/cli"
	"github.com/trentkms/trent/internal/server/continuous"
	"github.com/trentkms/trent/internal/server/target"
)

// backupListing is the output of operator backup list.
type backupListing struct {
	Target string `json:"target"`
	// Verified is always false: names and headers are not authenticated.
	Verified bool            `json:"verified"`
	Clusters []listedCluster `json:"clusters"`
	// Unreadable are the files that were found damaged. Most files are not opened.
	Unreadable []string `json:"unreadable,omitempty"`
}

type listedCluster struct {
	ID     string `json:"clusterId"`
	Region string `json:"region"`
	// Default says that a restore of the region takes this cluster without --cluster.
	Default      bool                `json:"default"`
	FirstWritten time.Time           `json:"firstWritten"`
	LastWritten  time.Time           `json:"lastWritten"`
	Snapshots    []listedSnapshot    `json:"snapshots"`
	Segments     int                 `json:"segments"`
	Periods      []continuous.Period `json:"periods"`
}

type listedSnapshot struct {
	Name       string    `json:"name"`
	RegionTime time.Time `json:"regionTime"`
	Index      uint64    `json:"index"`
}

func backupListCommand() *cobra.Command {
	var (
		c       configFlags
		form    cli.Format
		verbose bool
	)
	cmd := &cobra.Command{
		Use: "list [TARGET]", Short: "Show the clusters in a backup target, and the times that can be restored",
		Args: cli.Arguments(cobra.MaximumNArgs(1)),
		Long: "Show the clusters in a backup target, and the times that can be restored. TARGET is s3://BUCKET/PREFIX\n" +
			"or a directory; the default is the configuration's. It needs no node and no key, and so it verifies\n" +
			"nothing: it reads the names of the files and a few headers.",
		Example: "  trent operator backup list s3://example-backup/eu-central-1/ --backup-s3-credentials-file s3-credentials",
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) == 0 {
				cfg, err := config.Load(c.path)
				if err != nil || cfg.Backup == nil || cfg.Backup.Target == "" {
					return exit.Usage(errors.Join(errors.New("name a target: s3://BUCKET/PREFIX or a directory"), err))
				}
				args = []string{cfg.Backup.Target}
			}
			from, err := c.backupOpener()(args[0])
			if err != nil {
				return err
			}
			listing, err := listBackups(cmd.Context(), from)
			if err != nil {
				return err
			}
			if form == cli.FormatJSON {
				return encode(cmd.OutOrStdout(), listing)
			}
			return listing.print(cmd.OutOrStdout(), verbose)
		},
	}
	c.s3().add(cmd)
	cmd.Flags().StringVar(&c.path, "config", "", config.Usage)
	cli.VerboseFlag(cmd, &verbose, "each snapshot")
	cli.FormatFlag(cmd, &form)
	return cmd
}

func listBackups(ctx context.Context, from target.Target) (*backupListing, error) {
	catalog, err := continuous.ReadCatalog(ctx, from)
	if err != nil {
		return nil, err
	}
	listing := &backupListing{Target: from.Locate(""), Clusters: []listedCluster{}}
	for _, in := range catalog.Clusters {
		chosen, _ := catalog.Choose(in.Region, time.Time{}) // nil if a restore would ask
		row := listedCluster{ID: in.ID, Region: in.Region, Default: chosen == in, Segments: len(in.Segments), Snapshots: []listedSnapshot{}}
		row.FirstWritten, row.LastWritten = in.Written()
		for _, f := range in.Snapshots {
			row.Snapshots = append(row.Snapshots, listedSnapshot{f.Name, time.UnixMilli(f.Header.RegionTime).UTC(), f.Index})
		}
		row.Periods, err = catalog.Periods(ctx, in)
		if err != nil {
			return nil, err
		}
		listing.Clusters = append(listing.Clusters, row)
	}
	for _, f := range catalog.Files() {
		if f.Err != nil {
			listing.Unreadable = append(listing.Unreadable, f.Name)
		}
	}
	return listing, nil
}

func (l *backupListing) print(out io.Writer, verbose bool) error {
	var b strings.Builder
	// With milliseconds, each time between the two ends of a period is fit for --until.
	stamp := func(t time.Time) string { return t.Format("2006-01-02T15:04:05.000Z") }
	for _, c := range l.Clusters {
		choice := "restored only with --cluster"
		if c.Default {
			choice = "restored by default"
		}
		terminal.Say(&b, "cluster %s of region %s, %s\n", c.ID, c.Region, choice)
		terminal.Say(&b, "  %s and %s, written from %s to %s\n", cli.Count(len(c.Snapshots), "snapshot"), cli.Count(c.Segments, "segment"),
			c.FirstWritten.Format(time.RFC3339), c.LastWritten.Format(time.RFC3339))
		for _, p := range c.Periods {
			kind := "restorable"
			if p.Hole {
				kind = "HOLE      "
			}
			terminal.Say(&b, "  %s  %s to %s\n", kind, stamp(p.From), stamp(p.To))
		}
		if len(c.Periods) == 0 {
			fmt.Fprintln(&b, "  not restorable without a snapshot from elsewhere")
		}
		for _, s := range c.Snapshots {
			if verbose {
				terminal.Say(&b, "  snapshot    %s %s\n", stamp(s.RegionTime), s.Name)
			}
		}
		fmt.Fprintln(&b)
	}
	if len(l.Clusters) == 0 {
		terminal.Say(&b, "%s has no backup.\n", l.Target)
	}
	for _, name := range l.Unreadable {
		terminal.Say(&b, "WARNING: %s is damaged\n", name)
	}
	fmt.Fprintln(&b, "Nothing was verified: these times come from names and headers. A restore with --dry-run checks the files.")
	_, err := io.WriteString(out, b.String())
	return err
}
