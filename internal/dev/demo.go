package dev

import (
	"context"
	"fmt"
	"io"

	"github.com/trentkms/trent/api/sigv4"
	"github.com/trentkms/trent/internal/client/awsclient"
	"github.com/trentkms/trent/internal/client/clientenv"
	"github.com/trentkms/trent/internal/dev/demo"
)

// startDemo fills the account as soon as the API serves, and keeps it busy until the context ends.
func (o *Options) startDemo(ctx context.Context, out io.Writer, env clientenv.Env) {
	if !o.Demo {
		return
	}
	root := sigv4.Credentials{AccessKeyID: env.KeyID, SecretAccessKey: append([]byte(nil), env.Secret...)}
	go func() {
		defer clear(root.SecretAccessKey)
		var d *demo.Demo
		c, err := awsclient.At(env.Endpoint, env.Region, root, env.CAFile)
		if err == nil {
			d, err = demo.Fill(ctx, c, o.Account)
		}
		switch {
		case ctx.Err() != nil:
		case err != nil:
			_, _ = fmt.Fprintf(out, "The demo could not start: %v\n\n", err)
		default:
			_, _ = fmt.Fprint(out, "The demo's keys and users are ready, and its programs are calling.\n\n")
			d.Run(ctx)
		}
	}()
}
