package api

import (
	"testing"

	"github.com/trentkms/trent/api/jsonapi"
)

func TestTargetsOfSDKs(t *testing.T) {
	const whole = "com.amazonaws.cloudtrail.v20131101.CloudTrail_20131101."
	s := &jsonService{API: &jsonapi.API{Target: whole}}
	for target, want := range map[string]bool{
		whole + "LookupEvents":             true, // Python
		"CloudTrail_20131101.LookupEvents": true, // Go, JavaScript
		"LookupEvents":                     false,
	} {
		if name, ok := s.operationOf(target); ok != want || name != "LookupEvents" {
			t.Errorf("operationOf(%q) = %q, %t, want LookupEvents, %t", target, name, ok, want)
		}
	}
}
