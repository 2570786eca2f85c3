package node

import (
	"context"
	"encoding/json"
	"strings"
	"sync"
	"time"

	"github.com/trentkms/trent/cluster"
)

// toAll addresses one question to every node of the region.
func toAll[Question any](n *Node, q Question) map[string]Question {
	all := make(map[string]Question)
	for _, id := range n.members.Nodes() {
		all[id] = q
	}
	return all
}

// askNodes asks several nodes at once, by their ids. It returns the answers that arrived within limit, and for each silent node the reason.
func askNodes[Answer, Question any](ctx context.Context, n *Node, limit time.Duration, method string, questions map[string]Question) (answers map[string]Answer, silent map[string]string) {
	return askNodesFor[Answer](ctx, n, "", limit, method, questions)
}

// askNodesFor is askNodes for an account, in whose turns the answers are decoded.
func askNodesFor[Answer, Question any](ctx context.Context, n *Node, account string, limit time.Duration, method string, questions map[string]Question) (answers map[string]Answer, silent map[string]string) {
	asking, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	answers, silent = make(map[string]Answer), make(map[string]string)
	var mu sync.Mutex
	var wait sync.WaitGroup
	for id, q := range questions {
		wait.Go(func() {
			var answer Answer
			payload, err := json.Marshal(q)
			if err == nil {
				payload, err = n.members.AskNode(asking, id, method, payload)
			}
			if err == nil {
				err = n.limits.InTurn(ctx, account, false, func() error { return json.Unmarshal(payload, &answer) })
			}
			mu.Lock()
			defer mu.Unlock()
			if err != nil {
				silent[id] = silence(err)
				return
			}
			answers[id] = answer
		})
	}
	wait.Wait()
	return answers, silent
}

// silence says why a node did not answer. If it cannot be reached, the error is that of a missing leader, with the cause at its end.
func silence(err error) string {
	cause, unreached := strings.CutPrefix(err.Error(), cluster.ErrNoLeader.Error())
	if !unreached {
		return err.Error()
	}
	if at := strings.LastIndex(cause, ": "); at >= 0 {
		return "unreachable: " + strings.TrimRight(cause[at+2:], ")")
	}
	return "stopping"
}
