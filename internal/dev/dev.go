// Package dev runs the nodes and regions of trent dev in one process, without any set-up.
package dev

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/trentkms/trent/api/console"
	"github.com/trentkms/trent/api/sigv4"
	"github.com/trentkms/trent/cluster"
	"github.com/trentkms/trent/cmd/trent/config"
	"github.com/trentkms/trent/cmd/trent/devtls"
	"github.com/trentkms/trent/cmd/trent/exit"
	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/internal/client/clientenv"
	"github.com/trentkms/trent/internal/server/node"
	"github.com/trentkms/trent/region"
	"github.com/trentkms/trent/region/shape"
)

// Options are the flags of trent dev.
type Options struct {
	Listen, Data, Region, Account string
	KMIPListen                    string
	TLS, XKS, KMIP, Demo          bool
	Routes                        []string
	AccessKey, SecretKey          string
	HSM, HSMToken, HSMPINFile     string
	LogLevel                      string
	Quotas                        string
	Nodes                         int
	Regions                       string
	RegionGiven                   bool // whether --region was given
	Seed                          string
	Vault                         bool
	madeTLS                       *devtls.Files // of all nodes of the process; nil until makeTLS
	door                          *console.Door
	consoles                      map[string]string // the address of each region's first node, if there are several regions
}

// PINEnv may hold the PIN of a PKCS#11 token.
const PINEnv = "TRENT_HSM_PIN"

// accessKeyPattern is what an access key id may be: it stands between slashes in the scope of a signature. Tests often have short ones, such as
// LocalStack's "test".
var accessKeyPattern = regexp.MustCompile(`^[\w.-]{1,128}$`)

// Run starts the nodes, prints what clients need to out, and serves until the context ends.
func (o *Options) Run(ctx context.Context, out io.Writer) error {
	o.door = &console.Door{}
	defer o.door.Close()
	if o.Regions != "" && o.KMIP {
		return exit.Usage(errors.New("--kmip is for one region: secrets are not replicated"))
	}
	if o.Regions != "" && o.Demo {
		return exit.Usage(errors.New("--demo fills one region; leave out --regions"))
	}
	if o.Regions != "" {
		return o.runRegions(ctx, out)
	}
	several, err := o.several()
	if err != nil {
		return err
	}
	if several {
		return o.runNodes(ctx, out)
	}
	cfg, err := o.config()
	if err != nil {
		return err
	}
	log := node.NewLogger(cfg.Log)
	exists, err := cluster.HasNode(filepath.Join(cfg.DataDir, "raft"))
	if err != nil {
		return err
	}
	n, err := node.Open(cfg, log, !exists)
	if err != nil {
		return err
	}
	startup, cancel := context.WithTimeout(ctx, 30*time.Second)
	defer cancel()
	env, l, err := o.start(startup, n)
	if err != nil {
		n.Close(context.Background())
		return err
	}
	defer clear(env.Secret)
	if err := o.enrolVault(startup, &env, l, n); err != nil {
		n.Close(context.Background())
		return err
	}
	kmip, err := o.openKMIP(startup, out, env, l, n)
	if err != nil {
		n.Close(context.Background())
		return err
	}
	path, err := env.Write(cfg.DataDir)
	if err != nil {
		n.Close(context.Background())
		return fmt.Errorf("write env.sh: %w", err)
	}
	if err := writeEndpoints(cfg.DataDir, []endpoint{{cfg.Region, n.Cluster().Identity().NodeID, env.Endpoint}}); err != nil {
		n.Close(context.Background())
		return fmt.Errorf("write endpoints.json: %w", err)
	}
	if err := n.ServeAdmin(); err != nil {
		n.Log().Warn("trent operator cannot reach this node", "error", err)
	}
	_, _ = fmt.Fprintf(out, "Trent %s serves region %s, account %s on %s\n\n%s\nThe same is in %s:\n\n  . %s\n  aws kms create-key\n\n",
		node.Version, cfg.Region, cfg.Account, env.Endpoint, env.Lines(), path, path)
	o.openConsole(out, env)
	o.startDemo(ctx, out, env)
	n.Work()
	return n.Run(ctx, append(kmip[0], l)...)
}

// several reports whether the region has, or gets, more than one node.
func (o *Options) several() (bool, error) {
	data, err := filepath.Abs(o.Data)
	if err != nil {
		return false, err
	}
	o.Data = data
	have, err := nodesIn(data)
	switch {
	case err != nil:
		return false, err
	case o.Nodes < 1 || o.Nodes > maxNodes:
		return false, exit.Usage(fmt.Errorf("--nodes is %d; it must be 1 to %d", o.Nodes, maxNodes))
	case have > o.Nodes:
		return false, exit.Usage(fmt.Errorf("%s holds a region of %d nodes; start with --nodes %d", data, have, have))
	}
	return o.Nodes > 1, nil
}

// makeTLS makes the certificate of all nodes of the process, once: clients have one CA bundle.
func (o *Options) makeTLS() error {
	if !o.TLS || o.madeTLS != nil {
		return nil
	}
	host, _, err := net.SplitHostPort(o.Listen)
	if err != nil {
		return exit.Usage(fmt.Errorf("--listen: %w", err))
	}
	o.madeTLS, err = devtls.Make(o.Data, host)
	return err
}

// config turns the flags into a node's configuration.
func (o *Options) config() (*config.File, error) {
	data, err := filepath.Abs(o.Data)
	if err != nil {
		return nil, err
	}
	if (o.AccessKey == "") != (o.SecretKey == "") {
		return nil, exit.Usage(errors.New("--access-key and --secret-key must be given together"))
	}
	if o.AccessKey != "" && !accessKeyPattern.MatchString(o.AccessKey) {
		return nil, exit.Usage(errors.New("--access-key takes up to 128 letters, digits, dots, dashes and underscores"))
	}
	if o.AccessKey != "" {
		if _, err := sigv4.NewSigner(sigv4.Credentials{SecretAccessKey: []byte(o.SecretKey)}, o.Region, "kms"); err != nil {
			return nil, exit.Usage(fmt.Errorf("--secret-key: %w", err))
		}
	}
	h := config.HSM{Kind: "embedded", PINFile: filepath.Join(data, "hsm", "pin")}
	if o.HSM != "embedded" {
		h = config.HSM{Kind: "pkcs11", Module: o.HSM, Token: o.HSMToken, PINFile: o.HSMPINFile}
		if o.HSMPINFile == "" {
			h.PINEnv = PINEnv
		}
	} else if err := node.MakePINFile(h.PINFile); err != nil {
		return nil, fmt.Errorf("PIN of the embedded HSM: %w", err)
	}
	f := &config.File{
		Region: o.Region, DataDir: data, Account: o.Account, HSM: h, Dev: true,
		Listeners: []config.Listener{{Name: "api", Address: o.Listen, PlainHTTP: !o.TLS}},
		// Two segments are reserved on the disk; small ones spare a laptop's.
		Audit: &config.Audit{SegmentSize: 16 << 20}, Log: &config.Log{Level: o.LogLevel}, Limits: &config.Limits{QuotaProfile: o.Quotas},
	}
	if o.TLS {
		if err := o.makeTLS(); err != nil {
			return nil, err
		}
		f.Listeners[0].CertFile, f.Listeners[0].KeyFile = o.madeTLS.Cert, o.madeTLS.Key
	}
	for _, text := range o.Routes {
		host, rest, _ := strings.Cut(text, "=")
		address, ca, _ := strings.Cut(rest, ",")
		if ca != "" {
			if ca, err = filepath.Abs(ca); err != nil {
				return nil, err
			}
		}
		f.Routes = append(f.Routes, config.Route{Host: host, Address: address, CAFile: ca})
	}
	if err := f.Complete(data); err != nil {
		return nil, exit.Usage(err)
	}
	return f, nil
}

// start makes the region at the first run, opens the listener and returns what clients need.
func (o *Options) start(ctx context.Context, n *node.Node) (env clientenv.Env, l *node.Listener, err error) {
	if err := n.Readable(ctx); err != nil {
		return env, nil, err
	}
	key, secret, err := o.credentials(ctx, n)
	if err != nil {
		return env, nil, err
	}
	if err := n.Ready(ctx); err != nil {
		return env, nil, err
	}
	if err := o.plant(ctx, n); err != nil {
		return env, nil, err
	}
	if l, err = n.OpenAddress(n.Config().Listeners[0], o.handler(n)); err != nil {
		if errors.Is(err, syscall.EADDRINUSE) {
			err = fmt.Errorf("%w; choose another one with --listen", err)
		}
		return env, nil, err
	}
	if at, ok := l.Addr().(*net.TCPAddr); ok && !at.IP.IsLoopback() && !o.TLS {
		n.Log().Warn("the API is reachable from other machines without encryption; add --tls", "address", at.String())
	}
	if err := o.serveXKS(ctx, n); err != nil {
		return env, l, fmt.Errorf("--xks: %w", err)
	}
	env = clientenv.Env{Region: n.Config().Region, KeyID: key, Secret: secret}
	env.Endpoint, env.Host = endpointURL(l.Addr(), o.TLS)
	if o.TLS {
		env.CAFile = filepath.Join(n.Config().DataDir, "ca.pem")
	}
	return env, l, nil
}

// credentials makes the region with its root credentials if it is new, and finds them again if it is not.
func (o *Options) credentials(ctx context.Context, n *node.Node) (id string, secret []byte, err error) {
	st, err := n.Service().View(ctx)
	if err != nil {
		return "", nil, err
	}
	if st.Region() == nil {
		return o.initialize(ctx, n)
	}
	if err := n.Service().Unlock(ctx); err != nil {
		return "", nil, err // before any secret is opened: this says best what is wrong with the HSM
	}
	if r := st.Region(); r.Name != o.Region {
		return "", nil, exit.Usage(fmt.Errorf("%s holds region %s; start with --region %s or with another --data", n.Config().DataDir, r.Name, r.Name))
	}
	if st.Account(o.Account) == nil {
		return "", nil, exit.Usage(fmt.Errorf("%s has no account %s; start with the account it was made with, or with another --data", n.Config().DataDir, o.Account))
	}
	if o.AccessKey != "" {
		return o.AccessKey, []byte(o.SecretKey), o.putAccessKey(ctx, n, st)
	}
	ak := firstRootKey(st, o.Account)
	if ak == nil {
		return "", nil, fmt.Errorf("account %s has no root access key; start once with --access-key and --secret-key", o.Account)
	}
	opened, err := n.Service().AccessSecret(ctx, st, ak)
	return ak.ID, opened.Bytes(), err
}

// putAccessKey makes the given credentials the account's, if they are not already.
func (o *Options) putAccessKey(ctx context.Context, n *node.Node, st *fsm.State) error {
	if st.Home() != nil {
		return nil // the region that decides has it
	}
	given := shape.NewSecret([]byte(o.SecretKey))
	if ak := st.AccessKey(o.AccessKey); ak != nil {
		if ak.Account != o.Account {
			return exit.Usage(fmt.Errorf("access key %s belongs to account %s", ak.ID, ak.Account))
		}
		have, err := n.Service().AccessSecret(ctx, st, ak)
		if err != nil {
			return err
		}
		defer have.Wipe()
		if have.Equal(given) {
			return nil
		}
	}
	return n.Service().PutRootAccessKey(ctx, o.Account, o.AccessKey, given)
}

func firstRootKey(st *fsm.State, account string) *fsm.AccessKey {
	for ak := range st.AccessKeys(account, "") {
		if ak.Principal == region.RootPrincipal && ak.Active {
			return ak
		}
	}
	return nil
}

func (o *Options) initialize(ctx context.Context, n *node.Node) (id string, secret []byte, err error) {
	id, secret = o.AccessKey, []byte(o.SecretKey)
	if id == "" {
		id, secret = node.NewCredentials()
	}
	return id, secret, n.Initialize(ctx, o.Account, id, secret)
}

// openConsole prints the address that opens the console signed in, and another one whenever it was used. The token is behind the #, which
// browsers never send.
func (o *Options) openConsole(to io.Writer, env clientenv.Env) {
	o.door.Open(env.KeyID, env.Secret, func(token string) {
		which, addresses := "this address signs", []string{env.Endpoint}
		if len(o.consoles) > 1 {
			which, addresses = "one of these addresses signs", slices.Sorted(maps.Values(o.consoles))
		}
		page := console.Prefix + "#token=" + token + "\n"
		_, _ = fmt.Fprintf(to, "Open the console (%s in once):\n\n  %s%s\n", which, strings.Join(addresses, page+"  "), page)
	})
}
