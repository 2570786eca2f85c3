package node

import (
	"log/slog"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/trentkms/trent/api"
	"github.com/trentkms/trent/api/audit"
	"github.com/trentkms/trent/cluster"
	"github.com/trentkms/trent/cluster/transport"
	"github.com/trentkms/trent/cmd/trent/config"
	"github.com/trentkms/trent/region"
	"github.com/trentkms/trent/region/federation"
	"github.com/trentkms/trent/region/membership"
)

// Config is the configuration that the node was opened with.
func (n *Node) Config() *config.File { return n.cfg }

// Log is the operator's log.
func (n *Node) Log() *slog.Logger { return n.log }

// Service implements the operations.
func (n *Node) Service() *region.Service { return n.service }

// Server answers the API's calls.
func (n *Node) Server() *api.Server { return n.server }

// Cluster is the node's part of the Raft group.
func (n *Node) Cluster() *cluster.Node { return n.cluster }

// Members are the nodes of the region.
func (n *Node) Members() *membership.Members { return n.members }

// Regions are the other regions, nil if the node's configuration has no cluster.
func (n *Node) Regions() *federation.Regions { return n.regions }

// Port is where other nodes reach this one, nil if the node's configuration has no cluster.
func (n *Node) Port() *transport.Server { return n.wire }

// Audit is the node's audit log.
func (n *Node) Audit() *audit.Log { return n.audit }

// Metrics are what /metrics serves.
func (n *Node) Metrics() *prometheus.Registry { return n.metrics }
