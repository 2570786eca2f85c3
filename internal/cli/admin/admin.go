// Package admin is how commands reach a running node: over its admin socket, or over the operator
// API with the environment's credentials.
package admin

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"

	"github.com/spf13/cobra"

	"github.com/trentkms/trent/api/acts"
	"github.com/trentkms/trent/cmd/trent/config"
	"github.com/trentkms/trent/cmd/trent/exit"
	"github.com/trentkms/trent/internal/cli"
	"github.com/trentkms/trent/internal/node"
)

// Flags are the flags of every command that talks to a running node.
type Flags struct {
	Config, Socket, Endpoint string
	format                   cli.Format
	// Local marks commands that only the socket serves: they have no --endpoint and ignore the environment's.
	Local bool
}

// Add adds the flags to a command.
func (f *Flags) Add(cmd *cobra.Command) {
	cmd.Flags().StringVar(&f.Config, "config", "", config.Usage)
	cmd.Flags().StringVar(&f.Socket, "socket", "", "the node's admin socket (default: the configuration's)")
	if !f.Local {
		cmd.Flags().StringVar(&f.Endpoint, "endpoint", "", "URL of any node's API, instead of this machine's socket; signs with the environment's credentials ("+EndpointEnv+")")
	}
	cli.FormatFlag(cmd, &f.format)
}

// path returns the path of the admin socket.
func (f *Flags) path() (string, error) {
	if f.Socket != "" {
		return f.Socket, nil
	}
	cfg, err := config.Load(f.Config)
	if errors.Is(err, config.ErrNone) {
		err = fmt.Errorf("%w, the node's socket with --socket (that of trent dev is trent-data/admin.sock), or its API with --endpoint", err)
	}
	if err != nil {
		return "", exit.Usage(err)
	}
	return cfg.AdminSocket, nil
}

// Open sends a request to the node, by method and path, and returns the answer if it succeeded. The caller must close it.
func (f *Flags) Open(ctx context.Context, request string, body any) (io.ReadCloser, error) {
	method, path, _ := strings.Cut(request, " ")
	var send bytes.Buffer
	if body != nil {
		if err := json.NewEncoder(&send).Encode(body); err != nil {
			return nil, err
		}
	}
	if url := f.Remote(); url != "" {
		return openRemote(ctx, url, method, path, send.Bytes())
	}
	socket, err := f.path()
	if err != nil {
		return nil, err
	}
	r, err := http.NewRequestWithContext(ctx, method, "http://node"+path, &send)
	if err != nil {
		return nil, err
	}
	client := &http.Client{Transport: &http.Transport{DisableKeepAlives: true, DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
		return (&net.Dialer{}).DialContext(ctx, "unix", socket)
	}}}
	resp, err := client.Do(r)
	if err != nil {
		return nil, fmt.Errorf("the node does not answer on %s; is it running, and do you have the permissions of its user? %w", socket, err)
	}
	return adminAnswer(resp)
}

// adminAnswer returns the body of a successful answer, or the node's error.
func adminAnswer(resp *http.Response) (io.ReadCloser, error) {
	if resp.StatusCode == http.StatusOK {
		return resp.Body, nil
	}
	defer func() { _ = resp.Body.Close() }()
	var failure node.AdminError
	if err := json.NewDecoder(io.LimitReader(resp.Body, 64<<10)).Decode(&failure); err != nil || failure.Error == "" {
		return nil, fmt.Errorf("the node answered %s", resp.Status)
	}
	if resp.StatusCode == http.StatusConflict {
		return nil, exit.Held(errors.New(failure.Error))
	}
	return nil, errors.New(failure.Error)
}

// Call sends a request and decodes the answer.
func (f *Flags) Call(ctx context.Context, request string, body, out any) error {
	from, err := f.Open(ctx, request, body)
	if err != nil {
		return err
	}
	defer func() { _ = from.Close() }()
	return json.NewDecoder(from).Decode(out)
}

// Print writes the answer as JSON, or as text for people.
func (f *Flags) Print(w io.Writer, v any, text func(io.Writer) error) error {
	if f.format == cli.FormatJSON {
		return json.NewEncoder(w).Encode(v)
	}
	return text(w)
}

// Showing completes a command that requests something from the node and prints it, without changing anything.
func Showing[T any](cmd *cobra.Command, act *acts.Act, text func(io.Writer, T) error) *cobra.Command {
	var f Flags
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		var v T
		if err := f.Call(cmd.Context(), act.Pattern, nil, &v); err != nil {
			return err
		}
		return f.Print(cmd.OutOrStdout(), v, func(w io.Writer) error { return text(w, v) })
	}
	f.Add(cmd)
	return cmd
}
