// Package region is one region's key service: what each KMS operation does, over the replicated state (packages cluster
// and fsm) and the node's HSM.
//
// It guarantees:
//   - an operation runs only with a Call, which the edge makes from an authenticated request and from the decisions
//     that allowed it, all taken from one State;
//   - a change is proposed with the versions of the documents its decision used, so that a revocation acknowledged
//     first wins over a write already under way;
//   - key material is used inside the HSM only; what leaves it is listed in docs/reference/cryptography.md;
//   - a plaintext is a shape.Secret from the moment it exists.
//
// Each file holds one concept: its shapes, its rules and its functions. DisableKey, for example, is in key_lifecycle.go: package api decides
// whether the caller may (api/facts with region/policy), this package proposes the change, package fsm applies it on every node, and with it
// every node writes the audit record (api/audit). The table of operations, with everything that the edge must know about each, is in
// package api.
//
// Package region/iam has the operations of IAM and STS. They share this package's frame: Service, Call, Resolver, Target, Decision.
package region
