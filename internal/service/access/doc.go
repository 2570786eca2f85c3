// Package access answers who may use a key, what a change of its policy would do, and why a call was
// refused. It asks [policy.Analyzer] with the facts that real calls get, once for each principal and
// action.
//
// An answer is complete, or says what it leaves out. It reads no policy of another account: such
// principals are analyzed as if their own account allowed them everything, and the answer says so.
package access
