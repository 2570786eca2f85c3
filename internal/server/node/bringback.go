package node

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/trentkms/trent/cluster/backup"
	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/internal/base/errkind"
	"github.com/trentkms/trent/internal/server/continuous"
	"github.com/trentkms/trent/internal/server/target"
	"github.com/trentkms/trent/internal/service/bringback"
	"github.com/trentkms/trent/internal/service/operator"
	"github.com/trentkms/trent/region"
)

// shortestWait is the least time for which a key or a secret waits for its deletion.
const shortestWait = 7 * 24 * time.Hour

// BringBack finds the state that a request means in a backup, and brings back from it.
func (n backend) BringBack(ctx context.Context, in operator.BringBackRequest, until time.Time) (*bringback.Report, error) {
	if err := n.checkBackupPath(ctx, in.Source.Path); err != nil {
		return nil, err
	}
	x, err := bringback.Select(ctx, n.service, in.Key, in.Secrets)
	if err != nil {
		return nil, err
	}
	if !n.bringingBack.TryLock() { // each takes the memory of a state
		return nil, errkind.Conflict.New("this node is bringing something back already: try again when that has ended")
	}
	defer n.bringingBack.Unlock()
	if !in.DryRun { // a load balancer may cut the connection long before the search ends
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(context.WithoutCancel(ctx), operator.LongTimeout)
		defer cancel()
		defer context.AfterFunc(n.life, cancel)()
	}
	from := n.target
	switch path := in.Source.Path; {
	case path != "":
		info, err := os.Stat(path)
		if err != nil {
			return nil, errkind.Invalid.New("the node cannot read the backup: %w", err)
		}
		if !info.IsDir() {
			return n.bringBackFromFile(ctx, x, in, info)
		}
		from = target.Directory(path)
	case from == nil && n.cfg.Backup == nil:
		return nil, errkind.Conflict.New("this node has no backup block in its configuration: name a snapshot or a directory with --from")
	case from == nil:
		from = target.Directory(n.cfg.Backup.Directory)
	}
	catalog, err := continuous.ReadCatalog(ctx, from)
	if err != nil {
		return nil, fmt.Errorf("read %s: %w", from.Locate(""), err)
	}
	search := &continuous.Search{
		Catalog: catalog, Open: n.openOwnBackup(ctx), Until: until, Lasts: shortestWait, Turn: n.backupTurn,
	}
	defer search.End()
	return n.bringBackFromTarget(ctx, x, in, search)
}

// checkBackupPath lets only the admin socket name a file, and only on its own node: a remote
// operator has no account on the machine, and must not learn what is on it.
func (n *Node) checkBackupPath(ctx context.Context, path string) error {
	node, overSocket := strings.CutPrefix(region.AskerOf(ctx).By, operator.SocketOfNode)
	switch {
	case path == "":
		return nil
	case !overSocket:
		return errkind.Forbidden.New("only the admin socket can name a path on the node; without one, the node reads its own backups")
	case node != n.cluster.Identity().NodeID:
		return errkind.Conflict.New("the request names a path on node %s: confirm it at that node", node)
	case !filepath.IsAbs(path):
		return errkind.Invalid.New("the path of the backup must be absolute")
	}
	return nil
}

// openOwnBackup opens files with the domain key versions that the region has, in the node's HSM.
func (n *Node) openOwnBackup(ctx context.Context) continuous.OpenFunc {
	return func(d *backup.DomainKey, f *backup.File) ([]byte, error) {
		if err := bringback.CheckDomain(n.cluster.State(), d.Version, d.ID); err != nil {
			return nil, fmt.Errorf("%w: %w", continuous.ErrNoDomainKey, err)
		}
		key, err := n.openBackupKey(ctx, d, f)
		if errors.Is(err, continuous.ErrNoDomainKey) { // the region has it, so the HSM has failed
			err = fmt.Errorf("%w: %w", continuous.ErrUnopened, err)
		}
		return key, err
	}
}

func (n *Node) bringBackFromFile(ctx context.Context, x *bringback.Selection, in operator.BringBackRequest, info os.FileInfo) (*bringback.Report, error) {
	switch {
	case !info.Mode().IsRegular():
		return nil, errkind.Invalid.New("%s is neither a file nor a directory", in.Source.Path)
	case in.Source.Until != "" || in.Source.Cluster != "":
		return nil, errkind.Invalid.New("a snapshot has one state: --until and --cluster are for a directory or the target")
	}
	release, err := n.backupTurn.Take(ctx)
	if err != nil {
		return nil, err
	}
	defer release()
	_, old, err := ReadSnapshot(in.Source.Path, func(f *backup.File) ([]byte, error) {
		if f.Header.Region != n.cfg.Region {
			return nil, errkind.Invalid.New("it is a backup of region %q, not of %s", f.Header.Region, n.cfg.Region)
		}
		return n.openOwnBackup(ctx).Snapshot(f)
	})
	if err != nil {
		return nil, fmt.Errorf("%s: %w", in.Source.Path, err)
	}
	return x.From(ctx, old, in.DryRun)
}

// bringBackFromTarget brings back from the newest cluster that has something which the region
// lacks.
func (n *Node) bringBackFromTarget(ctx context.Context, x *bringback.Selection, in operator.BringBackRequest,
	search *continuous.Search) (report *bringback.Report, err error) {
	live := n.cluster.State()
	clusters, err := ancestry(search.Catalog, live, in.Source.Cluster)
	if err != nil {
		return nil, err
	}
	if strays := len(search.Catalog.Strays); strays > 0 {
		search.Notes = append(search.Notes, fmt.Sprintf("%d of the files cannot be read, such as %s", strays, search.Catalog.Strays[0].Path))
	}
	for _, c := range clusters {
		matches := x.In
		if c.ID == live.Region().ClusterID && search.Until.IsZero() {
			matches = x.BeforeLoss
		}
		old, err := search.Last(ctx, c, matches)
		if err != nil {
			return nil, err
		}
		if old == nil {
			continue
		}
		report, err = x.From(ctx, old, in.DryRun)
		if err != nil {
			return nil, err
		}
		if !report.Empty() {
			break
		}
	}
	switch {
	case report != nil:
	case x.In(live):
		report = x.Nothing(in.DryRun)
	default:
		lines := append([]string{fmt.Sprintf("no backup in %s has %v", search.Catalog.Target.Locate(""), x)}, search.Notes...)
		return nil, errkind.NotFound.New("%s", strings.Join(lines, "; "))
	}
	report.Notes = search.Notes
	return report, nil
}

// ancestry returns the cluster with an ID, or else the running one and those before it, newest
// first. Later ones are rehearsals or abandoned restores, whose policies were never the tenants'.
func ancestry(c *continuous.Catalog, live *fsm.State, id string) ([]*continuous.Cluster, error) {
	r := live.Region()
	var clusters []*continuous.Cluster
	other := ""
	for _, in := range slices.Backward(c.Clusters) {
		switch {
		case len(in.Snapshots) == 0:
		case in.Region != r.Name || in.Partition != r.Partition:
			other = fmt.Sprintf(", only one of region %q", in.Region)
		case id != "" && in.ID != id:
		case id != "" || in.ID == r.ClusterID || fsm.IncarnationOf(in.Snapshots[0].Index) < fsm.IncarnationOf(live.Index()):
			clusters = append(clusters, in)
		}
	}
	switch {
	case len(clusters) > 0:
		return clusters, nil
	case id != "":
		return nil, errkind.NotFound.New("%s has no snapshot of cluster %q of this region", c.Target.Locate(""), id)
	}
	return nil, errkind.NotFound.New("%s has no snapshot of this region's cluster or an earlier one%s", c.Target.Locate(""), other)
}
