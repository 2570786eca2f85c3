//go:build profile

package main

import (
	"log"
	"net/http"
	_ "net/http/pprof" //nolint:gosec // no release has this file
	"os"
)

// init serves Go's profiler to the benchmarks, which name an address of the loopback interface.
func init() {
	if address := os.Getenv("TRENT_PPROF"); address != "" {
		go func() { log.Print(http.ListenAndServe(address, nil)) }() //nolint:gosec // a profile takes long
	}
}
