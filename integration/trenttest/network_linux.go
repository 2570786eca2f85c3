package trenttest

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"syscall"

	"golang.org/x/sys/unix"
)

// envOwnNetwork marks the process that OwnNetwork has started.
const envOwnNetwork = "TRENT_TEST_OWN_NETWORK"

// OwnNetwork, called first in TestMain, moves the tests into a network namespace that has only
// loopback: it runs them in a second process, and exits. Chromium cancels its requests whenever an
// interface of the machine comes or goes, and the chaos tests make interfaces. OwnNetwork returns
// if namespaces are not permitted; the chaos tests then make none either.
func OwnNetwork() error {
	if os.Getenv(envOwnNetwork) != "" {
		return raiseLoopback()
	}
	binary, err := Binary() // the build may need the network
	if err != nil {
		return err
	}
	tests := exec.Command("/proc/self/exe", os.Args[1:]...)
	tests.Env = append(os.Environ(), envOwnNetwork+"=1", EnvBinary+"="+binary)
	tests.Stdout = os.Stdout
	tests.Stderr = os.Stderr
	tests.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWNET, Pdeathsig: syscall.SIGKILL}
	err = tests.Run()
	if errors.Is(err, os.ErrPermission) {
		return nil
	}
	if tests.ProcessState == nil {
		return fmt.Errorf("start the tests in a network namespace: %w", err)
	}
	removeBinary()
	os.Exit(tests.ProcessState.ExitCode())
	return nil
}

func raiseLoopback() error {
	socket, err := unix.Socket(unix.AF_INET, unix.SOCK_DGRAM, 0)
	if err != nil {
		return err
	}
	defer func() { _ = unix.Close(socket) }()
	request, err := unix.NewIfreq("lo")
	if err != nil {
		return err
	}
	request.SetUint16(unix.IFF_UP)
	return unix.IoctlIfreq(socket, unix.SIOCSIFFLAGS, request)
}
