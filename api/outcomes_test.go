package api_test

import (
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/iam"
	"github.com/aws/aws-sdk-go-v2/service/kms"
	"github.com/aws/smithy-go"

	"github.com/trentkms/trent/cluster"
)

// TestRecordsOfFailedChanges: a change that was not written has one record, with the error that the client got. The edge does not record a
// change whose outcome is unknown: if it has taken effect, every node that applies it records it.
func TestRecordsOfFailedChanges(t *testing.T) {
	refusals := []error{
		cluster.ErrNotLeader, cluster.ErrNoLeader, cluster.ErrTooBusy, cluster.ErrDiskFull, cluster.ErrClockOff, cluster.ErrTimeAhead,
		cluster.ErrOldNodes, cluster.ErrCanceled, cluster.ErrClosed, cluster.ErrLeaderUnreachable,
	}
	source, err := os.ReadFile("../cluster/errors.go")
	if err != nil {
		t.Fatal(err)
	}
	if n := strings.Count(string(source), " = refusal("); n != len(refusals) {
		t.Errorf("package cluster has %d refusals, %d are tried", n, len(refusals))
	}
	l := newGrantLab(t)
	key, ctx := l.key(), t.Context()
	changes := map[string]func() error{
		"DisableKey": func() error { return only(l.as(owner).DisableKey(ctx, &kms.DisableKeyInput{KeyId: key})) },
		"CreateKey":  func() error { return only(l.as(owner).CreateKey(ctx, &kms.CreateKeyInput{})) },
		"CreateUser": func() error {
			return only(l.root(owner).iam.CreateUser(ctx, &iam.CreateUserInput{UserName: aws.String("nobody")}))
		},
	}
	during := func(failure error, f func()) {
		set := func(err error) {
			l.mu.Lock()
			defer l.mu.Unlock()
			l.refusal = err
		}
		set(failure)
		defer set(nil)
		f()
	}
	for _, cause := range append(refusals, cluster.ErrUnknown) {
		for name, change := range changes {
			l.recorded(name)
			var err error
			during(fmt.Errorf("wrapped: %w", cause), func() { err = change() })
			var told smithy.APIError
			if !errors.As(err, &told) {
				t.Errorf("%s, %v: %v", name, cause, err)
				continue
			}
			records := l.recorded(name)
			if errors.Is(cause, cluster.ErrUnknown) {
				if len(records) != 0 {
					t.Errorf("%s, %v: the edge records it as %v", name, cause, records[0]["errorCode"])
				}
				continue
			}
			if len(records) != 1 || records[0]["errorCode"] == nil || records[0]["responseElements"] != nil {
				t.Errorf("%s, %v: answered with %s and recorded as %v", name, cause, told.ErrorCode(), records)
			}
		}
	}
}
