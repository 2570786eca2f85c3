package dev

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/trentkms/trent/cluster"
	"github.com/trentkms/trent/cmd/trent/exit"
	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/internal/client/clientenv"
	"github.com/trentkms/trent/internal/server/node"
	"github.com/trentkms/trent/region"
	"github.com/trentkms/trent/region/arn"
)

// Several regions in one process. Each has its own nodes, data directory, certificate authority and embedded HSM, and they are federated
// like regions on several machines.

const (
	// regionPorts is the distance from the ports of one region to those of the next.
	regionPorts = 10
	maxRegions  = 9
)

// regionNames returns the regions of this process.
func (o *Options) regionNames() ([]string, error) {
	names := strings.Split(o.Regions, ",")
	seen := map[string]bool{}
	for i, name := range names {
		names[i] = strings.TrimSpace(name)
		if !arn.ValidRegion(names[i]) || seen[names[i]] {
			return nil, exit.Usage(fmt.Errorf("--regions: %q is not the name of a region, or is given twice", names[i]))
		}
		seen[names[i]] = true
	}
	if len(names) > maxRegions {
		return nil, exit.Usage(fmt.Errorf("--regions: %d regions; 1 to %d are allowed", len(names), maxRegions))
	}
	return names, nil
}

// inRegion returns the options of region i. The first region's data directory contains those of the others.
func (o *Options) inRegion(i int, name string) (*Options, error) {
	c := *o
	c.Region = name
	if i > 0 {
		c.Data = filepath.Join(o.Data, "region-"+name)
	}
	host, port, err := net.SplitHostPort(o.Listen)
	if err != nil {
		return nil, exit.Usage(fmt.Errorf("--listen: %w", err))
	}
	first, err := strconv.Atoi(port)
	if err != nil {
		return nil, exit.Usage(fmt.Errorf("--listen: port %q is not a number", port))
	}
	if first != 0 {
		c.Listen = net.JoinHostPort(host, fmt.Sprint(first+i*regionPorts))
	}
	return &c, nil
}

// runRegions runs several regions.
func (o *Options) runRegions(ctx context.Context, out io.Writer) error {
	if o.HSM != "embedded" {
		return exit.Usage(errors.New("--regions needs the embedded HSM: one process cannot be logged in to several tokens"))
	}
	if o.Vault {
		return exit.Usage(errors.New("--vault is for one region"))
	}
	names, err := o.regionNames()
	if err != nil {
		return err
	}
	if o.RegionGiven && o.Region != names[0] {
		return exit.Usage(errors.New("--region and --regions cannot be combined"))
	}
	if err := o.shareAcrossRegions(); err != nil {
		return err
	}
	startup, cancel := context.WithTimeout(ctx, groupTimeout)
	defer cancel()
	federation, err := o.startRegions(startup, names)
	defer clear(federation.env.Secret)
	if err == nil {
		err = federation.federate(startup)
	}
	if err == nil {
		err = federation.settle(startup)
	}
	if err == nil {
		err = federation.announce(out)
	}
	if err != nil {
		federation.close()
		return err
	}
	o.startDemo(ctx, out, federation.env)
	return federation.run(ctx)
}

// shareAcrossRegions creates what all regions of the process share: the root credentials, so that one environment works everywhere, and the
// certificate of the listeners.
func (o *Options) shareAcrossRegions() (err error) {
	if o.Data, err = filepath.Abs(o.Data); err != nil {
		return err
	}
	has, err := cluster.HasNode(filepath.Join(o.Data, "raft"))
	if err != nil {
		return err
	}
	if !has && o.AccessKey == "" {
		id, secret := node.NewCredentials()
		o.AccessKey, o.SecretKey = id, string(secret)
		clear(secret)
	}
	return o.makeTLS()
}

// regionSet are the regions of this process.
type regionSet struct {
	groups    []*group
	listeners [][]*node.Listener
	env       clientenv.Env // the first region's
}

func (f *regionSet) close() {
	for _, g := range f.groups {
		g.close()
	}
}

// startRegions starts all regions in parallel. If the credentials are in the first region's state, that region starts first.
func (o *Options) startRegions(ctx context.Context, names []string) (*regionSet, error) {
	f := &regionSet{groups: make([]*group, len(names)), listeners: make([][]*node.Listener, len(names))}
	o.consoles = make(map[string]string) // the regions' options share it
	for i, name := range names {
		c, err := o.inRegion(i, name)
		if err != nil {
			return f, err
		}
		if at, err := net.ResolveTCPAddr("tcp", c.Listen); err == nil && at.Port != 0 {
			o.consoles[name], _ = endpointURL(at, o.TLS)
		}
		if _, err := c.several(); err != nil {
			return f, err
		}
		f.groups[i] = &group{o: c}
	}
	start := func(i int) error {
		env, listeners, err := f.groups[i].start(ctx)
		if i == 0 {
			f.env = env
		} else {
			clear(env.Secret)
		}
		f.listeners[i] = listeners
		if err != nil {
			err = fmt.Errorf("region %s: %w", names[i], err)
		}
		return err
	}
	from := 0
	if o.AccessKey == "" {
		if err := start(0); err != nil {
			return f, err
		}
		for _, g := range f.groups[1:] {
			g.o.AccessKey, g.o.SecretKey = f.env.KeyID, string(f.env.Secret)
		}
		from = 1
	}
	var work sync.WaitGroup
	errs := make([]error, len(names))
	for i := from; i < len(names); i++ {
		work.Go(func() { errs[i] = start(i) })
	}
	work.Wait()
	return f, errors.Join(errs...)
}

// federate federates every two regions that are not federated yet, as their operators would, with a token.
func (f *regionSet) federate(ctx context.Context) error {
	f.meet()
	for _, g := range f.groups {
		g.work()
	}
	// Making the keys of a region takes longest; that began when its first node had started.
	for _, g := range f.groups {
		<-g.prepared
	}
	for i, a := range f.groups {
		for _, b := range f.groups[i+1:] {
			if err := join2(ctx, a.nodes[0], b.nodes[0]); err != nil {
				return fmt.Errorf("federate %s with %s: %w", a.o.Region, b.o.Region, err)
			}
		}
	}
	return nil
}

// meet tells the nodes of each region the present addresses of the others: all may have changed at once.
func (f *regionSet) meet() {
	for _, g := range f.groups {
		for _, n := range g.nodes {
			for _, other := range f.groups {
				for _, m := range other.nodes {
					if other != g {
						n.Regions().Link().AddSeeds(m.Port().Advertise())
					}
				}
			}
		}
	}
}

// join2 federates the regions of two nodes.
func join2(ctx context.Context, a, b *node.Node) (err error) {
	for range 5 { // a row may change while two others federate, and an acceptance may be interrupted between the two sides
		switch ab, ba := federatedWith(a, b.Config().Region), federatedWith(b, a.Config().Region); {
		case ab && ba:
			return nil
		case ab: // b was created again, or could not record its side of the acceptance
			a, b = b, a
		}
		var token string
		if token, _, err = a.Regions().NewToken(ctx, b.Config().Region, 0); err != nil {
			continue
		}
		if _, err = b.Regions().Accept(ctx, token, false); err == nil {
			return nil
		}
	}
	return err
}

// settle makes the first region the home of the others' identities, so that one set of users works everywhere. A region stays as it is if
// it has a home already, or identities that the first one lacks.
func (f *regionSet) settle(ctx context.Context) error {
	home := f.groups[0].nodes[0]
	if home.Cluster().State().Home() != nil {
		return nil
	}
	for _, g := range f.groups[1:] {
		n := g.nodes[0]
		if n.Cluster().State().Home() != nil {
			continue
		}
		if err := home.Service().ShareIdentities(ctx, n.Config().Region, true); err != nil {
			return fmt.Errorf("share identities with %s: %w", n.Config().Region, err)
		}
		change, err := n.Service().AdoptHome(ctx, home.Config().Region, false, false)
		for tries := 0; err != nil && !errors.Is(err, region.ErrVanish) && tries < 5; tries++ { // the regions have only just connected
			select {
			case <-time.After(time.Second):
			case <-ctx.Done():
			}
			change, err = n.Service().AdoptHome(ctx, home.Config().Region, false, false)
		}
		switch {
		case errors.Is(err, region.ErrVanish):
			n.Log().Warn("the region keeps its own identities, which the first region does not have; 'trent operator region home' changes that",
				"home", home.Config().Region, "own", change.Vanish)
		case err != nil:
			return fmt.Errorf("region %s: follow the identities of %s: %w", n.Config().Region, home.Config().Region, err)
		}
	}
	return nil
}

func federatedWith(n *node.Node, name string) bool {
	o := n.Cluster().State().OtherRegion(name)
	return o != nil && o.State == fsm.RegionFederated
}

// announce prints and writes the addresses of the regions, for people and tools.
func (f *regionSet) announce(out io.Writer) error {
	first := f.groups[0].nodes[0].Config()
	var all []endpoint
	var list strings.Builder
	for i, g := range f.groups {
		some := g.endpoints(f.listeners[i])
		all = append(all, some...)
		for _, e := range some {
			fmt.Fprintf(&list, "  %-16s %s\n", e.Region, e.URL)
		}
	}
	if err := writeEndpoints(first.DataDir, all); err != nil {
		return fmt.Errorf("write endpoints.json: %w", err)
	}
	path, err := f.env.Write(first.DataDir) // written last: whoever waits for it finds the rest
	if err != nil {
		return fmt.Errorf("write env.sh: %w", err)
	}
	_, _ = fmt.Fprintf(out, "Trent %s serves %d federated regions, account %s:\n\n%s\n%s\nThe same is in %s; it leads to %s:\n\n  . %s\n  aws kms create-key --multi-region\n\n",
		node.Version, len(f.groups), first.Account, list.String(), f.env.Lines(), path, first.Region, path)
	f.groups[0].o.openConsole(out, f.env)
	return nil
}

// run serves all regions until the context ends or one fails.
func (f *regionSet) run(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	ended := make(chan error, len(f.groups))
	for i, g := range f.groups {
		go func() { ended <- g.run(ctx, f.listeners[i]) }()
	}
	var errs []error
	for range f.groups {
		err := <-ended
		if err != nil {
			cancel()
		}
		errs = append(errs, err)
	}
	return errors.Join(errs...)
}
