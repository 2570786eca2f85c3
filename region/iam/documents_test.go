package iam

import (
	"reflect"
	"testing"

	"github.com/trentkms/trent/region/iamfault"
	"github.com/trentkms/trent/region/policy"
)

// TestRefusedDocuments: each refusal of a document has its own error in IAM.
func TestRefusedDocuments(t *testing.T) {
	for refusal, want := range map[error]error{
		&policy.MalformedError{Principal: "p"}:                               iamfault.MalformedPolicyDocument("Invalid principal in policy: p"),
		&policy.InvalidARNError{ARN: "a"}:                                    iamfault.MalformedPolicyDocument(`Invalid principal in policy: "AWS":"a"`),
		&policy.TooLargeError{Kind: policy.SessionPolicy, Size: 3, Limit: 2}: iamfault.PackedPolicyTooLarge("The session policy has 3 characters, at most 2 are allowed."),
		&policy.TooLargeError{Limit: 2}:                                      iamfault.LimitExceeded("Cannot exceed quota for PolicySize: 2"),
	} {
		if got := identityPolicyFault(refusal); !reflect.DeepEqual(got, want) {
			t.Errorf("got %v, want %v", got, want)
		}
	}
}
