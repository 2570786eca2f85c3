// Package api has the protocols of AWS over HTTP (KMS, IAM, STS, the JSON services) and that of the operator
// API. Each is a codec, an authenticator and a table of operations; package internal/request/pipeline calls them, and
// says what holds for every request.
//
// This package guarantees:
//   - an operation of KMS is declared once, in one of *operations.go; router, authorization, key-state
//     check, audit, metrics and the compatibility table read its row;
//   - errors come in the order of AWS, in the documented words or as an internal error without detail.
package api
