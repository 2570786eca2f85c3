package acts

import "testing"

// TestFinalRequests: a dry run is never final, and what cannot be read always is.
func TestFinalRequests(t *testing.T) {
	for body, want := range map[string][2]bool{
		`{}`: {true, false}, `{"destroyOld":true}`: {true, true}, `{"recoveryKey":"AAAA"}`: {true, true},
		`{"destroyOld":true,"dryRun":true}`: {false, false}, `{"dryRun":true,"dryRun":1}`: {true, true},
	} {
		if got := [2]bool{ForgetRegion.final([]byte(body)), Of("POST /v1/domain-key/rotation").final([]byte(body))}; got != want {
			t.Errorf("%s: forgetting a region and rotating are final: %v, want %v", body, got, want)
		}
	}
}
