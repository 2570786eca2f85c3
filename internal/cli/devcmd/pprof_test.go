package devcmd

import (
	"testing"
)

// TestPprofAddress: the profiler is never available beyond this machine.
func TestPprofAddress(t *testing.T) {
	for _, address := range []string{"0.0.0.0:0", ":0", "[::]:0", "192.0.2.1:0", "localhost", "example.com:0"} {
		if stop, err := servePprof(address); err == nil {
			stop()
			t.Errorf("%s: accepted", address)
		}
	}
	stop, err := servePprof("127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	stop()
}
