//go:build !trent_cheap_pin

package soft

// Iterations of PBKDF2 for the PIN of a token file.
const (
	newIterations = 1_000_000 // of new files: about 0.2 s on a server core
	minIterations = 600_000   // what OWASP recommends for PBKDF2-HMAC-SHA-256
)
