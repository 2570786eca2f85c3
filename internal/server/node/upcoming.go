//go:build !trent_upcoming

package node

// upcoming does nothing here. It starts what only a build that stands for the next version does.
func (n *Node) upcoming() {}
