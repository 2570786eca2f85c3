// Goclient uses Vault's own client against VAULT_ADDR. It is a module of its own, since that client would
// raise the versions of Trent's dependencies.
package main

import (
	"context"
	"errors"
	"log"
	"os"
	"time"

	"github.com/hashicorp/vault/api"
)

func must[T any](v T, err error) T {
	if err != nil {
		log.Panic(err)
	}
	return v
}

func want(what string, got, wanted any) {
	if got != wanted {
		log.Panicf("%s = %v, want %v", what, got, wanted)
	}
}

type data = map[string]any

func main() {
	if os.Getenv("VAULT_ADDR") == "" {
		log.Fatal("VAULT_ADDR is not set")
	}
	ctx, c := context.Background(), must(api.NewClient(api.DefaultConfig()))
	want("Health().Sealed", must(c.Sys().Health()).Sealed, false)
	login := must(c.Logical().Write("auth/approle/login", data{"role_id": os.Getenv("ROLE_ID"), "secret_id": os.Getenv("SECRET_ID")}))
	c.SetToken(login.Auth.ClientToken)

	kv := c.KVv2("secret")
	must(kv.Put(ctx, "go/a", data{"key": "one"}, api.WithCheckAndSet(0)))
	must(kv.Patch(ctx, "go/a", data{"key": "two"}, api.WithMergeMethod(api.KVMergeMethodReadWrite)))
	want("version 1", must(kv.GetVersion(ctx, "go/a", 1)).Data["key"], "one")
	want("CurrentVersion", must(kv.GetMetadata(ctx, "go/a")).CurrentVersion, 2)
	want("Rollback", must(kv.Rollback(ctx, "go/a", 1)).VersionMetadata.Version, 3)
	want("DeleteMetadata", kv.DeleteMetadata(ctx, "go/a"), nil)
	_, err := kv.Get(ctx, "go/a")
	want("a deleted secret is not found", errors.Is(err, api.ErrSecretNotFound), true)

	sealed := must(c.Logical().Write("transit/encrypt/go", data{"plaintext": []byte("hi")})).Data["ciphertext"]
	decrypt := func() (*api.Secret, error) {
		return c.Logical().Write("transit/decrypt/go", data{"ciphertext": sealed})
	}

	// The watcher extends a token that is about to expire.
	short := must(c.Auth().Token().RenewSelf(60))
	want("LeaseDuration", short.Auth.LeaseDuration, 60)
	watcher := must(c.NewLifetimeWatcher(&api.LifetimeWatcherInput{Secret: short, Increment: 3600}))
	go watcher.Start()
	select {
	case renewed := <-watcher.RenewCh():
		want("LeaseDuration after a renewal", renewed.Secret.Auth.LeaseDuration, 3600)
	case err := <-watcher.DoneCh():
		log.Panicf("the watcher has ended: %v", err)
	}
	want("the TTL has grown", must(must(c.Auth().Token().LookupSelf()).TokenTTL()) > 50*time.Minute, true)
	want("plaintext", must(decrypt()).Data["plaintext"], "aGk=")
	watcher.Stop()

	want("RevokeSelf", c.Auth().Token().RevokeSelf(""), nil)
	_, err = decrypt()
	var refused *api.ResponseError
	want("a revoked token gets 403", errors.As(err, &refused) && refused.StatusCode == 403, true)
}
