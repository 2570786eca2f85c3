// Package nodetest forwards to the test helpers of the server, which have moved to an internal package.
//
// Deprecated: run 'trent dev' in tests. This package keeps the names of release 0.2.0 and gets no
// new ones.
package nodetest

import (
	"testing"

	"github.com/trentkms/trent/cmd/trent/config"
	"github.com/trentkms/trent/internal/server/node"
	"github.com/trentkms/trent/internal/server/node/nodetest"
)

// Served is a running node, and its root credentials.
type Served = nodetest.Served

// Config returns the configuration of an embedded node in a temporary directory.
func Config(t *testing.T) *config.File { return nodetest.Config(t) }

// Open opens a node; bootstrap begins a region.
func Open(t *testing.T, f *config.File, bootstrap bool) *node.Node {
	return nodetest.Open(t, f, bootstrap)
}

// Region opens the first node of a new region and returns the credentials of its root user.
func Region(t *testing.T, f *config.File) (n *node.Node, id string, secret []byte) {
	return nodetest.Region(t, f)
}

// Serve serves a new region until the test ends.
func Serve(t *testing.T, f *config.File) *Served { return nodetest.Serve(t, f) }

// Wait waits until ok returns true.
func Wait(t *testing.T, what string, ok func() bool) { nodetest.Wait(t, what, ok) }
