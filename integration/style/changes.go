package main

import (
	"bytes"
	"cmp"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
)

// since returns the findings that the working tree in root has, and commit base has not.
func since(root, base string) ([]finding, error) {
	before, err := findingsAt(root, base)
	if err != nil {
		return nil, err
	}
	now, err := findingsNow(root, base)
	if err != nil {
		return nil, err
	}
	// An old finding excuses one of today: in its own file if it is still there, so that of an
	// original and its copy the copy is reported.
	now, before = cancel(now, before, func(f finding) string { return f.file + f.rule + f.code })
	now, _ = cancel(now, before, func(f finding) string { return f.rule + f.code })
	slices.SortFunc(now, func(a, b finding) int { return cmp.Or(cmp.Compare(a.file, b.file), a.line-b.line) })
	return now, nil
}

// cancel removes pairs of findings with the same key, and returns what is left of both lists.
func cancel(a, b []finding, key func(finding) string) (restA, restB []finding) {
	unpaired := map[string][]finding{}
	for _, f := range b {
		unpaired[key(f)] = append(unpaired[key(f)], f)
	}
	for _, f := range a {
		if same := unpaired[key(f)]; len(same) > 0 {
			unpaired[key(f)] = same[1:]
		} else {
			restA = append(restA, f)
		}
	}
	for _, same := range unpaired {
		restB = append(restB, same...)
	}
	return restA, restB
}

// findingsAt checks the files that were changed or removed since base, as base has them.
func findingsAt(root, base string) ([]finding, error) {
	names, err := goFiles(root, "diff", "-z", "--name-only", "--no-renames", "--diff-filter=a", base)
	if err != nil {
		return nil, err
	}
	return checkAll(names, func(name string) ([]byte, error) { return git(root, "cat-file", "blob", base+":"+name) })
}

// findingsNow checks the files that were changed or added since base, also untracked ones.
func findingsNow(root, base string) ([]finding, error) {
	changed, err := goFiles(root, "diff", "-z", "--name-only", "--no-renames", "--diff-filter=d", base)
	if err != nil {
		return nil, err
	}
	untracked, err := goFiles(root, "ls-files", "-z", "--others", "--exclude-standard")
	if err != nil {
		return nil, err
	}
	read := func(name string) ([]byte, error) { return os.ReadFile(filepath.Join(root, name)) }
	return checkAll(append(changed, untracked...), read)
}

func checkAll(names []string, read func(name string) ([]byte, error)) ([]finding, error) {
	var all []finding
	for _, name := range names {
		source, err := read(name)
		if err != nil {
			return nil, err
		}
		found, err := check(name, source)
		if err != nil {
			return nil, err
		}
		all = append(all, found...)
	}
	return all, nil
}

// goFiles returns the Go files among those that a git command lists.
func goFiles(root string, args ...string) ([]string, error) {
	out, err := git(root, append(args, "--", "*.go")...)
	return strings.FieldsFunc(string(out), func(r rune) bool { return r == 0 }), err
}

func git(root string, args ...string) ([]byte, error) {
	var stderr bytes.Buffer
	cmd := exec.Command("git", args...)
	cmd.Dir = root
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		return nil, fmt.Errorf("git %s: %w: %s", strings.Join(args, " "), err, bytes.TrimSpace(stderr.Bytes()))
	}
	return out, nil
}
