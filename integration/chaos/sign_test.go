//go:build linux

package main

import (
	"testing"

	"github.com/trentkms/trent/integration/chaos/check"
)

func TestSlownessFindsNoFault(t *testing.T) {
	const call = "client 1 at r1n2: Encrypt attempts=1 -> "
	var slow []check.Anomaly
	for _, workload := range []string{"lifecycle", "aliases", "rights", "imports", "rotation", "ledger", "storm", "regions", "identities", "digests", "audit"} {
		for _, text := range []string{
			"k: no explanation found in 1m0s, and none ruled out (300 operations); it does not reach " + call + "ok",
			"k: not answered by a healed region: " + call + "timeout",
			"not opened by a healed cluster: " + call + "timeout",
			"r1n2 does not serve Encrypt after the end: timeout",
			"the regions took 1m0s to agree after the last partition; 13s are allowed on this machine",
			"the regions' identities differed 1m0s after the end: context deadline exceeded",
			"the state of r1n2 was never seen at the index of another node",
		} {
			slow = append(slow, check.Anomaly{Workload: workload, Text: text})
		}
	}
	for _, h := range hunts {
		if h.sign == nil {
			t.Errorf("the hunt for %s has no sign", h.bug)
		}
		if found := h.sign.among(slow); len(found) > 0 {
			t.Errorf("the hunt for %s counts %q, want only wrong answers", h.bug, found[0])
		}
	}
}
