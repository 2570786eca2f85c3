// Package secretcmd has the commands of trent secret, which manage the secrets of a keyring.
package secretcmd

import (
	"cmp"
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/trentkms/trent/cmd/trent/exit"
	"github.com/trentkms/trent/cmd/trent/textfile"
	"github.com/trentkms/trent/internal/base/terminal"
	"github.com/trentkms/trent/internal/cli"
	"github.com/trentkms/trent/internal/client/awsclient"
	"github.com/trentkms/trent/internal/service/secrets"
)

// Command returns trent secret.
func Command() *cobra.Command {
	cmd := cli.Group("secret", "Manage the secrets of a keyring: the keys that clients fetch",
		listCommand(), createCommand(), inspectCommand(), getCommand(), importCommand(), destroyCommand(), undeleteCommand(),
		guardCommand())
	cmd.Long = cmd.Short + ". KEYRING is the ID, ARN or alias of a KMS key\n" +
		"whose policy allows the actions secrets:…. The commands read the environment of the AWS CLI:\n" +
		"AWS_ENDPOINT_URL_KMS, AWS_REGION, AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY, AWS_SESSION_TOKEN and AWS_CA_BUNDLE."
	return cmd
}

// members are those of a request.
type members map[string]any

// with sets a member unless its value is zero.
func with[T comparable](m members, name string, value T) {
	if value != *new(T) {
		m[name] = value
	}
}

// run is what a command does. in has the keyring, and the secret if the command takes one.
type run func(ctx context.Context, c *awsclient.Client, in members, out io.Writer) error

// command makes a command whose arguments are the capital words of use.
func command(use, short, example string, do run) *cobra.Command {
	words := strings.Fields(use)[1:]
	return &cobra.Command{
		Use: use, Short: short, Example: "  " + example, Args: cli.Arguments(cobra.ExactArgs(len(words))),
		RunE: func(cmd *cobra.Command, args []string) error {
			c, err := awsclient.New(cmp.Or(os.Getenv("AWS_ENDPOINT_URL_KMS"), os.Getenv("AWS_ENDPOINT_URL"), os.Getenv("AWS_ENDPOINT_URL_IAM")))
			if err != nil {
				return err
			}
			in := members{}
			for i, word := range words {
				in[map[string]string{"KEYRING": "KeyId", "ID": "SecretId", "FILE": "File"}[word]] = args[i]
			}
			return do(cmd.Context(), c, in, cmd.OutOrStdout())
		},
	}
}

// date is a time of the API: seconds since 1970.
type date float64

func (d date) String() string {
	if d == 0 {
		return "-"
	}
	return time.Unix(int64(d), 0).UTC().Format(time.RFC3339)
}

type attribute struct {
	Name  string
	Type  string `json:",omitempty"`
	Value string
}

type metadata struct {
	SecretID                 string `json:"SecretId"`
	Serial                   int64
	Type, State              string
	Names                    []string    `json:",omitempty"`
	Attributes               []attribute `json:",omitempty"`
	CreationDate, UpdateDate date
	CurrentVersion           int64
	EraseDate                date `json:",omitempty"`
}

func (m *metadata) names() string { return cmp.Or(strings.Join(m.Names, ", "), "-") }

func printJSON(out io.Writer, v any) error {
	e := json.NewEncoder(out)
	e.SetIndent("", "  ")
	return e.Encode(v)
}

// list returns all pages of ListSecrets.
func list(ctx context.Context, c *awsclient.Client, in members) ([]metadata, error) {
	in["Limit"] = 1000
	all := []metadata{}
	for {
		var page struct {
			Secrets    []metadata
			NextMarker string
		}
		if err := c.KMS(ctx, "ListSecrets", in, &page); err != nil {
			return nil, err
		}
		all, in["Marker"] = append(all, page.Secrets...), page.NextMarker
		if page.NextMarker == "" {
			return all, nil
		}
	}
}

func listCommand() *cobra.Command {
	var (
		name, prefix string
		destroyed    bool
		format       cli.Format
	)
	cmd := command("list KEYRING", "List secrets, newest first", "trent secret list alias/ceph --name bucket-1",
		func(ctx context.Context, c *awsclient.Client, in members, out io.Writer) error {
			with(in, "Name", name)
			with(in, "Prefix", prefix)
			with(in, "Destroyed", destroyed)
			all, err := list(ctx, c, in)
			if err != nil {
				return err
			}
			if format == cli.FormatJSON {
				return printJSON(out, all)
			}
			t := cli.NewTable(out, "ID\tSERIAL\tNAMES\tTYPE\tSTATE\tVERSION\tCREATED\tERASED ON")
			for i := range all {
				s := &all[i]
				t.Row("%s\t%d\t%s\t%s\t%s\t%d\t%s\t%s", s.SecretID, s.Serial, s.names(), s.Type, s.State, s.CurrentVersion, s.CreationDate, s.EraseDate)
			}
			return t.Flush()
		})
	cmd.Flags().StringVar(&name, "name", "", "only secrets with this name")
	cmd.Flags().StringVar(&prefix, "prefix", "", "only secrets whose ID begins with this")
	cmd.Flags().BoolVar(&destroyed, "destroyed", false, "list the destroyed secrets that can still be undeleted")
	cli.FormatFlag(cmd, &format)
	return cmd
}

func createCommand() *cobra.Command {
	var (
		id, kind, file string
		encoding       string
		names          []string
		size           int
		cmd            *cobra.Command
	)
	cmd = command("create KEYRING", "Create a secret, by default an AES-256 key from the HSM, and print its ID",
		"trent secret create alias/ceph --name bucket-1",
		func(ctx context.Context, c *awsclient.Client, in members, out io.Writer) error {
			in["Type"], in["Names"] = kind, names
			with(in, "SecretId", id)
			switch {
			case file == "" && encoding != "":
				return exit.Usage(errors.New("--encoding goes with --value-file"))
			case file == "":
				in["NumberOfBytes"] = size
			case cmd.Flags().Changed("bytes"):
				return exit.Usage(errors.New("give either --bytes or --value-file"))
			default:
				value, err := readValue(cmd, file, encoding)
				defer clear(value)
				if err != nil {
					return exit.Usage(err)
				}
				if encoding == "" && kind == secrets.TypeSymmetricKey && looksLikeText(value) {
					_ = terminal.Say(cmd.ErrOrStderr(), "The key is the file's %d bytes, although they look like hexadecimal or base64. "+
						"--encoding would decode them.\n", len(value)) // only a warning
				}
				in["Value"] = value
			}
			var made metadata
			if err := c.KMS(ctx, "CreateSecret", in, &made); err != nil {
				return err
			}
			return terminal.Say(out, "%s\n", made.SecretID)
		})
	cmd.Flags().StringArrayVar(&names, "name", nil, "a name that no other secret of the keyring has; can be repeated")
	cmd.Flags().StringVar(&id, "id", "", "the ID, instead of a random one")
	cmd.Flags().StringVar(&kind, "type", secrets.TypeSymmetricKey, "one of "+strings.Join(secrets.Types(), ", "))
	cmd.Flags().IntVar(&size, "bytes", 32, "the length of the generated value")
	cmd.Flags().StringVar(&file, "value-file", "", "take the value from this file, byte for byte; - is standard input")
	cmd.Flags().StringVar(&encoding, "encoding", "", "decode that file first: base64 or hex")
	return cmd
}

// open opens a file, or standard input for "-".
func open(cmd *cobra.Command, file string) (io.ReadCloser, error) {
	if file == "-" {
		return io.NopCloser(cmd.InOrStdin()), nil
	}
	return os.Open(file) //nolint:gosec // the user's own argument
}

func readValue(cmd *cobra.Command, file, encoding string) ([]byte, error) {
	if err := checkEncoding(encoding); err != nil {
		return nil, err
	}
	f, err := open(cmd, file)
	if err != nil {
		return nil, err
	}
	defer func() { _ = f.Close() }()
	const longestText = 8 * secrets.MaxValue // hexadecimal with colons, in UTF-16
	value, err := io.ReadAll(io.LimitReader(f, longestText+1))
	if err == nil && encoding != "" && len(value) <= longestText {
		defer clear(value)
		text, _ := textfile.Decode(value) // what is no text is in neither encoding
		defer clear(text)
		value = decode(text, encoding)
		if value == nil {
			return nil, fmt.Errorf("%s is not in %s", file, encoding)
		}
	}
	if err == nil && (len(value) == 0 || len(value) > secrets.MaxValue) {
		err = fmt.Errorf("%s: the value of a secret has 1 to %d bytes", file, secrets.MaxValue)
	}
	return value, err
}

func inspectCommand() *cobra.Command {
	var format cli.Format
	cmd := command("inspect KEYRING ID", "Show a secret's names, attributes and versions, without its value",
		"trent secret inspect alias/ceph 0b9f4c1e-5d2a-4c55-9a0e-7f3d2b6c8e11",
		func(ctx context.Context, c *awsclient.Client, in members, out io.Writer) error {
			var d struct {
				KeyID    string `json:"KeyId"`
				Secret   metadata
				Versions []struct {
					VersionNumber           int64
					CreationDate            date
					DeletionDate, EraseDate date `json:",omitempty"`
				}
			}
			if err := c.KMS(ctx, "DescribeSecret", in, &d); err != nil {
				return err
			}
			if format == cli.FormatJSON {
				return printJSON(out, d)
			}
			s, t := &d.Secret, cli.NewTable(out, "SECRET\t")
			t.Row("id\t%s\nkeyring\t%s\nnames\t%s\ntype\t%s\nstate\t%s\ncreated\t%s\nupdated\t%s",
				s.SecretID, d.KeyID, s.names(), s.Type, s.State, s.CreationDate, s.UpdateDate)
			if s.EraseDate != 0 {
				t.Row("destroyed\tto be erased on %s", s.EraseDate)
			}
			for _, a := range s.Attributes {
				t.Row("attribute\t%s = %s (%s)", a.Name, a.Value, a.Type)
			}
			for _, v := range d.Versions {
				state := ""
				if v.EraseDate != 0 {
					state = ", destroyed, to be erased on " + v.EraseDate.String()
				} else if v.DeletionDate != 0 {
					state = ", deleted " + v.DeletionDate.String()
				}
				t.Row("version %d\tcreated %s%s", v.VersionNumber, v.CreationDate, state)
			}
			return t.Flush()
		})
	cli.FormatFlag(cmd, &format)
	return cmd
}

func getCommand() *cobra.Command {
	var version int
	cmd := command("get KEYRING ID", "Print a secret's value in base64", "trent secret get alias/db key-1 | base64 -d > key.bin",
		func(ctx context.Context, c *awsclient.Client, in members, out io.Writer) error {
			with(in, "VersionNumber", version)
			var got struct{ Value []byte }
			if err := c.KMS(ctx, "GetSecretValue", in, &got); err != nil {
				return err
			}
			defer clear(got.Value)
			_, err := fmt.Fprintln(out, base64.StdEncoding.EncodeToString(got.Value))
			return err
		})
	cmd.Flags().IntVar(&version, "version", 0, "this version instead of the current one")
	return cmd
}

func destroyCommand() *cobra.Command {
	var (
		version, days int
		cmd           *cobra.Command
	)
	cmd = command("destroy KEYRING ID", "Hide a secret now, and erase it after a waiting period", "trent secret destroy alias/db key-1 --days 7",
		func(ctx context.Context, c *awsclient.Client, in members, out io.Writer) error {
			in["PendingWindowInDays"] = days
			if cmd.Flags().Changed("version") { // 0 must not mean the whole secret
				in["VersionNumber"] = version
			}
			if err := c.KMS(ctx, "DestroySecret", in, nil); err != nil {
				return err
			}
			return terminal.Say(out, "Destroyed. 'trent secret undelete' brings it back until it is erased.\n")
		})
	cmd.Flags().IntVar(&version, "version", 0, "destroy only this version")
	cmd.Flags().IntVar(&days, "days", secrets.DefaultWindowDays, "the waiting period, 7 to 30 days")
	return cmd
}

func undeleteCommand() *cobra.Command {
	var (
		version, serial int
		sharedNames     bool
	)
	cmd := command("undelete KEYRING ID", "Bring back a destroyed secret, or a version, before it is erased", "trent secret undelete alias/db key-1",
		func(ctx context.Context, c *awsclient.Client, in members, _ io.Writer) error {
			in["UniqueNames"] = !sharedNames
			with(in, "VersionNumber", version)
			with(in, "Serial", serial)
			return c.KMS(ctx, "UndeleteSecret", in, nil)
		})
	cmd.Flags().IntVar(&version, "version", 0, "bring back this version of a live secret")
	cmd.Flags().IntVar(&serial, "serial", 0, "which of several destroyed secrets with the ID; by default the newest")
	cmd.Flags().BoolVar(&sharedNames, "allow-shared-names", false, "go on if another secret has taken one of its names")
	return cmd
}

func guardCommand() *cobra.Command {
	return command("guard KEYRING", "Make deleting an older keyring need secrets:DestroySecret too; this cannot be undone",
		"trent secret guard alias/db",
		func(ctx context.Context, c *awsclient.Client, in members, out io.Writer) error {
			if err := c.KMS(ctx, "GuardKeyring", in, nil); err != nil {
				return err
			}
			return terminal.Say(out, "Guarded. Deleting the key needs secrets:DestroySecret, which its key policy has to name.\n")
		})
}
