package simulate

import (
	"encoding/base64"
	"fmt"
	"math/rand/v2"
	"os"
	"testing"
	"time"

	"github.com/trentkms/trent/internal/testing/testutil"
	"github.com/trentkms/trent/region/membership"
)

// What a node keeps in memory can be right at every start and wrong after a history. So a veteran
// node lives through a history while a novice starts anew after each step. Both hand out everything
// that a client can bring back, and both must then say the same about all that was ever handed out.

// history is a region with a veteran, and the questions that have come up so far.
type history struct {
	*life
	t                     *testing.T
	veteran, novice, desk *machine // changes are made at the desk
	own, imported, signs  *key
	ann                   credentials
	grant                 string
	questions             []question
}

// question is a request that can be repeated. Answers are compared by their status and error code,
// and by one member.
type question struct {
	name   string
	member string
	ask    func(*process) *answer
}

func (q *question) at(m *machine) string {
	a := q.ask(m.up())
	return fmt.Sprint(a.status, " ", a.code, " ", a.members[q.member])
}

type (
	object = map[string]any
	form   = map[string]string
)

const (
	annARN      = "arn:aws:iam::" + account + ":user/ann"
	readerARN   = "arn:aws:iam::" + account + ":role/reader"
	managedARN  = "arn:aws:iam::" + account + ":policy/managed"
	historyText = "dGV4dA=="
)

func policyOf(effect, action string) string {
	return fmt.Sprintf(`{"Version":"2012-10-17","Statement":[{"Effect":%q,"Action":%q,"Resource":"*"}]}`, effect, action)
}

func (h *history) ok(what string, a *answer) *answer {
	h.t.Helper()
	if a.status != 200 {
		h.t.Errorf("%s = %d %s %s, want 200", what, a.status, a.code, a.text)
	}
	return a
}

func (h *history) kms(operation string, in object) *answer {
	h.t.Helper()
	return h.ok(operation, call(h.desk.up(), h.region.root, operation, in))
}

func (h *history) iam(action string, in form) *answer {
	h.t.Helper()
	return h.ok(action, callIAM(h.desk.up(), h.region.root, action, in))
}

func credentialsIn(a *answer) credentials {
	return credentials{id: element(a.body, "AccessKeyId"), secret: element(a.body, "SecretAccessKey"), token: element(a.body, "SessionToken")}
}

func (h *history) hireAnn() {
	h.iam("CreateUser", form{"UserName": "ann"})
	h.iam("AttachUserPolicy", form{"UserName": "ann", "PolicyArn": managedARN})
	h.ann = credentialsIn(h.iam("CreateAccessKey", form{"UserName": "ann"}))
}

func (h *history) createReader() {
	trust := document([]statement{{Effect: "Allow", Principal: object{"AWS": "arn:aws:iam::" + account + ":root"}, Action: []string{"sts:AssumeRole"}}})
	h.iam("CreateRole", form{"RoleName": "reader", "AssumeRolePolicyDocument": trust})
	h.iam("PutRolePolicy", form{"RoleName": "reader", "PolicyName": "own", "PolicyDocument": policyOf("Allow", "kms:*")})
}

func (h *history) rotateDomainKey(destroy bool) {
	n := h.desk.up()
	plan, err := n.Members().RotateDomainKey(h.t.Context(), membership.RotationRequest{DestroyOld: destroy})
	if err != nil || !plan.Started {
		h.t.Errorf("RotateDomainKey = %+v, %v, want it started", plan, err)
		return
	}
	h.region.until("the rotation is done", func() bool {
		r := n.Members().RotationHere()
		return r != nil && r.To == plan.To && r.Phase == "done"
	})
}

// handOut lets a node make one of everything that clients bring back. What a node has just made
// must work on both; from then on it is a question.
func (h *history) handOut(m *machine, when string) {
	n, root := m.up(), h.region.root
	add := func(name, member string, who credentials, operation string, in object) {
		q := question{fmt.Sprintf("%s that %s made %s", name, m.name, when), member, func(n *process) *answer { return call(n, who, operation, in) }}
		h.ok(q.name+", at the veteran", q.ask(h.veteran.up()))
		h.ok(q.name+", at the novice", q.ask(h.novice.up()))
		h.questions = append(h.questions, q)
	}
	for _, id := range []string{h.own.id, h.imported.id, "alias/history"} {
		if a := call(n, root, "Encrypt", object{"KeyId": id, "Plaintext": historyText}); a.status == 200 {
			add("a ciphertext of "+id, "KeyMaterialId", root, "Decrypt", object{"CiphertextBlob": a.members["CiphertextBlob"]})
		}
	}
	sign := object{"KeyId": h.signs.id, "Message": historyText, "SigningAlgorithm": h.signs.kind.algorithm}
	sign["Signature"] = h.ok("Sign", call(n, root, "Sign", sign)).members["Signature"]
	add("a signature", "SignatureValid", root, "Verify", sign)
	keyring := h.kms("CreateKey", object{"Policy": keyringPolicy()}).members["KeyMetadata"].(object)["KeyId"]
	secret := h.ok("CreateSecret", call(n, root, "CreateSecret", object{"KeyId": keyring, "NumberOfBytes": 32})).members["SecretId"]
	add("a secret", "Value", root, "GetSecretValue", object{"KeyId": keyring, "SecretId": secret})
	marker := h.ok("ListKeys", call(n, root, "ListKeys", object{"Limit": 1})).members["NextMarker"]
	add("a marker", "Keys", root, "ListKeys", object{"Limit": 1, "Marker": marker})

	describe := object{"KeyId": h.signs.id}
	session := h.ok("GetSessionToken", callSTS(n, root, "GetSessionToken", nil))
	add("a session of the root user", "", credentialsIn(session), "DescribeKey", describe)
	if a := callSTS(n, h.ann, "AssumeRole", form{"RoleArn": readerARN, "RoleSessionName": "history"}); a.status == 200 {
		add("a session of a role", "", credentialsIn(a), "DescribeKey", describe)
	}
	user := fmt.Sprint("user", len(h.questions))
	h.iam("CreateUser", form{"UserName": user})
	holder := credentialsIn(h.ok("CreateAccessKey", callIAM(n, root, "CreateAccessKey", form{"UserName": user})))
	grant := h.ok("CreateGrant", call(n, root, "CreateGrant", object{"KeyId": h.signs.id, "Operations": []string{"DescribeKey"},
		"GranteePrincipal": "arn:aws:iam::" + account + ":user/" + user}))
	h.grant, _ = grant.members["GrantId"].(string)
	add("an access key and a grant token", "", holder, "DescribeKey", object{"KeyId": h.signs.id, "GrantTokens": []any{grant.members["GrantToken"]}})

	// An import of zeros fails in any case, but says whether the token was good.
	token := h.ok("GetParametersForImport", call(n, root, "GetParametersForImport",
		object{"KeyId": h.imported.id, "WrappingAlgorithm": "RSAES_OAEP_SHA_256", "WrappingKeySpec": "RSA_2048"})).members["ImportToken"]
	h.questions = append(h.questions, question{fmt.Sprintf("an import token that %s made %s", m.name, when), "", func(n *process) *answer {
		return call(n, root, "ImportKeyMaterial", object{"KeyId": h.imported.id, "ImportToken": token,
			"EncryptedKeyMaterial": base64.StdEncoding.EncodeToString(make([]byte, 256)), "ExpirationModel": "KEY_MATERIAL_DOES_NOT_EXPIRE"})
	}})
}

// compare starts the novice anew and puts all questions to both nodes.
func (h *history) compare(when string) {
	h.novice.stop()
	h.novice.begin(h.t.Context())
	h.settle()
	ann := h.ann
	for _, id := range []string{h.own.id, h.imported.id, "alias/history"} {
		h.questions = append(h.questions, question{"Encrypt with " + id + " by the Ann who was there " + when, "KeyId", func(n *process) *answer {
			return call(n, ann, "Encrypt", object{"KeyId": id, "Plaintext": historyText})
		}})
	}
	h.handOut(h.veteran, when)
	h.handOut(h.novice, when)
	for _, q := range h.questions {
		if got, want := q.at(h.veteran), q.at(h.novice); got != want {
			h.t.Errorf("%s: %s: the veteran says %q, a node that has just started %q", when, q.name, got, want)
		}
	}
}

// historySteps can all happen while the veteran is cut off.
var historySteps = []struct {
	name string
	do   func(*history)
}{
	{"a rotation of the domain key", func(h *history) { h.rotateDomainKey(false) }},
	{"a rotation of a key, and another target of an alias", func(h *history) {
		h.kms("RotateKeyOnDemand", object{"KeyId": h.own.id})
		h.kms("UpdateAlias", object{"AliasName": "alias/history", "TargetKeyId": h.imported.id})
		time.Sleep(5 * time.Second)
	}},
	{"a new version of a policy, and a revoked grant", func(h *history) {
		h.iam("CreatePolicyVersion", form{"PolicyArn": managedARN, "PolicyDocument": policyOf("Allow", "sts:*"), "SetAsDefault": "true"})
		h.kms("RevokeGrant", object{"KeyId": h.signs.id, "GrantId": h.grant})
	}},
	{"a user and a role that were made again under their names", func(h *history) {
		h.iam("DeleteAccessKey", form{"UserName": "ann", "AccessKeyId": h.ann.id})
		h.iam("DetachUserPolicy", form{"UserName": "ann", "PolicyArn": managedARN})
		h.iam("DeleteUser", form{"UserName": "ann"})
		h.iam("DeleteRolePolicy", form{"RoleName": "reader", "PolicyName": "own"})
		h.iam("DeleteRole", form{"RoleName": "reader"})
		h.iam("CreatePolicyVersion", form{"PolicyArn": managedARN, "PolicyDocument": policyOf("Allow", "*"), "SetAsDefault": "true"})
		h.hireAnn()
		h.createReader()
	}},
	{"the deletion of imported material", func(h *history) { h.kms("DeleteImportedKeyMaterial", object{"KeyId": h.imported.id}) }},
	{"a guard rail", func(h *history) {
		if err := h.desk.up().Service().PutGuardrail(h.t.Context(), account, "rail", policyOf("Deny", "kms:Encrypt")); err != nil {
			h.t.Errorf("PutGuardrail: %v", err)
		}
	}},
}

// withHistory runs f on a region whose veteran has answered every question once.
func withHistory(t *testing.T, f func(*history)) {
	t.Parallel()
	dir, err := os.MkdirTemp("/dev/shm", "trent-simulate-")
	if err != nil {
		dir = t.TempDir()
	}
	defer func() { _ = os.RemoveAll(dir) }()
	var r *simRegion
	bubble(t, func() bool { return r.stuck.Load() }, func(t *testing.T) {
		w := newWorld(t, 1, dir, nil)
		r = newRegion(t, w.network, 1, 3, "us-east-1", dir, false)
		l := &life{world: w, region: r, answers: map[string]heard{}, order: map[string]func(){}}
		w.lives = []*life{l}
		defer w.end()
		h := &history{life: l, t: t, desk: r.machines[0], veteran: r.machines[1], novice: r.machines[2]}
		draws := rand.New(rand.NewPCG(1, 1))
		h.own, h.imported, h.signs = l.createKeyOf(draws, kinds[0]), l.createKeyOf(draws, kinds[1]), l.createKeyOf(draws, kinds[3])
		h.kms("CreateAlias", object{"AliasName": "alias/history", "TargetKeyId": h.own.id})
		h.iam("CreatePolicy", form{"PolicyName": "managed", "PolicyDocument": policyOf("Allow", "*")})
		h.hireAnn()
		h.createReader()
		h.compare("at the start")
		f(h)
		for _, a := range w.anomalies {
			t.Error(a)
		}
	})
}

func TestVeteranAnswersLikeANovice(t *testing.T) {
	withHistory(t, func(h *history) {
		for _, s := range historySteps {
			s.do(h)
			h.compare("after " + s.name)
		}
		if err := h.desk.up().Service().DeleteGuardrail(h.t.Context(), account, "rail"); err != nil {
			h.t.Errorf("DeleteGuardrail: %v", err)
		}
		h.bring(rand.New(rand.NewPCG(1, 2)), h.imported)
		h.compare("after the material was imported again")
		for i := range 2 {
			h.rotateDomainKey(true)
			h.compare(fmt.Sprintf("after old domain keys were destroyed (%d)", i+1))
		}
	})
}

// The veteran misses the whole history, and gets its outcome as a snapshot.
func TestVeteranAnswersLikeANoviceAfterASnapshot(t *testing.T) {
	withHistory(t, func(h *history) {
		h.cut(h.veteran, true, true, false)
		time.Sleep(30 * time.Second) // its connections end, with what is in them
		missed := h.desk.up().Cluster().State().Index()
		for _, s := range historySteps {
			s.do(h)
		}
		flood(h.t, h.desk)
		last := h.desk.up().Cluster().State().Index()
		for _, m := range []*machine{h.desk, h.novice} {
			testutil.Must(m.up().Cluster().Snapshot(h.t.Context()))(h.t)
		}
		if first := h.desk.up().Cluster().Status().FirstIndex; first <= missed+1 {
			h.t.Errorf("the log begins at %d, want it past %d: the veteran needs no snapshot", first, missed)
		}
		h.cut(h.veteran, true, true, true)
		h.region.until("the veteran has caught up", func() bool { return h.veteran.up().Cluster().State().Index() >= last })
		h.compare("after a snapshot")
	})
}
