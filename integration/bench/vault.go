package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
)

// vault is HashiCorp Vault as a development server, which keeps its state in memory, with TLS, the
// transit engine and an audit device that writes to a file.
type vault struct{ *server }

const vaultRoot = "bench-root"

// findVault returns the program that `make clients` has installed, or that in PATH; "" for none.
func findVault() string {
	for _, name := range []string{"bin/clients/vault", "vault"} {
		if path, err := exec.LookPath(name); err == nil {
			return path
		}
	}
	return ""
}

func vaultRequest(token, path, body string) *request {
	return &request{vaultPath: "/v1/" + path, vaultToken: token, body: []byte(body)}
}

func (b *bench) startVault(ctx context.Context) (*vault, error) {
	dir, err := b.fresh("vault")
	if err != nil {
		return nil, err
	}
	address, err := freePort()
	if err != nil {
		return nil, err
	}
	cmd := exec.CommandContext(ctx, b.vault, "server", "-dev-tls", "-dev-tls-cert-dir="+dir, "-dev-no-store-token",
		"-dev-root-token-id="+vaultRoot, "-dev-listen-address="+address, "-log-level=error")
	cmd.Env = []string{"CHECKPOINT_DISABLE=1", "AWS_EC2_METADATA_DISABLED=true", "HOME=" + dir}
	p, err := start(ctx, cmd, func(line string) bool { return strings.Contains(line, "Root Token:") })
	if err != nil {
		return nil, err
	}
	s, err := newServer("Vault", p, "https://"+address, filepath.Join(dir, "vault-ca.pem"))
	p.client = nil
	for _, step := range [][2]string{
		{"sys/mounts/transit", `{"type":"transit"}`},
		{"sys/policies/acl/fleet", `{"policy":"path \"transit/*\" { capabilities = [\"create\", \"update\"] }"}`},
		{"sys/audit/file", fmt.Sprintf(`{"type":"file","options":{"file_path":%q}}`, filepath.Join(dir, "audit.log"))},
	} {
		if err == nil {
			_, err = call(ctx, s.endpoint, vaultRequest(vaultRoot, step[0], step[1]))
		}
	}
	if err != nil {
		return nil, errors.Join(err, p.stop())
	}
	return &vault{s}, nil
}

// vaultFleet is what comes nearest to a fleet's traffic in Vault: tokens of one policy use transit keys.
type vaultFleet struct {
	fleetSize
	ciphertexts, tokens []string
}

func (f *vaultFleet) next(*request) *request {
	key, token := f.drawKey(), f.tokens[drawBelow(f.sessions)]
	switch drawOperation() {
	case "Decrypt":
		return vaultRequest(token, fmt.Sprint("transit/decrypt/key-", key), `{"ciphertext":"`+f.ciphertexts[key]+`"}`)
	case "GenerateDataKey":
		return vaultRequest(token, fmt.Sprint("transit/datakey/plaintext/key-", key), `{"bits":256}`)
	}
	return vaultEncrypt(token, key)
}

// vaultEncrypt creates the key if it is not there.
func vaultEncrypt(token string, key int) *request {
	return vaultRequest(token, fmt.Sprint("transit/encrypt/key-", key), `{"plaintext":"`+fleetPlaintext+`"}`)
}

// fleetSide fills Vault and returns it under a fleet's traffic.
func (v *vault) fleetSide(ctx context.Context, size fleetSize) (*side, error) {
	l, err := newLoad(ctx, v.endpoint, fleetConnections)
	if err != nil {
		return nil, err
	}
	f := &vaultFleet{size, make([]string, size.keys), make([]string, size.sessions)}
	err = l.each(ctx, size.sessions, func(c *conn, i int) error {
		var out struct {
			Auth struct {
				Token string `json:"client_token"`
			}
		}
		err := c.decode(vaultRequest(vaultRoot, "auth/token/create", `{"policies":["fleet"]}`), &out)
		f.tokens[i] = out.Auth.Token
		return err
	})
	if err == nil {
		err = l.each(ctx, size.keys, func(c *conn, i int) error {
			var out struct{ Data struct{ Ciphertext string } }
			err := c.decode(vaultEncrypt(f.tokens[i%size.sessions], i), &out)
			f.ciphertexts[i] = out.Data.Ciphertext
			return err
		})
	}
	if err != nil {
		l.close()
		return nil, err
	}
	return &side{server: v.server, load: l, traffic: f}, nil
}

var vaultTokenLine = regexp.MustCompile(`VAULT_TOKEN='?([^'\s]+)`)

// vaultAPI compares an encrypt of Vault's API on Trent with a KMS Encrypt, and with Vault.
func (b *bench) vaultAPI(ctx context.Context) error {
	kms, err := b.freshTrent(ctx)
	if err != nil {
		return err
	}
	defer func() { _ = kms.stop() }()
	d, err := b.newDuel(ctx, "Encrypt", fleetConnections, kms)
	if err != nil {
		return err
	}
	defer d.close()
	data, err := b.fresh("trent")
	if err != nil {
		return err
	}
	trent, err := b.startTrent(ctx, data, nil, "--vault")
	if err != nil {
		return err
	}
	defer func() { _ = trent.stop() }()
	env, err := os.ReadFile(filepath.Join(data, "env.sh"))
	token := vaultTokenLine.FindSubmatch(env)
	if token == nil {
		return errors.Join(err, errors.New("env.sh of trent dev --vault has no VAULT_TOKEN"))
	}
	transit := &side{server: trent, traffic: vaultEncrypt(string(token[1]), 0)}
	if transit.load, err = newLoad(ctx, trent.endpoint, d.n); err != nil {
		return err
	}
	d.sides = append(d.sides, transit)
	if _, err := transit.load.run(ctx, transit.traffic, answerTimeout, 1); err != nil { // creates the key
		return err
	}
	kms.name, trent.name = "Trent, KMS Encrypt", "Trent, transit encrypt"
	if b.vault != "" {
		v, err := b.startVault(ctx)
		if err != nil {
			return err
		}
		defer func() { _ = v.stop() }()
		s, err := v.fleetSide(ctx, fleetSizes[0])
		if err != nil {
			return err
		}
		v.name, s.traffic = "Vault, transit encrypt", vaultEncrypt(s.traffic.(*vaultFleet).tokens[0], 0)
		d.sides = append(d.sides, s)
	}
	if err := d.fight(ctx, b); err != nil {
		return err
	}
	t := &table{
		title: "Vault's API: server processor time of a request, one key, 8 connections",
		head:  []string{"server", "µs", "Trent's transit encrypt is this times that", "requests/s"},
	}
	for _, s := range d.sides {
		t.add(s.server.name, s.cpu.String(), ratios(transit.cpu, s.cpu).String(), number(s.rate.median()))
	}
	b.report.print(t)
	return nil
}
