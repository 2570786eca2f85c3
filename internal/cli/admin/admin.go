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

	"github.com/spf13/cobra"

	"github.com/trentkms/trent/cmd/trent/config"
	"github.com/trentkms/trent/cmd/trent/exit"
	"github.com/trentkms/trent/internal/cli"
	"github.com/trentkms/trent/internal/service/operator"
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
	cmd.Flags().StringVar(&f.Socket, "socket", "", "path of the node's admin socket (default: from the configuration)")
	if !f.Local {
		cmd.Flags().StringVar(&f.Endpoint, "endpoint", "", "URL of any node's API, instead of the admin socket; uses credentials from the environment ("+EndpointEnv+")")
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

// Send implements operator.Transport.
func (f *Flags) Send(ctx context.Context, method, path string, body []byte) (io.ReadCloser, error) {
	if url := f.Remote(); url != "" {
		return openRemote(ctx, url, method, path, body)
	}
	socket, err := f.path()
	if err != nil {
		return nil, err
	}
	r, err := http.NewRequestWithContext(ctx, method, "http://node"+path, bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	client := &http.Client{Transport: &http.Transport{DisableKeepAlives: true, DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
		return (&net.Dialer{}).DialContext(ctx, "unix", socket)
	}}}
	resp, err := client.Do(r)
	if err != nil {
		return nil, fmt.Errorf("cannot connect to the node at %s; check that it is running and that you are its user or root: %w", socket, err)
	}
	return adminAnswer(resp)
}

// adminAnswer returns the body of a successful answer, or the node's error.
func adminAnswer(resp *http.Response) (io.ReadCloser, error) {
	if resp.StatusCode == http.StatusOK {
		return resp.Body, nil
	}
	defer func() { _ = resp.Body.Close() }()
	var failure operator.AdminError
	if err := json.NewDecoder(io.LimitReader(resp.Body, 64<<10)).Decode(&failure); err != nil || failure.Error == "" {
		return nil, fmt.Errorf("the node answered %s", resp.Status)
	}
	if resp.StatusCode == http.StatusConflict {
		return nil, exit.Held(errors.New(failure.Error))
	}
	return nil, errors.New(failure.Error)
}

// Print writes the answer as JSON, or as text for people.
func (f *Flags) Print(w io.Writer, v any, text func(io.Writer) error) error {
	if f.format == cli.FormatJSON {
		return json.NewEncoder(w).Encode(v)
	}
	return text(w)
}

// Command completes a command that is one call of the operator API. request makes the request from
// the arguments; nil sends the zero value. text prints the response for people; with nil the command
// prints nothing in any format.
func Command[Request, Response any](cmd *cobra.Command, op operator.Row[Request, Response],
	request func(args []string) Request, text func(io.Writer, Response) error) *cobra.Command {
	f := Flags{Local: op.Level == operator.Socket}
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		var in Request
		if request != nil {
			in = request(args)
		}
		out, err := op.Call(cmd.Context(), &f, in)
		if err != nil || text == nil {
			return err
		}
		return f.Print(cmd.OutOrStdout(), out, func(w io.Writer) error { return text(w, out) })
	}
	f.Add(cmd)
	return cmd
}
