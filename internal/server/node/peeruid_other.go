//go:build !linux

package node

import "net"

// peerUID returns "": only on Linux is the peer of a Unix socket asked for.
func peerUID(net.Conn) string { return "" }
