//go:build !linux

package trenttest

import "syscall"

// ends makes a node end with the test process, if the system can do that.
func ends() *syscall.SysProcAttr { return nil }

// OwnNetwork does nothing: only Linux has network namespaces.
func OwnNetwork() error { return nil }
