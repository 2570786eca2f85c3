package dev

import (
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"testing"

	"github.com/ovh/kmip-go/kmipclient"

	"github.com/trentkms/trent/internal/server/node/nodetest"
	"github.com/trentkms/trent/internal/testing/testutil"
)

// TestKMIP: the client of --kmip works at once, and keeps its keys over restarts and the loss of its files.
func TestKMIP(t *testing.T) {
	testutil.NotQuick(t)
	t.Parallel()
	data := t.TempDir()
	file := func(name string) string { return filepath.Join(data, "kmip", name) }
	for start, lost := range []string{"pykmip.conf", "client.key", "pykmip.conf"} {
		o := &Options{
			Region: "us-east-1", Account: "111122223333", Data: data, Listen: "127.0.0.1:0", Nodes: 1, HSM: "embedded", LogLevel: "error",
			KMIP: true, KMIPListen: "127.0.0.1:0",
		}
		ctx, stop := context.WithCancel(t.Context())
		ended := make(chan error, 1)
		go func() { ended <- o.Run(ctx, io.Discard) }()
		var port [][]byte
		nodetest.Wait(t, "pykmip.conf is written", func() bool {
			text, _ := os.ReadFile(file("pykmip.conf"))
			port = regexp.MustCompile(`port=(\d+)`).FindSubmatch(text)
			return port != nil || len(ended) > 0
		})
		if port == nil {
			t.Fatal(<-ended)
		}
		c := testutil.Must(kmipclient.Dial("127.0.0.1:"+string(port[1]),
			kmipclient.WithRootCAFile(file("ca.pem")), kmipclient.WithClientCertFiles(file("client.pem"), file("client.key"))))(t)
		if found := testutil.Must(c.Locate().Exec())(t).UniqueIdentifier; len(found) != start {
			t.Errorf("after %d starts Locate finds %v, want a key of each", start, found)
		}
		testutil.Must(c.Create().AES(256, 0).Exec())(t)
		stop() // with the connection open
		if err := errors.Join(<-ended, os.RemoveAll(file(lost)), os.RemoveAll(file("pykmip.conf"))); err != nil {
			t.Fatal(err)
		}
		_ = c.Close()
	}
}
