package simulate

import (
	"encoding/base64"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"time"
)

// key is a KMS key as the model knows it.
type key struct {
	id      string
	kind    *kind
	writer  sync.Mutex // only TryLock: waiting for a mutex would stop virtual time
	state   fact[state]
	policy  fact[keyPolicy]
	grants  [people]fact[rights]
	granted [people]string  // ids
	due     [2]time.Time    // the earliest and latest end of the waiting period before its deletion
	turned  int             // rotations on demand
	last    time.Time       // when it was rotated last
	turns   fact[int]       // days between its automatic rotations; 0: none
	until   fact[time.Time] // when its imported material expires
	brought []byte          // the material
	vault   *vault
	shared  *shared // nil for a key that one region has
}

// vault holds what a key has made, in all regions that share it.
type vault struct {
	sealed []sealed
	latest int    // the place of the last one
	agreed string // the secret that the key shares with the peer
}

// alias is a name for a key, nil for none.
type alias struct {
	name   string
	writer sync.Mutex
	target fact[*key]
}

// life is a region with its people, and what the model knows of both.
type life struct {
	*world
	region *simRegion
	rested time.Time // when the region last started

	users   [people]*user
	keys    []*key
	aliases []*alias
	keyring keyring
	answers map[string]heard // by request id

	first []func()          // these set facts to their first values
	order map[string]func() // what changes do in the order of the log, by the names of their clients
}

// heard is what a client was told about a request.
type heard struct {
	operation, code string
	status          int
}

// ask sends a request to a node that runs. If the process ends meanwhile, its answer is lost.
func (l *life) ask(r *rand.Rand, f func(n *process) *answer) (a *answer) {
	l.calls.Add(1)
	defer func() {
		if a.lost() {
			l.lost.Add(1)
		}
	}()
	for began := time.Now(); time.Since(began) < tooLong; {
		m := l.region.machines[r.IntN(len(l.region.machines))]
		n := m.door.Load()
		if n == nil {
			time.Sleep(50 * time.Millisecond)
			continue
		}
		a = f(n)
		if m.door.Load() != n {
			return &answer{client: a.client}
		}
		return a
	}
	return &answer{} // the end of the round says which node does not serve
}

// call is one request, with the ticks before and after it.
func (l *life) call(r *rand.Rand, who credentials, operation string, in map[string]any) (a *answer, begin, end int64) {
	begin = l.clock.tick()
	a = l.ask(r, func(n *process) *answer { return call(n, who, operation, in) })
	end = l.clock.tick()
	if a.id != "" {
		l.mu.Lock()
		l.answers[a.id] = heard{operation, a.code, a.status}
		l.mu.Unlock()
	}
	return a, begin, end
}

// tooLong is longer than anything that happens in a round.
const tooLong = 5 * time.Minute

// sdkCall returns the root user's credentials for the next call, in half of the cases by an SDK.
func (l *life) sdkCall(r *rand.Rand) credentials {
	root := l.region.root
	if r.IntN(2) == 0 {
		root.invocation = fmt.Sprint("invocation-", l.clock.tick())
	}
	return root
}

// change sets a fact by a call of the root user, and repeats the call until the outcome is known. again is the error code that says an earlier
// attempt has already made the change. An SDK never gets it, and repeats some calls although they succeeded: their answers were lost on the way.
func change[T any](l *life, r *rand.Rand, f *fact[T], value T, again string, do func(root credentials) (*answer, string)) *answer {
	begin := l.clock.tick()
	l.mu.Lock()
	i := f.set(begin, value)
	l.mu.Unlock()
	root := l.sdkCall(r)
	if root.invocation != "" {
		again = ""
	}
	var first *answer // the successful one that did not arrive
	for began := time.Now(); ; {
		root.attempt++
		a, what := do(root)
		l.note("%s %s: %d %s %s", what, root.invocation, a.status, a.code, a.text)
		l.inOrder(a.client, func() { f.only(value) })
		if time.Since(began) > tooLong {
			l.anomaly("%s gets no answer in %v: the last one is %d %s", what, tooLong, a.status, a.code)
			return a
		}
		if a.lost() || a.code == "ThrottlingException" || a.code == "Throttling" {
			time.Sleep(time.Duration(r.Int64N(int64(3 * time.Second))))
			continue
		}
		l.judged.Add(1)
		if a.code != "" && (root.attempt == 1 || a.code != again) {
			l.anomaly("%s was refused: %s %s", what, a.code, a.text)
		}
		if first != nil && first.members["GrantId"] != a.members["GrantId"] {
			l.anomaly("%s was repeated and did something else: %v, then %v", what, first.members, a.members)
		}
		if a.code == "" && first == nil && root.invocation != "" && r.IntN(4) == 0 {
			first = a
			continue
		}
		l.mu.Lock()
		f.versions[i].end = l.clock.tick()
		if i > 64 { // no open call can have met the older ones
			f.versions = slices.Clone(f.versions[i-32:])
		}
		l.mu.Unlock()
		return a
	}
}

// settled is a fact with a first value.
func settled[T any](w *world, value T) fact[T] {
	t := w.clock.tick()
	return fact[T]{[]version[T]{{t, t, value}}}
}

// newLife starts a region with its people and first keys.
func (w *world) newLife(r *rand.Rand, number, nodes int, name string) *life {
	l := &life{world: w, answers: map[string]heard{}, order: map[string]func(){}, region: newRegion(w.t, w.network, number, nodes, name, w.dir, r.IntN(3) == 0)}
	w.lives = append(w.lives, l)
	l.hire()
	l.createKeyOf(r, kinds[0])
	for range 3 {
		l.createKey(r)
	}
	for i := range 3 {
		l.aliases = append(l.aliases, &alias{name: fmt.Sprintf("alias/a%d", i), target: settled[*key](w, nil)})
	}
	return l
}

// steps are what clients do.
var steps = []drawn[func(*life, *rand.Rand)]{
	{"use", 160, (*life).use},
	{"use-alias", 12, (*life).useAlias},
	{"put-identity-policy", 4, (*life).putIdentityPolicy},
	{"switch-access-key", 2, (*life).switchAccessKey},
	{"put-key-policy", 6, (*life).putKeyPolicy},
	{"grant", 6, (*life).grant},
	{"change-state", 5, (*life).changeState},
	{"rotate", 2, (*life).rotate},
	{"schedule-rotation", 1, (*life).scheduleRotation},
	{"import", 1, (*life).importAgain},
	{"point-alias", 4, (*life).pointAlias},
	{"move-primary", 1, (*life).movePrimary},
	{"create-key", 1, (*life).createKey},
	{"store-secret", 8, (*life).storeSecret},
	{"read-secret", 20, (*life).readSecret},
	{"switch-keyring", 2, (*life).switchKeyring},
}

// anyKey draws a key, more often one that regions share.
func (l *life) anyKey(r *rand.Rand) *key {
	l.mu.Lock()
	defer l.mu.Unlock()
	if k := l.keys[r.IntN(len(l.keys))]; k.replicated() || len(l.lives) == 1 || r.IntN(2) == 0 {
		return k
	}
	from := r.IntN(len(l.keys))
	for i := range l.keys {
		if k := l.keys[(from+i)%len(l.keys)]; k.replicated() {
			return k
		}
	}
	return l.keys[from]
}

// replicated reports whether several regions have a key. The caller holds the world's lock.
func (k *key) replicated() bool { return k.shared != nil && len(k.shared.keys) > 1 }

// mostKeys is so low that many people use each key.
const mostKeys = 60

func (l *life) createKey(r *rand.Rand) {
	l.mu.Lock()
	full := len(l.keys) >= mostKeys
	l.mu.Unlock()
	if full {
		return
	}
	l.createKeyOf(r, anyKind(r, l.region.level()))
}

func (l *life) createKeyOf(r *rand.Rand, of *kind) *key {
	k := l.newKey(of)
	in := map[string]any{"KeySpec": of.spec, "KeyUsage": of.usage}
	if of.external {
		in["Origin"] = "EXTERNAL"
	} else if r.IntN(2) == 0 {
		in["MultiRegion"] = true
	}
	root := l.sdkCall(r)
	attempt := func() *answer {
		root.attempt++
		a, _, _ := l.call(r, root, "CreateKey", in)
		l.note("%s: CreateKey %v %s: %d %s %s", l.region.name, in, root.invocation, a.status, a.code, a.text)
		return a
	}
	a := attempt()
	for began := time.Now(); a.lost() && root.invocation != "" && time.Since(began) < tooLong; a = attempt() {
		time.Sleep(time.Duration(r.Int64N(int64(3 * time.Second))))
	}
	if a.lost() {
		return nil
	}
	if a.code != "" {
		l.anomaly("CreateKey of %s was refused: %s %s", of.spec, a.code, a.text)
		return nil
	}
	k.id = a.members["KeyMetadata"].(map[string]any)["KeyId"].(string)
	if root.invocation != "" && r.IntN(4) == 0 {
		if b := attempt(); b.status == 200 && b.members["KeyMetadata"].(map[string]any)["KeyId"] != k.id {
			l.anomaly("CreateKey was repeated and made another key than %s: %v", k.id, b.members)
		}
	}
	if in["MultiRegion"] != nil {
		k.shared = &shared{primary: l, keys: map[*life]*key{l: k}}
	}
	if of.external {
		k.brought = fmt.Appendf(nil, "%032d", r.Uint64())
		l.bring(r, k)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.keys = append(l.keys, k)
	return k
}

func (l *life) newKey(of *kind) *key {
	k := &key{kind: of, state: settled(l.world, enabled), policy: settled(l.world, keyPolicy{delegates: true}), until: settled(l.world, time.Time{}), turns: settled(l.world, 0), vault: &vault{}}
	for i := range k.grants {
		k.grants[i] = settled(l.world, rights(0))
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.first = append(l.first, func() {
		k.state.only(enabled)
		k.policy.only(keyPolicy{delegates: true})
		for i := range k.grants {
			k.grants[i].only(0)
		}
	})
	return k
}

// may says whether a user may do something with a key.
func (l *life) may(i int, k *key, op rights, begin, end int64) truth {
	l.mu.Lock()
	defer l.mu.Unlock()
	u := l.users[i]
	identity := holds(&u.policy, begin, end, func(p identityPolicy) bool { return p.allows(op, k.id) })
	denied := or(
		holds(&u.policy, begin, end, func(p identityPolicy) bool { return p.denies(op, k.id) }),
		holds(&k.policy, begin, end, func(p keyPolicy) bool { return p.deny[i]&op != 0 }),
	)
	allowed := or(
		holds(&k.policy, begin, end, func(p keyPolicy) bool { return p.allow[i]&op != 0 }),
		and(identity, holds(&k.policy, begin, end, func(p keyPolicy) bool { return p.delegates })),
		holds(&k.grants[i], begin, end, func(r rights) bool { return r&op != 0 }),
	)
	by := u
	if u.assumes != nil {
		by = u.assumes
	}
	return and(holds(&by.active, begin, end, func(a bool) bool { return a }), not(denied), allowed)
}

// exists says whether a key exists: it must go when its waiting period is over, though not at that instant.
func (l *life) exists(k *key, begin, end int64) truth {
	l.mu.Lock()
	defer l.mu.Unlock()
	waiting := holds(&k.state, begin, end, func(s state) bool { return s == pending })
	const late = 20 * time.Second
	switch now := time.Now(); {
	case waiting == no || now.Before(k.due[0].Add(-late)):
		return yes
	case waiting == open || now.Before(k.due[1].Add(late)) || now.Before(l.rested.Add(late)):
		return open
	}
	return no
}

// ready reports whether a key will have its material for a while. The caller owns the key.
func (k *key) ready() bool { return !k.kind.external || time.Until(k.until.now()) > 10*time.Minute }

// present says whether a key has its material: imported material expires, though not at that instant.
func (l *life) present(k *key, begin, end int64) truth {
	if !k.kind.external {
		return yes
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	now := time.Now()
	const late = 40 * time.Second // a call may have begun that long ago
	if holds(&k.until, begin, end, func(t time.Time) bool { return now.Add(late).Before(t) }) == yes {
		return yes
	}
	if holds(&k.until, begin, end, func(t time.Time) bool { return now.Add(-late).Before(t) }) == no {
		return no
	}
	return open
}

// use lets a random user use a key and judges the answer.
func (l *life) use(r *rand.Rand) {
	k := l.anyKey(r)
	i := r.IntN(people+1) - 1 // -1 is the root user
	op := "DescribeKey"
	switch n := r.IntN(len(k.kind.operations) + 2); {
	case n < len(k.kind.operations):
		op = k.kind.operations[n]
	case n == len(k.kind.operations):
		op = "UpdateKeyDescription" // a change, which is authorized like the others
	}
	l.mu.Lock()
	have := sealed{}
	if all := k.vault.sealed; len(all) > 0 {
		if have = all[r.IntN(len(all))]; r.IntN(2) == 0 {
			have = all[k.vault.latest]
		}
	}
	l.mu.Unlock()
	if _, opening := opens[op]; opening && have.blob == "" {
		return
	}
	who, ok := l.as(r, i)
	if !ok {
		return
	}
	text := base64.StdEncoding.EncodeToString(fmt.Appendf(nil, "%d %x", l.clock.Load(), r.Uint64()))
	a, begin, end := l.call(r, who, op, k.kind.request(k.id, op, text, have, l.about()))
	if op == "UpdateKeyDescription" {
		l.inOrder(a.client, func() {
			if k.state.now() == pending || i >= 0 && l.may(i, k, rightTo(op), 0, 0) == no {
				l.anomaly("%s: a change of key %s by %d follows one in the log that forbids it: %s in [%d, %d]", l.region.name, k.id, i, a.client, begin, end)
			}
		})
	}
	if a.lost() {
		return
	}
	may := yes
	if i >= 0 {
		may = l.may(i, k, rightTo(op), begin, end)
	}
	l.mu.Lock()
	usable := holds(&k.state, begin, end, func(s state) bool { return s == enabled })
	off := holds(&k.state, begin, end, func(s state) bool { return s == disabled })
	waits := holds(&k.state, begin, end, func(s state) bool { return s == pending })
	moves := k.shared != nil && k.shared.moving
	l.mu.Unlock()
	there, present := l.exists(k, begin, end), l.present(k, begin, end)
	switch op {
	case "DescribeKey":
		usable, present = yes, yes
	case "UpdateKeyDescription":
		usable, present = not(waits), yes
	}
	l.judged.Add(1)
	wrong := ""
	switch a.code {
	case "":
		switch {
		case may == no:
			wrong = "a user did what nobody had allowed"
		case there == no:
			wrong = "a key was used that has been deleted"
		case usable == no:
			wrong = "a key was used that could not be"
		case present == no:
			wrong = "a key was used whose material has expired"
		}
	case "AccessDeniedException", "UnrecognizedClientException", "InvalidClientTokenId", "IncompleteSignature":
		if may == yes && there == yes {
			wrong = "a user was refused what was allowed"
		}
	case "DisabledException":
		if off == no || op == "DescribeKey" || op == "UpdateKeyDescription" {
			wrong = "a key is called disabled that is not"
		}
	case "KMSInvalidStateException":
		if waits == no && present == yes && !moves || op == "DescribeKey" {
			wrong = "a key is said to wait for something and does not"
		}
	case "NotFoundException":
		if there == yes {
			wrong = "a key is gone that should be there"
		}
	case "ThrottlingException":
	default:
		wrong = "nobody expects this"
	}
	if wrong == "" && a.code == "" {
		wrong = l.keep(k, op, text, have, a)
	}
	if wrong != "" {
		l.anomaly("%s: %s: %s by %d with %s key %s in [%d, %d]: %q %s; may %d, exists %d, usable %d, present %d", wrong, l.region.name, op, i, k.kind.spec, k.id, begin, end, a.code, a.text, may, there, usable, present)
	}
}

// about is the encryption context of all ciphertexts.
func (l *life) about() map[string]string { return map[string]string{"life": fmt.Sprint(l.seed)} }

// keep remembers what a key has made, and compares what it has opened.
func (l *life) keep(k *key, op, text string, have sealed, a *answer) (wrong string) {
	str := func(name string) string { s, _ := a.members[name].(string); return s }
	if !strings.HasSuffix(str("KeyId"), k.id) && op != "DescribeKey" && op != "UpdateKeyDescription" {
		return "another key has answered"
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if op == "DeriveSharedSecret" {
		if k.vault.agreed == "" {
			k.vault.agreed = str("SharedSecret")
		}
		if k.vault.agreed != str("SharedSecret") {
			return "two secrets were agreed on with one peer"
		}
		return ""
	}
	if member := opens[op]; member != "" && str(member) != have.plaintext {
		return "a ciphertext opened as another text"
	}
	members, making := makes[op]
	if !making {
		return ""
	}
	made := sealed{text, str(members[1])}
	if members[0] != "" {
		made.plaintext = str(members[0])
	}
	if all := k.vault.sealed; len(all) < 64 {
		k.vault.latest = len(all)
		k.vault.sealed = append(all, made)
	} else {
		k.vault.latest = int(l.clock.Load()) % len(all)
		all[k.vault.latest] = made
	}
	return ""
}

func (l *life) useAlias(r *rand.Rand) {
	x := l.aliases[r.IntN(len(l.aliases))]
	a, begin, end := l.call(r, l.region.root, "DescribeKey", map[string]any{"KeyId": x.name})
	if a.lost() {
		return
	}
	l.judged.Add(1)
	l.mu.Lock()
	targets := x.target.during(begin, end)
	l.mu.Unlock()
	if a.code == "NotFoundException" {
		for _, k := range targets {
			if k == nil || l.exists(k, begin, end) != yes {
				return
			}
		}
	} else if a.code == "" {
		id := a.members["KeyMetadata"].(map[string]any)["KeyId"]
		if slices.ContainsFunc(targets, func(k *key) bool { return k != nil && k.id == id }) {
			return
		}
	}
	l.anomaly("%s leads where it did not point in [%d, %d]: %q %v", x.name, begin, end, a.code, a.members)
}

func (l *life) pointAlias(r *rand.Rand) {
	x := l.aliases[r.IntN(len(l.aliases))]
	if !x.writer.TryLock() {
		return
	}
	defer x.writer.Unlock()
	l.mu.Lock()
	was := x.target.now()
	l.mu.Unlock()
	to := l.anyKey(r)
	if !to.writer.TryLock() { // its deletion would delete the alias too
		return
	}
	defer to.writer.Unlock()
	if to.state.now() == pending || was != nil && was.state.now() == pending {
		return
	}
	operation, in, again := "UpdateAlias", map[string]any{"AliasName": x.name, "TargetKeyId": to.id}, ""
	switch {
	case was == nil:
		operation, again = "CreateAlias", "AlreadyExistsException"
	case r.IntN(3) == 0:
		operation, in, again, to = "DeleteAlias", map[string]any{"AliasName": x.name}, "NotFoundException", nil
	case was.kind != to.kind:
		return
	}
	change(l, r, &x.target, to, again, func(root credentials) (*answer, string) {
		a, _, _ := l.call(r, root, operation, in)
		return a, fmt.Sprint(operation, " ", in)
	})
}

// own locks a key for a caller that changes it. It returns no key whose primary is being moved.
func (l *life) own(r *rand.Rand) *key {
	k := l.anyKey(r)
	if !k.writer.TryLock() {
		return nil
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if k.shared != nil && k.shared.moving {
		k.writer.Unlock()
		return nil
	}
	return k
}

func (l *life) putKeyPolicy(r *rand.Rand) {
	k := l.own(r)
	if k == nil {
		return
	}
	defer k.writer.Unlock()
	if k.state.now() == pending {
		return
	}
	p := keyPolicy{delegates: r.IntN(3) > 0}
	for i := range people {
		if r.IntN(2) == 0 {
			p.allow[i] = l.someRights(r)
		}
		if r.IntN(5) == 0 {
			p.deny[i] = l.fewRights(r)
		}
	}
	in := map[string]any{"KeyId": k.id, "Policy": p.document()}
	change(l, r, &k.policy, p, "", func(root credentials) (*answer, string) {
		a, _, _ := l.call(r, root, "PutKeyPolicy", in)
		return a, fmt.Sprint("PutKeyPolicy ", in)
	})
}

func (l *life) grant(r *rand.Rand) {
	k := l.own(r)
	if k == nil {
		return
	}
	defer k.writer.Unlock()
	i := r.IntN(people)
	if k.state.now() == pending {
		return
	}
	if id := k.granted[i]; id != "" {
		change(l, r, &k.grants[i], 0, "NotFoundException", func(root credentials) (*answer, string) {
			a, _, _ := l.call(r, root, "RevokeGrant", map[string]any{"KeyId": k.id, "GrantId": id})
			return a, fmt.Sprint("RevokeGrant ", id, " of ", i, " for ", k.id)
		})
		k.granted[i] = ""
		return
	}
	to := rightTo("DescribeKey")
	for _, op := range k.kind.operations {
		to |= rightTo(op)
	}
	to &= l.someRights(r)
	if to == 0 || k.state.now() != enabled || !k.ready() {
		return
	}
	in := map[string]any{"KeyId": k.id, "GranteePrincipal": principalARN(i), "Operations": to.actions(""), "Name": fmt.Sprint("g", l.clock.tick())}
	a := change(l, r, &k.grants[i], to, "", func(root credentials) (*answer, string) {
		a, _, _ := l.call(r, root, "CreateGrant", in)
		return a, fmt.Sprint("CreateGrant ", in)
	})
	k.granted[i], _ = a.members["GrantId"].(string)
}

func (l *life) changeState(r *rand.Rand) {
	k := l.own(r)
	if k == nil {
		return
	}
	defer k.writer.Unlock()
	if !k.ready() {
		return
	}
	is, in := k.state.now(), map[string]any{"KeyId": k.id}
	operation, to := "DisableKey", disabled
	switch {
	case is == pending && time.Until(k.due[0]) < 2*time.Hour:
		return // it is being deleted
	case is == pending && r.IntN(2) == 0:
		operation = "CancelKeyDeletion"
	case is == pending:
		return
	case r.IntN(4) == 0 && !k.replicated() && !l.named(k):
		days := 7 + r.IntN(24)
		operation, to, in = "ScheduleKeyDeletion", pending, map[string]any{"KeyId": k.id, "PendingWindowInDays": days}
		wait := time.Duration(days) * 24 * time.Hour
		l.mu.Lock()
		k.due = [2]time.Time{time.Now().Add(wait), time.Now().Add(wait + time.Hour)}
		l.mu.Unlock()
		defer func() {
			l.mu.Lock()
			defer l.mu.Unlock()
			k.due[1] = time.Now().Add(wait)
		}()
	case is == disabled:
		operation, to = "EnableKey", enabled
	}
	again := ""
	if operation == "ScheduleKeyDeletion" || operation == "CancelKeyDeletion" {
		again = "KMSInvalidStateException"
	}
	change(l, r, &k.state, to, again, func(root credentials) (*answer, string) {
		a, _, _ := l.call(r, root, operation, in)
		return a, fmt.Sprint(operation, " ", in)
	})
}

// named reports whether an alias points to a key, or may soon.
func (l *life) named(k *key) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.ContainsFunc(l.aliases, func(x *alias) bool {
		return slices.ContainsFunc(x.target.during(l.clock.Load(), never), func(to *key) bool { return to == k })
	})
}

func (l *life) rotate(r *rand.Rand) {
	k := l.own(r)
	if k == nil {
		return
	}
	defer k.writer.Unlock()
	if !l.rotates(k) || k.turned > 11 || time.Since(k.last) < 3*time.Second { // the quota is 25, in two regions together
		return
	}
	k.turned, k.last = k.turned+1, time.Now()
	a, _, _ := l.call(r, l.region.root, "RotateKeyOnDemand", map[string]any{"KeyId": k.id})
	l.note("RotateKeyOnDemand %s: %d %s %s", k.id, a.status, a.code, a.text)
	if !a.lost() && a.code != "" && a.code != "ConflictException" {
		l.anomaly("RotateKeyOnDemand was refused: %s %s", a.code, a.text)
	}
}

// rotates reports whether this region can rotate a key. The caller owns the key.
func (l *life) rotates(k *key) bool {
	return k.kind.symmetric() && !k.kind.external && k.state.now() == enabled && (k.shared == nil || k.shared.primary == l)
}

func (l *life) scheduleRotation(r *rand.Rand) {
	k := l.own(r)
	if k == nil {
		return
	}
	defer k.writer.Unlock()
	if !l.rotates(k) {
		return
	}
	days := 90 + r.IntN(30)
	in := map[string]any{"KeyId": k.id, "RotationPeriodInDays": days}
	change(l, r, &k.turns, days, "", func(root credentials) (*answer, string) {
		a, _, _ := l.call(r, root, "EnableKeyRotation", in)
		return a, fmt.Sprint("EnableKeyRotation ", in)
	})
}

// catchUp requires the region to have done what was due, and forgets the keys that it has deleted.
func (l *life) catchUp() {
	now := l.clock.tick()
	l.keys = slices.DeleteFunc(l.keys, func(k *key) bool {
		if l.exists(k, now, now) != no {
			return false
		}
		l.judged.Add(1)
		if a := call(l.region.machines[0].up(), l.region.root, "DescribeKey", map[string]any{"KeyId": k.id}); a.code != "NotFoundException" {
			st := l.region.machines[0].up().Cluster().State()
			l.anomaly("key %s of %s should have been deleted: %d %s; region time is %v, nothing is destroyed until %v",
				k.id, l.region.name, a.status, a.code, time.UnixMilli(st.Now()), time.UnixMilli(st.Region().HoldUntil))
		}
		return true
	})
	for _, k := range l.keys {
		if k.turns.now() == 0 || !l.rotates(k) {
			continue
		}
		l.judged.Add(1)
		l.soon("a key has rotated", func() error {
			a := call(l.region.machines[0].up(), l.region.root, "GetKeyRotationStatus", map[string]any{"KeyId": k.id})
			if next, _ := a.members["NextRotationDate"].(float64); a.status != 200 || int64(next) < time.Now().Unix() {
				return fmt.Errorf("%s in %s: %d %s, next rotation %v", k.id, l.region.name, a.status, a.code, a.members["NextRotationDate"])
			}
			return nil
		})
	}
}
