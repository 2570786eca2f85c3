package access

import (
	"encoding/json"
	"net/netip"
	"strconv"
	"strings"
	"time"

	"github.com/trentkms/trent/api/audit"
	"github.com/trentkms/trent/region/arn"
	"github.com/trentkms/trent/region/policy"
)

// recorded is the context of a recorded call: what the record has is known, the rest stays open.
type recorded struct {
	*question
	known map[policy.KeyID]policy.Values
	// pairs says that the encryption context is known.
	pairs bool
}

func newRecorded(e *event, q *question) *recorded {
	r := &recorded{question: q, known: map[policy.KeyID]policy.Values{
		policy.KeyCurrentTime: policy.One(e.EventTime.UTC().Format(time.RFC3339)),
		policy.KeyEpochTime:   policy.One(strconv.FormatInt(e.EventTime.Unix(), 10)),
		policy.KeySourceVpce:  policy.NonEmpty(e.VPCEndpointID),
	}}
	q.Context = r
	if _, err := netip.ParseAddr(e.SourceIPAddress); err == nil { // else a service has called
		public, private := policy.One(e.SourceIPAddress), policy.Absent()
		if e.VPCEndpointID != "" {
			public, private = private, public
		} else {
			r.known[policy.KeySourceVpc] = policy.Absent()
		}
		r.known[policy.KeySourceIP], r.known[policy.KeyVpcSourceIP], r.known[policy.KeyUserAgent] = public, private, policy.NonEmpty(e.UserAgent)
	}
	if e.TLSDetails != nil { // without, a load balancer may have ended TLS
		r.known[policy.KeySecureTransport] = policy.Flag(true)
	}
	if by := e.UserIdentity.InvokedBy; !q.party.External {
		r.known[policy.KeyViaService], r.known[policy.KeyViaAWSService] = policy.NonEmpty(by), policy.Flag(by != "")
		r.known[policy.KeyGrantIsForAWSResource] = policy.Flag(by != "")
	}
	if q.party.Type == Session {
		r.known[policy.KeyUserID] = policy.One(e.UserIdentity.PrincipalID)
	}
	if e.RequestParameters["omitted"] != nil || e.EventSource != audit.EventSourceKMS || e.RequestParameters == nil {
		return r
	}
	side := map[string]string{"kms:ReEncryptFrom": "source", "kms:ReEncryptTo": "destination"}[q.Action]
	member := func(name string) string {
		if side == "" {
			return strings.ToLower(name[:1]) + name[1:]
		}
		return side + name
	}
	for id, name := range map[policy.KeyID]string{
		policy.KeyEncryptionAlgorithm: "EncryptionAlgorithm", policy.KeySigningAlgorithm: "SigningAlgorithm", policy.KeyMacAlgorithm: "MacAlgorithm",
		policy.KeyMessageType: "MessageType", policy.KeyDataKeyPairSpec: "KeyPairSpec", policy.KeyKeySpec: "KeySpec", policy.KeyKeyUsage: "KeyUsage",
	} {
		if value := e.parameter(member(name)); value != "" && (q.Action == "kms:CreateKey" || id != policy.KeyKeySpec) {
			r.known[id] = policy.One(value)
		}
	}
	if id := e.parameter(member("KeyId")); id != "" && !arn.IsAlias(id) {
		r.known[policy.KeyRequestAlias] = policy.Absent()
	} else if at := strings.Index(id, "alias/"); at >= 0 {
		r.known[policy.KeyRequestAlias] = policy.One(id[at:])
	}
	var pairs map[string]string
	text := e.RequestParameters[member("EncryptionContext")]
	if id := e.parameter("secretId"); id != "" {
		r.pairs, pairs = true, map[string]string{"SecretId": id}
	} else if !policy.OnSecrets(q.Action) && !strings.HasSuffix(q.Action, "Grant") {
		r.pairs = text == nil || json.Unmarshal(text, &pairs) == nil
	}
	q.EncryptionContext = policy.MapPairs(pairs)
	return r
}

// Lookup implements policy.Context.
func (r *recorded) Lookup(k *policy.Key) policy.Values {
	if v, ok := r.known[k.ID]; ok {
		return v
	}
	switch k.ID {
	case policy.KeyEncryptionContext:
		return policy.Lookup(r.EncryptionContext, k.Variable)
	case policy.KeyEncryptionContextKeys:
		return policy.PairKeys(r.EncryptionContext)
	}
	return r.facts.Lookup(k)
}

func (r *recorded) open(k *policy.Key) bool {
	if _, ok := r.known[k.ID]; ok {
		return false
	}
	switch k.ID {
	case policy.KeyEncryptionContext, policy.KeyEncryptionContextKeys:
		return !r.pairs
	case policy.KeyKeySpec, policy.KeyKeyUsage, policy.KeyKeyOrigin, policy.KeyMultiRegion, policy.KeyMultiRegionKeyType,
		policy.KeyResourceAliases, policy.KeyResourceTag, policy.KeyResourceAccount:
		t := r.facts.Target
		return r.elsewhere || t.Key == nil && t.Identity == nil && t.Policy == nil
	}
	return r.question.open(k)
}
