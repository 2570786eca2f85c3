// Package config reads a node's configuration file (HCL) into one checked value. It guarantees that every error names the file
// and the line or the setting, and what to write instead, that unknown settings are refused, and that what Load returns is complete: defaults are
// filled in and relative paths are resolved against the file's folder.
package config

import (
	"bytes"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"regexp"
	"time"

	"github.com/hashicorp/hcl/v2"
	"github.com/hashicorp/hcl/v2/gohcl"
	"github.com/hashicorp/hcl/v2/hclparse"

	"github.com/trentkms/trent/api"
	"github.com/trentkms/trent/cmd/trent/textfile"
	"github.com/trentkms/trent/region/arn"
	"github.com/trentkms/trent/region/attest"
)

// File is a node's configuration. docs/reference/configuration.md explains every setting.
type File struct {
	Region    string     `hcl:"region"`
	Partition string     `hcl:"partition,optional"`
	DataDir   string     `hcl:"data_dir"`
	Account   string     `hcl:"account"`
	HSM       HSM        `hcl:"hsm,block"`
	Listeners []Listener `hcl:"listener,block"`
	Audit     *Audit     `hcl:"audit,block"`
	Limits    *Limits    `hcl:"limits,block"`
	// QuotaProfiles are the request quotas that Limits can name besides aws and none.
	QuotaProfiles []QuotaProfile `hcl:"quota_profile,block"`
	// Routes lead to proxies of external key stores that have no public address.
	Routes []Route `hcl:"route,block"`
	// HSMClusters are tenants' HSM clusters, for custom key stores.
	HSMClusters []HSMCluster `hcl:"hsm_cluster,block"`
	// Events are the targets of event notifications.
	Events []Events `hcl:"events,block"`
	// Backup makes the node save snapshots by itself.
	Backup  *Backup  `hcl:"backup,block"`
	Cluster *Cluster `hcl:"cluster,block"`
	// Federation says how nodes of other regions reach this one. Without it they use the address of the cluster block.
	Federation *Federation `hcl:"federation,block"`
	// NodeName and Site say where the node is; "" for the defaults.
	NodeName string `hcl:"node_name,optional"`
	Site     string `hcl:"site,optional"`
	// AdminSocket is the Unix socket of trent operator, admin.sock in the data directory if empty.
	AdminSocket string `hcl:"admin_socket,optional"`
	Log         *Log   `hcl:"log,block"`
	// AttestationRoots is a file with the certificates of the authorities whose attestation documents are accepted; "" for none.
	AttestationRoots string `hcl:"attestation_roots,optional"`

	// Path is the file that Load has read, "" for a configuration from elsewhere.
	Path string
	// Source is the text that Parse has read.
	Source []byte
	// Dev is set only by trent dev: at the operator API, the account's root user may then do what otherwise needs a named operator.
	Dev bool
}

// HSM says which module the node uses. Kind is embedded or pkcs11.
type HSM struct {
	Kind            string `hcl:"kind,label"`
	PINFile         string `hcl:"pin_file,optional"`
	PINEnv          string `hcl:"pin_env,optional"`
	Module          string `hcl:"module,optional"` // pkcs11: path of the shared library
	Token           string `hcl:"token,optional"`  // pkcs11: token label
	Sessions        int    `hcl:"sessions,optional"`
	AllowHostUnwrap bool   `hcl:"allow_host_unwrap,optional"`
	// AllowOAEPSHA1Transport permits wrapping domain keys with OAEP and SHA-1 if a token lacks SHA-256.
	AllowOAEPSHA1Transport bool   `hcl:"allow_oaep_sha1_transport,optional"`
	Serial                 string `hcl:"serial,optional"` // pkcs11: serial number of the token, besides or instead of its label
	// Parameters is text for the initialization of a PKCS#11 library; NSS needs it.
	Parameters string `hcl:"parameters,optional"`
	// LoadedKeys bounds the KMS keys that stay loaded in the module; 0 is the default.
	LoadedKeys int `hcl:"loaded_keys,optional"`
	// Seal opens the embedded module in place of a PIN.
	Seal *Seal `hcl:"seal,block"`
}

// Listener is an address that the node serves.
type Listener struct {
	Name       string `hcl:"name,label"`
	Address    string `hcl:"address"`
	CertFile   string `hcl:"tls_cert_file,optional"`
	KeyFile    string `hcl:"tls_key_file,optional"`
	MinVersion string `hcl:"tls_min_version,optional"`
	PlainHTTP  bool   `hcl:"plain_http,optional"`
	// LegacyTLS lets a KMIP listener take older clients of TLS 1.2. It needs FIPS mode off.
	LegacyTLS bool `hcl:"tls_legacy,optional"`
	// Names are the names at which clients reach the listener, for a certificate of the region's own authority.
	Names []string `hcl:"tls_names,optional"`
	// Serves is api (the KMS API, with IAM and STS), kmip, ops (health and metrics), vault or xks (served key stores). The default is ops for a listener
	// named ops, and api for others.
	Serves string `hcl:"serves,optional"`
	// Console serves the web console on the listener.
	Console bool `hcl:"console,optional"`
	// SignIns are the ways to sign in to the console, in addition to access keys.
	SignIns []SignIn `hcl:"sign_in,block"`
	// ConsoleRegions are the addresses to which the console's region switch leads, by region.
	ConsoleRegions map[string]string `hcl:"console_regions,optional"`
	// EndpointID makes the listener a private endpoint, VpcID is its network, EndpointPolicyFile its policy.
	EndpointID         string `hcl:"endpoint_id,optional"`
	VpcID              string `hcl:"vpc_id,optional"`
	EndpointPolicyFile string `hcl:"endpoint_policy_file,optional"`
	// ProxyProtocol is off, optional or required; TrustedProxies are the addresses or networks of the load balancers.
	ProxyProtocol  string   `hcl:"proxy_protocol,optional"`
	TrustedProxies []string `hcl:"trusted_proxies,optional"`
	// ClientCAFile and ClientNames are for listeners of served stores: clients must present a certificate of these authorities for one of the
	// names.
	ClientCAFile string   `hcl:"client_ca_file,optional"`
	ClientNames  []string `hcl:"client_names,optional"`
	// TLSBefore says that TLS ends at the load balancer.
	TLSBefore bool `hcl:"tls_terminated,optional"`

	// Issued says that the certificate comes from the region's own authority.
	Issued bool
	// Proxies is TrustedProxies parsed.
	Proxies []netip.Prefix
}

// Route is the way to the proxy of an external key store.
type Route struct {
	Host string `hcl:"host,label"`
	// Address is host:port. CAFile are the authorities of the proxy's certificate, the system's if empty.
	Address string `hcl:"address"`
	CAFile  string `hcl:"ca_file,optional"`
	// CertFile and KeyFile are the certificate for proxies that request one.
	CertFile string `hcl:"tls_cert_file,optional"`
	KeyFile  string `hcl:"tls_key_file,optional"`
	// ServiceName and ServiceOwner make the route a VPC endpoint service.
	ServiceName  string `hcl:"service_name,optional"`
	ServiceOwner string `hcl:"service_owner,optional"`
	// Accounts are those whose key stores may use the route, nil for all.
	Accounts *[]string `hcl:"accounts,optional"`
}

// Audit configures the audit log.
type Audit struct {
	Dir         string `hcl:"dir,optional"`
	Fsync       string `hcl:"fsync,optional"`
	Interval    string `hcl:"interval,optional"`
	SegmentSize int64  `hcl:"segment_size,optional"` // bytes
	SegmentAge  string `hcl:"segment_age,optional"`
	KeepDays    int    `hcl:"keep_days,optional"` // closed segments are removed after so many days; 0: never
	KeepSize    int64  `hcl:"keep_size,optional"` // bytes of closed segments; the oldest go first; 0: no limit
	// Compression is the setting compress: true, false, "gzip" or "zstd".
	Compression string `hcl:"compress,optional"`
	// Compress says that closed segments are compressed, and Zstd that it is not with gzip.
	Compress, Zstd bool

	// ProtectFor is how long no account can make the records of others leave the log; "0s": not at all.
	ProtectFor string `hcl:"protect_for,optional"`

	// SyncInterval is Interval parsed, MaxAge SegmentAge, Window ProtectFor.
	SyncInterval, MaxAge, Window time.Duration
}

// Limits bounds the work of a node.
type Limits struct {
	MaxInFlight    int    `hcl:"max_in_flight,optional"`
	RequestTimeout string `hcl:"request_timeout,optional"`
	// QuotaProfile names the request quotas of all accounts, AccountQuotaProfiles those of individual accounts.
	QuotaProfile         string            `hcl:"quota_profile,optional"`
	AccountQuotaProfiles map[string]string `hcl:"account_quota_profiles,optional"`

	// Timeout is RequestTimeout parsed. Quotas are the quotas of the profiles, nil if there are none.
	Timeout time.Duration
	Quotas  *api.Quotas
}

// Cluster is the port at which other nodes of the region reach this one. Without it the node is alone.
type Cluster struct {
	Address         string `hcl:"address"`
	Advertise       string `hcl:"advertise,optional"`
	AdvertiseEnv    string `hcl:"advertise_env,optional"` // environment variable with the value of advertise
	ElectionTimeout string `hcl:"election_timeout,optional"`
	DrainDelay      string `hcl:"drain_delay,optional"`
	// Seeds are addresses at which nodes of the region may be, in addition to those that the node knows.
	Seeds []string `hcl:"seeds,optional"`

	// Timeout is ElectionTimeout parsed, Drain DrainDelay.
	Timeout, Drain time.Duration
}

// Federation says where nodes of other regions reach this one, if not at the address of the cluster block.
type Federation struct {
	Listen    string   `hcl:"listen,optional"`    // an additional address, only for other regions
	Advertise string   `hcl:"advertise,optional"` // the address that they use: a public name, the outside of a NAT
	Seeds     []string `hcl:"seeds,optional"`     // addresses of their nodes, in addition to those that they announce
	// OneEndpoint forwards requests that are signed for another region to that region, and accepts such requests from others.
	OneEndpoint bool `hcl:"one_endpoint,optional"`
	// IdentityMaxStaleness bounds the age of identities that are decided in another region.
	IdentityMaxStaleness string `hcl:"identity_max_staleness,optional"`

	// MaxStaleness is IdentityMaxStaleness parsed, 0 without a bound.
	MaxStaleness time.Duration
}

// minStaleness is the lowest identity_max_staleness: the log records every ten seconds how current identities are.
const minStaleness = time.Minute

// Log configures the operator's log.
type Log struct {
	Level  string `hcl:"level,optional"`  // debug, info, warn, error
	Format string `hcl:"format,optional"` // text, json
}

// Load reads and checks a configuration file. Without a name it takes the one that Find returns.
func Load(named string) (*File, error) {
	path, err := Find(named)
	if err != nil {
		return nil, err
	}
	src, err := textfile.Read(path)
	if err != nil {
		return nil, fmt.Errorf("read the configuration: %w", err)
	}
	f, err := Parse(path, src)
	if err == nil {
		f.Path = path
	}
	return f, err
}

// Parse checks the text of a configuration file; path names it in errors and resolves relative paths.
func Parse(path string, src []byte) (*File, error) {
	p := hclparse.NewParser()
	parsed, diags := p.ParseHCL(src, path)
	if diags.HasErrors() {
		return nil, diagError(p, diags)
	}
	if diags := readSizes(parsed.Body); diags.HasErrors() {
		return nil, diagError(p, diags)
	}
	f := File{Source: src}
	if diags := gohcl.DecodeBody(parsed.Body, nil, &f); diags.HasErrors() {
		return nil, diagError(p, diags)
	}
	if err := f.Complete(filepath.Dir(path)); err != nil {
		return nil, fmt.Errorf("%s: %w", locate(path, parsed.Body, err.Error()), err)
	}
	return &f, nil
}

// diagError renders HCL's diagnostics with file, line and the offending text.
func diagError(p *hclparse.Parser, diags hcl.Diagnostics) error {
	var b bytes.Buffer
	if err := hcl.NewDiagnosticTextWriter(&b, p.Files(), 100, false).WriteDiagnostics(diags); err != nil {
		return diags
	}
	return errors.New(string(bytes.TrimSpace(b.Bytes())))
}

// hostName matches a DNS name, also with * as its first label.
var hostName = regexp.MustCompile(`^(\*\.)?([A-Za-z0-9_]([A-Za-z0-9_-]{0,61}[A-Za-z0-9_])?\.)*[A-Za-z0-9]([A-Za-z0-9-]{0,61}[A-Za-z0-9])?$`)

// HostName reports whether a certificate can have a name.
func HostName(name string) bool { return len(name) < 254 && hostName.MatchString(name) }

// Attestation reads the authorities of AttestationRoots, nil for none.
func (f *File) Attestation() (*attest.Roots, error) {
	if f.AttestationRoots == "" {
		return nil, nil
	}
	text, err := textfile.Read(f.AttestationRoots)
	if err != nil {
		return nil, fmt.Errorf("attestation_roots: %w", err)
	}
	roots, err := attest.ParseRoots(text)
	if err != nil {
		return nil, fmt.Errorf("attestation_roots: %s: %w", f.AttestationRoots, err)
	}
	return roots, nil
}

// partitionPattern matches a partition: aws, aws-cn.
var partitionPattern = regexp.MustCompile(`^aws(-[a-z]+)*$`)

// Complete checks what the schema cannot say, fills in defaults and resolves relative paths against base. Load calls it.
func (f *File) Complete(base string) error {
	setDefault(&f.Partition, "aws")
	switch {
	case !arn.ValidRegion(f.Region):
		return fmt.Errorf("region %q does not look like us-east-1", f.Region)
	case !partitionPattern.MatchString(f.Partition):
		return fmt.Errorf("partition %q does not look like aws or aws-cn", f.Partition)
	case !arn.ValidAccount(f.Account):
		return fmt.Errorf("account %q is not 12 digits", f.Account)
	case f.DataDir == "":
		return errors.New("data_dir is empty")
	}
	if err := f.checkPlace(); err != nil {
		return err
	}
	resolveUnless(base, &f.DataDir, "raft")
	resolve(base, &f.AttestationRoots)
	if err := f.HSM.complete(base); err != nil {
		return fmt.Errorf("hsm %q: %w", f.HSM.Kind, err)
	}
	if err := f.completeListeners(base); err != nil {
		return err
	}
	if err := f.completeRoutes(base); err != nil {
		return err
	}
	if err := f.completeClusters(base); err != nil {
		return err
	}
	if f.Audit == nil {
		f.Audit = &Audit{}
	}
	if err := f.Audit.complete(base, f.DataDir); err != nil {
		return fmt.Errorf("audit: %w", err)
	}
	if f.Limits == nil {
		f.Limits = &Limits{}
	}
	if f.Limits.MaxInFlight < 0 {
		return fmt.Errorf("limits: max_in_flight is %d; it is a positive number, or absent for the default", f.Limits.MaxInFlight)
	}
	var err error
	if f.Limits.Timeout, err = duration(f.Limits.RequestTimeout, 30*time.Second); err != nil {
		return fmt.Errorf("limits: request_timeout: %w", err)
	}
	if err := f.completeQuotas(); err != nil {
		return err
	}
	if err := f.completeEvents(base); err != nil {
		return err
	}
	if f.Backup != nil {
		if err := f.Backup.complete(base); err != nil {
			return fmt.Errorf("backup: %w", err)
		}
	}
	if f.Cluster != nil {
		if err := f.Cluster.complete(); err != nil {
			return fmt.Errorf("cluster: %w", err)
		}
	}
	if f.Federation != nil {
		if f.Cluster == nil {
			return errors.New("federation: a region of one node needs a cluster block too: it is the port on which nodes meet")
		}
		if err := f.Federation.complete(); err != nil {
			return fmt.Errorf("federation: %w", err)
		}
	}
	if err := f.checkPorts(); err != nil {
		return err
	}
	resolve(base, &f.AdminSocket)
	setDefault(&f.AdminSocket, filepath.Join(f.DataDir, "admin.sock")) // which is resolved already
	if f.Log == nil {
		f.Log = &Log{}
	}
	return f.Log.complete()
}

func (h *HSM) complete(base string) error {
	if h.LoadedKeys < 0 {
		return fmt.Errorf("loaded_keys is %d; it is a positive number, or absent for the default", h.LoadedKeys)
	}
	switch h.Kind {
	case "embedded":
		if h.Module != "" || h.Token != "" || h.Serial != "" || h.Sessions != 0 || h.AllowHostUnwrap {
			return errors.New("module, token, serial, sessions and allow_host_unwrap belong to kind \"pkcs11\"")
		}
		if h.Parameters != "" {
			return errors.New("parameters belongs to kind \"pkcs11\", or into its seal block")
		}
	case "pkcs11":
		if h.Module == "" || h.Token == "" && h.Serial == "" {
			return errors.New("module (the shared library) and token (its label) or serial are required")
		}
		if h.Sessions < 0 {
			return fmt.Errorf("sessions is %d; it is a positive number, or absent for the default", h.Sessions)
		}
	default:
		return errors.New("the kind is \"embedded\" or \"pkcs11\"")
	}
	if h.Seal != nil {
		if h.Kind != "embedded" || h.PINFile != "" || h.PINEnv != "" {
			return errors.New("a seal block belongs to kind \"embedded\", in place of pin_file and pin_env")
		}
		if err := h.Seal.complete(base); err != nil {
			return fmt.Errorf("seal %q: %w", h.Seal.Kind, err)
		}
		return nil
	}
	if (h.PINFile == "") == (h.PINEnv == "") {
		return errors.New("name the PIN's source with exactly one of pin_file and pin_env, or give the embedded HSM a seal block")
	}
	resolvePIN(base, &h.PINFile)
	return nil
}

func (f *File) completeListeners(base string) error {
	seen, served := map[string]bool{}, map[string]bool{}
	for i := range f.Listeners {
		l := &f.Listeners[i]
		if !listenerName.MatchString(l.Name) {
			return fmt.Errorf("listener %q: a name is made of lower-case letters, digits and hyphens", l.Name)
		}
		if seen[l.Name] {
			return fmt.Errorf("listener %q is given twice", l.Name)
		}
		seen[l.Name] = true
		if setDefault(&l.Serves, ServesAPI); l.Name == ServesOps {
			l.Serves = ServesOps
		}
		served[l.Serves] = true
		if err := l.complete(base); err != nil {
			return fmt.Errorf("listener %q: %w", l.Name, err)
		}
	}
	if !served[ServesAPI] {
		return errors.New("there is no listener \"api\", nor another one that serves the API")
	}
	return nil
}

func (l *Listener) complete(base string) error {
	if _, _, err := net.SplitHostPort(l.Address); err != nil {
		return fmt.Errorf("address %q is not host:port", l.Address)
	}
	if l.Serves == ServesKMIP {
		setDefault(&l.MinVersion, "1.2") // appliances often have no later one
	}
	setDefault(&l.MinVersion, "1.3")
	if l.MinVersion != "1.2" && l.MinVersion != "1.3" {
		return fmt.Errorf("tls_min_version is %q; it is \"1.2\" or \"1.3\"", l.MinVersion)
	}
	if (l.CertFile == "") != (l.KeyFile == "") {
		return errors.New("tls_cert_file and tls_key_file go together")
	}
	if l.Serves != ServesAPI && l.Serves != ServesOps && l.Serves != ServesXKS && l.Serves != ServesKMIP && l.Serves != ServesVault {
		return fmt.Errorf("serves is %q; it is \"api\", \"kmip\", \"ops\", \"vault\" or \"xks\"", l.Serves)
	}
	if err := l.completeClients(base); err != nil {
		return err
	}
	l.Issued = l.CertFile == "" && !l.PlainHTTP && (l.Serves == ServesAPI || l.Serves == ServesKMIP || l.Serves == ServesVault || len(l.Names) > 0)
	if l.Serves == ServesXKS && l.CertFile == "" && !l.PlainHTTP && !l.Issued {
		return errors.New("give tls_cert_file and tls_key_file, or tls_names, or set plain_http = true (only behind a proxy on this machine)")
	}
	if len(l.Names) > 0 && !l.Issued {
		return errors.New("tls_names are for a certificate from the region's CA: they exclude tls_cert_file and plain_http")
	}
	for _, name := range l.Names {
		if net.ParseIP(name) == nil && !HostName(name) {
			return fmt.Errorf("tls_names: %q is neither a DNS name like kms.example.internal nor an IP address", name)
		}
	}
	if l.CertFile != "" && l.PlainHTTP {
		return errors.New("plain_http and tls_cert_file exclude each other")
	}
	resolve(base, &l.CertFile)
	resolve(base, &l.KeyFile)
	if err := errors.Join(l.completeSignIns(), l.checkConsoleRegions(), l.checkLegacyTLS()); err != nil {
		return err
	}
	return l.completeEndpoint(base)
}

// maxKeepDays is a century.
const maxKeepDays = 36_525

func (a *Audit) complete(base, dataDir string) error {
	resolve(base, &a.Dir)
	setDefault(&a.Dir, filepath.Join(dataDir, "audit")) // which is resolved already
	setDefault(&a.Fsync, "interval")
	if a.Fsync != "interval" && a.Fsync != "always" {
		return fmt.Errorf("fsync is %q; it is \"interval\" or \"always\"", a.Fsync)
	}
	var err error
	if a.SyncInterval, err = duration(a.Interval, 200*time.Millisecond); err != nil {
		return fmt.Errorf("interval: %w", err)
	}
	if a.MaxAge, err = duration(a.SegmentAge, 24*time.Hour); err != nil {
		return fmt.Errorf("segment_age: %w", err)
	}
	if off, parseErr := time.ParseDuration(a.ProtectFor); parseErr != nil || off != 0 {
		if a.Window, err = duration(a.ProtectFor, time.Hour); err != nil {
			return fmt.Errorf("protect_for: %w", err)
		}
	}
	switch a.Compression {
	case "":
	case "true", "1", "gzip", "zstd", "false", "0": // HCL turns a bool into text, and has always taken "1" and "0" for one
		a.Compress, a.Zstd = a.Compression != "false" && a.Compression != "0", a.Compression == "zstd"
	default:
		return fmt.Errorf("compress is %q; it is \"zstd\", \"gzip\" (also true), or false", a.Compression)
	}
	setDefault(&a.SegmentSize, 64<<20)
	if a.SegmentSize < 1<<20 {
		return fmt.Errorf("segment_size is %d bytes; at least 1048576", a.SegmentSize)
	}
	if a.KeepDays < 0 || a.KeepDays > maxKeepDays {
		return fmt.Errorf("keep_days is %d; it is a number of days up to %d, or absent to keep all", a.KeepDays, maxKeepDays)
	}
	if a.KeepSize < 0 || a.KeepSize > 0 && a.KeepSize < a.SegmentSize {
		return fmt.Errorf("keep_size is %d bytes; it is at least segment_size (%d), or absent to keep all", a.KeepSize, a.SegmentSize)
	}
	return nil
}

func (c *Cluster) complete() error {
	if c.AdvertiseEnv != "" {
		if c.Advertise != "" {
			return errors.New("give at most one of advertise and advertise_env")
		}
		if c.Advertise = os.Getenv(c.AdvertiseEnv); c.Advertise == "" {
			return fmt.Errorf("advertise_env: the environment variable %s is not set", c.AdvertiseEnv)
		}
	}
	host, _, err := net.SplitHostPort(c.Address)
	if err != nil {
		return fmt.Errorf("address %q is not host:port", c.Address)
	}
	if ip := net.ParseIP(host); c.Advertise == "" && (host == "" || (ip != nil && ip.IsUnspecified())) {
		return fmt.Errorf("address %q does not say where other nodes reach this one; set advertise to host:port", c.Address)
	}
	if c.Advertise != "" {
		if host, port, err := net.SplitHostPort(c.Advertise); err != nil || host == "" || port == "" {
			return fmt.Errorf("advertise %q is not host:port", c.Advertise)
		}
	}
	for _, a := range c.Seeds {
		if host, port, err := net.SplitHostPort(a); err != nil || host == "" || port == "" {
			return fmt.Errorf("seeds: %q is not host:port", a)
		}
	}
	if c.Timeout, err = duration(c.ElectionTimeout, time.Second); err != nil {
		return fmt.Errorf("election_timeout: %w", err)
	}
	if c.Timeout < 100*time.Millisecond || c.Timeout > time.Minute {
		return fmt.Errorf("election_timeout is %v; it is between 100ms and 1m", c.Timeout)
	}
	if c.DrainDelay == "0s" {
		return nil
	}
	if c.Drain, err = duration(c.DrainDelay, 3*time.Second); err != nil {
		return fmt.Errorf("drain_delay: %w", err)
	}
	if c.Drain > time.Minute {
		return fmt.Errorf("drain_delay is %v; at most 1m", c.Drain)
	}
	return nil
}

func (d *Federation) complete() (err error) {
	if d.MaxStaleness, err = duration(d.IdentityMaxStaleness, 0); err != nil || d.MaxStaleness != 0 && d.MaxStaleness < minStaleness {
		return errors.Join(fmt.Errorf("identity_max_staleness is %q; it is a duration of at least %v, or absent", d.IdentityMaxStaleness, minStaleness), err)
	}
	if d.Listen != "" {
		host, _, err := net.SplitHostPort(d.Listen)
		if err != nil {
			return fmt.Errorf("listen %q is not host:port", d.Listen)
		}
		if ip := net.ParseIP(host); d.Advertise == "" && (host == "" || ip != nil && ip.IsUnspecified()) {
			return fmt.Errorf("listen %q does not say where other regions reach this node; set advertise to host:port", d.Listen)
		}
		setDefault(&d.Advertise, d.Listen)
	}
	for _, a := range append([]string{d.Advertise}, d.Seeds...) {
		if host, port, err := net.SplitHostPort(a); a != "" && (err != nil || host == "" || port == "" || len(a) > 255) {
			return fmt.Errorf("%q is not host:port", a)
		}
	}
	return nil
}

func (l *Log) complete() error {
	setDefault(&l.Level, "info")
	setDefault(&l.Format, "text")
	switch l.Level {
	case "debug", "info", "warn", "error":
	default:
		return fmt.Errorf("log: level is %q; it is debug, info, warn or error", l.Level)
	}
	if l.Format != "text" && l.Format != "json" {
		return fmt.Errorf("log: format is %q; it is text or json", l.Format)
	}
	return nil
}

func setDefault[T comparable](v *T, otherwise T) {
	var zero T
	if *v == zero {
		*v = otherwise
	}
}
