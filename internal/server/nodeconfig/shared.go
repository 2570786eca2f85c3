package nodeconfig

import (
	"bytes"
	"cmp"
	"compress/gzip"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"slices"
	"strings"

	"github.com/hashicorp/hcl/v2/hclsyntax"
	"github.com/hashicorp/hcl/v2/hclwrite"
	ctyjson "github.com/zclconf/go-cty/cty/json"

	"github.com/trentkms/trent/cmd/trent/config"
)

// carried lists the settings that a join token carries, by block. What is neither here nor in own is
// named to the operator of the new node, such as events (a webhook's URL may be a secret) and
// hsm_cluster (it names libraries).
var carried = map[string][]string{
	"": {"region", "partition", "account", "attestation_roots"},
	"listener": {
		"address", "tls_cert_file", "tls_key_file", "tls_min_version", "plain_http", "tls_names", "serves", "console", "endpoint_id", "vpc_id",
		"endpoint_policy_file", "proxy_protocol", "trusted_proxies", "client_ca_file", "client_names", "tls_terminated", "console_regions",
		"tls_legacy",
	},
	"listener.sign_in": {"issuer", "client_id", "role", "scope", "token_endpoint"},
	"route":            {"address", "ca_file", "tls_cert_file", "tls_key_file", "service_name", "service_owner", "accounts"},
	"audit":            {"fsync", "interval", "segment_size", "segment_age", "keep_days", "keep_size", "compress", "protect_for"},
	"backup":           {"every", "keep", "continuous", "spool_size", "retention", "verify_every"},
	"cluster":          {"election_timeout", "drain_delay", "seeds"},
	"federation":       {"seeds", "one_endpoint", "identity_max_staleness"},
	"limits":           {"max_in_flight", "request_timeout", "quota_profile", "account_quota_profiles"},
	"quota_profile":    {"based_on", "rates"},
	"log":              {"level", "format"},
}

// own lists what every node has for itself, from its file and its flags.
var own = []string{
	"data_dir", "admin_socket", "hsm", "audit.dir", "backup.directory", "backup.command", "cluster.address", "cluster.advertise", "cluster.advertise_env",
	"backup.target", "backup.s3", "node_name", "site",
}

const (
	// thisNode stands for the node's own host in a listener's address.
	thisNode = "{node}"
	// MaxToken bounds the text of a join token, and maxShared its settings before compression.
	MaxToken  = 64 << 10
	maxShared = 1 << 20
)

// Shared is what a join token says about the node that made it.
type Shared struct {
	// Via is its cluster address.
	Via string `json:"via"`
	// Protected says that it has a seal or a PKCS#11 HSM, Ships that it ships backups.
	Protected bool  `json:"protected,omitempty"`
	Ships     bool  `json:"ships,omitempty"`
	Settings  block `json:"settings"`
	// Rehearsal says that its cluster is one: the new node does not test production's backup target.
	Rehearsal bool `json:"rehearsal,omitempty"`
	// Omitted names its settings that are not copied, and that the new node may need too.
	Omitted []string `json:"omitted,omitempty"`
}

// block is a block of a configuration, or its top level. Values are JSON, so that reading a token
// evaluates nothing.
type block struct {
	Type   string         `json:"type,omitempty"`
	Labels []string       `json:"labels,omitempty"`
	Values map[string]any `json:"values,omitempty"`
	Blocks []block        `json:"blocks,omitempty"`
}

func (b *block) String() string {
	name := b.Type
	for _, label := range b.Labels {
		name += fmt.Sprintf(" %q", label)
	}
	return name
}

// AddSettings appends a node's shared settings to a join token.
func AddSettings(token string, cfg *config.File, rehearsal bool) (string, error) {
	if cfg.Source == nil || cfg.Cluster == nil {
		return token, nil
	}
	body, err := parse(cfg.Path, cfg.Source)
	if err != nil {
		return "", err
	}
	s := Shared{
		Via:       cmp.Or(cfg.Cluster.Advertise, cfg.Cluster.Address),
		Protected: protected(cfg),
		Rehearsal: rehearsal,
		Ships:     cfg.Backup != nil && (len(cfg.Backup.Command) > 0 || cfg.Backup.Target != ""),
	}
	if s.Settings, err = readBlock(body); err != nil {
		return "", err
	}
	s.generalizeListeners(cfg.Cluster)
	s.filter(&s.Settings, "")
	return s.appendTo(token)
}

func protected(cfg *config.File) bool { return cfg.HSM.Kind != "embedded" || cfg.HSM.Seal != nil }

// appendTo uses gzip also for its checksum: a token that was cut off must not lose settings unnoticed.
func (s *Shared) appendTo(token string) (string, error) {
	text, err := json.Marshal(s)
	if err != nil {
		return "", err
	}
	var packed bytes.Buffer
	w := gzip.NewWriter(&packed)
	_, err = w.Write(text)
	if err := errors.Join(err, w.Close()); err != nil {
		return "", err
	}
	if long := token + "." + base64.RawURLEncoding.EncodeToString(packed.Bytes()); len(long) < MaxToken && len(text) <= maxShared {
		return long, nil
	}
	return token, nil // it still joins a node that has its configuration
}

func readBlock(body *hclsyntax.Body) (block, error) {
	b := block{Values: map[string]any{}}
	for name, a := range body.Attributes {
		v, diags := a.Expr.Value(nil)
		if diags.HasErrors() {
			return b, diags
		}
		text, err := ctyjson.SimpleJSONValue{Value: v}.MarshalJSON()
		var value any
		if err = cmp.Or(err, json.Unmarshal(text, &value)); err != nil {
			return b, fmt.Errorf("%s: %w", name, err)
		}
		b.Values[name] = value
	}
	for _, inner := range body.Blocks {
		read, err := readBlock(inner.Body)
		if err != nil {
			return b, err
		}
		read.Type, read.Labels = inner.Type, inner.Labels
		b.Blocks = append(b.Blocks, read)
	}
	return b, nil
}

// generalizeListeners marks the listeners on the node's own address. One on another network of the
// machine is omitted: the new node's address there is unknown.
func (s *Shared) generalizeListeners(cluster *config.Cluster) {
	advertised, _, _ := net.SplitHostPort(s.Via)
	bound, _, _ := net.SplitHostPort(cluster.Address)
	s.Settings.Blocks = slices.DeleteFunc(s.Settings.Blocks, func(b block) bool {
		address, _ := b.Values["address"].(string)
		host, port, _ := net.SplitHostPort(address)
		switch ip := net.ParseIP(host); {
		case b.Type != "listener", host == "", ip.IsUnspecified():
		case host == advertised, host == bound:
			b.Values["address"] = thisNode + ":" + port
		case host != "localhost" && !ip.IsLoopback():
			s.Omitted = append(s.Omitted, b.String())
			return true
		}
		return false
	})
}

// filter removes what a token does not carry from the block at path.
func (s *Shared) filter(b *block, path string) {
	below := func(name string) string { return strings.TrimPrefix(path+"."+name, ".") }
	omit := func(name, shown string) {
		if !slices.Contains(own, below(name)) {
			s.Omitted = append(s.Omitted, strings.TrimPrefix(b.String()+": "+shown, ": "))
		}
	}
	for _, name := range slices.Sorted(maps.Keys(b.Values)) {
		if !slices.Contains(carried[path], name) {
			delete(b.Values, name)
			omit(name, name)
		}
	}
	b.Blocks = slices.DeleteFunc(b.Blocks, func(inner block) bool {
		unknown := carried[below(inner.Type)] == nil || !hclsyntax.ValidIdentifier(inner.Type)
		if unknown {
			omit(inner.Type, inner.String())
		}
		return unknown
	})
	for i := range b.Blocks {
		s.filter(&b.Blocks[i], below(b.Blocks[i].Type))
	}
}

var errDamaged = errors.New("the join token is incomplete or damaged; copy all that 'trent operator join-token create' prints")

// ReadSettings returns the settings of a join token, nil if it has none.
func ReadSettings(token string) (*Shared, error) {
	parts := strings.SplitN(token, ".", 3) // prefix, secret, settings
	if len(parts) < 3 {
		return nil, nil
	}
	r, err := gzip.NewReader(base64.NewDecoder(base64.RawURLEncoding, strings.NewReader(parts[2])))
	if err != nil {
		return nil, errDamaged
	}
	text, err := io.ReadAll(io.LimitReader(r, maxShared+1))
	var s Shared
	if err != nil || len(text) > maxShared || json.Unmarshal(text, &s) != nil {
		return nil, errDamaged
	}
	s.filter(&s.Settings, "")
	return &s, nil
}

// apply writes the token's settings over those of the file.
func (s *Shared) apply(root *hclwrite.Body, o *Options) error {
	var write func(from *block, to *hclwrite.Body) error
	write = func(from *block, to *hclwrite.Body) error {
		for _, name := range slices.Sorted(maps.Keys(from.Values)) {
			value := from.Values[name]
			if text, _ := value.(string); name == "address" && strings.HasPrefix(text, thisNode+":") {
				value = net.JoinHostPort(o.bind(), text[len(thisNode)+1:])
			}
			var v ctyjson.SimpleJSONValue
			text, err := json.Marshal(value)
			if cmp.Or(err, v.UnmarshalJSON(text)) != nil {
				return errDamaged
			}
			to.SetAttributeValue(name, v.Value)
		}
		for i := range from.Blocks {
			inner := &from.Blocks[i]
			if inner.Type == "backup" && o.NoBackup {
				continue
			}
			if err := write(inner, blockOf(to, inner.Type, inner.Labels...)); err != nil {
				return err
			}
		}
		return nil
	}
	if s.Ships && !o.NoBackup && o.target()+o.BackupCommand == "" && !ships(root) {
		return errors.New("the node that made the token ships backups, and a token carries no command and no target: " +
			"give --backup-target or --backup-command as on that node, or --no-backup")
	}
	return write(&s.Settings, root)
}

// checkOwn refuses a node that is protected less than the region only because a flag was left out.
func (s *Shared) checkOwn(cfg *config.File, o *Options) error {
	if s.Protected && !protected(cfg) && o.PINFile == "" {
		return errors.New("the node that made the token has a seal or a PKCS#11 HSM, and a token carries no HSM setting: " +
			"give --seal or --pkcs11-module as on that node, or accept a PIN on this node's disk with --pin-file")
	}
	return nil
}
