// Package vectors contains decrypt.py, an implementation of the ciphertext format that shares no code with Trent, and a test that it reads what Trent
// writes. It guarantees that docs/reference/cryptography.md is enough to decrypt Trent's data without Trent.
package vectors
