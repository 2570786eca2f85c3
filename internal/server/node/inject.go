//go:build !chaos

package node

import (
	"net/http"

	"github.com/trentkms/trent/cluster"
	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/hsm"
	"github.com/trentkms/trent/region/link"
)

// injector is where builds with the tag chaos put failpoints between the parts of a node. In this
// build it returns its arguments unchanged.
type injector struct{}

func (injector) Start(*Node) error                   { return nil }
func (injector) Module(m hsm.Module) hsm.Module      { return m }
func (injector) Sink(f sinkFunc) sinkFunc            { return f }
func (injector) Cluster(*cluster.Config, *fsm.FSM)   {}
func (injector) Votes() bool                         { return true }
func (injector) Link(l link.Link) link.Link          { return l }
func (injector) Handler(h http.Handler) http.Handler { return h }
