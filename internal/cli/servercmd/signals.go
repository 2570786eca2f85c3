package servercmd

import (
	"os"
	"os/signal"
	"syscall"
)

// outlive keeps a node's process alive when its terminal or the reader of its log goes away. By default, SIGHUP and a write to a closed
// pipe end a process silently, and service managers take that for a clean end. Lines that nobody reads are lost. hangups delivers the
// SIGHUPs.
func outlive() (hangups <-chan os.Signal) {
	signal.Notify(make(chan os.Signal, 1), syscall.SIGPIPE)
	c := make(chan os.Signal, 1)
	signal.Notify(c, syscall.SIGHUP)
	return c
}
