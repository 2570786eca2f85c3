package region

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/trentkms/trent/hsm/xks"
)

// ServedPolicy restricts what callers with a credential may use a served store for: what no statement allows is denied, and a Deny wins.
type ServedPolicy struct {
	Statement []ServedStatement `json:"Statement"`
}

// ServedStatement matches a request if each list that it has holds a pattern of the request's value, in which * stands for any characters and ?
// for one. A value that the request does not have is empty.
type ServedStatement struct {
	Sid             string   `json:"Sid,omitempty"`
	Effect          string   `json:"Effect"`
	AccessKeyID     []string `json:"AccessKeyId,omitempty"`
	Operation       []string `json:"Operation,omitempty"`
	KeyID           []string `json:"KeyId,omitempty"`
	AWSPrincipalARN []string `json:"awsPrincipalArn,omitempty"`
	AWSSourceVpc    []string `json:"awsSourceVpc,omitempty"`
	AWSSourceVpce   []string `json:"awsSourceVpce,omitempty"`
	KMSKeyARN       []string `json:"kmsKeyArn,omitempty"`
	KMSOperation    []string `json:"kmsOperation,omitempty"`
	KMSViaService   []string `json:"kmsViaService,omitempty"`
}

// maxServedPolicy bounds a policy in bytes, maxServedPatterns its patterns in all: they are compared with every request.
const (
	maxServedPolicy   = 32 << 10
	maxServedPatterns = 512
)

// ParseServedPolicy reads a policy. Unknown members are refused: a misspelt condition would allow too much.
func ParseServedPolicy(text string) (*ServedPolicy, error) {
	if len(text) > maxServedPolicy {
		return nil, fmt.Errorf("the policy has %d bytes, at most %d are allowed", len(text), maxServedPolicy)
	}
	d := json.NewDecoder(bytes.NewReader([]byte(text)))
	d.DisallowUnknownFields()
	p := new(ServedPolicy)
	if err := d.Decode(p); err != nil {
		return nil, fmt.Errorf("the policy: %w", err)
	}
	if d.More() {
		return nil, errors.New("the policy: there is something after the document")
	}
	if len(p.Statement) == 0 {
		return nil, errors.New("the policy has no Statement, and would allow nothing; block the store instead")
	}
	patterns := 0
	for i := range p.Statement {
		s := &p.Statement[i]
		if s.Effect != "Allow" && s.Effect != "Deny" {
			return nil, fmt.Errorf("statement %d: Effect is %q; it must be \"Allow\" or \"Deny\"", i+1, s.Effect)
		}
		for _, m := range s.matches("", "", "", new(xks.RequestMetadata)) {
			patterns += len(m.patterns)
		}
	}
	if patterns > maxServedPatterns {
		return nil, fmt.Errorf("the policy has %d patterns, at most %d are allowed", patterns, maxServedPatterns)
	}
	return p, nil
}

type served struct {
	patterns []string
	value    string
}

func (s *ServedStatement) matches(accessKeyID, operation, key string, m *xks.RequestMetadata) []served {
	return []served{
		{s.AccessKeyID, accessKeyID}, {s.Operation, operation}, {s.KeyID, key}, {s.AWSPrincipalARN, m.AWSPrincipalARN}, {s.AWSSourceVpc, m.AWSSourceVpc},
		{s.AWSSourceVpce, m.AWSSourceVpce}, {s.KMSKeyARN, m.KMSKeyARN}, {s.KMSOperation, m.KMSOperation}, {s.KMSViaService, m.KMSViaService},
	}
}

// Decide reports whether the policy allows a request, and the statement that decided, "" if none matched.
func (p *ServedPolicy) Decide(accessKeyID, operation, key string, m *xks.RequestMetadata) (allowed bool, by string) {
	for i := range p.Statement {
		s := &p.Statement[i]
		if !s.match(accessKeyID, operation, key, m) {
			continue
		}
		name := s.Sid
		if name == "" {
			name = fmt.Sprint("statement ", i+1)
		}
		if s.Effect == "Deny" {
			return false, name
		}
		if !allowed {
			allowed, by = true, name
		}
	}
	return allowed, by
}

func (s *ServedStatement) match(accessKeyID, operation, key string, m *xks.RequestMetadata) bool {
	for _, v := range s.matches(accessKeyID, operation, key, m) {
		if v.patterns != nil && !anyGlob(v.patterns, v.value) {
			return false
		}
	}
	return true
}

func anyGlob(patterns []string, value string) bool {
	for _, p := range patterns {
		if glob(p, value) {
			return true
		}
	}
	return false
}

// glob matches a value against a pattern. It only ever goes back to the last *, so that the time is at most the pattern's length times the
// value's.
func glob(pattern, value string) bool {
	star, from := -1, 0
	p, v := 0, 0
	for v < len(value) {
		switch {
		case p < len(pattern) && pattern[p] == '*':
			star, from = p, v
			p++
		case p < len(pattern) && (pattern[p] == '?' || pattern[p] == value[v]):
			p, v = p+1, v+1
		case star >= 0:
			from++
			p, v = star+1, from
		default:
			return false
		}
	}
	for p < len(pattern) && pattern[p] == '*' {
		p++
	}
	return p == len(pattern)
}
