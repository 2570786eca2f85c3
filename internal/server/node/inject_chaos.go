//go:build chaos

package node

import "github.com/trentkms/trent/integration/chaos/inject"

// injector puts the failpoints of the chaos harness between the parts of a node.
type injector struct{ inject.Injector }

func (i *injector) Start(n *Node) error {
	return i.Attach(inject.Node{
		Region: n.cfg.Region, Context: n.life, Log: n.log, Opened: n.opened, Cluster: n.Cluster, Service: n.Service,
	})
}
