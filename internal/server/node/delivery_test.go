package node_test

import (
	"context"
	"encoding/json"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/kms"

	"github.com/trentkms/trent/api/audit"
	"github.com/trentkms/trent/cmd/trent/config"
	"github.com/trentkms/trent/internal/server/node"
	"github.com/trentkms/trent/internal/server/node/nodetest"
)

// TestEventDelivery: a rotation reaches a file and a webhook, which fails first, and each event has one id. After a restart, a target
// continues after the last event that it received. A target that asks for advance notice receives one for a coming deletion.
func TestEventDelivery(t *testing.T) {
	var tries atomic.Int64
	got := make(chan []byte, 16)
	hook := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		b, _ := io.ReadAll(r.Body)
		if tries.Add(1) == 1 {
			w.WriteHeader(http.StatusServiceUnavailable)
			return
		}
		got <- b
	}))
	defer hook.Close()
	s := nodetest.Serve(t, nodetest.Config(t))
	dir := t.TempDir()
	path := filepath.Join(dir, "events.jsonl")
	s.Node.Config().Events = []config.Events{{Name: "hook", Webhook: hook.URL}, {Name: "file", File: path, DetailTypes: []string{"KMS CMK Rotation"}},
		{Name: "none", File: filepath.Join(dir, "none"), DetailTypes: []string{"KMS CMK Deletion"}},
		{Name: "ahead", File: filepath.Join(dir, "ahead"), DetailTypes: []string{"KMS CMK Approaching Deletion"}, DaysBefore: []int{30, 8}}}
	for _, c := range s.Node.Config().Events { // as at an earlier start: what comes is new
		if err := s.Node.DeliverFrom(c.Name, audit.Position{}); err != nil {
			t.Fatal(err)
		}
	}
	client := kms.New(kms.Options{Region: s.File.Region, BaseEndpoint: &s.URL, Credentials: aws.CredentialsProviderFunc(func(context.Context) (aws.Credentials, error) {
		return aws.Credentials{AccessKeyID: s.ID, SecretAccessKey: s.Secret}, nil
	})})
	key, err := client.CreateKey(t.Context(), &kms.CreateKeyInput{})
	if err == nil {
		_, err = client.RotateKeyOnDemand(t.Context(), &kms.RotateKeyOnDemandInput{KeyId: key.KeyMetadata.KeyId})
	}
	if err == nil {
		_, err = client.ScheduleKeyDeletion(t.Context(), &kms.ScheduleKeyDeletionInput{KeyId: key.KeyMetadata.KeyId, PendingWindowInDays: aws.Int32(7)})
	}
	if err != nil {
		t.Fatal(err)
	}
	s.Node.SendEvents()
	var e node.KeyEvent
	select {
	case b := <-got:
		if err := json.Unmarshal(b, &e); err != nil {
			t.Fatal(err)
		}
	case <-time.After(60 * time.Second):
		t.Fatal("the webhook gets nothing")
	}
	if e.DetailType != "KMS CMK Rotation" || e.Detail["key-id"] != *key.KeyMetadata.KeyId || e.Detail["rotation-type"] != "ON_DEMAND" || tries.Load() != 2 {
		t.Errorf("the webhook got %+v at try %d", e, tries.Load())
	}
	line := func(path string) (written node.KeyEvent) {
		for deadline := time.Now().Add(60 * time.Second); ; time.Sleep(20 * time.Millisecond) {
			if b, err := os.ReadFile(path); err == nil && json.Unmarshal(b, &written) == nil {
				return written
			} else if time.Now().After(deadline) {
				t.Fatalf("the file has %q, %v", b, err)
			}
		}
	}
	if ahead := line(filepath.Join(dir, "ahead")); ahead.DetailType != "KMS CMK Approaching Deletion" || ahead.Detail["key-id"] != *key.KeyMetadata.KeyId {
		t.Errorf("before the deletion comes %+v", ahead)
	}
	if written := line(path); written.ID != e.ID {
		t.Errorf("the file has %s, the webhook %s", written.ID, e.ID)
	}
	if _, err := os.Stat(filepath.Join(dir, "none")); err == nil {
		t.Error("a target got what it does not want")
	}
	// The position is after the event once that is delivered.
	for deadline := time.Now().Add(60 * time.Second); ; time.Sleep(20 * time.Millisecond) {
		b, err := os.ReadFile(filepath.Join(s.Node.Config().DataDir, "events-hook"))
		if err == nil && string(b) != "0.0\n" {
			break
		} else if time.Now().After(deadline) {
			t.Fatal("the position is not kept")
		}
	}
}
