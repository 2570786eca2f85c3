package region

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/trentkms/trent/cluster/notify"
	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/hsm/hsmtest"
	"github.com/trentkms/trent/hsm/store"
	"github.com/trentkms/trent/hsm/xks"
	"github.com/trentkms/trent/region/envelope"
	"github.com/trentkms/trent/region/fault"
	"github.com/trentkms/trent/region/shape"
)

func (l *stillLab) store(id string) *fsm.KeyStore { return l.State().KeyStore(labAccount, id) }

func (l *stillLab) moveStore(id string, to fsm.Connection) *fsm.KeyStore {
	l.service.settleStore(l.t.Context(), l.store(id), to, "")
	return l.store(id)
}

func (l *stillLab) proxyStore(name string, state fsm.Connection) *fsm.KeyStore {
	row := &fsm.KeyStore{Account: labAccount, ID: "cks-" + name, Name: name, Connection: state, CreatedAt: 1, Since: l.now.UnixMilli(), External: &fsm.ExternalStore{
		Connectivity: "PUBLIC_ENDPOINT", Endpoint: "https://" + name + ".invalid", Path: xks.PathSuffix,
	}}
	l.is(l.service.setCredential(l.t.Context(), l.call(), row, &XksCredential{aSecret(), aSecret()}), nil)
	l.put(putStoreCommand(row, 0))
	return l.store(row.ID)
}

// TestRulesOfExternalStores: what is decided before a proxy is asked. The client cannot sign, so it asks none.
func TestRulesOfExternalStores(t *testing.T) {
	l, s, ctx := newStillLab(t)
	asked, some := errors.New("the proxy would be asked now"), shape.Some[string]
	s.cfg.ExternalStores = xks.NewClient(xks.Config{
		Routes: map[string]*xks.Route{"p.invalid": {Service: "p", Owner: labAccount}, "q.invalid": {Service: "q", Owner: labAccount}},
		Signer: func(string, []byte) (xks.Signer, error) { return nil, asked },
	})
	private, public := shape.Some(shape.XksProxyConnectivityVPCEndpointService), shape.Some(shape.XksProxyConnectivityPublicEndpoint)
	up, down, credential := l.proxyStore("up", fsm.StoreConnected), l.proxyStore("down", fsm.StoreDisconnected), &XksCredential{aSecret(), aSecret()}
	var made *CreateCustomKeyStoreOutput
	create := func() (err error) {
		c := l.call()
		c.Operation = "CreateCustomKeyStore"
		made, err = s.CreateCustomKeyStore(ctx, c, &CreateCustomKeyStoreInput{
			Name: "p", Connectivity: private, Endpoint: some("https://p.invalid"), Path: some(xks.PathSuffix), Service: some("p"), Credential: credential,
		})
		return err
	}
	l.result = &fsm.Result{Code: fsm.OK, Repeat: true}
	l.is(create(), fault.CustomKeyStoreNotFoundException)
	l.result = &fsm.Result{Code: fsm.OK, Repeat: true, Objects: []string{"first"}}
	l.is(create(), nil)
	l.same(made.ID, "first")
	l.everyStep(create)
	p, noService := made.ID, fault.XksProxyVpcEndpointServiceNotFoundException
	l.same(describeStore(l.store(p)).XksProxy.ServiceOwner, some(labAccount))
	for want, all := range map[any][]UpdateCustomKeyStoreInput{
		asked: {
			{ID: up.ID, Path: some("/a" + xks.PathSuffix)}, {ID: up.ID, Credential: credential}, {ID: p, Service: some("p")},
			{ID: p, Connectivity: public, Endpoint: some("https://r.invalid")}, {ID: down.ID, Connectivity: private, Endpoint: some("https://q.invalid"), Service: some("q")},
		},
		noService:              {{ID: p, Service: some("q")}, {ID: p, ServiceOwner: some("444455556666")}, {ID: p, Endpoint: some("https://r.invalid")}},
		"Disconnect it before": {{ID: up.ID, Connectivity: public}, {ID: up.ID, Service: some("q")}, {ID: up.ID, ServiceOwner: some(labAccount)}},
		"has the name":         {{ID: up.ID, NewName: some("down")}},
		"must end with":        {{ID: up.ID, Path: some("/")}},
		"not an IP address":    {{ID: down.ID, Endpoint: some("https://x.invalid0")}},
		"none is not found":    {{ID: "none"}},
	} {
		for _, in := range all {
			l.is(only(s.UpdateCustomKeyStore(ctx, l.call(), &in)), want)
		}
	}
	for _, do := range []func(context.Context, *Call, *KeyStoreInput) (*EmptyOutput, error){s.ConnectCustomKeyStore, s.DisconnectCustomKeyStore, s.DeleteCustomKeyStore} {
		l.is(only(do(ctx, l.call(), &KeyStoreInput{"none"})), fault.CustomKeyStoreNotFoundException)
	}
	l.is(only(s.DeleteCustomKeyStore(ctx, l.call(), &KeyStoreInput{up.ID})), "before you delete it")
	for more, want := range []any{asked, "longer than 256"} {
		id := strings.Repeat("k", 256+more-len("https://up.invalid/kms/xks/v1/keys//metadata"))
		l.is(s.checkStoreKey(ctx, l.call(), &CreateKeyInput{CustomKeyStoreID: some(up.ID), XksKeyID: some(id)}), want)
	}
	l.is(s.askStore(ctx, l.State(), &fsm.KeyStore{External: &fsm.ExternalStore{Service: "gone"}}, ""), noService)
	l.hsm.Inject(hsmtest.Fault{Times: 1, Err: errStep})
	l.is(s.askStore(ctx, l.State(), up, ""), errStep)

	k := *l.key()
	for _, c := range []struct {
		store string
		age   time.Duration
		want  any
	}{
		{"none", 0, fault.KMSInvalidStateException}, {down.ID, 0, fault.KMSInvalidStateException}, {up.ID, storeSettles/2 + 1, "meanwhile"}, {up.ID, storeSettles / 2, asked},
	} {
		call := l.call()
		k.Store, call.Now = c.store, l.now.Add(-c.age)
		l.is(only(s.sealOuter(ctx, call, &k, current(&k), shape.EncryptionContext{}, nil)), c.want)
		l.is(only(s.openOuter(ctx, call, &k, envelope.Header{}, shape.EncryptionContext{}, nil)), c.want)
	}
	for _, ev := range []fsm.Event{{Kind: fsm.EventKeyStore, ID: up.ID}, {Kind: fsm.EventRestored}} {
		s.proxies.open, s.storesChanged = map[string]openProxy{up.ID: {l.store(up.ID), &xks.Proxy{}}}, notify.NewSignal()
		c := l.call()
		c.Caller, c.Service, c.SourceVpc = &Caller{Kind: PrincipalService, ServiceNames: []string{"s3"}}, &ServiceFacts{Via: "via"}, "vpc"
		_, told, err := s.manager(ctx, c, &k)
		l.same(err, nil, told, &xks.RequestMetadata{AWSPrincipalARN: "s3", KMSViaService: "via", KMSKeyARN: s.KeyARN(&k)})
		s.Forget(ev)
		l.same(len(s.proxies.open), 0, len(s.storesChanged), 1)
	}

	// The leader keeps its times.
	w := storeWork{s: s, asked: map[string]time.Time{}, jobs: map[string]*storeJob{}}
	l.moveStore(down.ID, fsm.StoreDisconnecting)
	for _, c := range []struct {
		at, asked time.Duration
		soon      bool
	}{
		{0, 0, true}, {storeSettles - 1, 0, true}, {storeSettles, 0, true}, {storeHealthEvery - 1, 0, false}, {storeHealthEvery, storeHealthEvery, false},
	} {
		l.now = labTime.Add(c.at)
		before := l.hsm.Calls("DomainPRF") // which opens the credential
		l.same(w.pass(ctx), c.soon, w.asked, map[string]time.Time{up.ID: labTime.Add(c.asked)}, l.hsm.Calls("DomainPRF") > before, c.at == c.asked)
	}
	l.failing = l.calls + 1
	l.same(w.pass(ctx), false)
	var ran atomic.Int32
	for i := range 2 * (storesAtOnce + 1) {
		w.begin(ctx, fmt.Sprint(i/2), func(ctx context.Context) { <-ctx.Done(); ran.Add(1) })
	}
	w.end()
	w.pass(ctx)
	l.same(int(ran.Load()), storesAtOnce, len(w.jobs), 0)

	for i := 3; i < fsm.KeyStoresPerAccount; i++ {
		l.proxyStore(fmt.Sprint("s", i), fsm.StoreDisconnected)
	}
	l.is(create(), fault.LimitExceededException)
	s.cfg.Clusters = map[string]*HSMCluster{"a": scriptedCluster("a", "", 0)}
	l.is(only(l.clusterStore("a", "a", "anchor", "password")), fault.LimitExceededException)
}

// scriptedCluster has an HSM in each zone. Its workers find their token, and answer each further request with a cause, 0 for success. An answer is
// its length and, in CBOR, the request's number, the cause, one byte of data and the longest PIN.
func scriptedCluster(id, certificate string, cause store.Cause, zones ...string) *HSMCluster {
	const worker = `n=0 cause=0; while dd bs=4096 count=1 2>&1 >/dev/null | { read in _; [ "$in" = 0+1 ]; }; do
		n=$((n+1)); printf "\0\0\0\13\244\1\30\\$((n/8))$((n%8))\2\\$cause\5\101x\6\20" >&3; cause=$0; done`
	c := &store.Cluster{ID: id, Command: []string{"sh", "-c", worker, fmt.Sprintf("%o", uint8(cause))}, Logger: slog.New(slog.DiscardHandler)}
	for _, zone := range zones {
		c.HSMs = append(c.HSMs, store.HSM{Name: zone, Zone: zone, Env: map[string]string{"LC_ALL": "C"}})
	}
	return &HSMCluster{Cluster: c, Account: labAccount, TrustAnchor: []byte("anchor"), Certificate: []byte(certificate)}
}

func (l *stillLab) clusterStore(name, cluster, anchor, password string) (*CreateCustomKeyStoreOutput, error) {
	return l.service.CreateCustomKeyStore(l.t.Context(), l.call(), &CreateCustomKeyStoreInput{
		Name: name, Type: shape.CustomKeyStoreAWSCloudHSM, CloudHsmClusterID: shape.Some(cluster), TrustAnchorCertificate: shape.Some(anchor), KeyStorePassword: shape.NewSecret([]byte(password)),
	})
}

// TestRoleOfClusterStores: a store is made even if the role of KMS cannot be, and the next store brings the role.
func TestRoleOfClusterStores(t *testing.T) {
	l, s, _ := newStillLab(t)
	s.cfg.Clusters = map[string]*HSMCluster{"a": scriptedCluster("a", "1", 0, "x", "y"), "b": scriptedCluster("b", "2", 0, "x", "y")}
	has := func() bool {
		return l.State().IdentityNamed(labAccount, fsm.IdentityRole, ownRoles[keyStoreService]) != nil
	}
	l.proxyStore("external", fsm.StoreDisconnected)
	l.failing = l.calls + 2 // the store is the first change
	l.is(only(l.clusterStore("a", "a", "anchor", "password")), nil)
	l.same(has(), false)
	l.is(only(l.clusterStore("b", "b", "anchor", "password")), nil)
	l.same(has(), true)
}

// TestRulesOfClusterStores: a store in an HSM cluster, from its creation to the deletion of its key.
func TestRulesOfClusterStores(t *testing.T) {
	l, s, ctx := newStillLab(t)
	good, some := scriptedCluster("copy", "1", 0, "x", "y"), shape.Some[string]
	s.cfg.Clusters = map[string]*HSMCluster{
		"a": scriptedCluster("a", "1", 0, "x", "y"), "copy": good, "empty": scriptedCluster("empty", "1", 0), "small": scriptedCluster("small", "2", 0, "x"), "foreign": {},
	}
	l.proxyStore("taken", fsm.StoreDisconnected)
	l.is(s.createOwnRole(ctx, l.State(), labAccount, keyStoreService, origin{}), nil) // its steps may fail unnoticed
	var made *CreateCustomKeyStoreOutput
	create := func() (err error) { made, err = l.clusterStore("a", "a", "anchor", "password"); return err }
	l.everyStep(create)
	id := made.ID
	l.everyStep(create)
	l.same(made.ID, id)
	for in, want := range map[[4]string]string{
		{"a", "a", "anchor", "another"}: "has the name", {"a", "copy", "anchor", "password"}: "has the name", {"a", "a", "another", "password"}: "IncorrectTrustAnchor",
		{"b", "a", "anchor", "password"}: "ClusterInUse", {"b", "copy", "anchor"}: "ClusterInUse", {"b", "small", "anchor"}: "two active HSMs", {"b", "foreign"}: "ClusterNotFound",
		{"taken", "a", "anchor"}: "has the name",
	} {
		l.is(only(l.clusterStore(in[0], in[1], in[2], in[3])), want)
	}
	update := func(in UpdateCustomKeyStoreInput) error {
		in.ID = id
		return only(s.UpdateCustomKeyStore(ctx, l.call(), &in))
	}
	for to, want := range map[string]any{"foreign": "ClusterNotFound", "small": "NotRelated", "empty": "NotActive", "copy": nil} {
		l.is(update(UpdateCustomKeyStoreInput{CloudHsmClusterID: some(to)}), want)
	}
	l.is(update(UpdateCustomKeyStoreInput{NewName: some("taken")}), "has the name")
	l.everyStep(func() error { return update(UpdateCustomKeyStoreInput{KeyStorePassword: aSecret()}) })
	l.same(l.store(id).Cluster.Cluster, "copy", l.store(id).Cluster.Login, uint64(2))
	s.cfg.Clusters["copy"] = s.cfg.Clusters["empty"]
	l.is(only(s.ConnectCustomKeyStore(ctx, l.call(), &KeyStoreInput{id})), "has no active HSM")
	delete(s.cfg.Clusters, "copy")
	l.is(only(s.ConnectCustomKeyStore(ctx, l.call(), &KeyStoreInput{id})), nil)
	l.is(update(UpdateCustomKeyStoreInput{}), "changed afterwards")

	// No password is changed in the cluster unless the state has the next one.
	s.cfg.Clusters["copy"] = scriptedCluster("copy", "1", 0, "x")
	for n := range 4 {
		l.hsm.Inject(hsmtest.Fault{Skip: n, Times: 1, Err: errStep})
		l.is(s.connectCluster(ctx, l.State(), l.store(id)), errStep)
		l.hsm.Heal()
	}
	for _, c := range []struct {
		cluster  *HSMCluster
		why      string
		password int
	}{
		{nil, "CLUSTER_NOT_FOUND", 8}, {scriptedCluster("copy", "1", store.LockedOut, "x"), "USER_LOCKED_OUT", 8}, {good, "", 16},
	} {
		s.cfg.Clusters["copy"] = c.cluster
		s.connectStore(ctx, l.State(), l.moveStore(id, fsm.StoreConnecting))
		password, next, err := s.passwords(ctx, l.State(), l.store(id))
		l.same(err, nil, l.store(id).Error, c.why, len(password), c.password, len(next), 0, strings.Trim(string(password), "o"+passwordLetters) == "", true)
	}
	l.same(l.store(id).Connection, fsm.StoreConnected, l.store(id).Cluster.Login, uint64(3))
	l.is(update(UpdateCustomKeyStoreInput{KeyStorePassword: aSecret()}), "Disconnect it before")
	l.is(update(UpdateCustomKeyStoreInput{CloudHsmClusterID: some("a")}), "Disconnect it before")
	l.is(only(s.newPassword(ctx, shortestPassword-1)), "6 bytes at most")
	l.is(only(s.newPassword(ctx, shortestPassword)), nil)

	s.LogIn()
	l.same(len(s.ReachedHSMs()[id]), 2)
	in := &CreateKeyInput{Origin: shape.OriginAWSCloudHSM, CustomKeyStoreID: some(id)}
	c := l.call()
	md := sure(s.CreateKey(ctx, c, in)).KeyMetadata
	k := l.row(md.KeyID)
	c.noteBacking(k)
	note := backingNote(k.External)
	l.same(md.CloudHsmClusterID, some("copy"), c.Notes(), []Note{{"backingKey", note}, {"customKeyStoreId", id}, {"clusterId", "copy"}, {"backingKeys", "[" + note + "]"}})
	l.hsm.Inject(hsmtest.Fault{Method: "Random", Skip: 1, Times: 1, Err: errStep})
	l.is(only(s.CreateKey(ctx, l.call(), in)), errStep)
	var ec shape.EncryptionContext
	_, h, _, _ := clusterMessage(k, ec)
	blob := envelope.AppendClustered(nil, h, make([]byte, 12), make([]byte, 17))
	crypto := func(c *Call, k *fsm.Key, want any) {
		t.Helper()
		l.is(only(s.sealInCluster(ctx, c, k, ec, blob)), want)
		l.is(only(s.openInCluster(ctx, c, k, ec, blob)), want)
	}
	crypto(altered(c, func(c *Call) { c.DryRun = true }), k, nil)
	crypto(c, altered(k, func(k *fsm.Key) { k.External = "?" }), "is damaged")
	crypto(c, altered(k, func(k *fsm.Key) { k.ID = "?" }), fault.KMSInternalException)
	l.is(only(s.openInCluster(ctx, c, altered(k, func(k *fsm.Key) { k.External = testGrant }), ec, blob)), fault.InvalidCiphertextException)
	remove := func(st *fsm.State, status string) {
		t.Helper()
		l.is(s.removeBacking(ctx, st, &fsm.BackingKey{Account: labAccount, KeyID: k.ID, Store: id, ID: k.External, DeletedAt: 1}), nil)
		also := l.events[len(l.events)-1].Also
		l.same(also[1].Value, "copy", strings.Contains(also[3].Value, status), true)
	}
	remove(l.State(), "SUCCESS")
	for want, cluster := range map[string]*HSMCluster{"locked out": scriptedCluster("copy", "1", store.LockedOut, "x"), "not in the configuration": nil} {
		s.Forget(fsm.Event{Kind: fsm.EventRestored})
		s.cfg.Clusters["copy"] = cluster
		crypto(c, k, want)
		l.is(only(s.GenerateRandom(ctx, c, &GenerateRandomInput{CustomKeyStoreID: some(id)})), want)
		remove(l.State(), "FAILURE")
		if cluster == nil {
			l.is(only(s.CreateKey(ctx, l.call(), in)), fault.CustomKeyStoreInvalidStateException)
		}
	}
	s.cfg.Clusters["copy"] = s.cfg.Clusters["empty"]
	s.LogIn()
	l.moveStore(id, fsm.StoreDisconnected)
	s.Forget(fsm.Event{Kind: fsm.EventKeyStore, Account: labAccount, ID: id})
	l.same(len(s.ReachedHSMs()), 0)
	crypto(c, k, "not connected any more")
	crypto(l.call(), k, fault.KMSInvalidStateException)
	l.is(s.removeBacking(ctx, c.State, &fsm.BackingKey{Account: labAccount, Store: id}), "not connected any more")
	remove(l.State(), "FAILURE")
	l.is(only(s.keepPasswords(ctx, l.store(id), blob[:1], nil)), "changed meanwhile")
	s.Close()
	l.is(only(s.login(l.moveStore(id, fsm.StoreConnected))), "not connected any more")
}

// TestRouteAdmitsItsAccounts: another account can neither take a route nor go on using it, and learns nothing of its stores.
func TestRouteAdmitsItsAccounts(t *testing.T) {
	l, s, ctx := newStillLab(t)
	asked, some := errors.New("the proxy would be asked now"), shape.Some[string]
	route := &xks.Route{Service: "p", Owner: "444455556666"}
	s.cfg.ExternalStores = xks.NewClient(xks.Config{
		Routes: map[string]*xks.Route{"p.invalid": route, "old.invalid": route},
		Signer: func(string, []byte) (xks.Signer, error) { return nil, asked },
	})
	old := l.proxyStore("old", fsm.StoreConnected)
	create := func(name string, private bool) error {
		c := l.call()
		c.Operation = "CreateCustomKeyStore"
		in := &CreateCustomKeyStoreInput{
			Name: name, Connectivity: shape.Some(shape.XksProxyConnectivityPublicEndpoint), Endpoint: some("https://P.invalid"),
			Path: some(xks.PathSuffix), Credential: &XksCredential{aSecret(), aSecret()},
		}
		if private {
			in.Connectivity, in.Service, in.ServiceOwner = shape.Some(shape.XksProxyConnectivityVPCEndpointService), some("p"), some(route.Owner)
		}
		return only(s.CreateCustomKeyStore(ctx, c, in))
	}
	refused := func() {
		route.Accounts = &[]string{route.Owner}
		l.is(create("second", true), fault.XksProxyVpcEndpointServiceNotFoundException)
		l.is(create("second", false), fault.XksProxyUriUnreachableException)
	}
	refused()
	l.is(only(s.proxy(ctx, l.State(), old)), fault.KMSInvalidStateException)
	l.same(connectionError(s.askStore(ctx, l.State(), old, "ConnectCustomKeyStore")), shape.ConnectionErrorXKSProxyNotReachable)
	route.Accounts = &[]string{route.Owner, labAccount}
	l.is(only(s.proxy(ctx, l.State(), old)), asked)
	l.is(create("first", true), nil)
	refused() // not "in use"
}
