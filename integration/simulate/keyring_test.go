package simulate

import (
	"encoding/base64"
	"fmt"
	"math/rand/v2"
	"sync"

	"github.com/trentkms/trent/fsm"
)

// keyring is a region's key for secrets, as the model knows it. The world's lock guards id and stored.
type keyring struct {
	writer  sync.Mutex // only TryLock, as a key's
	id      string     // "" until the region has one
	enabled fact[bool]
	stored  []storedValue
}

// storedValue is an acknowledged version of a secret.
type storedValue struct {
	id      string
	version any
	value   string
}

func keyringPolicy() string {
	return document([]statement{{
		Effect: "Allow", Principal: object{"AWS": "arn:aws:iam::" + account + ":root"}, Action: []string{"kms:*", "secrets:*"}, Resource: "*",
	}})
}

// anyValue returns the keyring's id, making it if need be, and one of its values if there are any.
func (l *life) anyValue(r *rand.Rand) (keyring string, v storedValue) {
	k := &l.keyring
	l.mu.Lock()
	if keyring = k.id; len(k.stored) > 0 {
		v = k.stored[r.IntN(len(k.stored))]
	}
	l.mu.Unlock()
	if keyring != "" || l.region.level() < fsm.LevelSecrets || !k.writer.TryLock() {
		return keyring, v
	}
	defer k.writer.Unlock()
	a, _, _ := l.call(r, l.region.root, "CreateKey", object{"Policy": keyringPolicy()})
	l.mu.Lock()
	defer l.mu.Unlock()
	if a.status == 200 && k.id == "" {
		k.id, k.enabled = a.members["KeyMetadata"].(object)["KeyId"].(string), settled(l.world, true)
		l.first = append(l.first, func() { k.enabled.only(true) })
	}
	return k.id, v
}

// judgeKeyring reports whether a call on secrets has succeeded, and requires the keyring's state to explain the answer.
func (l *life) judgeKeyring(what string, a *answer, begin, end int64) bool {
	if a.lost() || a.code == "ThrottlingException" {
		return false
	}
	l.mu.Lock()
	usable := holds(&l.keyring.enabled, begin, end, func(on bool) bool { return on })
	l.mu.Unlock()
	l.judged.Add(1)
	if a.code == "" && usable == no || a.code == "DisabledException" && usable == yes || a.code != "" && a.code != "DisabledException" {
		l.anomaly("%s: %s in [%d, %d]: %q %s; the keyring is usable: %d", l.region.name, what, begin, end, a.code, a.text, usable)
	}
	return a.code == ""
}

// storeSecret creates a secret or adds a version. An SDK repeats some calls, and must get the same answer.
func (l *life) storeSecret(r *rand.Rand) {
	keyring, old := l.anyValue(r)
	if keyring == "" {
		return
	}
	v := storedValue{value: base64.StdEncoding.EncodeToString(fmt.Appendf(nil, "%d %x", l.clock.tick(), r.Uint64()))}
	operation, in := "CreateSecret", object{"KeyId": keyring, "Value": v.value}
	if old.id != "" && r.IntN(2) == 0 {
		operation, in["SecretId"] = "PutSecretValue", old.id
	}
	root := l.sdkCall(r)
	root.attempt++
	a, begin, end := l.call(r, root, operation, in)
	l.inOrder(a.client, func() {
		if !l.keyring.enabled.now() {
			l.anomaly("%s: %s by %s follows DisableKey in the log", l.region.name, operation, a.client)
		}
	})
	if !l.judgeKeyring(operation, a, begin, end) {
		return
	}
	v.id, v.version = a.members["SecretId"].(string), a.members["VersionNumber"]
	if root.attempt++; root.invocation != "" && r.IntN(2) == 0 {
		if b, _, _ := l.call(r, root, operation, in); !b.lost() && b.code != "ThrottlingException" && string(b.body) != string(a.body) {
			l.anomaly("%s was repeated and did something else: %s, then %s", operation, a.body, b.body)
		}
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.keyring.stored = append(l.keyring.stored, v)
}

func (v storedValue) request(keyring string) object {
	return object{"KeyId": keyring, "SecretId": v.id, "VersionNumber": v.version}
}

func (l *life) readSecret(r *rand.Rand) {
	keyring, v := l.anyValue(r)
	if v.id == "" {
		return
	}
	a, begin, end := l.call(r, l.region.root, "GetSecretValue", v.request(keyring))
	if l.judgeKeyring("GetSecretValue", a, begin, end) && a.members["Value"] != v.value {
		l.anomaly("%s: version %v of secret %s has changed", l.region.name, v.version, v.id)
	}
}

// switchKeyring enables the keyring, or sometimes disables it.
func (l *life) switchKeyring(r *rand.Rand) {
	k := &l.keyring
	if keyring, _ := l.anyValue(r); keyring == "" || !k.writer.TryLock() {
		return
	}
	defer k.writer.Unlock()
	if on := !k.enabled.now(); on || r.IntN(2) == 0 {
		l.setKeyring(r, on)
	}
}

func (l *life) setKeyring(r *rand.Rand, on bool) {
	operation := map[bool]string{true: "EnableKey", false: "DisableKey"}[on]
	change(l, r, &l.keyring.enabled, on, "", func(root credentials) (*answer, string) {
		a, _, _ := l.call(r, root, operation, object{"KeyId": l.keyring.id})
		return a, operation + " of the keyring"
	})
}

// readEverySecret requires every acknowledged value to be there at the end.
func (l *life) readEverySecret(r *rand.Rand) {
	k := &l.keyring
	if l.failed() || k.id == "" {
		return
	}
	l.setKeyring(r, true)
	for i, v := range k.stored {
		a := call(l.region.machines[i%len(l.region.machines)].up(), l.region.root, "GetSecretValue", v.request(k.id))
		if l.judged.Add(1); a.members["Value"] != v.value {
			l.anomaly("at the end version %v of secret %s is lost or changed in %s: %d %s", v.version, v.id, l.region.name, a.status, a.code)
			return
		}
	}
	l.secrets += int64(len(k.stored))
}
