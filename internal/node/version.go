package node

import (
	"crypto/fips140"
	"regexp"
	"runtime/debug"
	"strings"
)

// Version and Commit are set by the linker for releases. A program built by 'go install' from a published version knows its version by
// itself.
var (
	Version = ""
	Commit  = ""
)

func init() {
	if Version != "" {
		return
	}
	Version = "dev"
	if info, ok := debug.ReadBuildInfo(); ok && released.MatchString(info.Main.Version) {
		Version = strings.TrimPrefix(info.Main.Version, "v")
	}
}

// released matches published versions. Go gives other versions to programs built in a working tree.
var released = regexp.MustCompile(`^v\d+\.\d+\.\d+[-.0-9A-Za-z]*$`)

// Revision returns the commit that the binary was built from.
func Revision() string {
	if Commit != "" {
		return Commit[:min(12, len(Commit))]
	}
	info, ok := debug.ReadBuildInfo()
	if !ok {
		return "unknown commit"
	}
	from, dirty := "unknown commit", ""
	for _, s := range info.Settings {
		switch s.Key {
		case "vcs.revision":
			from = s.Value[:min(12, len(s.Value))]
		case "vcs.modified":
			if s.Value == "true" {
				dirty = ", modified"
			}
		}
	}
	return from + dirty
}

// CryptoModule returns the version of Go's cryptographic module in the binary.
func CryptoModule() string { return "Go Cryptographic Module " + fips140.Version() }

// FIPSMode returns the mode that the process runs in.
func FIPSMode() string {
	switch {
	case fips140.Enforced():
		return "only"
	case fips140.Enabled():
		return "on"
	}
	return "off"
}
