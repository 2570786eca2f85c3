package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/trentkms/trent/api/sigv4"
	"github.com/trentkms/trent/hsm/hsmtest/softhsm"
	"github.com/trentkms/trent/internal/client/awsclient"
)

// settings are how a region differs from one node with the embedded HSM and all defaults.
type settings struct {
	nodes      int
	module     string   // a PKCS#11 library that has SoftHSM2's tokens
	env        []string // of the nodes
	loadedKeys int
	zstd       bool
	// changed says that the region's keys will change, so that it cannot be used again.
	changed bool
}

// blocks returns the node's configuration of HSM and audit log.
func (s *settings) blocks() string {
	kind, more := "embedded", ""
	if s.module != "" {
		kind = "pkcs11"
		more = fmt.Sprintf("  module = %q\n  token = %q\n  allow_oaep_sha1_transport = true\n", s.module, trentToken)
	}
	text := fmt.Sprintf("hsm %q {\n  pin_file = \"pin\"\n  loaded_keys = %d\n%s}\n", kind, s.loadedKeys, more)
	if s.zstd {
		text += "audit {\n  compress = \"zstd\"\n}\n"
	}
	return text
}

// fleetRegion is a running region with a fleet.
type fleetRegion struct {
	*group
	*fleet
	launcher *awsclient.Client // assumes the roles
}

// filled is what a later run must know of a region that -keep has kept.
type filled struct {
	Root, Launcher sigv4.Credentials
	Keys           []fleetKey
}

// startFleet starts a region and fills it, unless an earlier run has left one.
func (b *bench) startFleet(ctx context.Context, size fleetSize, s settings) (_ *fleetRegion, err error) {
	r := &fleetRegion{group: b.newGroup(s), fleet: &fleet{fleetSize: size}}
	defer func() {
		if err != nil {
			r.close()
			err = fmt.Errorf("%v: %w", size, err)
		}
	}()
	if r.dir, err = b.fleetDir(size, s); err != nil {
		return nil, err
	}
	var f filled
	file := filepath.Join(r.dir, "fleet.json")
	kept, err := os.ReadFile(file)
	switch {
	case err == nil:
		if err = json.Unmarshal(kept, &f); err == nil {
			err = r.restart(ctx, f.Root)
		}
	case errors.Is(err, fs.ErrNotExist):
		b.progress("filling a region with %d keys", size.keys)
		if f, err = r.fill(ctx); err == nil {
			kept, _ = json.Marshal(f) //nolint:gosec // the credentials of a benchmark; it cannot fail
			err = os.WriteFile(file, kept, 0o600)
		}
	}
	if err != nil {
		return nil, err
	}
	if r.launcher, err = r.client(f.Launcher); err != nil {
		return nil, err
	}
	r.key, r.session = f.Keys, make([]*sigv4.Signer, size.sessions)
	for i := range r.session {
		if r.session[i], err = assumeRole(ctx, r.launcher, i, time.Hour); err != nil {
			return nil, err
		}
	}
	return r, r.grow(ctx, s.nodes)
}

// fleetDir returns the directory of a region. Only single nodes are kept, since ports change.
func (b *bench) fleetDir(size fleetSize, s settings) (string, error) {
	if s.nodes > 1 || s.changed {
		return b.fresh("fleet")
	}
	name := fmt.Sprint("fleet-", size.keys)
	if s.module != "" {
		name += "-softhsm"
	}
	if s.zstd {
		name += "-zstd"
	}
	return filepath.Abs(filepath.Join(cmp.Or(b.keep, b.dir), name))
}

// restart starts the only node of a region that was kept.
func (r *fleetRegion) restart(ctx context.Context, root sigv4.Credentials) (err error) {
	if r.signer, err = sigv4.NewSigner(root, regionName, "kms"); err != nil {
		return err
	}
	if err := r.certificate(); err != nil {
		return err
	}
	m, err := r.add(0)
	if err != nil {
		return err
	}
	return m.start(ctx)
}

// fill makes a region of one node, with the fleet's roles and keys.
func (r *fleetRegion) fill(ctx context.Context) (f filled, err error) {
	tokens := filepath.Join(r.dir, "tokens")
	err = errors.Join(os.RemoveAll(r.dir), os.MkdirAll(tokens, 0o700), r.certificate(), softhsm.Configure(r.tokenConf(), tokens))
	if err == nil && r.module != "" {
		err = softhsm.Init(ctx, r.tokenConf(), trentToken, groupPIN, tokenSOPIN)
	}
	if err == nil {
		err = r.grow(ctx, 1)
	}
	if err != nil {
		return f, err
	}
	m := r.members[0]
	for _, quota := range []string{"KMS keys", "Stored MiB per Region", "Stored MiB per account"} {
		if _, err := r.operator(ctx, "quotas", "set", quota, "1000000", "--config", m.config); err != nil {
			return f, err
		}
	}
	f = filled{Root: r.signer.Credentials, Keys: make([]fleetKey, r.keys)}
	root, err := r.client(f.Root)
	if err != nil {
		return f, err
	}
	if f.Launcher, err = createRoles(ctx, root); err != nil {
		return f, err
	}
	l, err := newLoad(ctx, m.endpoint, proposers)
	if err != nil {
		return f, err
	}
	defer l.close()
	err = l.each(ctx, r.keys, func(c *conn, i int) (err error) {
		f.Keys[i], err = createFleetKey(c, i)
		return err
	})
	if err == nil {
		err = r.snapshot(ctx, m) // or the node would take it during a measurement
	}
	return f, err
}

// client calls IAM and STS at the first node.
func (g *group) client(c sigv4.Credentials) (*awsclient.Client, error) {
	return awsclient.At("https://"+g.members[0].address, regionName, c, g.certFile)
}

// snapshot has a node take a snapshot.
func (g *group) snapshot(ctx context.Context, m *member) error {
	file := filepath.Join(m.dir, "snapshot")
	if _, err := g.operator(ctx, "snapshot", "save", file, "--config", m.config); err != nil {
		return err
	}
	return os.Remove(file)
}

// side returns the region under its fleet's traffic, warmed up. The connections go to the given
// nodes in turn; the processor time of all nodes counts.
func (r *fleetRegion) side(ctx context.Context, conns int, to ...*member) (*side, error) {
	s := &side{server: to[0].server, load: &load{}, traffic: r.fleet}
	for _, m := range r.members {
		if m != to[0] {
			s.others = append(s.others, m.process)
		}
	}
	for i, m := range to {
		l, err := newLoad(ctx, m.endpoint, (conns+i)/len(to))
		if err == nil {
			s.load.conns = append(s.load.conns, l.conns...)
			err = r.warm(ctx, l)
		}
		if err != nil {
			s.load.close()
			return nil, err
		}
	}
	return s, nil
}

// ceilingSide returns the ceiling under a fleet's traffic.
func ceilingSide(ctx context.Context, ceiling *server, f *fleet, conns int) (*side, error) {
	same, err := f.atCeiling()
	if err != nil {
		return nil, err
	}
	l, err := newLoad(ctx, ceiling.endpoint, conns)
	if err != nil {
		return nil, err
	}
	return &side{server: ceiling, load: l, traffic: same}, same.warm(ctx, l)
}
