// Package pod lets the pods of the Helm chart create a region by themselves. They communicate
// through a secret that the chart creates empty: the first pod records there that the region
// exists, the leader stores a join token for every pod that should belong to it, and each pod takes
// its own.
package pod

import (
	"context"
	"crypto/rand"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"time"

	"github.com/trentkms/trent/cluster"
	"github.com/trentkms/trent/cluster/durable"
	"github.com/trentkms/trent/cluster/notify"
	"github.com/trentkms/trent/cluster/transport"
	"github.com/trentkms/trent/cmd/trent/config"
	"github.com/trentkms/trent/cmd/trent/exit"
	"github.com/trentkms/trent/cmd/trent/podsecrets"
	"github.com/trentkms/trent/internal/server/setup"
	"github.com/trentkms/trent/region/membership"
)

const (
	// regionMark is the entry with the id of the region's cluster. It keeps a first pod that has lost its volume from creating another region.
	regionMark = "cluster"
	// retryAfter is how soon a pod repeats what failed, checkEvery how often the leader looks for missing pods.
	retryAfter = 2 * time.Second
	checkEvery = 10 * time.Second
	// tokenRest is how long a token must still be valid; otherwise it is replaced.
	tokenRest = 10 * time.Minute
)

// Entry is a pod that is joining the region.
type Entry struct {
	Config             *config.File
	Secrets            *podsecrets.Client
	Secret, RootSecret string
	PINSecret          string // the secret with the HSM's PIN
	Name, First, Via   string
	Log                *slog.Logger
	complained         string
}

// Run returns once the volume contains a node.
func (e *Entry) Run(ctx context.Context) error {
	for {
		done, err := e.step(ctx)
		if done {
			return err
		}
		if err == nil {
			continue
		}
		if !errors.Is(err, podsecrets.ErrChanged) && notify.Changed(&e.complained, err.Error()) {
			e.Log.Warn("not in the region yet", "pod", e.Name, "error", err)
		}
		select {
		case <-time.After(retryAfter):
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

func (e *Entry) step(ctx context.Context) (done bool, err error) {
	exists, err := cluster.HasNode(filepath.Join(e.Config.DataDir, "raft"))
	if err != nil {
		return false, err
	}
	made, err := os.ReadFile(e.rootFile())
	defer clear(made)
	founding := err == nil
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return false, err
	}
	switch {
	case founding && len(made) > 0:
		return false, e.handOver(ctx, made)
	case founding:
		return false, e.found(ctx) // the previous attempt was interrupted
	case exists:
		return true, nil // without asking Kubernetes, which may be away
	}
	s, err := e.Secrets.Get(ctx, e.Secret)
	if err != nil {
		return false, err
	}
	if err := e.ensurePIN(ctx, len(s.Data[regionMark]) > 0); err != nil {
		return false, err
	}
	if text := s.Data[e.Name]; len(text) > 0 {
		token, err := transport.ParseJoinToken(string(text))
		if err != nil {
			return false, err
		}
		return false, setup.Join(ctx, e.Config, membership.Joining{Token: token, Via: e.Via})
	}
	if len(s.Data[regionMark]) == 0 && e.Name == e.First {
		return false, e.found(ctx)
	}
	return false, fmt.Errorf("there is no join token for this pod yet; the region's leader puts one into the secret %s", e.Secret)
}

// ensurePIN makes a PIN for the embedded HSMs if the region does not exist yet and nobody has provided one. Helm must not do this:
// rendering the chart again for every change would make another PIN each time, and the keys would be lost.
func (e *Entry) ensurePIN(ctx context.Context, made bool) error {
	if e.PINSecret == "" {
		return nil
	}
	if _, err := os.Stat(e.Config.HSM.PINFile); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if made || e.Name != e.First {
		return fmt.Errorf("the secret %s, with the HSM's PIN, does not exist or is not mounted yet", e.PINSecret)
	}
	var random [16]byte
	_, _ = rand.Read(random[:]) // never fails
	if err := e.Secrets.Create(ctx, e.PINSecret, map[string][]byte{"pin": []byte(hex.EncodeToString(random[:]))}); err != nil {
		return err
	}
	return fmt.Errorf("the secret %s was created; Kubernetes mounts it within two minutes", e.PINSecret)
}

// rootFile returns the path of the root credentials until they are in their secret. While the file is empty, the region is being created.
func (e *Entry) rootFile() string { return filepath.Join(e.Config.DataDir, "root-credentials.pending") }

// found creates the region.
func (e *Entry) found(ctx context.Context) error {
	if err := errors.Join(os.MkdirAll(e.Config.DataDir, 0o700), durable.WriteFile(e.rootFile(), nil)); err != nil {
		return err
	}
	err := setup.InitInto(ctx, e.Config, nil, e.rootFile())
	if exit.Code(err) == exit.CodeHeld {
		e.Log.Error("the region was created, but its root credentials were lost: docs/operations/lost-access.md says how to get new ones", "error", err)
		return os.Remove(e.rootFile())
	}
	return err
}

// handOver records that the region exists, and puts the root credentials into their secret.
func (e *Entry) handOver(ctx context.Context, text []byte) error {
	var made setup.Region
	if err := json.Unmarshal(text, &made); err != nil {
		return err
	}
	for name, data := range map[string]map[string]string{
		e.Secret:     {regionMark: made.ClusterID},
		e.RootSecret: {"AWS_ACCESS_KEY_ID": made.AccessKeyID, "AWS_SECRET_ACCESS_KEY": made.SecretAccessKey},
	} {
		s, err := e.Secrets.Get(ctx, name)
		if err != nil {
			return err
		}
		for entry, value := range data {
			s.Data[entry] = []byte(value)
		}
		if err := e.Secrets.Update(ctx, name, s); err != nil {
			return err
		}
	}
	return os.Remove(e.rootFile())
}
