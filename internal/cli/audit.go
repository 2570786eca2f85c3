package cli

// NoLogError is the error for a folder without a log. "Nothing found" would be misleading.
type NoLogError string

// Error says what to look for.
func (dir NoLogError) Error() string {
	return string(dir) + " holds no audit log: its files are called audit-<number>-<time>.jsonl, in the folder that the node's configuration names (audit, dir)"
}
