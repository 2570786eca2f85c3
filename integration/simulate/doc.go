// Package simulate runs whole regions for years of virtual time (testing/synctest) in one process: nodes as trent server runs them, on a
// network in memory. A seed draws what people do and what happens to the machines. A small model says who may do what and which ciphertext
// opens, and every answer is checked against it. docs/internals/chaos.md says how to run it and what it has found.
package simulate
