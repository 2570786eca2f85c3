package restore

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/trentkms/trent/cmd/trent/config"
	"github.com/trentkms/trent/cmd/trent/exit"
	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/internal/server/node"
	"github.com/trentkms/trent/region"
)

// QuorumReport says what a recovery from the loss of quorum begins with.
type QuorumReport struct {
	Region     string `json:"region"`
	OldCluster string `json:"oldCluster"`
	ClusterID  string `json:"clusterId,omitempty"` // empty in a dry run
	NodeID     string `json:"nodeId"`
	LastIndex  uint64 `json:"lastIndex"`
	Term       uint64 `json:"term"`
	Accounts   int    `json:"accounts"`
	Keys       int    `json:"keys"`
	// Left are the nodes of the old cluster, which the new one does not have.
	Left []string `json:"left"`
	Kept string   `json:"kept,omitempty"` // where the old state is
	// Reissued are the listeners whose certificates the region's CA issues, which is a new one.
	Reissued []string `json:"reissued,omitempty"`
	DryRun   bool     `json:"dryRun,omitempty"`
}

// Reissued returns the listeners whose clients have to trust a new CA, in a cluster that begins with a state.
func Reissued(cfg *config.File, st *fsm.State, newCA bool) (names []string) {
	if !newCA && st.ListenerAuthority() != nil {
		return nil
	}
	for i := range cfg.Listeners {
		if cfg.Listeners[i].Issued {
			names = append(names, cfg.Listeners[i].Name)
		}
	}
	return names
}

// Quorum begins a new cluster with what this stopped node has, after the loss of quorum.
// Without yes it refuses, and says what would happen.
func Quorum(ctx context.Context, cfg *config.File, dryRun, yes, newCA bool) (*QuorumReport, error) {
	st, on, err := node.LoadStopped(cfg, dryRun || !yes)
	if err != nil {
		return nil, err
	}
	g := st.Region()
	if g == nil {
		return nil, errors.New("the node holds no region")
	}
	r := &QuorumReport{Region: g.Name, OldCluster: on.Identity.ClusterID, NodeID: on.Identity.NodeID, LastIndex: on.LastIndex, Term: on.Term, Left: []string{}, DryRun: dryRun}
	for a := range st.Accounts("") {
		r.Accounts++
		for range st.Keys(a.ID, "") {
			r.Keys++
		}
	}
	_, servers := st.Config()
	for _, s := range servers.Servers {
		if string(s.ID) != r.NodeID {
			r.Left = append(r.Left, fmt.Sprintf("%s (%s)", s.ID, s.Address))
		}
	}
	switch {
	case dryRun:
		return r, nil
	case !yes:
		others := "there is no other node"
		if len(r.Left) > 0 {
			others = "these nodes must never run again: " + strings.Join(r.Left, ", ")
		}
		return nil, exit.Held(fmt.Errorf("a new cluster will start from the data of node %s (term %d, last index %d), and %s. Confirm with --yes",
			r.NodeID, r.Term, r.LastIndex, others))

	}
	b := &node.Birth{Config: cfg, Log: node.NewLoggerFrom("warn", cfg.Log), State: st, Rein: fsm.Reincarnation{NewCA: newCA}, Event: region.OperatorEvent{Name: "RecoverQuorum", Details: []region.Note{
		{Name: "oldCluster", Value: r.OldCluster}, {Name: "lastIndex", Value: fmt.Sprint(r.LastIndex)}, {Name: "lost", Value: strings.Join(r.Left, ", ")},
		{Name: "newCA", Value: fmt.Sprint(newCA)},
	}}}
	b.OwnState = true
	b.Rehearsal = region.IsRehearsal(g.ClusterID)
	if err := b.Run(ctx); err != nil {
		return nil, fmt.Errorf("recover: %w (the previous state is untouched)", err)
	}
	r.ClusterID, r.Kept, r.Reissued = b.Rein.ClusterID, b.Kept, Reissued(cfg, st, newCA)
	return r, nil
}
