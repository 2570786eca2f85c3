//go:build !linux

package cli

// ProtectProcess has nothing to do here: core dumps are the system's setting.
func ProtectProcess() error { return nil }
