package kmsplugin

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/status"
	api "k8s.io/kms/apis/v2"
)

// drainLimit is how long requests under way may take when the plugin ends.
const drainLimit = 5 * time.Second

// longestSocket is how long the path of the socket may be, in bytes. Systems take 103, and the name that it has at first is longer.
const longestSocket = 90

// Listen opens the socket, in the place of one that is there already. Connections to a plugin that runs stay with it: a new one can take over
// before the old one ends, and no request finds nobody.
func Listen(path string) (net.Listener, error) {
	if len(path) > longestSocket {
		return nil, fmt.Errorf("%s: the path of a socket has at most %d bytes", path, longestSocket)
	}
	if info, err := os.Lstat(path); err == nil && info.Mode()&fs.ModeSocket == 0 {
		return nil, fmt.Errorf("%s exists and is not a socket", path)
	}
	dir := filepath.Dir(path)
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, err
	}
	// In a directory of its own, which nobody else enters, the socket has its mode before anybody can connect.
	own, err := os.MkdirTemp(dir, ".")
	if err != nil {
		return nil, err
	}
	defer func() { _ = os.RemoveAll(own) }()
	at := filepath.Join(own, "s")
	l, err := net.ListenUnix("unix", &net.UnixAddr{Name: at, Net: "unix"})
	if err != nil {
		return nil, err
	}
	l.SetUnlinkOnClose(false)
	if err := errors.Join(os.Chmod(at, 0o600), os.Rename(at, path)); err != nil {
		_ = l.Close()
		return nil, err
	}
	info, err := os.Lstat(path)
	if err != nil {
		_ = l.Close()
		return nil, err
	}
	return &socket{l, path, info}, nil
}

// socket removes its file at the end, unless another plugin has taken it over.
type socket struct {
	net.Listener
	path string
	info fs.FileInfo
}

// Close implements net.Listener.
func (s *socket) Close() error {
	if now, err := os.Lstat(s.path); err == nil && os.SameFile(now, s.info) {
		_ = os.Remove(s.path)
	}
	return s.Listener.Close()
}

// Serve answers API servers until the context ends, and then finishes what is under way.
func (p *Plugin) Serve(ctx context.Context, l net.Listener) error {
	server := grpc.NewServer()
	api.RegisterKeyManagementServiceServer(server, p)
	ended := make(chan struct{})
	defer context.AfterFunc(ctx, func() {
		defer close(ended)
		hard := time.AfterFunc(drainLimit, server.Stop)
		defer hard.Stop()
		server.GracefulStop()
	})()
	err := server.Serve(l)
	if ctx.Err() != nil {
		<-ended
	}
	return err
}

// Ask asks the plugin behind a socket for its status, as an API server does.
func Ask(ctx context.Context, path string) (*api.StatusResponse, error) {
	way, err := (&net.Dialer{}).DialContext(ctx, "unix", path)
	if err != nil {
		return nil, fmt.Errorf("no plugin answers: %w; is 'trent kubernetes-kms' running with this socket?", err)
	}
	defer func() { _ = way.Close() }()
	connection, err := grpc.NewClient("passthrough:///"+path, grpc.WithAuthority("localhost"), grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithContextDialer(func(context.Context, string) (net.Conn, error) { return way, nil }))
	if err != nil {
		return nil, err
	}
	defer func() { _ = connection.Close() }()
	answer, err := api.NewKeyManagementServiceClient(connection).Status(ctx, &api.StatusRequest{})
	if err != nil {
		return nil, errors.New("asking the plugin: " + status.Convert(err).Message())
	}
	return answer, nil
}
