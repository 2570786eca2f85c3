package operatorcmd

import (
	"context"
	"fmt"
	"net"
	"slices"
	"strings"

	"github.com/trentkms/trent/cluster"
	"github.com/trentkms/trent/cmd/trent/exit"
	"github.com/trentkms/trent/internal/cli/admin"
	"github.com/trentkms/trent/internal/service/operator"
)

// minPrefix is how many characters of an id must be given, after the beginning that all ids of a kind share.
const minPrefix = 4

// idOf returns the id that a unique prefix names. A text that is no prefix of an id stays as it is, for the node to judge.
func idOf(given, kind, common string, ids []string) (string, error) {
	var fit []string
	for _, id := range ids {
		if id == given {
			return given, nil
		}
		if len(given) >= len(common)+minPrefix && strings.HasPrefix(id, given) {
			fit = append(fit, id)
		}
	}
	switch len(fit) {
	case 0:
		return given, nil
	case 1:
		return fit[0], nil
	}
	return "", exit.Usage(fmt.Errorf("%s matches several %s: %s", given, kind, strings.Join(fit, ", ")))
}

// memberID returns the id of a node, given a prefix of the id or the name of its machine.
func memberID(ctx context.Context, f *admin.Flags, given string) (string, error) {
	all, err := operator.ListMembers.Call(ctx, f, operator.None{})
	if err != nil {
		return "", err
	}
	var ids, named []string
	for _, m := range all {
		ids = append(ids, m.ID)
		if given != "" && given == m.Name || slices.Contains(nodeNames(m.Address), given) {
			named = append(named, m.ID)
		}
	}
	if len(named) == 1 && !slices.Contains(ids, given) {
		return named[0], nil
	}
	if len(named) > 1 {
		return "", exit.Usage(fmt.Errorf("%s is the name of several nodes: %s", given, strings.Join(named, ", ")))
	}
	id, err := idOf(given, "nodes", "", ids)
	if err == nil && len(id) < len(cluster.NewID()) {
		return "", fmt.Errorf("no node is called %s: give its name or hostname, its ID or at least the first %d characters of the ID; "+
			"'trent operator members' lists the nodes", given, minPrefix)
	}
	return id, err
}

// nodeNames returns the names that people use for the node at a cluster address: the address, its host, and the host's first label.
func nodeNames(address string) []string {
	host, _, err := net.SplitHostPort(address)
	if err != nil {
		return []string{address}
	}
	names := []string{address, host}
	if label, _, ok := strings.Cut(host, "."); ok && net.ParseIP(host) == nil {
		names = append(names, label)
	}
	return names
}

// waitingAct returns the id of an act that waits for confirmation.
func waitingAct(ctx context.Context, f *admin.Flags, given string) (string, error) {
	all, err := operator.ListConfirmations.Call(ctx, f, operator.None{})
	if err != nil {
		return "", err
	}
	var ids []string
	for _, a := range all {
		ids = append(ids, a.ID)
	}
	return idOf(given, "requests", "act-", ids)
}
