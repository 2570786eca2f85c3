package workload

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"io"
	"strconv"
	"sync"

	"github.com/aws/aws-sdk-go-v2/service/kms"
	"github.com/aws/smithy-go/middleware"
	smithyhttp "github.com/aws/smithy-go/transport/http"

	"github.com/trentkms/trent/integration/chaos/history"
)

// keyrings is the ledger's part about the secrets of keyrings.
type keyrings struct {
	lasting string // a keyring that is never disabled

	mu     sync.Mutex
	stored []storedValue // in lasting
}

// storedValue names an acknowledged version of a secret.
type storedValue struct {
	keyring, id string
	version     int
}

// newKeyring makes a keyring, and returns "" if that was not acknowledged.
func newKeyring(s *session) (string, history.Op) {
	policy := `{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Principal":{"AWS":"` + s.t.Account +
		`"},"Action":["kms:*","secrets:*"],"Resource":"*"}]}`
	op := s.createKey(s.here(), &kms.CreateKeyInput{Policy: &policy})
	if op.Outcome != history.OK {
		return "", op
	}
	return op.Key, op
}

// step stores a secret, adds a version, reads one, or disables a keyring. text is unique.
func (w *keyrings) step(s *session, text string) history.Op {
	w.mu.Lock()
	old := storedValue{}
	if len(w.stored) > 0 {
		old = w.stored[s.rng.Intn(len(w.stored))]
	}
	w.mu.Unlock()
	operation, id := "CreateSecret", text
	switch choice := weighted(s.rng, 8, 4, 12, 1); {
	case choice == 3:
		return disableKeyring(s, text)
	case choice == 2 && old.id != "":
		return readValue(s, s.here(), old, "")
	case choice == 1 && old.id != "":
		operation, id = "PutSecretValue", old.id
	}
	v, op := storeValue(s, operation, w.lasting, id, text)
	if op.Outcome == history.OK {
		w.mu.Lock()
		defer w.mu.Unlock()
		w.stored = append(w.stored, v)
	}
	return op
}

// disableKeyring has every node read a secret of a new keyring, disables that, and asks them again at once.
func disableKeyring(s *session, text string) history.Op {
	keyring, op := newKeyring(s)
	if keyring == "" {
		return op
	}
	v, op := storeValue(s, "CreateSecret", keyring, text, text)
	if op.Outcome != history.OK {
		return op
	}
	nodes, d := s.t.everywhere(0), s.here()
	readEverywhere := func() { s.together(len(nodes), func(i int, s *session) { readValue(s, nodes[i], v, "") }) }
	readEverywhere()
	op = s.write(d, "DisableKey", keyring, nil, func(ctx context.Context, _ map[string]string) error {
		_, err := s.kms(d).DisableKey(ctx, &kms.DisableKeyInput{KeyId: &keyring})
		return err
	})
	readEverywhere()
	return op
}

func storeValue(s *session, operation, keyring, id, text string) (storedValue, history.Op) {
	d, made := s.here(), struct{ VersionNumber int }{}
	in := map[string]string{"secret": id, "value": encode([]byte(text))}
	op := s.write(d, operation, keyring, in, func(ctx context.Context, out map[string]string) error {
		err := callOwn(ctx, s.kms(d), operation, map[string]any{"KeyId": keyring, "SecretId": id, "Value": []byte(text)}, &made)
		out["version"] = strconv.Itoa(made.VersionNumber)
		return err
	})
	return storedValue{keyring, id, made.VersionNumber}, op
}

func readValue(s *session, d door, v storedValue, final string) history.Op {
	in := map[string]string{"secret": v.id, "version": strconv.Itoa(v.version), "final": final}
	return s.read(d, "GetSecretValue", v.keyring, in, func(ctx context.Context, out map[string]string) error {
		var got struct{ Value string }
		err := callOwn(ctx, s.kms(d), "GetSecretValue", map[string]any{"KeyId": v.keyring, "SecretId": v.id, "VersionNumber": v.version}, &got)
		out["value"] = got.Value
		return err
	})
}

// finalReads reads every stride-th value of the lasting keyring, on the nodes in turn.
func (w *keyrings) finalReads(s *session, nodes []door, stride int) (work []func()) {
	for i := 0; i < len(w.stored) && len(nodes) > 0; i += stride {
		work = append(work, func() {
			s.insist(func() history.Op { return readValue(s, nodes[i/stride%len(nodes)], w.stored[i], "1") })
		})
	}
	return work
}

// callOwn calls an operation that the SDK does not have. It travels as a DescribeKey whose target and
// body are replaced, so that it is signed and retried like any other.
func callOwn(ctx context.Context, c *kms.Client, operation string, in, out any) error {
	body, err := json.Marshal(in)
	if err != nil {
		return err
	}
	var answer []byte
	replace := middleware.SerializeMiddlewareFunc("own", func(ctx context.Context, in middleware.SerializeInput,
		next middleware.SerializeHandler) (_ middleware.SerializeOutput, _ middleware.Metadata, err error) {
		r := in.Request.(*smithyhttp.Request)
		r.Header.Set("X-Amz-Target", "TrentService."+operation)
		if in.Request, err = r.SetStream(bytes.NewReader(body)); err != nil {
			return middleware.SerializeOutput{}, middleware.Metadata{}, err
		}
		return next.HandleSerialize(ctx, in)
	})
	keep := middleware.DeserializeMiddlewareFunc("own", func(ctx context.Context, in middleware.DeserializeInput,
		next middleware.DeserializeHandler) (middleware.DeserializeOutput, middleware.Metadata, error) {
		out, metadata, err := next.HandleDeserialize(ctx, in)
		if r, ok := out.RawResponse.(*smithyhttp.Response); ok && err == nil {
			answer, err = io.ReadAll(r.Body)
			_ = r.Body.Close()
			r.Body = io.NopCloser(bytes.NewReader(answer))
		}
		return out, metadata, err
	})
	_, err = c.DescribeKey(ctx, &kms.DescribeKeyInput{KeyId: &operation}, kms.WithAPIOptions(func(stack *middleware.Stack) error {
		return errors.Join(stack.Serialize.Add(replace, middleware.After), stack.Deserialize.Add(keep, middleware.After))
	}))
	if err != nil {
		return err
	}
	return json.Unmarshal(answer, out)
}
