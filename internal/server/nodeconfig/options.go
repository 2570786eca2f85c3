// Package nodeconfig writes a node's configuration for trent operator init and join, from their flags
// and from the settings that a join token carries. It edits the file that is there, so comments and
// other settings stay.
//
// A token carries only what the table carried lists: never a command, a library, a path that the node
// writes to, or a setting of the HSM. The table is applied where a token is made and where it is used.
package nodeconfig

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"path/filepath"
	"strconv"

	"github.com/hashicorp/hcl/v2/hclwrite"
	"github.com/zclconf/go-cty/cty"

	"github.com/trentkms/trent/cmd/trent/config"
	"github.com/trentkms/trent/internal/server/target"
)

// Options are the flags of init and join. One that is empty leaves its setting as it is.
type Options struct {
	// Address is the name or IP address at which clients and other nodes reach this machine.
	Address                  string
	Region, Account, DataDir string
	NodeName, Site           string

	Seal, TPMDevice, PINFile  string
	PKCS11Module, PKCS11Token string
	AllowSHA1                 bool

	TLSNames, TrustedProxies []string
	TLSCertFile, TLSKeyFile  string
	NoConsole                bool
	KMIP, Vault              bool

	// BackupS3 is BackupTarget for buckets alone.
	BackupTarget, BackupS3, BackupCommand string
	S3                                    target.S3Options
	NoBackup                              bool
}

// blank is the configuration to begin with where there is none.
const blank = `region   = "eu-central-1"
account  = "111122223333"
data_dir = "/var/lib/trent"

hsm "embedded" {
}

listener "api" {
  address = "127.0.0.1:7600"
}
`

// Edit returns the configuration src with the settings of a join token, if shared is not nil, and then
// with the options. src is nil if there is no file yet at path, which is absolute.
func Edit(path string, src []byte, o *Options, shared *Shared) (*config.File, error) {
	if err := o.check(); err != nil {
		return nil, err
	}
	if src == nil {
		src = []byte(blank)
	}
	f, err := parseForEditing(path, src)
	if err != nil {
		return nil, err
	}
	root := f.Body()
	if o.Address != "" {
		o.setAddresses(root, shared)
	}
	if shared != nil {
		if err := shared.apply(root, o); err != nil {
			return nil, err
		}
	}
	setText(root, "region", o.Region)
	setText(root, "account", o.Account)
	setPath(root, "data_dir", o.DataDir)
	setText(root, "node_name", o.NodeName)
	setText(root, "site", o.Site)
	o.setHSM(root)
	o.shareCertificate(root)
	o.setAPI(root, shared == nil)
	o.addListeners(root)
	o.setBackup(root, filepath.Dir(path), shared == nil)
	if shared == nil {
		setDefault(blockOf(root, "audit"), "compress", cty.StringVal("zstd"))
	}
	cfg, err := config.Parse(path, hclwrite.Format(f.Bytes()))
	if err != nil { // without the line, which is of a text that nobody sees
		return nil, fmt.Errorf("%s is unchanged, since the result would be invalid: %w", path, cmp.Or(errors.Unwrap(err), err))
	}
	cfg.Path = path
	if shared != nil {
		return cfg, shared.checkOwn(cfg, o)
	}
	return cfg, nil
}

func (o *Options) check() error {
	ip := net.ParseIP(o.Address)
	pkcs11 := o.PKCS11Module != "" || o.PKCS11Token != ""
	switch {
	case o.Address != "" && (ip.IsUnspecified() || ip == nil && (!config.HostName(o.Address) || o.Address[0] == '*')):
		return fmt.Errorf("--address is %q; give this machine's IP address or DNS name, without a port", o.Address)
	case o.Seal != "" && o.Seal != "tpm":
		return fmt.Errorf("--seal is %q; it is tpm. For another seal, write its block into the configuration first", o.Seal)
	case o.TPMDevice != "" && o.Seal == "":
		return errors.New("--tpm-device needs --seal tpm")
	case o.Seal != "" && (pkcs11 || o.PINFile != ""):
		return errors.New("--seal is for the embedded HSM, in place of --pin-file and --pkcs11-module")
	case pkcs11 && (o.PKCS11Module == "" || o.PKCS11Token == ""):
		return errors.New("--pkcs11-module and --pkcs11-token go together")
	}
	return o.checkBackup()
}

// bind returns the host to listen on. A name may resolve to loopback on its own machine, as on Debian.
func (o *Options) bind() string {
	if net.ParseIP(o.Address) == nil {
		return "0.0.0.0"
	}
	return o.Address
}

// setAddresses moves the API, metrics and cluster ports to the machine's address. Ports that the file
// has stay; missing ones follow the API's.
func (o *Options) setAddresses(root *hclwrite.Body, shared *Shared) {
	listen := func(b *hclwrite.Body, otherwise int) int {
		port := cmp.Or(portOf(textOf(b, "address")), otherwise)
		setText(b, "address", net.JoinHostPort(o.bind(), strconv.Itoa(port)))
		return port
	}
	var clusterPort int
	if shared == nil {
		api := listen(blockOf(root, "listener", "api"), 7600)
		listen(blockOf(root, "listener", "ops"), api+1)
		clusterPort = api + 2
	} else { // the token has the listeners
		clusterPort = portOf(shared.Via)
	}
	cluster := blockOf(root, "cluster")
	clusterPort = listen(cluster, clusterPort)
	cluster.RemoveAttribute("advertise_env")
	setText(cluster, "advertise", net.JoinHostPort(o.Address, strconv.Itoa(clusterPort)))
}

// portOf returns 0 if the address has no port.
func portOf(address string) int {
	_, text, _ := net.SplitHostPort(address)
	port, _ := strconv.Atoi(text)
	return port
}

func (o *Options) setHSM(root *hclwrite.Body) {
	block := firstOf(root, "hsm")
	if block == nil {
		blockOf(root, "hsm", "embedded")
		block = firstOf(root, "hsm")
	}
	hsm := block.Body()
	if seal := firstOf(hsm, "seal"); seal != nil {
		if o.PINFile != "" || o.PKCS11Module != "" || o.Seal != "" && hsm.FirstMatchingBlock("seal", []string{o.Seal}) == nil {
			hsm.RemoveBlock(seal)
		}
	}
	if o.PKCS11Module != "" {
		block.SetLabels([]string{"pkcs11"})
		setText(hsm, "module", o.PKCS11Module)
		setText(hsm, "token", o.PKCS11Token)
	}
	if o.Seal != "" || o.PINFile != "" {
		hsm.RemoveAttribute("pin_env")
		hsm.RemoveAttribute("pin_file")
	}
	setPath(hsm, "pin_file", o.PINFile)
	if o.Seal != "" {
		setPath(blockOf(hsm, "seal", o.Seal), "device", o.TPMDevice)
	}
	if o.AllowSHA1 {
		hsm.SetAttributeValue("allow_oaep_sha1_transport", cty.True)
	}
}

func (o *Options) setAPI(root *hclwrite.Body, first bool) {
	api := func() *hclwrite.Body { return blockOf(root, "listener", "api") }
	if len(o.TLSNames) > 0 {
		api().SetAttributeValue("tls_names", listOf(o.TLSNames...))
	} else if o.TLSCertFile != "" {
		api().RemoveAttribute("tls_names")
	}
	if o.TLSCertFile+o.TLSKeyFile != "" {
		setPath(api(), "tls_cert_file", o.TLSCertFile)
		setPath(api(), "tls_key_file", o.TLSKeyFile)
	}
	if len(o.TrustedProxies) > 0 {
		setDefault(api(), "proxy_protocol", cty.StringVal("optional"))
		api().SetAttributeValue("trusted_proxies", listOf(o.TrustedProxies...))
	}
	if o.NoConsole {
		api().SetAttributeValue("console", cty.False)
	} else if first && o.Address != "" {
		setDefault(api(), "console", cty.True)
	}
}
