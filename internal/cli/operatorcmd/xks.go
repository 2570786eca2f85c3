package operatorcmd

import (
	"encoding/json"
	"fmt"
	"io"
	"net/url"
	"strings"

	"github.com/spf13/cobra"

	"github.com/trentkms/trent/api/acts"
	"github.com/trentkms/trent/cmd/trent/exit"
	"github.com/trentkms/trent/cmd/trent/textfile"
	"github.com/trentkms/trent/internal/cli"
	"github.com/trentkms/trent/internal/cli/admin"
	"github.com/trentkms/trent/internal/node"
	"github.com/trentkms/trent/region"
)

func xksCommand() *cobra.Command {
	cmd := cli.Group("xks", "Serve keys to the external key stores of AWS accounts",
		xksCreateCommand(), xksListCommand(), xksDeleteCommand(), xksKeyCommand(), xksCredentialCommand(), xksPolicyCommand(),
		xksSwitch("block", "Refuse all requests to a store: nothing that AWS has encrypted with its keys can be decrypted", acts.BlockServedStore),
		xksSwitch("unblock", "Make a blocked store answer again", acts.UnblockServedStore))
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
		Use: "create NAME", Short: "Create a served store and print its proxy configuration file, with the credential, once", Args: cli.Arguments(cobra.ExactArgs(1)),
		RunE: func(cmd *cobra.Command, args []string) error {
			var c region.ProxyConfiguration
			if err := f.Call(cmd.Context(), acts.CreateServedStore.Pattern, node.ServedStoreWish{Name: args[0], Path: path}, &c); err != nil {
				return err
			}
			return printProxy(cmd.OutOrStdout(), &c)
		},
	}
	f.Add(cmd)
	cmd.Flags().StringVar(&path, "path", "", "XksProxyUriPath (default: /NAME/kms/xks/v1)")
	return cmd
}

func xksListCommand() *cobra.Command {
	return admin.Showing(&cobra.Command{
		Use: "list", Short: "List the served stores with their keys and credentials", Args: cli.Arguments(cobra.NoArgs),
	}, acts.ListServedStores, func(out io.Writer, all []region.ServedStoreInfo) error {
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

// xksAct makes a command that changes a store through the node and prints nothing.
func xksAct(cmd *cobra.Command, request func(args []string) (string, any, error)) *cobra.Command {
	var f admin.Flags
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		to, body, err := request(args)
		if err != nil {
			return err
		}
		return f.Call(cmd.Context(), to, body, &struct{}{})
	}
	f.Add(cmd)
	return cmd
}

func xksSwitch(name, short string, act *acts.Act) *cobra.Command {
	return xksAct(&cobra.Command{Use: name + " NAME", Short: short, Args: cli.Arguments(cobra.ExactArgs(1))},
		func(args []string) (string, any, error) { return act.For(args[0]), nil, nil })
}

func xksDeleteCommand() *cobra.Command {
	return xksAct(&cobra.Command{
		Use: "delete NAME", Short: "Delete a served store with its credentials; the KMS keys stay", Args: cli.Arguments(cobra.ExactArgs(1)),
	}, func(args []string) (string, any, error) { return acts.DeleteServedStore.For(args[0]), nil, nil })
}

func xksKeyCommand() *cobra.Command {
	var (
		f   admin.Flags
		id  string
		use string
	)
	add := &cobra.Command{
		Use: "add NAME [KEY]", Short: "Serve a key, given by id, ARN or alias, or a new one; also changes what a served key may be used for",
		Args: cli.Arguments(cobra.RangeArgs(1, 2)),
		RunE: func(cmd *cobra.Command, args []string) error {
			wish := region.ServedKeyWish{ID: id}
			if len(args) == 2 {
				wish.Key = args[1]
			}
			if cmd.Flags().Changed("use") {
				list := []string{}
				if use != "none" {
					list = strings.Split(strings.ToUpper(use), ",")
				}
				wish.Use = &list
			}
			var k region.ServedKeyInfo
			if err := f.Call(cmd.Context(), acts.PutServedKey.For(args[0]), wish, &k); err != nil {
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
	remove := xksAct(&cobra.Command{
		Use: "remove NAME ID", Short: "Stop serving a key; only the same key can get its external key id again", Args: cli.Arguments(cobra.ExactArgs(2)),
	}, func(args []string) (string, any, error) {
		return acts.DeleteServedKey.For(args[0]) + "?id=" + url.QueryEscape(args[1]), nil, nil
	})
	return cli.Group("key", "Keys of a served store", add, remove)
}

func xksCredentialCommand() *cobra.Command {
	var f admin.Flags
	add := &cobra.Command{
		Use: "add NAME", Short: "Create a second credential for a changeover, and print the new proxy configuration file, once", Args: cli.Arguments(cobra.ExactArgs(1)),
		RunE: func(cmd *cobra.Command, args []string) error {
			var c region.ProxyConfiguration
			if err := f.Call(cmd.Context(), acts.CreateServedCredential.For(args[0]), nil, &c); err != nil {
				return err
			}
			return printProxy(cmd.OutOrStdout(), &c)
		},
	}
	f.Add(add)
	remove := xksAct(&cobra.Command{
		Use: "remove NAME ACCESS-KEY-ID", Short: "Remove a credential, with immediate effect", Args: cli.Arguments(cobra.ExactArgs(2)),
	}, func(args []string) (string, any, error) {
		return acts.DeleteServedCredential.For(args[0]) + "?access-key-id=" + url.QueryEscape(args[1]), nil, nil
	})
	return cli.Group("credential", "Credentials of a served store", add, remove)
}

func xksPolicyCommand() *cobra.Command {
	return xksAct(&cobra.Command{
		Use: "policy NAME FILE", Short: "Set the policy that says who may use a store for what; an empty file removes it", Args: cli.Arguments(cobra.ExactArgs(2)),
	}, func(args []string) (string, any, error) {
		text, err := textfile.Read(args[1])
		if err != nil {
			return "", nil, exit.Usage(err)
		}
		return acts.PutServedPolicy.For(args[0]), node.ServedPolicyWish{Policy: strings.TrimSpace(string(text))}, nil
	})
}
