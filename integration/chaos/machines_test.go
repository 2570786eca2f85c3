//go:build linux

package main

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/kms"

	"github.com/trentkms/trent/integration/chaos/lab"
)

// TestClocksADayAhead rehearses what docs/operations/machines.md says of a region that started while its clocks were ahead: once the clocks are right, it
// refuses changes and says why, and it goes on after its operator has set region time back.
func TestClocksADayAhead(t *testing.T) {
	if testing.Short() {
		t.Skip("builds a program")
	}
	binary, _ := binaries(t)
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	l, err := lab.New(ctx, lab.Config{Dir: t.TempDir(), Binary: binary, Chaos: true})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := l.Close(); err != nil {
			t.Error(err)
		}
	})
	r := l.Regions[0]
	each := func(do func(n *lab.Node) error) {
		t.Helper()
		for _, n := range r.Members() {
			if err := do(n); err != nil {
				t.Fatal(err)
			}
		}
	}
	r.Kill()
	each(func(n *lab.Node) error { n.BootClock(24 * time.Hour); return n.Start() })
	each(func(n *lab.Node) error { return n.Await(ctx) })
	first := r.Members()[0]
	create := func() error {
		c := kms.New(kms.Options{Region: r.Name, BaseEndpoint: aws.String(first.URL), Credentials: aws.CredentialsProviderFunc(func(context.Context) (aws.Credentials, error) {
			return aws.Credentials{AccessKeyID: r.AccessKeyID, SecretAccessKey: r.Secret}, nil
		})})
		_, err := c.CreateKey(ctx, &kms.CreateKeyInput{})
		return err
	}
	eventually := func(what string, ok func() error) {
		t.Helper()
		for err := ok(); err != nil; err = ok() {
			if ctx.Err() != nil {
				t.Fatalf("%s: %v", what, err)
			}
			time.Sleep(100 * time.Millisecond)
		}
	}
	if _, err := first.Operate(ctx, "join-token", "create"); err != nil {
		t.Errorf("in the false future: %v", err)
	}

	each(func(n *lab.Node) error { return n.SetClock(ctx, 0) })
	eventually("the status says what to do", func() error {
		out, err := first.Operate(ctx, "status")
		if err == nil && !strings.Contains(string(out), "set-back-time") {
			err = errors.New(string(out))
		}
		return err
	})
	if _, err := first.Operate(ctx, "join-token", "create"); err == nil || !strings.Contains(err.Error(), "set-back-time") {
		t.Errorf("a change while region time stands still for a day: %v", err)
	}
	if _, err := first.Operate(ctx, "set-back-time", "--dry-run"); err != nil {
		t.Error(err)
	}
	if create() == nil {
		t.Error("a dry run has set region time back")
	}
	if _, err := first.Operate(ctx, "set-back-time", "--yes"); err != nil {
		t.Fatal(err)
	}
	eventually("keys are made again", create)
}
