package operatorcmd

import (
	"context"
	"crypto/rand"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/trentkms/trent/cluster"
	"github.com/trentkms/trent/cluster/durable"
	"github.com/trentkms/trent/cluster/notify"
	"github.com/trentkms/trent/cluster/transport"
	"github.com/trentkms/trent/cmd/trent/config"
	"github.com/trentkms/trent/cmd/trent/exit"
	"github.com/trentkms/trent/cmd/trent/podsecrets"
	"github.com/trentkms/trent/internal/cli"
	"github.com/trentkms/trent/internal/cli/admin"
	"github.com/trentkms/trent/internal/operator"
	"github.com/trentkms/trent/internal/terminal"
	"github.com/trentkms/trent/region/membership"
)

// The pods of the Helm chart create a region by themselves. They communicate through a secret that the chart creates empty: the first pod
// records there that the region exists, the leader stores a join token for every pod that should belong to it, and each pod takes its own.

const (
	// regionMark is the entry with the id of the region's cluster. It keeps a first pod that has lost its volume from creating another region.
	regionMark = "cluster"
	// podRetry is how soon a pod repeats what failed, podCheck how often the leader looks for missing pods.
	podRetry = 2 * time.Second
	podCheck = 10 * time.Second
	// tokenRest is how long a token must still be valid; otherwise it is replaced.
	tokenRest = 10 * time.Minute
)

// podFlags are the flags of both commands.
type podFlags struct {
	admin.Flags
	account, secret string
}

func (f *podFlags) add(cmd *cobra.Command) {
	f.Local = true
	f.Flags.Add(cmd)
	cmd.Flags().StringVar(&f.secret, "secret", "", "the secret through which the pods communicate")
	cmd.Flags().StringVar(&f.account, "service-account", podsecrets.AccountDir, "directory of the pod's service account")
	_ = cmd.MarkFlagRequired("secret") // fails for unknown flags only
}

func podCommand() *cobra.Command {
	return cli.Group("pod", "What the pods of the Helm chart run", podEnterCommand(), podAdmitCommand())
}

// entering is a pod that is joining the region.
type entering struct {
	cfg              *config.File
	secrets          *podsecrets.Client
	secret, root     string
	pin              string // the secret with the HSM's PIN
	name, first, via string
	log              *slog.Logger
	complained       string
}

func podEnterCommand() *cobra.Command {
	var f podFlags
	e := &entering{}
	cmd := &cobra.Command{
		Use: "enter", Short: "Create the region, or join it as soon as there is a token for this pod; do nothing if the volume contains a node",
		Args: cli.Arguments(cobra.NoArgs),
		RunE: func(cmd *cobra.Command, _ []string) (err error) {
			if e.cfg, err = config.Load(f.Config); err != nil {
				return exit.Usage(err)
			}
			if err := cli.ProtectProcess(); err != nil {
				return err
			}
			if e.secrets, err = podsecrets.New(f.account); err != nil {
				return err
			}
			e.secret, e.log = f.secret, terminal.NewLogger(e.cfg.Log)
			return e.enter(cmd.Context())
		},
	}
	f.add(cmd)
	cmd.Flags().StringVar(&e.name, "name", "", "name of this pod")
	cmd.Flags().StringVar(&e.first, "first", "", "name of the pod that creates the region")
	cmd.Flags().StringVar(&e.via, "via", "", "cluster address that leads to the region's nodes, host:port")
	cmd.Flags().StringVar(&e.pin, "pin-secret", "", "the secret with the embedded HSM's PIN; it is created before the region if there is none")
	cmd.Flags().StringVar(&e.root, "root-secret", "", "the secret that gets the root credentials")
	return cmd
}

// enter returns once the volume contains a node.
func (e *entering) enter(ctx context.Context) error {
	for {
		done, err := e.step(ctx)
		if done {
			return err
		}
		if err == nil {
			continue
		}
		if !errors.Is(err, podsecrets.ErrChanged) && notify.Changed(&e.complained, err.Error()) {
			e.log.Warn("not in the region yet", "pod", e.name, "error", err)
		}
		select {
		case <-time.After(podRetry):
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

func (e *entering) step(ctx context.Context) (done bool, err error) {
	exists, err := cluster.HasNode(filepath.Join(e.cfg.DataDir, "raft"))
	if err != nil {
		return false, err
	}
	made, err := os.ReadFile(e.rootFile())
	defer clear(made)
	founding := err == nil
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return false, err
	}
	switch {
	case founding && len(made) > 0:
		return false, e.handOver(ctx, made)
	case founding:
		return false, e.found(ctx) // the previous attempt was interrupted
	case exists:
		return true, nil // without asking Kubernetes, which may be away
	}
	s, err := e.secrets.Get(ctx, e.secret)
	if err != nil {
		return false, err
	}
	if err := e.ensurePIN(ctx, len(s.Data[regionMark]) > 0); err != nil {
		return false, err
	}
	if text := s.Data[e.name]; len(text) > 0 {
		token, err := transport.ParseJoinToken(string(text))
		if err != nil {
			return false, err
		}
		return false, joinRegion(ctx, e.cfg, membership.Joining{Token: token, Via: e.via})
	}
	if len(s.Data[regionMark]) == 0 && e.name == e.first {
		return false, e.found(ctx)
	}
	return false, fmt.Errorf("there is no join token for this pod yet; the region's leader puts one into the secret %s", e.secret)
}

// ensurePIN makes a PIN for the embedded HSMs if the region does not exist yet and nobody has provided one. Helm must not do this:
// rendering the chart again for every change would make another PIN each time, and the keys would be lost.
func (e *entering) ensurePIN(ctx context.Context, made bool) error {
	if e.pin == "" {
		return nil
	}
	if _, err := os.Stat(e.cfg.HSM.PINFile); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if made || e.name != e.first {
		return fmt.Errorf("the secret %s, with the HSM's PIN, does not exist or is not mounted yet", e.pin)
	}
	var random [16]byte
	_, _ = rand.Read(random[:]) // never fails
	if err := e.secrets.Create(ctx, e.pin, map[string][]byte{"pin": []byte(hex.EncodeToString(random[:]))}); err != nil {
		return err
	}
	return fmt.Errorf("the secret %s was created; Kubernetes mounts it within two minutes", e.pin)
}

// rootFile returns the path of the root credentials until they are in their secret. While the file is empty, the region is being created.
func (e *entering) rootFile() string { return filepath.Join(e.cfg.DataDir, "root-credentials.pending") }

// found creates the region.
func (e *entering) found(ctx context.Context) error {
	if err := errors.Join(os.MkdirAll(e.cfg.DataDir, 0o700), durable.WriteFile(e.rootFile(), nil)); err != nil {
		return err
	}
	err := initInto(ctx, e.cfg, e.rootFile())
	if exit.Code(err) == exit.CodeHeld {
		e.log.Error("the region was created, but its root credentials were lost: docs/operations.md says how to get new ones", "error", err)
		return os.Remove(e.rootFile())
	}
	return err
}

// handOver records that the region exists, and puts the root credentials into their secret.
func (e *entering) handOver(ctx context.Context, text []byte) error {
	var made initResult
	if err := json.Unmarshal(text, &made); err != nil {
		return err
	}
	for name, data := range map[string]map[string]string{
		e.secret: {regionMark: made.ClusterID},
		e.root:   {"AWS_ACCESS_KEY_ID": made.AccessKeyID, "AWS_SECRET_ACCESS_KEY": made.SecretAccessKey},
	} {
		s, err := e.secrets.Get(ctx, name)
		if err != nil {
			return err
		}
		for entry, value := range data {
			s.Data[entry] = []byte(value)
		}
		if err := e.secrets.Update(ctx, name, s); err != nil {
			return err
		}
	}
	return os.Remove(e.rootFile())
}

// admitting lets pods join while this node leads the region.
type admitting struct {
	podFlags
	secrets *podsecrets.Client
	pods    []string
}

func podAdmitCommand() *cobra.Command {
	var a admitting
	cmd := &cobra.Command{
		Use: "admit", Short: "While this node leads the region, give the named pods tokens to join it", Args: cli.Arguments(cobra.NoArgs),
		RunE: func(cmd *cobra.Command, _ []string) (err error) {
			if a.secrets, err = podsecrets.New(a.account); err != nil {
				return err
			}
			log, complained := terminal.NewLogger(&config.Log{Level: "info", Format: "json"}), ""
			for {
				err := a.admit(cmd.Context())
				if err != nil && !errors.Is(err, podsecrets.ErrChanged) && cmd.Context().Err() == nil && notify.Changed(&complained, err.Error()) {
					log.Warn("could not look for pods to admit", "error", err)
				}
				wait := podCheck
				if err != nil {
					wait = podRetry
				}
				select {
				case <-time.After(wait):
				case <-cmd.Context().Done():
					return nil
				}
			}
		},
	}
	a.add(cmd)
	cmd.Flags().StringSliceVar(&a.pods, "pods", nil, "names of the pods that may join; their cluster addresses begin with their names")
	return cmd
}

// admit gives each missing pod a valid token in the secret, and removes all others.
func (a *admitting) admit(ctx context.Context) error {
	status, err := operator.GetStatus.Call(ctx, a, operator.StatusRequest{})
	if err != nil || status.NodeID != status.LeaderID {
		return err
	}
	members, err := operator.ListMembers.Call(ctx, a, operator.None{})
	if err != nil {
		return err
	}
	s, err := a.secrets.Get(ctx, a.secret)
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
	for _, pod := range a.pods {
		until, _ := time.Parse(time.RFC3339, string(s.Data[pod+untilMark])) // an invalid time counts as past
		if !a.missing(pod, members) || time.Until(until) > tokenRest {
			continue
		}
		given, err := operator.CreateJoinToken.Call(ctx, a, operator.JoinTokenRequest{TTL: membership.DefaultTokenLife.String()})
		if err != nil {
			return err
		}
		s.Data[pod], s.Data[pod+untilMark] = []byte(given.Token), []byte(given.ExpiresAt.Format(time.RFC3339))
		changed = true
	}
	if !changed {
		return nil
	}
	return a.secrets.Update(ctx, a.secret, s)
}

// untilMark ends the name of the entry that says how long a pod's token is valid.
const untilMark = ".until"

// missing reports whether a pod should belong to the region but does not.
func (a *admitting) missing(pod string, members []membership.MemberInfo) bool {
	return slices.Contains(a.pods, pod) && !slices.ContainsFunc(members, func(m membership.MemberInfo) bool {
		host, _, _ := net.SplitHostPort(m.Address)
		return (host == pod || strings.HasPrefix(host, pod+".")) && !m.Pending
	})
}
