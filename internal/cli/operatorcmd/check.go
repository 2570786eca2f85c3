package operatorcmd

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/sys/unix"

	"github.com/trentkms/trent/cmd/trent/config"
	"github.com/trentkms/trent/cmd/trent/exit"
	"github.com/trentkms/trent/cmd/trent/textfile"
	"github.com/trentkms/trent/internal/base/terminal"
	"github.com/trentkms/trent/internal/cli"
	"github.com/trentkms/trent/internal/server/node"
)

// checkReport is what operator check prints.
type checkReport struct {
	File     string   `json:"file"`
	Region   string   `json:"region"`
	Problems []string `json:"problems"`
	// Untested is what the check had to leave out.
	Untested []string `json:"untested,omitempty"`
	// Notes are no problems, but may not be what the operator expects.
	Notes []string `json:"notes,omitempty"`
}

// remark is a finding that is no problem.
type remark string

func (r remark) Error() string { return string(r) }

func checkCommand() *cobra.Command {
	var path string
	var form cli.Format
	cmd := &cobra.Command{
		Use: "check", Short: "Check a configuration and the files it refers to", Args: cli.Arguments(cobra.NoArgs),
		Long: "Check a configuration and the files it refers to. Run it as the node's user. It changes nothing,\n" +
			"except that it writes, reads and deletes a test file in the backup's target.\n\n" +
			"The check tries the PIN or seal. To avoid locking a PKCS#11 token, it skips the PIN if the token has\n" +
			"counted a failed login, and it remembers a PIN file that was refused.",
		Example: "  trent operator check --config /etc/trent/node.hcl",
		RunE: func(cmd *cobra.Command, _ []string) error {
			found, err := config.Find(path)
			if err != nil {
				return exit.Usage(err)
			}
			cfg, err := config.Load(found)
			if err != nil {
				return exit.Usage(err)
			}
			if node.Rehearses(cfg) {
				cfg = node.Isolated(cfg)
			}
			if err := cli.ProtectProcess(); err != nil {
				return err
			}
			r := checkReport{File: found, Region: cfg.Region, Problems: []string{}}
			for _, problem := range problems(cmd.Context(), cfg) {
				if _, ok := errors.AsType[remark](problem); ok {
					r.Notes = append(r.Notes, problem.Error())
				} else if errors.Is(problem, node.ErrNotTried) {
					r.Untested = append(r.Untested, problem.Error())
				} else {
					r.Problems = append(r.Problems, problem.Error())
				}
			}
			if err := r.print(cmd.OutOrStdout(), form); err != nil || len(r.Problems) == 0 {
				return err
			}
			return exit.Usage(fmt.Errorf("%s: problems found: %d", found, len(r.Problems)))
		},
	}
	cmd.Flags().StringVar(&path, "config", "", config.Usage)
	cli.FormatFlag(cmd, &form)
	return cmd
}

func (r *checkReport) print(out io.Writer, form cli.Format) error {
	if form == cli.FormatJSON {
		return encode(out, r)
	}
	for _, problem := range r.Problems {
		if err := terminal.Say(out, "- %s\n", problem); err != nil {
			return err
		}
	}
	for _, what := range r.Untested {
		if err := terminal.Say(out, "NOT TESTED: %s\n", what); err != nil {
			return err
		}
	}
	for _, note := range r.Notes {
		if err := terminal.Say(out, "NOTE: %s\n", note); err != nil {
			return err
		}
	}
	if len(r.Problems) > 0 {
		return nil
	}
	return terminal.Say(out, "%s is a valid configuration for a node in region %s\n", r.File, r.Region)
}

// problems returns what would keep the node from starting or working, each problem with its setting.
func problems(ctx context.Context, cfg *config.File) (all []error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel() // endpoint policies are followed until then
	note := func(setting string, err error) {
		if err != nil {
			all = append(all, fmt.Errorf("%s: %w", setting, err))
		}
	}
	note("data_dir", writable(cfg.DataDir))
	note("audit: dir", writable(cfg.Audit.Dir))
	var err error
	if cfg.HSM.Module != "" {
		err = readable(cfg.HSM.Module)
		note("hsm: module", err)
	}
	if err == nil {
		note("hsm", node.CheckHSM(ctx, cfg, slog.New(slog.DiscardHandler)))
	} else {
		pin, err := node.ReadPIN(cfg.HSM)
		clear(pin)
		note("hsm", err)
	}
	note("hsm: seal", node.CheckPCRs(cfg))
	_, err = cfg.Attestation()
	if err != nil {
		all = append(all, err) // which names the setting
	}
	for id, c := range node.Clusters(cfg, slog.New(slog.DiscardHandler)) {
		if a, err := c.Probe(ctx); a.Zones < 2 {
			problem := fmt.Errorf("hsm_cluster %q: %d HSMs are reachable, in %d zones; new keys need two zones", id, a.HSMs, a.Zones)
			if err != nil {
				problem = fmt.Errorf("%w: %w", problem, err) // in one line
			}
			all = append(all, problem)
		}
	}
	if cfg.Backup != nil {
		note("backup: directory", writable(cfg.Backup.Directory))
		if len(cfg.Backup.Command) > 0 {
			_, err := exec.LookPath(cfg.Backup.Command[0])
			note("backup: command", err)
		}
		all = append(all, targetFindings(ctx, cfg)...)
	}
	for i := range cfg.Events {
		if file := cfg.Events[i].TokenFile; file != "" {
			_, err := textfile.Read(file)
			note(fmt.Sprintf("events %q: token_file", cfg.Events[i].Name), err)
		}
		if file := cfg.Events[i].File; file != "" {
			note(fmt.Sprintf("events %q: file", cfg.Events[i].Name), writable(filepath.Dir(file)))
		}
	}
	running := false
	if c, err := net.Dial("unix", cfg.AdminSocket); err == nil {
		running = c.Close() == nil
	}
	for i := range cfg.Listeners {
		l := &cfg.Listeners[i]
		_, err := node.NewEndpoint(ctx, l, node.NewLogger(cfg.Log))
		if err != nil {
			all = append(all, err) // which names the listener
		}
		setting := fmt.Sprintf("listener %q", l.Name)
		note(setting, node.CheckLegacyTLS(l))
		if l.CertFile != "" {
			note(setting, usableCertificate(l.CertFile, l.KeyFile))
		}
		if !running {
			note(setting+": address", free(l.Address))
		}
	}
	if cfg.Cluster != nil && !running {
		note("cluster: address", free(cfg.Cluster.Address))
	}
	return all
}

// writable checks that a directory can be written, or created if it does not exist.
func writable(dir string) error {
	for {
		info, err := os.Stat(dir)
		if errors.Is(err, fs.ErrNotExist) && filepath.Dir(dir) != dir {
			dir = filepath.Dir(dir)
			continue
		}
		if err != nil {
			return err
		}
		if !info.IsDir() {
			return fmt.Errorf("%s is not a directory", dir)
		}
		if err := unix.Access(dir, unix.W_OK|unix.X_OK); err != nil {
			return fmt.Errorf("this user (%d) cannot write to %s: %w", os.Geteuid(), dir, err)
		}
		return nil
	}
}

func readable(path string) error {
	f, err := os.Open(path)
	if err == nil {
		err = f.Close()
	}
	return err
}

// free checks that an address can be listened on.
func free(address string) error {
	l, err := net.Listen("tcp", address)
	if err == nil {
		err = l.Close()
	}
	return err
}

func usableCertificate(cert, key string) error {
	pair, err := tls.LoadX509KeyPair(cert, key)
	if err != nil {
		return err
	}
	if until := pair.Leaf.NotAfter; time.Now().After(until) {
		return fmt.Errorf("the certificate in %s expired on %s", cert, until.UTC().Format(time.RFC3339))
	}
	return nil
}
