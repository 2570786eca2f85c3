package secretcmd

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/trentkms/trent/cmd/trent/exit"
	"github.com/trentkms/trent/cmd/trent/textfile"
	"github.com/trentkms/trent/internal/base/terminal"
	"github.com/trentkms/trent/internal/cli"
	"github.com/trentkms/trent/internal/client/awsclient"
)

// imported is a secret in a file, and the request that creates it.
type imported struct {
	SecretID     string `json:"SecretId"`
	Value        []byte
	Type, State  string      `json:",omitempty"`
	Names        []string    `json:",omitempty"`
	Attributes   []attribute `json:",omitempty"`
	CreationDate date        `json:",omitempty"`
}

const maxImportFile = 256 << 20

func importCommand() *cobra.Command {
	var cmd *cobra.Command
	var r reading
	cmd = command("import KEYRING FILE", "Bring secrets with their IDs, names and attributes; nothing is overwritten",
		"trent secret import alias/vcenter keys.json",
		func(ctx context.Context, c *awsclient.Client, in members, out io.Writer) error {
			if err := checkEncoding(r.encoding); err != nil {
				return exit.Usage(err)
			}
			all, err := readImport(cmd, fmt.Sprint(in["File"]), r)
			defer func() {
				for i := range all {
					clear(all[i].Value)
				}
			}()
			if err != nil {
				return exit.Usage(fmt.Errorf("%s: %w", in["File"], err))
			}
			return importAll(ctx, c, fmt.Sprint(in["KeyId"]), all, out)
		})
	cmd.Long = cmd.Short + ". FILE, or - for standard input, is a JSON\n" +
		"list, oldest first, of objects with SecretId and Value (base64), and optionally Type, State, Names,\n" +
		"Attributes and CreationDate. A secret that is there with the same value is skipped, so an import can be repeated.\n" +
		"Such a secret loses a name that has passed to another one in the file, and takes a later state."
	cmd.Flags().StringVar(&r.encoding, "encoding", "", "of the values: base64 or hex (default: base64, or hex where a key's length shows it)")
	cmd.Flags().BoolVar(&r.ignoreLengths, "ignore-lengths", false, "take keys that are not as long as their Cryptographic Length says")
	return cmd
}

func readImport(cmd *cobra.Command, file string, r reading) (all []imported, err error) {
	f, err := open(cmd, file)
	if err != nil {
		return nil, err
	}
	defer func() { _ = f.Close() }()
	raw, err := io.ReadAll(io.LimitReader(f, maxImportFile+1))
	defer clear(raw)
	if err != nil {
		return nil, err
	}
	if len(raw) > maxImportFile {
		return nil, fmt.Errorf("it is larger than %d MiB: split it", maxImportFile>>20)
	}
	return parseImport(raw, r)
}

// parseImport also returns what it has decoded before an error, for the caller to wipe.
func parseImport(raw []byte, r reading) (all []imported, err error) {
	var entries []struct {
		imported
		Value encoded
	}
	defer func() {
		for i := range entries {
			clear(entries[i].Value)
		}
	}()
	text, err := textfile.Decode(raw)
	defer clear(text)
	if err != nil {
		return nil, err
	}
	d := json.NewDecoder(bytes.NewReader(text))
	d.DisallowUnknownFields()
	if err := d.Decode(&entries); err != nil {
		return all, fmt.Errorf("it is no list of secrets: %w", textfile.Place(text, err))
	}
	if _, err := d.Token(); !errors.Is(err, io.EOF) {
		return all, errors.New("there is more after the list")
	}
	for i := range entries {
		s := &entries[i].imported
		if s.SecretID == "" || len(entries[i].Value) == 0 {
			return all, fmt.Errorf("secret %d lacks SecretId or Value", i+1)
		}
		s.Value, err = r.value(s, entries[i].Value)
		all = append(all, *s)
		if err != nil {
			return all, fmt.Errorf("nothing was imported: secret %d (%.80q): %w", i+1, s.SecretID, err)
		}
	}
	return all, nil
}

// importAll goes on after a secret that is refused for what it is, and stops at any other error.
func importAll(ctx context.Context, c *awsclient.Client, keyring string, all []imported, out io.Writer) error {
	var made, there, uncompared, refused int
	same := map[string]*imported{}
	for i := range all {
		s := &all[i]
		err := c.KMS(ctx, "CreateSecret", struct {
			KeyID string `json:"KeyId"`
			*imported
			UniqueNames bool // other servers let secrets share a name
		}{keyring, s, false}, nil)
		switch {
		case err == nil:
			made++
			same[s.SecretID] = s
			continue
		case awsclient.IsCode(err, "AlreadyExistsException"):
			err = compare(ctx, c, keyring, s)
			if err == nil {
				same[s.SecretID] = s
				there++
				continue
			}
		case !awsclient.IsCode(err, "ValidationException"):
			return fmt.Errorf("stopped at secret %d of %d; the import can be repeated: %w", i+1, len(all), err)
		}
		if errors.Is(err, errNotCompared) { // no failure, or a repeat could never succeed
			uncompared++
		} else {
			refused++
		}
		_ = terminal.Say(out, "%s: %s\n", s.SecretID, err.Error()) // the summary reports a failing output
	}
	summary := fmt.Sprintf("%d imported, %d there already", made, there)
	if uncompared > 0 {
		summary += fmt.Sprintf(", %d NOT COMPARED and left as they are here, also in name and state. "+
			"Keep their source until the client has read them", uncompared)
	}
	if err := terminal.Say(out, "%s.\n", summary); err != nil {
		return err
	}
	if err := catchUp(ctx, c, keyring, same, out); err != nil || refused == 0 {
		return err
	}
	return fmt.Errorf("%s not imported", cli.Count(refused, "secret"))
}
