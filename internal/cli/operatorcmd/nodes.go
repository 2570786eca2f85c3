package operatorcmd

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/trentkms/trent/internal/cli"
	"github.com/trentkms/trent/internal/cli/admin"
	"github.com/trentkms/trent/internal/service/operator"
)

func nodesCommand() *cobra.Command {
	return admin.Command(&cobra.Command{
		Use: "nodes", Short: "Show each node's version, health, HSM, disk space, snapshot and certificate", Args: cli.Arguments(cobra.NoArgs),
		Example: "  trent operator nodes",
	}, operator.ListNodes, nil, func(out io.Writer, all *operator.AllFacts) error {
		t := cli.NewTable(out, "NODE\tVERSION\tHEALTH\tHSM\tFREE SPACE\tSNAPSHOT\tCERTIFICATE UNTIL\tPROTECTION\tNAME\tSITE")
		for _, f := range all.Nodes {
			name, site := placeCells(f.Place)
			t.Row("%s\t%s\t%s\t%s\t%s\t%s\t%s\t%s\t%s\t%s", f.ID, f.Version, trouble(f), strings.TrimSpace(f.HSM.Kind+" "+f.HSM.Label), freeSpace(f), savedAt(f), day(f.CertificateUntil), protection(f.HSM), name, site)
		}
		for id, why := range all.Silent {
			name, site := placeCells(all.SilentPlaces[id])
			t.Row("%s\t\t%s\t\t\t\t\t\t%s\t%s", id, why, name, site)
		}
		return t.Flush()
	})
}

// trouble returns what is wrong with a node, "ok" if nothing is.
func trouble(f *operator.Facts) string {
	var all []string
	for part, state := range f.Health {
		if state != "ok" {
			first, _, _ := strings.Cut(state, "\n") // details follow in operator status
			all = append(all, part+": "+first)
		}
	}
	slices.Sort(all)
	if len(all) == 0 {
		return "ok"
	}
	return strings.Join(all, "; ")
}

func freeSpace(f *operator.Facts) string {
	least := int64(-1)
	for _, d := range f.Disks {
		if least < 0 || d.Free < least {
			least = d.Free
		}
	}
	return fmt.Sprintf("%.1f GB", float64(max(least, 0))/1e9)
}

func savedAt(f *operator.Facts) string {
	switch {
	case f.Snapshots == nil:
		return "-"
	case f.Snapshots.SavedAt.IsZero():
		return "none yet"
	}
	return f.Snapshots.SavedAt.Format(time.RFC3339)
}

func day(t time.Time) string {
	if t.IsZero() {
		return "-"
	}
	return t.UTC().Format(time.DateOnly)
}

// protection returns a node's level. Releases that do not tell it have no seals.
func protection(h operator.HSMFacts) string {
	switch {
	case h.Protection != "":
		return h.Protection
	case h.Kind == "pkcs11":
		return "HSM"
	}
	return "PIN file"
}
