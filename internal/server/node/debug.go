package node

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"runtime"
	"runtime/debug"
	"runtime/pprof"
	"time"

	"github.com/prometheus/common/expfmt"

	"github.com/trentkms/trent/internal/service/operator"
)

// DebugParts collects what helps to diagnose a fault from a distance: the condition of the node, but none of its data. It contains no names
// of keys, accounts or principals.
func (n backend) DebugParts(ctx context.Context) (parts []operator.DebugPart, err error) {
	add := func(name string, data []byte) { parts = append(parts, operator.DebugPart{Name: name, Data: data}) }
	asJSON := func(name string, v any) {
		b, e := json.MarshalIndent(v, "", "  ")
		err = errors.Join(err, e)
		add(name, append(b, '\n'))
	}
	asJSON("status.json", n.adminStatus(ctx))
	members, e := n.members.List(ctx)
	if e != nil {
		add("members.error", []byte(e.Error()+"\n"))
	} else {
		asJSON("members.json", members)
	}
	asJSON("hsm.json", struct {
		Info    any
		Missing []string
	}{n.module.Info(), n.module.Capabilities().Gaps()})
	var health bytes.Buffer
	for _, c := range n.checks(ctx) {
		fmt.Fprintf(&health, "%s: %s\n", c.name, word(c.err))
	}
	add("health.txt", health.Bytes())
	var metrics bytes.Buffer
	families, e := n.metrics.Gather()
	err = errors.Join(err, e)
	for _, f := range families {
		if _, e := expfmt.MetricFamilyToText(&metrics, f); e != nil {
			err = errors.Join(err, e)
		}
	}
	add("metrics.txt", metrics.Bytes())
	var stacks bytes.Buffer
	if p := pprof.Lookup("goroutine"); p != nil {
		err = errors.Join(err, p.WriteTo(&stacks, 1)) // 1: no values of arguments
	}
	add("goroutines.txt", stacks.Bytes())
	add("version.txt", fmt.Appendf(nil, "trent %s (%s)\n%s, %s/%s, %d processors\ncrypto module: %s, fips140=%s\nstarted %s\n", Version, Revision(),
		runtime.Version(), runtime.GOOS, runtime.GOARCH, runtime.GOMAXPROCS(0), CryptoModule(), FIPSMode(), n.started.UTC().Format(time.RFC3339)))
	if info, ok := debug.ReadBuildInfo(); ok {
		add("modules.txt", []byte(info.String()))
	}
	return parts, err
}
