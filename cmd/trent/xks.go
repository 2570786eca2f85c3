package main

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/url"
	"os"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"github.com/trentkms/trent/api/acts"
	"github.com/trentkms/trent/cluster/durable"
	"github.com/trentkms/trent/cmd/trent/exit"
	"github.com/trentkms/trent/cmd/trent/textfile"
	"github.com/trentkms/trent/internal/node"
	"github.com/trentkms/trent/region"
)

func xksCommand() *cobra.Command {
	cmd := group("xks", "Serve keys to the external key stores of AWS accounts",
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
		f    adminFlags
		path string
	)
	cmd := &cobra.Command{
		Use: "create NAME", Short: "Create a served store and print its proxy configuration file, with the credential, once", Args: arguments(cobra.ExactArgs(1)),
		RunE: func(cmd *cobra.Command, args []string) error {
			var c region.ProxyConfiguration
			if err := f.call(cmd.Context(), acts.CreateServedStore.Pattern, node.ServedStoreWish{Name: args[0], Path: path}, &c); err != nil {
				return err
			}
			return printProxy(cmd.OutOrStdout(), &c)
		},
	}
	f.add(cmd)
	cmd.Flags().StringVar(&path, "path", "", "XksProxyUriPath (default: /NAME/kms/xks/v1)")
	return cmd
}

func xksListCommand() *cobra.Command {
	return showing(&cobra.Command{
		Use: "list", Short: "List the served stores with their keys and credentials", Args: arguments(cobra.NoArgs),
	}, acts.ListServedStores, func(out io.Writer, all []region.ServedStoreInfo) error {
		t := newTable(out, "STORE\tSTATE\tPATH\tCREDENTIALS\tEXTERNAL KEY ID\tUSE\tKEY")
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
				t.row("%s\t%s\t%s\t%s\t\t\t", s.Name, state, s.Path, strings.Join(ids, ", "))
			}
			for _, k := range s.Keys {
				t.row("%s\t%s\t%s\t%s\t%s\t%s\t%s", s.Name, state, s.Path, strings.Join(ids, ", "), k.ID, strings.Join(k.Use, ", "), k.Key)
			}
		}
		return t.Flush()
	})
}

// xksAct makes a command that changes a store through the node and prints nothing.
func xksAct(cmd *cobra.Command, request func(args []string) (string, any, error)) *cobra.Command {
	var f adminFlags
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		to, body, err := request(args)
		if err != nil {
			return err
		}
		return f.call(cmd.Context(), to, body, &struct{}{})
	}
	f.add(cmd)
	return cmd
}

func xksSwitch(name, short string, act *acts.Act) *cobra.Command {
	return xksAct(&cobra.Command{Use: name + " NAME", Short: short, Args: arguments(cobra.ExactArgs(1))},
		func(args []string) (string, any, error) { return act.For(args[0]), nil, nil })
}

func xksDeleteCommand() *cobra.Command {
	return xksAct(&cobra.Command{
		Use: "delete NAME", Short: "Delete a served store with its credentials; the KMS keys stay", Args: arguments(cobra.ExactArgs(1)),
	}, func(args []string) (string, any, error) { return acts.DeleteServedStore.For(args[0]), nil, nil })
}

func xksKeyCommand() *cobra.Command {
	var (
		f   adminFlags
		id  string
		use string
	)
	add := &cobra.Command{
		Use: "add NAME [KEY]", Short: "Serve a key, given by id, ARN or alias, or a new one; also changes what a served key may be used for",
		Args: arguments(cobra.RangeArgs(1, 2)),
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
			if err := f.call(cmd.Context(), acts.PutServedKey.For(args[0]), wish, &k); err != nil {
				return err
			}
			return f.print(cmd.OutOrStdout(), k, func(w io.Writer) error {
				_, err := fmt.Fprintf(w, "%s is served as external key %s.\n", k.Key, k.ID)
				return err
			})
		},
	}
	f.add(add)
	add.Flags().StringVar(&id, "id", "", "external key id (XksKeyId; default: the key's own id)")
	add.Flags().StringVar(&use, "use", "encrypt,decrypt", "what the key may be used for: encrypt, decrypt, both or none")
	remove := xksAct(&cobra.Command{
		Use: "remove NAME ID", Short: "Stop serving a key; only the same key can get its external key id again", Args: arguments(cobra.ExactArgs(2)),
	}, func(args []string) (string, any, error) {
		return acts.DeleteServedKey.For(args[0]) + "?id=" + url.QueryEscape(args[1]), nil, nil
	})
	return group("key", "Keys of a served store", add, remove)
}

func xksCredentialCommand() *cobra.Command {
	var f adminFlags
	add := &cobra.Command{
		Use: "add NAME", Short: "Create a second credential for a changeover, and print the new proxy configuration file, once", Args: arguments(cobra.ExactArgs(1)),
		RunE: func(cmd *cobra.Command, args []string) error {
			var c region.ProxyConfiguration
			if err := f.call(cmd.Context(), acts.CreateServedCredential.For(args[0]), nil, &c); err != nil {
				return err
			}
			return printProxy(cmd.OutOrStdout(), &c)
		},
	}
	f.add(add)
	remove := xksAct(&cobra.Command{
		Use: "remove NAME ACCESS-KEY-ID", Short: "Remove a credential, with immediate effect", Args: arguments(cobra.ExactArgs(2)),
	}, func(args []string) (string, any, error) {
		return acts.DeleteServedCredential.For(args[0]) + "?access-key-id=" + url.QueryEscape(args[1]), nil, nil
	})
	return group("credential", "Credentials of a served store", add, remove)
}

func xksPolicyCommand() *cobra.Command {
	return xksAct(&cobra.Command{
		Use: "policy NAME FILE", Short: "Set the policy that says who may use a store for what; an empty file removes it", Args: arguments(cobra.ExactArgs(2)),
	}, func(args []string) (string, any, error) {
		text, err := textfile.Read(args[1])
		if err != nil {
			return "", nil, exit.Usage(err)
		}
		return acts.PutServedPolicy.For(args[0]), node.ServedPolicyWish{Policy: strings.TrimSpace(string(text))}, nil
	})
}

// devServed is the served store of trent dev.
const devServed = "dev"

// serveXKS makes a dev region serve a store with a key foo, and writes its proxy configuration to xks.json. An existing file stays valid.
func (o *devOptions) serveXKS(ctx context.Context, n *node.Node) error {
	if !o.xks {
		return nil
	}
	path := filepath.Join(n.Config().DataDir, "xks.json")
	st, err := n.Service().View(ctx)
	if err != nil {
		return err
	}
	row := st.ServedStore(devServed)
	if _, err := os.Stat(path); err == nil && row != nil {
		return nil
	}
	if row != nil { // the file is lost, and the secret is nowhere else
		if err := n.Service().DeleteServedStore(ctx, devServed); err != nil {
			return err
		}
	}
	c, err := n.Service().ServeStore(ctx, devServed, "/kms/xks/v1")
	if err != nil {
		return err
	}
	wish := region.ServedKeyWish{ID: "foo"}
	if row != nil {
		if k := st.ServedKey(devServed, "foo"); k != nil {
			wish.Key = "arn:" + n.Config().Partition + ":kms:" + n.Config().Region + ":" + k.Account + ":key/" + k.KeyID
		}
	}
	if _, err := n.Service().ServeKey(ctx, devServed, wish); err != nil {
		return err
	}
	var b strings.Builder
	if err := printProxy(&b, c); err != nil {
		return err
	}
	return durable.WriteFile(path, []byte(b.String()))
}
