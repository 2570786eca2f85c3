package fsm

import (
	"strconv"
	"testing"

	"github.com/hashicorp/raft"
)

const loginLimit = 4_000_000_000_000

func newLogin(hash, origin string, expires int64) *PutLogin {
	return &PutLogin{Login{
		Hash: hash, ID: "id", Account: account1, Principal: "AIDA1", Origin: origin, Issued: 1, Expires: expires, Limit: loginLimit,
	}}
}

func TestLogins(t *testing.T) {
	t.Parallel()
	l := newRegion(t)
	l.ok(newLogin("expired", "a", 1))
	l.refused(&RenewLogin{"expired", loginLimit}, l.state().now, Conflict, "the login has ended")
	l.ok(newLogin("one", "a", loginLimit-5))
	l.refused(newLogin("one", "b", loginLimit), l.state().now, Conflict, "the token is taken")
	if got := l.state().Login("expired"); got != nil {
		t.Errorf("Login(expired) = %+v, want it removed", got)
	}
	read := Read{Doc: DocLogin, Name: "one"}
	before := l.state().Version(read)
	l.ok(&RenewLogin{"one", loginLimit + 5})
	if got := l.state().Login("one"); got.Expires != loginLimit || before == 0 || l.state().Version(read) != before {
		t.Errorf("after a renewal, Login = %+v, want it to expire at its limit and keep the version %d", got, before)
	}
	checkStored(t, l.state())
	throughSnapshot(t, 0, l, snapshotOf(t, l.state()))
	restored, err := Reincarnate(l.state(), Reincarnation{ClusterID: "new", Server: raft.Server{ID: "node"}})
	if err != nil || restored.Login("one") != nil {
		t.Errorf("Reincarnate = %v, or it keeps a login; want none kept", err)
	}
	l.ok(&DeleteLogin{"one"})
	l.ok(&DeleteLogin{"one"})
	l.refused(&RenewLogin{"one", loginLimit}, l.state().now, Conflict, "the login has ended")
	if got := l.state().Version(read); got != 0 {
		t.Errorf("Version of a revoked login = %d, want 0", got)
	}
}

func TestLoginBounds(t *testing.T) {
	t.Parallel()
	d := newDraft(&interner{}, newRegion(t).state())
	fill := &tx{view: d.view, d: d}
	for i := range MaxLogins {
		fill.put(tableLogins, &newLogin(strconv.Itoa(i), strconv.Itoa(i/MaxLoginsOfHolder), loginLimit-int64(i)).Login)
	}
	if err := fill.flush(); err != nil {
		t.Fatal(err)
	}
	if got := applyPutLogin(&tx{view: d.view, d: d}, newLogin("new", "another", loginLimit)); got.detail != LoginsFull {
		t.Errorf("PutLogin in a full account = %+v, want %q", got, LoginsFull)
	}
	next := &tx{view: d.view, d: d}
	got := applyPutLogin(next, newLogin("new", "0", loginLimit))
	if c := next.changes; !got.ok() || len(c) != 2 || !c[0].remove || c[0].row.(*Login).Hash != strconv.Itoa(MaxLoginsOfHolder-1) {
		t.Errorf("PutLogin of a full holder = %+v with %+v, want it to replace the holder's login that expires first", got, c)
	}
	next = &tx{view: d.view, d: d}
	next.now = loginLimit
	if got := applyPutLogin(next, newLogin("new", "9", loginLimit)); !got.ok() || len(next.changes) != loginsSwept+1 {
		t.Errorf("PutLogin when all have expired = %+v with %d changes, want %d removed", got, len(next.changes), loginsSwept)
	}
	if own, other := d.view.countLogins(indexAccount, name2(nil, account1, "")), d.view.countLogins(indexAccount, name2(nil, account2, "")); own != MaxLogins || other != 0 {
		t.Errorf("countLogins = %d and %d of another account, want %d and 0", own, other, MaxLogins)
	}
}

func TestCreateAliasedKey(t *testing.T) {
	t.Parallel()
	l := newRegion(t)
	one, two := newKey(account1, 1).Key, newKey(account1, 2).Key
	l.ok(&CreateAliasedKey{one, "alias/a"})
	l.refused(&CreateAliasedKey{two, "alias/a"}, l.state().now, Stale, "the alias name is taken")
	l.refused(&CreateAliasedKey{one, "alias/b"}, l.state().now, Stale, "the key id is taken")
	if a := l.state().Alias(account1, "alias/a"); a == nil || a.KeyID != one.ID || l.key(account1, one.ID).AliasCount != 1 {
		t.Errorf("Alias = %+v, want the one alias of %s", a, one.ID)
	}
	checkInvariants(t, l.state())
}
