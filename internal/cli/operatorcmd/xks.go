package operatorcmd

import (
	"encoding/json"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"github.com/trentkms/trent/cmd/trent/exit"
	"github.com/trentkms/trent/cmd/trent/textfile"
	"github.com/trentkms/trent/internal/cli"
	"github.com/trentkms/trent/internal/cli/admin"
	"github.com/trentkms/trent/internal/service/operator"
	"github.com/trentkms/trent/region"
)

func xksCommand() *cobra.Command {
	cmd := cli.Group("xks", "Serve keys to the external key stores of AWS accounts",
		xksCreateCommand(), xksListCommand(), xksKeyCommand(), xksCredentialCommand(), xksPolicyCommand(),
		xksSwitch("delete", "Delete a served store with its credentials; the KMS keys stay", operator.DeleteServedStore),
		xksSwitch("block", "Block a store: AWS can then decrypt nothing that was encrypted with its keys", operator.BlockServedStore),
		xksSwitch("unblock", "Unblock a store", operator.UnblockServedStore))
	cmd.Long = cmd.Short + ", or of other regions.\nA served store is a set of keys with credentials of its own. AWS KMS calls it as an external key store proxy."
	return cmd
}

// printProxy prints only the file that AWS's console accepts, so that the output can be redirected into a file.
func printProxy(w io.Writer, c *region.ProxyConfiguration) error {
	e := json.NewEncoder(w)
	e.SetIndent("", "  ")
	e.SetEscapeHTML(false)
	return e.Encode(c)
}

func xksCreateCommand() *cobra.Command {
	var (
		f    admin.Flags
		path string
	)
	cmd := &cobra.Command{
		Use: "create NAME", Short: "Create a served store and print its proxy configuration once", Args: cli.Arguments(cobra.ExactArgs(1)),
		Example: "  trent operator xks create orders > proxy.json",
		RunE: func(cmd *cobra.Command, args []string) error {
			c, err := operator.CreateServedStore.Call(cmd.Context(), &f, operator.ServedStoreRequest{Name: args[0], Path: path})
			if err != nil {
				return err
			}
			return printProxy(cmd.OutOrStdout(), c)
		},
	}
	f.Add(cmd)
	cmd.Flags().StringVar(&path, "path", "", "XksProxyUriPath (default: /NAME/kms/xks/v1)")
	return cmd
}

func xksListCommand() *cobra.Command {
	return admin.Command(&cobra.Command{
		Use: "list", Short: "List the served stores with their keys and credentials", Args: cli.Arguments(cobra.NoArgs),
		Example: "  trent operator xks list",
	}, operator.ListServedStores, nil, func(out io.Writer, all []region.ServedStoreInfo) error {
		t := cli.NewTable(out, "STORE\tSTATE\tPATH\tCREDENTIALS\tEXTERNAL KEY ID\tUSE\tKEY")
		for _, s := range all {
			var ids []string
			for _, c := range s.Credentials {
				ids = append(ids, c.AccessKeyID)
			}
			state := "serves"
			if s.Blocked {
				state = "blocked"
			}
			if len(s.Keys) == 0 {
				t.Row("%s\t%s\t%s\t%s\t\t\t", s.Name, state, s.Path, strings.Join(ids, ", "))
			}
			for _, k := range s.Keys {
				t.Row("%s\t%s\t%s\t%s\t%s\t%s\t%s", s.Name, state, s.Path, strings.Join(ids, ", "), k.ID, strings.Join(k.Use, ", "), k.Key)
			}
		}
		return t.Flush()
	})
}

func byName(args []string) operator.ByName { return operator.ByName{Name: args[0]} }

func xksSwitch(name, short string, op operator.Row[operator.ByName, operator.None]) *cobra.Command {
	return admin.Command(&cobra.Command{
		Use: name + " NAME", Short: short, Args: cli.Arguments(cobra.ExactArgs(1)),
		Example: "  trent operator xks " + name + " orders",
	}, op, byName, nil)
}

func xksKeyCommand() *cobra.Command {
	var (
		f   admin.Flags
		id  string
		use string
	)
	add := &cobra.Command{
		Use: "add NAME [KEY]", Short: "Serve an existing or new key, or change what a served key may be used for",
		Args:    cli.Arguments(cobra.RangeArgs(1, 2)),
		Example: "  trent operator xks key add orders alias/orders",
		RunE: func(cmd *cobra.Command, args []string) error {
			in := operator.PutServedKeyRequest{Name: args[0], ServedKeyWish: region.ServedKeyWish{ID: id}}
			if len(args) == 2 {
				in.Key = args[1]
			}
			if cmd.Flags().Changed("use") {
				list := []string{}
				if use == "both" {
					list = []string{"ENCRYPT", "DECRYPT"}
				} else if use != "none" {
					list = strings.Split(strings.ToUpper(use), ",")
				}
				in.Use = &list
			}
			k, err := operator.PutServedKey.Call(cmd.Context(), &f, in)
			if err != nil {
				return err
			}
			return f.Print(cmd.OutOrStdout(), k, func(w io.Writer) error {
				_, err := fmt.Fprintf(w, "%s is served as external key %s.\n", k.Key, k.ID)
				return err
			})
		},
	}
	f.Add(add)
	add.Flags().StringVar(&id, "id", "", "external key id (XksKeyId; default: the key's own id)")
	add.Flags().StringVar(&use, "use", "encrypt,decrypt", "what the key may be used for: encrypt, decrypt, both or none")
	remove := admin.Command(&cobra.Command{
		Use: "remove NAME ID", Short: "Stop serving a key; its external key ID stays reserved for it", Args: cli.Arguments(cobra.ExactArgs(2)),
		Example: "  trent operator xks key remove orders 1234abcd-12ab-34cd-56ef-1234567890ab",
	}, operator.DeleteServedKey, func(args []string) operator.DeleteServedKeyRequest {
		return operator.DeleteServedKeyRequest{Name: args[0], ID: args[1]}
	}, nil)
	return cli.Group("key", "Manage the keys of a served store", add, remove)
}

func xksCredentialCommand() *cobra.Command {
	var f admin.Flags
	add := &cobra.Command{
		Use: "add NAME", Short: "Add a second credential for rotation and print the new proxy configuration once", Args: cli.Arguments(cobra.ExactArgs(1)),
		Example: "  trent operator xks credential add orders > proxy.json",
		RunE: func(cmd *cobra.Command, args []string) error {
			c, err := operator.CreateServedCredential.Call(cmd.Context(), &f, byName(args))
			if err != nil {
				return err
			}
			return printProxy(cmd.OutOrStdout(), c)
		},
	}
	f.Add(add)
	remove := admin.Command(&cobra.Command{
		Use: "remove NAME ACCESS-KEY-ID", Short: "Remove a credential, effective immediately", Args: cli.Arguments(cobra.ExactArgs(2)),
		Example: "  trent operator xks credential remove orders ABCDE2345670EXAMPLE2",
	}, operator.DeleteServedCredential, func(args []string) operator.ByAccessKey {
		return operator.ByAccessKey{Name: args[0], AccessKeyID: args[1]}
	}, nil)
	return cli.Group("credential", "Manage the credentials of a served store", add, remove)
}

func xksPolicyCommand() *cobra.Command {
	var f admin.Flags
	cmd := &cobra.Command{
		Use: "policy NAME FILE", Short: "Set a store's access policy; an empty file removes it", Args: cli.Arguments(cobra.ExactArgs(2)),
		Example: "  trent operator xks policy orders policy.json",
		RunE: func(cmd *cobra.Command, args []string) error {
			text, err := textfile.Read(args[1])
			if err != nil {
				return exit.Usage(err)
			}
			in := operator.ServedPolicyRequest{Name: args[0], Policy: strings.TrimSpace(string(text))}
			return operator.PutServedPolicy.Do(cmd.Context(), &f, in)
		},
	}
	f.Add(cmd)
	return cmd
}
