package devcmd

import (
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/http/pprof"
	"runtime"
	"time"

	"github.com/trentkms/trent/cmd/trent/exit"
)

// servePprof serves Go's profiler for developers of Trent. Profiles show what a process does, so the profiler has its own address, only on
// the loopback interface, and is off by default.
func servePprof(address string) (stop func(), err error) {
	host, _, err := net.SplitHostPort(address)
	if err != nil {
		return nil, exit.Usage(fmt.Errorf("--pprof: %w", err))
	}
	if ip := net.ParseIP(host); ip == nil || !ip.IsLoopback() {
		return nil, exit.Usage(errors.New("--pprof takes an address of the loopback interface, such as 127.0.0.1:6060"))
	}
	l, err := net.Listen("tcp", address)
	if err != nil {
		return nil, fmt.Errorf("--pprof: %w", err)
	}
	runtime.MemProfileRate = 512 << 10 // Go's default
	mux := http.NewServeMux()
	mux.HandleFunc("/debug/pprof/", pprof.Index)
	mux.HandleFunc("/debug/pprof/profile", pprof.Profile)
	mux.HandleFunc("/debug/pprof/trace", pprof.Trace)
	s := &http.Server{Handler: mux, ReadHeaderTimeout: 10 * time.Second}
	go func() { _ = s.Serve(l) }()
	return func() { _ = s.Close() }, nil
}
