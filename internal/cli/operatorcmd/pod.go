package operatorcmd

import (
	"github.com/spf13/cobra"

	"github.com/trentkms/trent/cmd/trent/config"
	"github.com/trentkms/trent/cmd/trent/exit"
	"github.com/trentkms/trent/cmd/trent/podsecrets"
	"github.com/trentkms/trent/internal/cli"
	"github.com/trentkms/trent/internal/cli/admin"
	"github.com/trentkms/trent/internal/server/node"
	"github.com/trentkms/trent/internal/server/pod"
)

// podFlags are the flags of both commands.
type podFlags struct {
	admin.Flags
	account, secret string
}

func (f *podFlags) add(cmd *cobra.Command) {
	f.Local = true
	f.Flags.Add(cmd)
	cmd.Flags().StringVar(&f.secret, "secret", "", "Kubernetes secret that the pods use to exchange tokens")
	cmd.Flags().StringVar(&f.account, "service-account", podsecrets.AccountDir, "directory of the pod's service account")
	_ = cmd.MarkFlagRequired("secret") // fails for unknown flags only
}

func podCommand() *cobra.Command {
	return cli.Group("pod", "Commands that the Helm chart's pods run", podEnterCommand(), podAdmitCommand())
}

func podEnterCommand() *cobra.Command {
	var f podFlags
	e := &pod.Entry{}
	cmd := &cobra.Command{
		Use: "enter", Short: "Create or join the region, unless the volume already holds a node",
		Args: cli.Arguments(cobra.NoArgs),
		Example: "  trent operator pod enter --secret trent-join --name trent-1 --first trent-0 \\\n" +
			"    --via trent-cluster:7601 --pin-secret trent-pin --root-secret trent-root",
		RunE: func(cmd *cobra.Command, _ []string) (err error) {
			if e.Config, err = config.Load(f.Config); err != nil {
				return exit.Usage(err)
			}
			if err := cli.ProtectProcess(); err != nil {
				return err
			}
			if e.Secrets, err = podsecrets.New(f.account); err != nil {
				return err
			}
			e.Secret, e.Log = f.secret, node.NewLogger(e.Config.Log)
			return e.Run(cmd.Context())
		},
	}
	f.add(cmd)
	cmd.Flags().StringVar(&e.Name, "name", "", "name of this pod")
	cmd.Flags().StringVar(&e.First, "first", "", "name of the pod that creates the region")
	cmd.Flags().StringVar(&e.Via, "via", "", "cluster address of the region's nodes, as host:port")
	cmd.Flags().StringVar(&e.PINSecret, "pin-secret", "", "Kubernetes secret with the embedded HSM's PIN; created if it does not exist")
	cmd.Flags().StringVar(&e.RootSecret, "root-secret", "", "Kubernetes secret to store the root credentials in")
	return cmd
}

func podAdmitCommand() *cobra.Command {
	var f podFlags
	var a pod.Admission
	cmd := &cobra.Command{
		Use: "admit", Short: "Issue join tokens to the named pods while this node is the leader", Args: cli.Arguments(cobra.NoArgs),
		Example: "  trent operator pod admit --secret trent-join --pods trent-0,trent-1,trent-2",
		RunE: func(cmd *cobra.Command, _ []string) (err error) {
			if a.Secrets, err = podsecrets.New(f.account); err != nil {
				return err
			}
			a.Node, a.Secret = &f.Flags, f.secret
			a.Run(cmd.Context(), node.NewLogger(&config.Log{Level: "info", Format: "json"}))
			return nil
		},
	}
	f.add(cmd)
	cmd.Flags().StringSliceVar(&a.Pods, "pods", nil, "names of the pods that may join; their cluster addresses begin with their names")
	return cmd
}
