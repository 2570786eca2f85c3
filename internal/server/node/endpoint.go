package node

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"sync/atomic"
	"time"

	"github.com/trentkms/trent/api"
	"github.com/trentkms/trent/cluster/notify"
	"github.com/trentkms/trent/cmd/trent/config"
	"github.com/trentkms/trent/cmd/trent/textfile"
	"github.com/trentkms/trent/region/policy"
)

// endpointPolicyEvery is how often the file of an endpoint policy is checked.
const endpointPolicyEvery = time.Second

// NewEndpoint returns what a listener of the API adds to its requests. Its policy is read again when the file changes, as long as the
// context lasts. If the file cannot be read or is not a policy, the old one stays in force, and the log says so.
func NewEndpoint(ctx context.Context, l *config.Listener, log *slog.Logger) (*api.Endpoint, error) {
	f, err := openEndpoint(ctx, l, log)
	if err != nil {
		return nil, err
	}
	return f.endpoint, nil
}

func openEndpoint(ctx context.Context, l *config.Listener, log *slog.Logger) (*policyFile, error) {
	f := &policyFile{path: l.EndpointPolicyFile, endpoint: &api.Endpoint{VpceID: l.EndpointID, VpcID: l.VpcID, Secure: l.TLSBefore}}
	if f.path == "" {
		return f, nil
	}
	if err := f.load(); err != nil {
		return nil, fmt.Errorf("listener %q: %w", l.Name, err)
	}
	go f.follow(ctx, log.With("listener", l.Name))
	return f, nil
}

// policyFile is the file of an endpoint policy.
type policyFile struct {
	path     string
	endpoint *api.Endpoint
	changed  time.Time
	size     int64
	// opensSecrets says that the policy in force restricts kms:Decrypt but not secrets.
	opensSecrets atomic.Bool
}

func (f *policyFile) load() error {
	info, err := os.Stat(f.path)
	if err != nil {
		return fmt.Errorf("endpoint policy: %w", err)
	}
	text, err := textfile.Read(f.path)
	if err != nil {
		return fmt.Errorf("endpoint policy: %w", err)
	}
	if err := f.endpoint.SetPolicy(string(text)); err != nil {
		return fmt.Errorf("%s: %w", f.path, err)
	}
	if doc, err := policy.Parse(string(text), policy.EndpointPolicy); err == nil {
		f.opensSecrets.Store(len(policy.OpenSecrets(nil, doc)[0]) > 0)
	}
	f.changed, f.size = info.ModTime(), info.Size()
	return nil
}

func (f *policyFile) follow(ctx context.Context, log *slog.Logger) {
	tick := time.NewTicker(endpointPolicyEvery)
	defer tick.Stop()
	complained := ""
	for {
		select {
		case <-tick.C:
		case <-ctx.Done():
			return
		}
		info, err := os.Stat(f.path)
		if err == nil && info.ModTime().Equal(f.changed) && info.Size() == f.size {
			continue
		}
		err = f.load()
		switch {
		case err == nil:
			complained = ""
			log.Info("the endpoint policy was reloaded", "file", f.path)
		case notify.Changed(&complained, err.Error()):
			log.Error("the endpoint policy could not be reloaded; the old one stays in effect", "error", err)
		}
	}
}
