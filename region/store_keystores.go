package region

import (
	"context"
	"encoding/hex"
	"strings"
	"time"

	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/hsm/xks"
	"github.com/trentkms/trent/region/envelope"
	"github.com/trentkms/trent/region/fault"
	"github.com/trentkms/trent/region/shape"
)

// XksCredential is the credential with which this region signs requests to the proxy of an external key store.
type XksCredential struct {
	AccessKeyID     shape.Secret `wire:"AccessKeyId,required,text" is:"XksProxyAuthenticationAccessKeyIdType"`
	RawSecretAccess shape.Secret `wire:"RawSecretAccessKey,required,text" is:"XksProxyAuthenticationRawSecretAccessKeyType"`
}

// CreateCustomKeyStoreInput describes a new custom key store.
type CreateCustomKeyStoreInput struct {
	Name                   string                                    `wire:"CustomKeyStoreName,required" is:"CustomKeyStoreNameType"`
	CloudHsmClusterID      shape.Opt[string]                         `wire:"CloudHsmClusterId" is:"CloudHsmClusterIdType"`
	TrustAnchorCertificate shape.Opt[string]                         `wire:"TrustAnchorCertificate" is:"TrustAnchorCertificateType"`
	KeyStorePassword       shape.Secret                              `wire:"KeyStorePassword,text" is:"KeyStorePasswordType"`
	Type                   shape.CustomKeyStoreType                  `wire:"CustomKeyStoreType" default:"AWS_CLOUDHSM"`
	Endpoint               shape.Opt[string]                         `wire:"XksProxyUriEndpoint" is:"XksProxyUriEndpointType"`
	Path                   shape.Opt[string]                         `wire:"XksProxyUriPath" is:"XksProxyUriPathType"`
	Service                shape.Opt[string]                         `wire:"XksProxyVpcEndpointServiceName" is:"XksProxyVpcEndpointServiceNameType"`
	ServiceOwner           shape.Opt[string]                         `wire:"XksProxyVpcEndpointServiceOwner" is:"AccountIdType"`
	Credential             *XksCredential                            `wire:"XksProxyAuthenticationCredential"`
	Connectivity           shape.Opt[shape.XksProxyConnectivityType] `wire:"XksProxyConnectivity"`
}

// Check checks the rules across members. Each type of store has its own.
func (in *CreateCustomKeyStoreInput) Check() error {
	external := in.Endpoint.Set || in.Path.Set || in.Service.Set || in.ServiceOwner.Set || in.Credential != nil || in.Connectivity.Set
	cluster := in.CloudHsmClusterID.Set || in.TrustAnchorCertificate.Set || in.KeyStorePassword.IsSet()
	if in.Type == shape.CustomKeyStoreAWSCloudHSM {
		switch {
		case external:
			return fault.New(fault.ValidationException, "Parameters of an external key store are not valid for the CustomKeyStoreType AWS_CLOUDHSM.")
		case !in.CloudHsmClusterID.Set || !in.TrustAnchorCertificate.Set || !in.KeyStorePassword.IsSet():
			return fault.New(fault.ValidationException, "CloudHsmClusterId, KeyStorePassword and TrustAnchorCertificate are required for the CustomKeyStoreType AWS_CLOUDHSM.")
		}
		return checkPassword(in.KeyStorePassword)
	}
	switch {
	case cluster:
		return fault.New(fault.ValidationException, "CloudHsmClusterId, KeyStorePassword and TrustAnchorCertificate are not valid for the CustomKeyStoreType EXTERNAL_KEY_STORE.")
	case !in.Endpoint.Set || !in.Path.Set || in.Credential == nil || !in.Connectivity.Set:
		return fault.New(fault.ValidationException,
			"XksProxyConnectivity, XksProxyUriEndpoint, XksProxyUriPath and XksProxyAuthenticationCredential are required for the CustomKeyStoreType EXTERNAL_KEY_STORE.")
	}
	return checkProxy(in.Endpoint.Value, in.Path.Value, in.Connectivity.Value, in.Service.Value, in.ServiceOwner.Value)
}

// checkProxy checks the endpoint and path of a proxy.
func checkProxy(endpoint, path string, by shape.XksProxyConnectivityType, service, owner string) error {
	switch private := by == shape.XksProxyConnectivityVPCEndpointService; {
	case !strings.HasSuffix(path, xks.PathSuffix):
		return fault.New(fault.ValidationException, "XksProxyUriPath must end with %s.", xks.PathSuffix)
	case private && service == "":
		return fault.New(fault.ValidationException, "XksProxyVpcEndpointServiceName is required for the XksProxyConnectivity VPC_ENDPOINT_SERVICE.")
	case !private && (service != "" || owner != ""):
		return fault.New(fault.ValidationException, "XksProxyVpcEndpointServiceName and XksProxyVpcEndpointServiceOwner are only valid for the XksProxyConnectivity VPC_ENDPOINT_SERVICE.")
	case isAddress(endpoint):
		return fault.New(fault.ValidationException, "XksProxyUriEndpoint must have a DNS name, not an IP address.")
	}
	return nil
}

// isAddress reports whether the host of an endpoint is an IPv4 address, in whatever notation resolvers take: no top-level domain ends in a digit.
func isAddress(endpoint string) bool {
	host := strings.TrimSuffix(endpoint, ".")
	last := host[strings.LastIndexAny(host, "./")+1:]
	return last == "" || last[len(last)-1] >= '0' && last[len(last)-1] <= '9'
}

// Resolve implements Input.
func (in *CreateCustomKeyStoreInput) Resolve(r *Resolver) error {
	if err := r.None(Conditions{}); err != nil {
		return err
	}
	if in.Type == shape.CustomKeyStoreAWSCloudHSM {
		resolveCluster(r)
	}
	return nil
}

// CreateCustomKeyStoreOutput names the new key store.
type CreateCustomKeyStoreOutput struct {
	ID string `wire:"CustomKeyStoreId"`
}

// CreateCustomKeyStore makes a key store, once its proxy or HSM cluster has answered. It is not connected yet.
func (s *Service) CreateCustomKeyStore(ctx context.Context, c *Call, in *CreateCustomKeyStoreInput) (*CreateCustomKeyStoreOutput, error) {
	var random [9]byte
	if err := s.cfg.HSM.Random(ctx, random[:]); err != nil {
		return nil, hsmFault(err)
	}
	row := &fsm.KeyStore{
		Account: c.Caller.Account, ID: "cks-" + hex.EncodeToString(random[:])[:17], Name: in.Name, CreatedAt: c.Millis(), Connection: fsm.StoreDisconnected, Since: c.Millis(),
	}
	if in.Type == shape.CustomKeyStoreAWSCloudHSM {
		return s.createClusterStore(ctx, c, in, row)
	}
	row.External = &fsm.ExternalStore{Connectivity: string(in.Connectivity.Value), Endpoint: in.Endpoint.Value, Path: in.Path.Value, Service: in.Service.Value}
	if row.External.Service != "" {
		row.External.ServiceOwner = in.ServiceOwner.Or(row.Account)
	}
	if err := checkStoreQuota(c.State, row.Account); err != nil {
		return nil, err
	}
	if err := s.setCredential(ctx, c, row, in.Credential); err != nil {
		return nil, err
	}
	if err := s.checkStore(ctx, c, row, in.Credential); err != nil {
		return nil, err
	}
	return s.proposeStore(ctx, c, in, row)
}

// putStoreCommand is the command for stores of its type.
func putStoreCommand(row *fsm.KeyStore, was uint64) fsm.Body {
	if row.Cluster != nil {
		return &fsm.PutClusterStore{Store: *row, Was: was}
	}
	return &fsm.PutKeyStore{Store: *row, Was: was}
}

// proposeStore proposes a new store.
func (s *Service) proposeStore(ctx context.Context, c *Call, in *CreateCustomKeyStoreInput, row *fsm.KeyStore) (*CreateCustomKeyStoreOutput, error) {
	out := &CreateCustomKeyStoreOutput{ID: row.ID}
	res, err := s.Propose(ctx, c, putStoreCommand(row, 0), out)
	if err == nil && res.Repeat {
		c.Objects = res.Objects
		return s.CreateCustomKeyStoreAgain(ctx, c, in)
	}
	if err != nil {
		return nil, err
	}
	if row.Cluster != nil {
		s.ensureOwnRole(ctx, c, keyStoreService)
	}
	return out, nil
}

// CreateCustomKeyStoreAgain answers a repeat with the store that the first attempt made.
func (s *Service) CreateCustomKeyStoreAgain(_ context.Context, c *Call, _ *CreateCustomKeyStoreInput) (*CreateCustomKeyStoreOutput, error) {
	if len(c.Objects) != 1 {
		return nil, fault.New(fault.CustomKeyStoreNotFoundException, "The custom key store is not found.")
	}
	return &CreateCustomKeyStoreOutput{ID: c.Objects[0]}, nil
}

func checkStoreQuota(st *fsm.State, account string) error {
	n := 0
	for range st.KeyStores(account, "") {
		n++
	}
	if n >= fsm.KeyStoresPerAccount {
		return fault.New(fault.LimitExceededException, "The account has %d custom key stores, which is the quota.", n)
	}
	return nil
}

// setCredential seals a new credential into a row.
func (s *Service) setCredential(ctx context.Context, c *Call, row *fsm.KeyStore, by *XksCredential) (err error) {
	x := row.External
	x.AccessKeyID, x.CredentialAt = string(by.AccessKeyID.Bytes()), c.Millis()
	x.Domain, x.Secret, err = s.sealStoreSecret(ctx, c.State, row, by.RawSecretAccess.Bytes())
	return err
}

// sealStoreSecret seals a secret for storeSecret to open.
func (s *Service) sealStoreSecret(ctx context.Context, st *fsm.State, row *fsm.KeyStore, secret []byte) (domain uint32, sealed []byte, err error) {
	d := st.ActiveDomainKey()
	if d == nil {
		return 0, nil, fault.Unavailable(errNoDomain)
	}
	sealed, err = envelope.SealSecret(ctx, s.DomainPRF(d), keyStoreBinding(row.Account, row.ID), secret)
	return d.Version, sealed, hsmFault(err)
}

// clashes are the exceptions for clashes with another store.
var clashes = map[fsm.Clash]struct {
	code fault.Code
	text string
}{
	fsm.ClashName:     {fault.CustomKeyStoreNameInUseException, "Another custom key store in this account and Region has the name."},
	fsm.ClashURI:      {fault.XksProxyUriInUseException, "Another external key store in this account and Region has the same XksProxyUriEndpoint and XksProxyUriPath."},
	fsm.ClashEndpoint: {fault.XksProxyUriEndpointInUseException, "The XksProxyUriEndpoint is in use by another external key store in this Region."},
	fsm.ClashCluster:  {fault.CloudHsmClusterInUseException, "Another custom key store in this account and Region is in the AWS CloudHSM cluster, or in one with the same cluster certificate."},
	fsm.ClashService:  {fault.XksProxyVpcEndpointServiceInUseException, "The Amazon VPC endpoint service is in use by another external key store in this Region."},
}

func clashFault(with fsm.Clash) error {
	return fault.New(clashes[with].code, "%s", clashes[with].text)
}

// checkStore checks that a new or changed store can work: its names are free, and its proxy answers. by is a new credential, nil for the row's.
func (s *Service) checkStore(ctx context.Context, c *Call, row *fsm.KeyStore, by *XksCredential) error {
	if !s.routeOf(row).Admits(row.Account) { // before the clashes, which tell of the route's users
		return s.checkRoute(row)
	}
	for other := range c.State.AllKeyStores() {
		if other.Account == row.Account && other.ID == row.ID {
			continue
		}
		if what := row.Clash(other); what != fsm.ClashNone {
			return clashFault(what)
		}
	}
	if err := s.checkRoute(row); err != nil {
		return err
	}
	if row.External.Service != "" && c.Operation == "CreateCustomKeyStore" {
		return nil // the connection to a private proxy is tried when the store is connected
	}
	p, err := s.tryProxy(ctx, c.State, row, by)
	if err != nil {
		return err
	}
	_, err = s.cfg.ExternalStores.Health(ctx, p, &xks.RequestMetadata{KMSOperation: c.Operation, KMSRequestID: c.RequestID})
	return proxyFault(err, forStore)
}

// routeOf returns the operator's route to a store's proxy, nil if there is none.
func (s *Service) routeOf(row *fsm.KeyStore) *xks.Route {
	return s.cfg.ExternalStores.RouteOf(strings.TrimPrefix(row.External.Endpoint, "https://"))
}

// checkRoute checks that the store's account may use the operator's route, and that a private store names
// the route's endpoint service. Another account's route is answered like none.
func (s *Service) checkRoute(row *fsm.KeyStore) error {
	x, r := row.External, s.routeOf(row)
	switch {
	case x.Service == "" && !r.Admits(row.Account):
		return fault.New(fault.XksProxyUriUnreachableException, "The XksProxyUriEndpoint cannot be reached from this account.")
	case x.Service != "" && (r == nil || r.Service != x.Service || r.Owner != x.ServiceOwner || !r.Admits(row.Account)):
		return fault.New(fault.XksProxyVpcEndpointServiceNotFoundException, "The Amazon VPC endpoint service %s is not found for this XksProxyUriEndpoint and owner.", x.Service)
	}
	return nil
}

// DescribeCustomKeyStoresInput asks for one key store or all.
type DescribeCustomKeyStoresInput struct {
	ID     shape.Opt[string] `wire:"CustomKeyStoreId" is:"CustomKeyStoreIdType"`
	Name   shape.Opt[string] `wire:"CustomKeyStoreName" is:"CustomKeyStoreNameType"`
	Limit  shape.Opt[int32]  `wire:"Limit" is:"LimitType"`
	Marker shape.Opt[string] `wire:"Marker" is:"MarkerType"`
}

// Check implements Checker.
func (in *DescribeCustomKeyStoresInput) Check() error {
	if in.ID.Set && in.Name.Set {
		return fault.New(fault.ValidationException, "Specify CustomKeyStoreId or CustomKeyStoreName, not both.")
	}
	return nil
}

// Resolve implements Input.
func (in *DescribeCustomKeyStoresInput) Resolve(r *Resolver) error { return r.None(Conditions{}) }

// CustomKeyStore is one entry of the answer.
type CustomKeyStore struct {
	ID              string                                   `wire:"CustomKeyStoreId"`
	Name            string                                   `wire:"CustomKeyStoreName"`
	ConnectionState shape.ConnectionStateType                `wire:"ConnectionState"`
	ConnectionError shape.Opt[shape.ConnectionErrorCodeType] `wire:"ConnectionErrorCode"`
	CreationDate    time.Time                                `wire:"CreationDate"`
	Type            shape.CustomKeyStoreType                 `wire:"CustomKeyStoreType"`
	XksProxy        *XksProxyConfiguration                   `wire:"XksProxyConfiguration"`
	// ClusterID and TrustAnchor are those of stores in HSM clusters.
	ClusterID   shape.Opt[string] `wire:"CloudHsmClusterId"`
	TrustAnchor shape.Opt[string] `wire:"TrustAnchorCertificate"`
}

// XksProxyConfiguration is how the proxy of an external key store is reached.
type XksProxyConfiguration struct {
	Connectivity shape.XksProxyConnectivityType `wire:"Connectivity"`
	AccessKeyID  shape.Secret                   `wire:"AccessKeyId,text"`
	Endpoint     string                         `wire:"UriEndpoint"`
	Path         string                         `wire:"UriPath"`
	Service      shape.Opt[string]              `wire:"VpcEndpointServiceName"`
	ServiceOwner shape.Opt[string]              `wire:"VpcEndpointServiceOwner"`
}

// DescribeCustomKeyStoresOutput is a page of key stores, ordered by id.
type DescribeCustomKeyStoresOutput struct {
	CustomKeyStores []CustomKeyStore  `wire:"CustomKeyStores"`
	NextMarker      shape.Opt[string] `wire:"NextMarker"`
	Truncated       bool              `wire:"Truncated"`
}

// DescribeCustomKeyStores describes the account's custom key stores.
func (s *Service) DescribeCustomKeyStores(_ context.Context, c *Call, in *DescribeCustomKeyStoresInput) (*DescribeCustomKeyStoresOutput, error) {
	scope := pageScope{"DescribeCustomKeyStores", c.Caller.Account, ""}
	after, err := scope.open(in.Marker)
	if err != nil {
		return nil, err
	}
	out := &DescribeCustomKeyStoresOutput{CustomKeyStores: []CustomKeyStore{}}
	if in.ID.Set || in.Name.Set {
		for row := range c.State.KeyStores(c.Caller.Account, "") {
			if in.ID.Set && row.ID == in.ID.Value || in.Name.Set && row.Name == in.Name.Value {
				out.CustomKeyStores = append(out.CustomKeyStores, describeStore(row))
				return out, nil
			}
		}
		return nil, storeNotFound(in.ID.Or(in.Name.Value))
	}
	out.NextMarker, out.Truncated = fill(c, scope, c.State.KeyStores(c.Caller.Account, after), int(in.Limit.Or(100)), func(row *fsm.KeyStore) string {
		out.CustomKeyStores = append(out.CustomKeyStores, describeStore(row))
		return row.ID
	})
	return out, nil
}

func describeStore(row *fsm.KeyStore) CustomKeyStore {
	k := CustomKeyStore{
		ID: row.ID, Name: row.Name, ConnectionState: shape.ConnectionStateType(row.Connection.String()), CreationDate: Millis(row.CreatedAt),
		Type: shape.CustomKeyStoreExternalKeyStore,
	}
	if row.Connection == fsm.StoreFailed {
		k.ConnectionError = shape.Some(shape.ConnectionErrorCodeType(row.Error))
	}
	if h := row.Cluster; h != nil {
		k.Type, k.ClusterID, k.TrustAnchor = shape.CustomKeyStoreAWSCloudHSM, shape.Some(h.Cluster), shape.Some(h.TrustAnchor)
		return k
	}
	x := row.External
	k.XksProxy = &XksProxyConfiguration{
		Connectivity: shape.XksProxyConnectivityType(x.Connectivity), AccessKeyID: shape.NewSecret([]byte(x.AccessKeyID)), Endpoint: x.Endpoint, Path: x.Path,
	}
	if x.Service != "" {
		k.XksProxy.Service, k.XksProxy.ServiceOwner = shape.Some(x.Service), shape.Some(x.ServiceOwner)
	}
	return k
}

func storeNotFound(id string) error {
	return fault.New(fault.CustomKeyStoreNotFoundException, "Custom key store %s is not found.", id)
}

func storeState(row *fsm.KeyStore, format string) error {
	return fault.New(fault.CustomKeyStoreInvalidStateException, format, row.ID, row.Connection)
}

// KeyStoreInput names a custom key store.
type KeyStoreInput struct {
	ID string `wire:"CustomKeyStoreId,required" is:"CustomKeyStoreIdType"`
}

// Resolve implements Input.
func (in *KeyStoreInput) Resolve(r *Resolver) error { return r.None(Conditions{}) }

// keyStore finds a store of the caller's account and notes it for the record.
func keyStore(c *Call, id string) (*fsm.KeyStore, error) {
	row := c.State.KeyStore(c.Caller.Account, id)
	if row == nil {
		return nil, storeNotFound(id)
	}
	c.Note("customKeyStoreName", row.Name)
	if row.Cluster != nil {
		c.Note("clusterId", row.Cluster.Cluster)
	}
	return row, nil
}

// EmptyOutput is the answer of operations whose output has no members: an empty object.
type EmptyOutput struct{}

// ConnectCustomKeyStore begins to connect a store. DescribeCustomKeyStores shows the result.
func (s *Service) ConnectCustomKeyStore(ctx context.Context, c *Call, in *KeyStoreInput) (*EmptyOutput, error) {
	row, err := keyStore(c, in.ID)
	if err != nil {
		return nil, err
	}
	switch row.Connection {
	case fsm.StoreConnected, fsm.StoreConnecting:
		return &EmptyOutput{}, nil
	case fsm.StoreDisconnected:
		if err := s.checkConnect(ctx, row); err != nil {
			return nil, err
		}
		return s.changeStore(ctx, c, row, fsm.StoreConnecting)
	}
	return nil, storeState(row, "Custom key store %s is %s. Disconnect it, and connect it once it is DISCONNECTED.")
}

// DisconnectCustomKeyStore begins to disconnect a store. Its keys are unavailable at once.
func (s *Service) DisconnectCustomKeyStore(ctx context.Context, c *Call, in *KeyStoreInput) (*EmptyOutput, error) {
	row, err := keyStore(c, in.ID)
	if err != nil {
		return nil, err
	}
	switch row.Connection {
	case fsm.StoreConnected, fsm.StoreConnecting:
		return s.changeStore(ctx, c, row, fsm.StoreDisconnecting)
	case fsm.StoreFailed:
		return s.changeStore(ctx, c, row, fsm.StoreDisconnected)
	}
	return nil, storeState(row, "Custom key store %s is %s. Only a store that is connected or has failed can be disconnected.")
}

// changeStore proposes another connection state.
func (s *Service) changeStore(ctx context.Context, c *Call, row *fsm.KeyStore, to fsm.Connection) (*EmptyOutput, error) {
	return s.putStore(ctx, c, moved(row, to, "", c.Millis()), row.Version)
}

// moved returns a copy of a row in another connection state.
func moved(row *fsm.KeyStore, to fsm.Connection, why string, at int64) *fsm.KeyStore {
	next := *row
	next.Connection, next.Error, next.Since = to, why, at
	return &next
}

func (s *Service) putStore(ctx context.Context, c *Call, row *fsm.KeyStore, was uint64) (*EmptyOutput, error) {
	row, err := s.resealed(ctx, c.State, row)
	if err != nil {
		return nil, err
	}
	out := &EmptyOutput{}
	if _, err := s.Propose(ctx, c, putStoreCommand(row, was), out); err != nil {
		return nil, err
	}
	return out, nil
}

// StoreChangedAgain answers a repeat of a change of a key store.
func (s *Service) StoreChangedAgain(context.Context, *Call, *KeyStoreInput) (*EmptyOutput, error) {
	return &EmptyOutput{}, nil
}

// DeleteCustomKeyStore deletes a disconnected store without keys.
func (s *Service) DeleteCustomKeyStore(ctx context.Context, c *Call, in *KeyStoreInput) (*EmptyOutput, error) {
	row, err := keyStore(c, in.ID)
	if err != nil {
		return nil, err
	}
	for range c.State.StoreKeys(row.Account, row.ID) {
		return nil, fault.New(fault.CustomKeyStoreHasCMKsException, "Custom key store %s has KMS keys. Schedule their deletion, and delete the store once they are deleted.", row.ID)
	}
	if row.Connection != fsm.StoreDisconnected {
		return nil, storeState(row, "Custom key store %s is %s. Disconnect it before you delete it.")
	}
	out := &EmptyOutput{}
	if _, err := s.Propose(ctx, c, &fsm.DeleteKeyStore{Account: row.Account, ID: row.ID}, out); err != nil {
		return nil, err
	}
	return out, nil
}

// UpdateCustomKeyStoreInput changes any of a store's properties together.
type UpdateCustomKeyStoreInput struct {
	ID                string                                    `wire:"CustomKeyStoreId,required" is:"CustomKeyStoreIdType"`
	NewName           shape.Opt[string]                         `wire:"NewCustomKeyStoreName" is:"CustomKeyStoreNameType"`
	KeyStorePassword  shape.Secret                              `wire:"KeyStorePassword,text" is:"KeyStorePasswordType"`
	CloudHsmClusterID shape.Opt[string]                         `wire:"CloudHsmClusterId" is:"CloudHsmClusterIdType"`
	Endpoint          shape.Opt[string]                         `wire:"XksProxyUriEndpoint" is:"XksProxyUriEndpointType"`
	Path              shape.Opt[string]                         `wire:"XksProxyUriPath" is:"XksProxyUriPathType"`
	Service           shape.Opt[string]                         `wire:"XksProxyVpcEndpointServiceName" is:"XksProxyVpcEndpointServiceNameType"`
	ServiceOwner      shape.Opt[string]                         `wire:"XksProxyVpcEndpointServiceOwner" is:"AccountIdType"`
	Credential        *XksCredential                            `wire:"XksProxyAuthenticationCredential"`
	Connectivity      shape.Opt[shape.XksProxyConnectivityType] `wire:"XksProxyConnectivity"`
}

// Check implements Checker.
func (in *UpdateCustomKeyStoreInput) Check() error {
	if in.Connectivity.Set && !in.Endpoint.Set {
		return fault.New(fault.ValidationException, "A new XksProxyConnectivity needs a new XksProxyUriEndpoint.")
	}
	return checkPassword(in.KeyStorePassword)
}

// Resolve implements Input.
func (in *UpdateCustomKeyStoreInput) Resolve(r *Resolver) error { return r.None(Conditions{}) }

// UpdateCustomKeyStore changes a store, all or nothing, after its proxy has answered with the new settings.
func (s *Service) UpdateCustomKeyStore(ctx context.Context, c *Call, in *UpdateCustomKeyStoreInput) (*EmptyOutput, error) {
	row, err := keyStore(c, in.ID)
	if err != nil {
		return nil, err
	}
	if row.Cluster != nil {
		return s.updateClusterStore(ctx, c, in, row)
	}
	if in.CloudHsmClusterID.Set || in.KeyStorePassword.IsSet() {
		return nil, fault.New(fault.ValidationException, "CloudHsmClusterId and KeyStorePassword are not valid for the CustomKeyStoreType EXTERNAL_KEY_STORE.")
	}
	moves := in.Endpoint.Set || in.Connectivity.Set || in.Service.Set || in.ServiceOwner.Set
	if err := checkSettled(row); err != nil {
		return nil, err
	}
	if moves && row.Connection != fsm.StoreDisconnected {
		return nil, storeState(row, "Custom key store %s is %s. Disconnect it before you change its endpoint, connectivity or endpoint service.")
	}
	next, x := *row, *row.External
	next.External = &x
	next.Name, x.Endpoint, x.Path = in.NewName.Or(row.Name), in.Endpoint.Or(x.Endpoint), in.Path.Or(x.Path)
	x.Service, x.ServiceOwner = in.Service.Or(x.Service), in.ServiceOwner.Or(x.ServiceOwner)
	if by, ok := in.Connectivity.Get(); ok {
		if x.Connectivity = string(by); by == shape.XksProxyConnectivityPublicEndpoint {
			x.Service, x.ServiceOwner = in.Service.Value, in.ServiceOwner.Value
		}
	}
	if x.Service != "" && x.ServiceOwner == "" {
		x.ServiceOwner = row.Account
	}
	if err := checkProxy(x.Endpoint, x.Path, shape.XksProxyConnectivityType(x.Connectivity), x.Service, x.ServiceOwner); err != nil {
		return nil, err
	}
	if in.Credential != nil {
		if err := s.setCredential(ctx, c, &next, in.Credential); err != nil {
			return nil, err
		}
	}
	if moves || in.Path.Set || in.Credential != nil {
		err = s.checkStore(ctx, c, &next, in.Credential)
	} else if nameTaken(c.State, &next) {
		err = clashFault(fsm.ClashName)
	}
	if err != nil {
		return nil, err
	}
	return s.putStore(ctx, c, &next, row.Version)
}

// checkSettled refuses to change a store that is being connected or disconnected.
func checkSettled(row *fsm.KeyStore) error {
	if row.Connection == fsm.StoreConnecting || row.Connection == fsm.StoreDisconnecting {
		return storeState(row, "Custom key store %s is %s. It can be changed afterwards.")
	}
	return nil
}

func nameTaken(st *fsm.State, row *fsm.KeyStore) bool {
	for other := range st.KeyStores(row.Account, "") {
		if other.ID != row.ID && other.Name == row.Name {
			return true
		}
	}
	return false
}

// UpdateCustomKeyStoreAgain answers a repeat.
func (s *Service) UpdateCustomKeyStoreAgain(context.Context, *Call, *UpdateCustomKeyStoreInput) (*EmptyOutput, error) {
	return &EmptyOutput{}, nil
}
