//go:build !(linux && (amd64 || arm64))

package node

import "net"

// asSocket returns the connection as it is: socket_linux.go has the cheaper one.
func asSocket(c net.Conn) net.Conn { return c }
