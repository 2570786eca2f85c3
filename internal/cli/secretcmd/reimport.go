package secretcmd

import (
	"cmp"
	"context"
	"crypto/subtle"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/trentkms/trent/internal/base/terminal"
	"github.com/trentkms/trent/internal/client/awsclient"
	"github.com/trentkms/trent/internal/service/secrets"
)

var errNotCompared = errors.New("the ID is taken; values not compared, since you may not read this one")

// compare fails unless the keyring has the secret with the same value. The node compares keys.
// Other values have to be read; if the caller may not, the error is that of compareMetadata.
func compare(ctx context.Context, c *awsclient.Client, keyring string, s *imported) error {
	var got struct {
		Equal bool
		Value []byte
	}
	err := c.KMS(ctx, "CompareSecretValue", members{"KeyId": keyring, "SecretId": s.SecretID, "Value": s.Value}, &got)
	if awsclient.IsCode(err, "UnsupportedOperationException") || awsclient.IsCode(err, "UnknownOperationException") {
		err = c.KMS(ctx, "GetSecretValue", members{"KeyId": keyring, "SecretId": s.SecretID}, &got)
		got.Equal = subtle.ConstantTimeCompare(got.Value, s.Value) == 1
		clear(got.Value)
	}
	switch {
	case awsclient.IsCode(err, "AccessDeniedException"):
		return compareMetadata(ctx, c, keyring, s)
	case err != nil:
		return fmt.Errorf("the ID is taken, and the values could not be compared: %w", err)
	case !got.Equal:
		return errors.New("the ID is taken by a secret with another value")
	}
	return nil
}

// compareMetadata returns errNotCompared for a secret that can be the one in the file. Many servers
// count their IDs from 1, so an ID alone says little.
func compareMetadata(ctx context.Context, c *awsclient.Client, keyring string, s *imported) error {
	var got struct{ Secret metadata }
	if err := c.KMS(ctx, "DescribeSecret", members{"KeyId": keyring, "SecretId": s.SecretID}, &got); err != nil {
		return fmt.Errorf("the ID is taken, and the secrets could not be compared: %w", err)
	}
	otherDate := s.CreationDate != 0 && int64(s.CreationDate) != int64(got.Secret.CreationDate)
	if otherDate || got.Secret.Type != cmp.Or(s.Type, secrets.TypeSymmetricKey) {
		return errors.New("the ID is taken by a secret of another type or creation date")
	}
	return errNotCompared
}

// catchUp brings over what has happened at the source to secrets that were imported before, and
// names what shares a name only here. file has the secrets that the keyring is known to have. It
// runs after all are created, so that a name is never without a key.
func catchUp(ctx context.Context, c *awsclient.Client, keyring string, file map[string]*imported, out io.Writer) error {
	stored, err := list(ctx, c, members{"KeyId": keyring})
	if awsclient.IsCode(err, "AccessDeniedException") {
		return terminal.Say(out, "Names and states were not compared: that needs secrets:ListSecrets.\n")
	}
	if err != nil {
		return err
	}
	holder := map[string]string{} // of each name, a secret that has it both in the file and here
	for i := range stored {
		for _, name := range stored[i].Names {
			if s := file[stored[i].SecretID]; s != nil && slices.Contains(s.Names, name) {
				holder[name] = s.SecretID
			}
		}
	}
	updated := 0
	for i := range stored {
		have := &stored[i]
		if file[have.SecretID] == nil {
			for _, name := range have.Names {
				if holder[name] != "" {
					_ = terminal.Say(out, "The name %q of %s also belongs to %s, which is not known to be from this file.\n", name, holder[name], have.SecretID)
				}
			}
			continue
		}
		in := changes(have, file[have.SecretID], holder)
		if len(in) == 0 {
			continue
		}
		in["KeyId"], in["SecretId"] = keyring, have.SecretID
		if err := c.KMS(ctx, "UpdateSecret", in, nil); err != nil {
			return fmt.Errorf("%s still has its earlier names and state; the import can be repeated: %w", have.SecretID, err)
		}
		updated++
	}
	if updated == 0 {
		return nil
	}
	return terminal.Say(out, "%d updated: a name has passed to another key, or the state has advanced.\n", updated)
}

// changes returns the members of UpdateSecret. Nothing that has happened here is undone: a secret
// gains no name and no earlier state.
func changes(have *metadata, s *imported, holder map[string]string) members {
	in := members{}
	passed := slices.DeleteFunc(slices.Clone(have.Names), func(name string) bool { return holder[name] == "" || slices.Contains(s.Names, name) })
	if len(passed) > 0 {
		in["RemoveNames"] = passed
	}
	if state := secrets.State(cmp.Or(s.State, "Active")); state.After(secrets.State(have.State)) {
		in["State"] = state
	}
	if len(in) == 0 {
		return in
	}
	var known []secrets.Attribute
	for _, a := range have.Attributes {
		known = append(known, secrets.Attribute(a))
	}
	var added []attribute
	for _, a := range s.Attributes {
		if secrets.Adds(known, secrets.Attribute(a)) {
			known, added = append(known, secrets.Attribute(a)), append(added, a)
		}
	}
	if added != nil {
		in["AddAttributes"] = added
	}
	return in
}
