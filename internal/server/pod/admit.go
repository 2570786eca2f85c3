package pod

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/trentkms/trent/cluster/notify"
	"github.com/trentkms/trent/cmd/trent/podsecrets"
	"github.com/trentkms/trent/internal/service/operator"
	"github.com/trentkms/trent/region/membership"
)

// Admission lets pods join while this node leads the region.
type Admission struct {
	Node    operator.Transport
	Secret  string
	Secrets *podsecrets.Client
	Pods    []string
}

// Run admits pods until the context ends.
func (a *Admission) Run(ctx context.Context, log *slog.Logger) {
	complained := ""
	for {
		err := a.admit(ctx)
		if err != nil && !errors.Is(err, podsecrets.ErrChanged) && ctx.Err() == nil && notify.Changed(&complained, err.Error()) {
			log.Warn("could not look for pods to admit", "error", err)
		}
		wait := checkEvery
		if err != nil {
			wait = retryAfter
		}
		select {
		case <-time.After(wait):
		case <-ctx.Done():
			return
		}
	}
}

// admit gives each missing pod a valid token in the secret, and removes all others.
func (a *Admission) admit(ctx context.Context) error {
	status, err := operator.GetStatus.Call(ctx, a.Node, operator.StatusRequest{})
	if err != nil || status.NodeID != status.LeaderID {
		return err
	}
	members, err := operator.ListMembers.Call(ctx, a.Node, operator.None{})
	if err != nil {
		return err
	}
	s, err := a.Secrets.Get(ctx, a.Secret)
	if err != nil {
		return err
	}
	changed := len(s.Data[regionMark]) == 0
	s.Data[regionMark] = []byte(status.ClusterID)
	for name := range s.Data {
		if pod := strings.TrimSuffix(name, untilMark); name != regionMark && !a.missing(pod, members) {
			delete(s.Data, name)
			changed = true
		}
	}
	for _, pod := range a.Pods {
		until, _ := time.Parse(time.RFC3339, string(s.Data[pod+untilMark])) // an invalid time counts as past
		// A token that seems to outlast its TTL was made while the clock was ahead, and has ended.
		left := time.Until(until)
		if !a.missing(pod, members) || left > tokenRest && left <= membership.DefaultTokenLife+tokenRest {
			continue
		}
		given, err := operator.CreateJoinToken.Call(ctx, a.Node, operator.JoinTokenRequest{TTL: membership.DefaultTokenLife.String()})
		if err != nil {
			return err
		}
		s.Data[pod], s.Data[pod+untilMark] = []byte(given.Token), []byte(given.ExpiresAt.Format(time.RFC3339))
		changed = true
	}
	if !changed {
		return nil
	}
	return a.Secrets.Update(ctx, a.Secret, s)
}

// untilMark ends the name of the entry that says how long a pod's token is valid.
const untilMark = ".until"

// missing reports whether a pod should belong to the region but does not.
func (a *Admission) missing(pod string, members []membership.MemberInfo) bool {
	return slices.Contains(a.Pods, pod) && !slices.ContainsFunc(members, func(m membership.MemberInfo) bool {
		host, _, _ := net.SplitHostPort(m.Address)
		return (host == pod || strings.HasPrefix(host, pod+".")) && !m.Pending
	})
}
