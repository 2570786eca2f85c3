package target

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"strings"
)

const unverified = "the node cannot verify its backups, and its status will say \"unknown\""

// Probe writes a test file, reads it back and deletes it. Credentials that may only write are no
// error: the notes say what they, and the bucket's settings, mean for the backups.
func Probe(ctx context.Context, t Target) (notes []string, err error) {
	name := "trent-check-" + strings.ToLower(rand.Text()[:8]) + ".txt"
	content := "Trent wrote " + name + " to test this backup target. It is no backup.\n"
	err = t.Put(ctx, name, strings.NewReader(content))
	if _, isDirectory := t.(Directory); isDirectory && errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("%s does not exist; mount or create it, for the node's user", t.Locate(""))
	}
	if err != nil {
		return nil, err
	}
	unread := readBack(ctx, t, name, content)
	if unread == nil {
		unread = listable(ctx, t)
	}
	undeleted := t.Delete(ctx, name)
	if errors.Is(unread, fs.ErrPermission) {
		notes = append(notes, fmt.Sprintf("%s: %v", unverified, unread))
	} else if unread != nil {
		return nil, unread
	}
	if undeleted != nil {
		notes = append(notes, fmt.Sprintf("the test file stays, and the node cannot prune old backups: %v", undeleted))
	}
	return append(notes, bucketNotes(ctx, t)...), nil
}

// ProbeReading is Probe for a target into which something else writes.
func ProbeReading(ctx context.Context, t Target) (notes []string, err error) {
	if err := listable(ctx, t); err != nil {
		return nil, err
	}
	notes = append(notes, "the command was not run; it must store each file in "+t.Locate(""))
	return append(notes, bucketNotes(ctx, t)...), nil
}

func readBack(ctx context.Context, t Target, name, content string) error {
	file, err := t.Get(ctx, name)
	if err != nil {
		return fmt.Errorf("read the test file back: %w", err)
	}
	defer func() { _ = file.Close() }()
	got, err := io.ReadAll(io.LimitReader(file, int64(len(content))+1))
	if err == nil && string(got) != content {
		err = fmt.Errorf("%s came back changed; check the server and any proxy before it", t.Locate(name))
	}
	return err
}

// listable asks a bucket for one page only: all of them can take minutes.
func listable(ctx context.Context, t Target) (err error) {
	if b, ok := t.(*bucket); ok {
		_, err = b.page(ctx, nil)
	} else {
		_, err = t.List(ctx)
	}
	return err
}

func bucketNotes(ctx context.Context, t Target) (notes []string) {
	b, ok := t.(*bucket)
	if !ok {
		return nil
	}
	if versioned, err := b.Versioning(ctx); err != nil {
		notes = append(notes, fmt.Sprintf("it is unknown whether the bucket has versioning: %v", err))
	} else if !versioned {
		notes = append(notes, "the bucket has no versioning, so whoever captures a node can erase the backups; turn it on")
	}
	if b.locked(ctx) {
		notes = append(notes, "the bucket has Object Lock: pruned backups and test files stay as old versions until their locks end")
	}
	return notes
}
