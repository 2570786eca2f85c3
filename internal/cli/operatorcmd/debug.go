package operatorcmd

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"os"
	"regexp"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/trentkms/trent/cluster/durable"
	"github.com/trentkms/trent/cmd/trent/config"
	"github.com/trentkms/trent/cmd/trent/textfile"
	"github.com/trentkms/trent/internal/cli"
	"github.com/trentkms/trent/internal/cli/admin"
	"github.com/trentkms/trent/internal/service/operator"
)

func debugCommand() *cobra.Command {
	return cli.Group("debug", "Collect diagnostics", debugBundleCommand())
}

func debugBundleCommand() *cobra.Command {
	var f admin.Flags
	cmd := &cobra.Command{
		Use: "bundle FILE.tar.gz", Short: "Write a diagnostic bundle, without secrets", Args: cli.Arguments(cobra.ExactArgs(1)),
		Long: "Write a diagnostic bundle: status, members, health, metrics, goroutines, versions and the redacted\n" +
			"configuration. It contains no keys, key names, credentials or policies.",
		Example: "  trent operator debug bundle trent-debug.tar.gz",
		RunE: func(cmd *cobra.Command, args []string) error {
			parts, err := operator.GetDebugBundle.Call(cmd.Context(), &f, operator.None{})
			if err != nil {
				return err
			}
			if f.Socket == "" && f.Remote() == "" {
				path, err := config.Find(f.Config)
				if err != nil {
					return err
				}
				text, err := textfile.Read(path)
				if err != nil {
					return err
				}
				parts = append(parts, operator.DebugPart{Name: "config.hcl", Data: redactConfig(text)})
			}
			if err := durable.Create(args[0], func(f *os.File) error { return writeBundle(f, parts) }); err != nil {
				return err
			}
			return f.Print(cmd.OutOrStdout(), map[string]any{"file": args[0], "parts": len(parts)}, func(w io.Writer) error {
				_, err := fmt.Fprintf(w, "%s: %d files\n", args[0], len(parts))
				return err
			})
		},
	}
	f.Add(cmd)
	return cmd
}

var (
	// setting is one line of a configuration: a name and a value.
	setting = regexp.MustCompile(`^(\s*)([a-z0-9_]+)(\s*=\s*)(.*)$`)
	block   = regexp.MustCompile(`^\s*[a-z0-9_]+(\s+"[^"]*")*\s*\{\s*(#.*)?$|^\s*\}\s*(#.*)?$|^\s*(#.*)?$`)
	// shown are the settings whose values are printed. Whoever adds a setting decides whether it belongs here.
	shown = []string{
		"region", "partition", "account", "data_dir", "module", "token", "sessions", "allow_host_unwrap", "allow_oaep_sha1_transport", "serial",
		"address", "advertise", "advertise_env", "tls_min_version", "plain_http", "serves", "proxy_protocol", "tls_terminated", "dir", "fsync", "interval",
		"segment_size", "segment_age", "keep_days", "keep_size", "compress", "max_in_flight", "request_timeout", "quota_profile", "election_timeout", "drain_delay", "listen", "level", "format",
		"node_name", "site", "admin_socket", "pin_file", "tls_cert_file", "tls_key_file", "tls_legacy",
	}
)

// redactConfig omits comments, unknown lines, and the values of settings that are not known to be harmless.
func redactConfig(text []byte) []byte {
	var out bytes.Buffer
	for line := range bytes.Lines(text) {
		line = bytes.TrimRight(line, "\r\n")
		m := setting.FindSubmatch(line)
		switch {
		case m != nil && slices.Contains(shown, string(m[2])):
			value, _, _ := bytes.Cut(m[4], []byte(" #"))
			fmt.Fprintf(&out, "%s%s%s%s\n", m[1], m[2], m[3], value)
		case m != nil:
			fmt.Fprintf(&out, "%s%s%s[redacted]\n", m[1], m[2], m[3])
		case block.Match(line):
			line, _, _ = bytes.Cut(line, []byte("#"))
			fmt.Fprintf(&out, "%s\n", line)
		default:
			fmt.Fprintln(&out, "[redacted]")
		}
	}
	return out.Bytes()
}

func writeBundle(f *os.File, parts []operator.DebugPart) (err error) {
	z := gzip.NewWriter(f)
	t := tar.NewWriter(z)
	for _, p := range parts {
		if err == nil {
			err = t.WriteHeader(&tar.Header{Name: "trent-debug/" + p.Name, Mode: 0o600, Size: int64(len(p.Data)), ModTime: time.Now()})
		}
		if err == nil {
			_, err = t.Write(p.Data)
		}
	}
	return errors.Join(err, t.Close(), z.Close())
}
