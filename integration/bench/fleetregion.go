package main

import (
	"bytes"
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
	earlier    string   // another program than the one that is measured
	module     string   // a PKCS#11 library that has SoftHSM2's tokens
	env        []string // of the nodes
	loadedKeys int
	zstd       bool
	// changed says that the region's keys will change, so that it cannot be used again.
	changed bool
}

// kind names the server in a table.
func (s *settings) kind() string {
	switch {
	case s.earlier != "":
		return filepath.Base(s.earlier)
	case s.module != "":
		return "SoftHSM2"
	}
	return "embedded HSM"
}

// blocks returns the node's configuration of HSM and audit log.
func (g *group) blocks() string {
	kind, more := "embedded", ""
	if g.module != "" {
		kind = "pkcs11"
		more = fmt.Sprintf("  module = %q\n  token = %q\n  allow_oaep_sha1_transport = true\n", g.module, trentToken)
	}
	if g.knows("loaded_keys") {
		more += fmt.Sprintf("  loaded_keys = %d\n", g.loadedKeys)
	}
	text := fmt.Sprintf("hsm %q {\n  pin_file = \"pin\"\n%s}\n", kind, more)
	if g.zstd {
		text += "audit {\n  compress = \"zstd\"\n}\n"
	}
	return text
}

// knows reports whether the program has a setting or a quota. An earlier release may lack it.
func (g *group) knows(name string) bool {
	if g.earlier == "" {
		return true
	}
	program, _ := os.ReadFile(g.earlier) // a missing program fails at its start
	return bytes.Contains(program, []byte(name))
}

// fleetRegion is a running region with a fleet.
type fleetRegion struct {
	*group
	*fleet
	// For each account, its root user and the user who assumes its roles.
	owners    []*sigv4.Signer
	launchers []*awsclient.Client
}

// owner is the root user of the account that has a key.
func (r *fleetRegion) owner(key int) *sigv4.Signer { return r.owners[key%r.accounts()] }

// filled is what a later run must know of a region that -keep has kept.
type filled struct {
	Accounts []filledAccount
	Keys     []fleetKey
}

type filledAccount struct{ Root, Launcher sigv4.Credentials }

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
			err = r.restart(ctx, f.Accounts)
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
	r.key, r.session = f.Keys, make([]*sigv4.Signer, size.sessions)
	for i := range r.session {
		r.session[i], err = r.assumeRole(ctx, i, time.Hour)
		if err != nil {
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
	name := fmt.Sprintf("fleet-%d-in-%d", size.keys, size.accounts())
	if s.earlier != "" { // an earlier release cannot open what this one has stored
		name += "-" + filepath.Base(s.earlier)
	}
	if s.module != "" {
		name += "-softhsm"
	}
	if s.zstd {
		name += "-zstd"
	}
	return filepath.Abs(filepath.Join(cmp.Or(b.keep, b.dir), name))
}

// restart starts the only node of a region that was kept.
func (r *fleetRegion) restart(ctx context.Context, accounts []filledAccount) error {
	if err := r.certificate(); err != nil {
		return err
	}
	m, err := r.add(0)
	if err != nil {
		return err
	}
	if err := m.start(ctx); err != nil {
		return err
	}
	return r.signIn(accounts)
}

// signIn makes the signers and clients of the accounts.
func (r *fleetRegion) signIn(accounts []filledAccount) error {
	for _, a := range accounts {
		root, err := sigv4.NewSigner(a.Root, regionName, "kms")
		if err != nil {
			return err
		}
		launcher, err := r.client(a.Launcher)
		if err != nil {
			return err
		}
		r.owners, r.launchers = append(r.owners, root), append(r.launchers, launcher)
	}
	return nil
}

// createAccount makes the nth account with its roles.
func (r *fleetRegion) createAccount(ctx context.Context, n int) (a filledAccount, err error) {
	a.Root = r.signer.Credentials
	if n > 0 {
		out, err := r.operator(ctx, "account", "create", fleetAccount(n), "--format", "json", "--config", r.members[0].config)
		if err != nil {
			return a, err
		}
		var made credentialsXML
		if err := json.Unmarshal(out, &made); err != nil {
			return a, err
		}
		a.Root = made.credentials()
	}
	root, err := r.client(a.Root)
	if err != nil {
		return a, err
	}
	a.Launcher, err = createRoles(ctx, root, fleetAccount(n))
	return a, err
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
		if !r.knows(quota) {
			continue
		}
		if _, err := r.operator(ctx, "quotas", "set", quota, "1000000", "--config", m.config); err != nil {
			return f, err
		}
	}
	f = filled{Accounts: make([]filledAccount, r.accounts()), Keys: make([]fleetKey, r.keys)}
	for n := range f.Accounts {
		f.Accounts[n], err = r.createAccount(ctx, n)
		if err != nil {
			return f, err
		}
	}
	if err := r.signIn(f.Accounts); err != nil {
		return f, err
	}
	l, err := newLoad(ctx, m.endpoint, proposers)
	if err != nil {
		return f, err
	}
	defer l.close()
	err = l.each(ctx, r.keys, func(c *conn, i int) (err error) {
		f.Keys[i], err = r.createKey(c, i)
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
