package node

import (
	"crypto/fips140"
	_ "embed"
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

// nextRelease is the version that this source is, or will become.
//
//go:embed VERSION
var nextRelease string

func init() {
	if Version != "" {
		return
	}
	Version = strings.TrimSpace(nextRelease) + "-dev"
	if info, ok := debug.ReadBuildInfo(); ok && published(info.Main.Version) {
		Version = strings.TrimPrefix(info.Main.Version, "v")
	}
}

// published reports whether a module's version is that of a tag. Go gives a program that is built in a
// checkout a version with the time and hash of its commit, which begins with v0.0.0 if there are no tags.
func published(version string) bool {
	return regexp.MustCompile(`^v\d+\.\d+\.\d+(-[a-z]+\.?\d*)?$`).MatchString(version)
}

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
