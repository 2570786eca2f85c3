package dev

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/trentkms/trent/cluster"
	"github.com/trentkms/trent/cluster/durable"
	"github.com/trentkms/trent/cluster/transport"
	"github.com/trentkms/trent/cmd/trent/config"
	"github.com/trentkms/trent/cmd/trent/exit"
	"github.com/trentkms/trent/hsm"
	"github.com/trentkms/trent/internal/client/clientenv"
	"github.com/trentkms/trent/internal/server/node"
)

// Several nodes of one region in one process. Each has its own data directory, embedded HSM, log, ports and certificate, and they
// communicate over TLS like nodes on several machines.

const (
	electionTimeout = time.Second
	// clusterPorts is the distance from the API's ports to the nodes' own ports.
	clusterPorts = 100
	maxNodes     = 9
	// groupTimeout bounds the start of all nodes.
	groupTimeout = 2 * time.Minute
)

// endpoint is one row of endpoints.json.
type endpoint struct {
	Region string `json:"region"`
	Node   string `json:"node"`
	URL    string `json:"url"`
}

// writeEndpoints writes the addresses of the nodes for tools.
func writeEndpoints(dataDir string, all []endpoint) error {
	b, err := json.MarshalIndent(all, "", "  ")
	if err != nil {
		return err
	}
	return durable.WriteFile(filepath.Join(dataDir, "endpoints.json"), append(b, '\n'))
}

// nodeDir returns the data directory of node i. The first node's directory contains those of the others, so that a region of one can grow.
func nodeDir(base string, i int) string {
	if i == 0 {
		return base
	}
	return filepath.Join(base, fmt.Sprint("node-", i+1))
}

// nodesIn counts the nodes in a data directory.
func nodesIn(base string) (n int, err error) {
	for n < maxNodes {
		has, err := cluster.HasNode(filepath.Join(nodeDir(base, n), "raft"))
		if err != nil || !has {
			return n, err
		}
		n++
	}
	return n, nil
}

// nodeConfig returns the configuration of node i.
func (o *Options) nodeConfig(i int) (*config.File, error) {
	if err := o.makeTLS(); err != nil {
		return nil, err
	}
	c := *o
	c.Data = nodeDir(o.Data, i)
	host, port, err := net.SplitHostPort(o.Listen)
	if err != nil {
		return nil, exit.Usage(fmt.Errorf("--listen: %w", err))
	}
	first, err := strconv.Atoi(port)
	if err != nil || first+clusterPorts+maxNodes > 65535 {
		return nil, exit.Usage(fmt.Errorf("--listen: port %q leaves no room for the ports of the nodes", port))
	}
	address := ""
	if first != 0 {
		c.Listen = net.JoinHostPort(host, fmt.Sprint(first+i))
		address = net.JoinHostPort("127.0.0.1", fmt.Sprint(first+clusterPorts+i))
	}
	f, err := c.config()
	if err != nil {
		return nil, err
	}
	// A node that started at another address keeps it, because its region knows it by that.
	if kept := filepath.Join(f.DataDir, addressFile); address == "" || exists(kept) {
		if address, err = keptAddress(kept); err != nil {
			return nil, err
		}
	}
	f.Listeners[0].ConsoleRegions = o.consoles
	f.Cluster = &config.Cluster{Address: address, Timeout: electionTimeout}
	return f, nil
}

// addressFile stores the address of a node's own port, in the data directory, if it was chosen at random.
const addressFile = "cluster-address"

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}

// keptAddress returns a loopback address that was free at the first start and remains the node's.
func keptAddress(path string) (string, error) {
	b, err := os.ReadFile(path)
	if err == nil {
		return strings.TrimSpace(string(b)), nil
	}
	if !errors.Is(err, fs.ErrNotExist) {
		return "", err
	}
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return "", err
	}
	address := ln.Addr().String()
	if err := ln.Close(); err != nil {
		return "", err
	}
	return address, durable.WriteFile(path, []byte(address+"\n"))
}

// group are the nodes of this process.
type group struct {
	o     *Options
	nodes []*node.Node
	log   *slog.Logger
	// modules are the open HSMs of nodes that have yet to join, by node number, since opening one takes long.
	modules map[int]hsm.Module
	// prepared ends when the first node has tried to make the keys that describe its region; nil without other regions.
	prepared chan struct{}
	// kmip has the KMIP listener of each node, if there is one; nil with other regions.
	kmip [][]*node.Listener
}

func (g *group) close() {
	for _, n := range g.nodes {
		n.Close(context.Background())
	}
	for _, m := range g.modules {
		_ = m.Close()
	}
}

// runNodes runs a region with several nodes.
func (o *Options) runNodes(ctx context.Context, out io.Writer) error {
	if o.HSM != "embedded" {
		return exit.Usage(errors.New("--nodes needs the embedded HSM: one process cannot be logged in to several tokens"))
	}
	g := &group{o: o}
	startup, cancel := context.WithTimeout(ctx, groupTimeout)
	defer cancel()
	env, listeners, err := g.start(startup)
	if err == nil {
		err = o.enrolVault(startup, &env, listeners[0], g.nodes[0])
	}
	if err != nil {
		g.close()
		return err
	}
	defer clear(env.Secret)
	if g.kmip, err = o.openKMIP(startup, out, env, listeners[0], g.nodes...); err != nil {
		g.close()
		return err
	}
	first := g.nodes[0].Config()
	var path string
	if err = writeEndpoints(first.DataDir, g.endpoints(listeners)); err == nil {
		path, err = env.Write(first.DataDir)
	}
	if err != nil {
		g.close()
		return err
	}
	_, _ = fmt.Fprintf(out, "Trent %s serves region %s, account %s with %d nodes; the first is on %s\n\n%s\nThe same is in %s:\n\n  . %s\n  aws kms create-key\n\n",
		node.Version, first.Region, first.Account, len(g.nodes), env.Endpoint, env.Lines(), path, path)
	o.openConsole(out, env)
	o.startDemo(ctx, out, env)
	g.work()
	return g.run(ctx, listeners)
}

// work starts the background work of the nodes.
func (g *group) work() {
	for _, n := range g.nodes {
		n.Work()
	}
}

// start starts the existing nodes, creates the region if it is new, and lets the missing nodes join.
func (g *group) start(ctx context.Context) (env clientenv.Env, listeners []*node.Listener, err error) {
	have, err := nodesIn(g.o.Data)
	if err != nil {
		return env, nil, err
	}
	made := g.openHSMs(ctx, max(have, 1))
	defer made() // after a failure, no work continues in the data directories
	for i := range max(have, 1) {
		if err := g.open(i, have == 0); err != nil {
			return env, nil, err
		}
	}
	if env, err = g.region(ctx); err != nil {
		return env, nil, err
	}
	if g.o.Regions != "" {
		g.prepared = make(chan struct{})
		go func() {
			defer close(g.prepared)
			_ = g.nodes[0].Regions().Prepare(ctx) // a failure appears again when the regions federate
		}()
	}
	made()
	for i := len(g.nodes); i < g.o.Nodes; i++ {
		if err := g.join(ctx, i); err != nil {
			return env, nil, fmt.Errorf("node %d: %w", i+1, err)
		}
	}
	for i, n := range g.nodes {
		l, err := g.serve(ctx, n)
		if err != nil {
			return env, nil, fmt.Errorf("node %d: %w", i+1, err)
		}
		listeners = append(listeners, l)
	}
	if err := g.o.plant(ctx, g.nodes[0]); err != nil {
		return env, nil, err
	}
	env.Endpoint, env.Host = endpointURL(listeners[0].Addr(), g.o.TLS)
	if err := g.awaitVoters(ctx); err != nil {
		return env, listeners, err
	}
	return env, listeners, g.o.serveXKS(ctx, g.nodes[0])
}

// open opens node i, which exists or creates a region.
func (g *group) open(i int, bootstrap bool) error {
	cfg, err := g.o.nodeConfig(i)
	if err != nil {
		return err
	}
	module := g.modules[i]
	delete(g.modules, i) // from here on it belongs to the node
	n, err := node.OpenWith(cfg, node.NewLogger(cfg.Log).With("dev", g.o.name(i)), bootstrap, node.Outside{HSM: module})
	if err != nil {
		return err
	}
	g.log = n.Log()
	g.nodes = append(g.nodes, n)
	n.KeepMembership()
	return nil
}

// name returns the name of node i in the log of a process with several nodes.
func (o *Options) name(i int) string {
	if o.Regions == "" {
		return fmt.Sprint(i + 1)
	}
	return fmt.Sprintf("%s/%d", o.Region, i+1)
}

// openHSMs opens the HSMs of nodes that have yet to join and lets them make their transport keys, in parallel and while the first node
// starts: that is the slowest part of a new node. Failures appear again when the node joins. The returned function waits for the end.
func (g *group) openHSMs(ctx context.Context, from int) (wait func()) {
	var work sync.WaitGroup
	var mu sync.Mutex
	g.modules = map[int]hsm.Module{}
	for i := from; i < g.o.Nodes; i++ {
		work.Go(func() {
			cfg, err := g.o.nodeConfig(i)
			if err != nil || os.MkdirAll(cfg.DataDir, 0o700) != nil {
				return
			}
			module, err := node.OpenHSM(cfg, true, node.NewLogger(cfg.Log))
			if err != nil {
				return
			}
			_, _ = module.Transport(ctx)
			mu.Lock()
			defer mu.Unlock()
			g.modules[i] = module
		})
	}
	return work.Wait
}

// region creates the region if it is new, and finds the credentials.
func (g *group) region(ctx context.Context) (env clientenv.Env, err error) {
	n := g.nodes[0]
	if err := n.Readable(ctx); err != nil {
		return env, err
	}
	env.Region = n.Config().Region
	if env.KeyID, env.Secret, err = g.o.credentials(ctx, n); err != nil {
		return env, err
	}
	if g.o.TLS {
		env.CAFile = g.o.madeTLS.CA
	}
	return env, nil
}

// join lets node i join the region, as trent operator join does.
func (g *group) join(ctx context.Context, i int) error {
	cfg, err := g.o.nodeConfig(i)
	if err != nil {
		return err
	}
	first := g.nodes[0]
	if err := awaitCertificate(ctx, first); err != nil {
		return err
	}
	text, _, err := first.Members().NewToken(ctx, 0)
	if err != nil {
		return err
	}
	token, err := transport.ParseJoinToken(text)
	if err != nil {
		return err
	}
	module := g.modules[i]
	if module == nil {
		if module, err = node.OpenHSM(cfg, true, node.NewLogger(cfg.Log)); err != nil {
			return err
		}
		g.modules[i] = module
	}
	if err := node.Join(ctx, cfg, node.Outside{HSM: module}, token, first.Port().Advertise(), false); err != nil {
		return err
	}
	return g.open(i, false)
}

// awaitCertificate waits until the node has its certificate, so that others can connect to it.
func awaitCertificate(ctx context.Context, n *node.Node) error {
	return poll(ctx, "the node did not get a certificate", func() bool { return n.Port().Credentials() != nil })
}

// poll waits for a condition that other goroutines bring about.
func poll(ctx context.Context, otherwise string, ok func() bool) error {
	tick := time.NewTicker(5 * time.Millisecond)
	defer tick.Stop()
	for !ok() {
		select {
		case <-tick.C:
		case <-ctx.Done():
			return fmt.Errorf("%s: %w", otherwise, ctx.Err())
		}
	}
	return nil
}

// serve opens the API of one node.
func (g *group) serve(ctx context.Context, n *node.Node) (*node.Listener, error) {
	if err := n.Ready(ctx); err != nil {
		return nil, err
	}
	if err := n.ServeAdmin(); err != nil {
		n.Log().Warn("trent operator cannot reach this node", "error", err)
	}
	return n.OpenAddress(n.Config().Listeners[0], g.o.handler(n))
}

// awaitVoters waits until every node may vote, so that any of them can be killed.
func (g *group) awaitVoters(ctx context.Context) error {
	return poll(ctx, "not every node became a voter", func() bool {
		for _, n := range g.nodes {
			if st := n.Cluster().Status(); !st.Voter || st.Voters < len(g.nodes) {
				return false
			}
		}
		return true
	})
}

func (g *group) endpoints(listeners []*node.Listener) (all []endpoint) {
	for i, n := range g.nodes {
		url, _ := endpointURL(listeners[i].Addr(), g.o.TLS)
		all = append(all, endpoint{n.Config().Region, n.Cluster().Identity().NodeID, url})
	}
	return all
}

// run serves all nodes until the context ends or one fails.
func (g *group) run(ctx context.Context, listeners []*node.Listener) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	ended := make(chan error, len(g.nodes))
	for i, n := range g.nodes {
		own := []*node.Listener{listeners[i]}
		if g.kmip != nil {
			own = append(own, g.kmip[i]...)
		}
		go func() { ended <- n.Run(ctx, own...) }()
	}
	var errs []error
	for range g.nodes {
		err := <-ended
		if err != nil {
			cancel() // a failed node must not continue, and the region of this process ends with it
		}
		errs = append(errs, err)
	}
	return errors.Join(errs...)
}

// endpointURL returns the URL of a listener for clients on this machine. An unspecified address becomes the loopback address.
func endpointURL(addr net.Addr, tls bool) (url, host string) {
	scheme := "http"
	if tls {
		scheme = "https"
	}
	tcp, ok := addr.(*net.TCPAddr)
	if !ok {
		return scheme + "://" + addr.String(), "127.0.0.1"
	}
	host = tcp.IP.String()
	if tcp.IP.IsUnspecified() {
		host = "127.0.0.1"
	}
	return scheme + "://" + net.JoinHostPort(host, fmt.Sprint(tcp.Port)), host
}
