package iam

import (
	"context"
	"errors"
	"reflect"
	"strings"
	"testing"

	"github.com/trentkms/trent/region"
	"github.com/trentkms/trent/region/iamfault"
	"github.com/trentkms/trent/region/policy"
	"github.com/trentkms/trent/region/work"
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

var errNoTurn = errors.New("no turn")

type fullQueue struct{}

func (fullQueue) Wait(context.Context, bool) (work.Turn, error) { return nil, errNoTurn }

func TestHeavyPoliciesTakeTurns(t *testing.T) {
	for wildcards, want := range map[int]error{1: nil, 1900: errNoTurn} {
		c := &region.Call{Work: new(work.NewQueued(t.Context(), fullQueue{}))}
		document := `{"Version":"2012-10-17","Statement":{"Effect":"Allow","Action":"kms:*","Resource":"*",` +
			`"Condition":{"StringLike":{"aws:username":"` + strings.Repeat("*x?", wildcards) + `"}}}}`
		if err := checkVersion(c, document); !errors.Is(err, want) {
			t.Errorf("checkVersion(%d wildcards) without a turn = %v, want %v", wildcards, err, want)
		}
	}
}
