package region

import "github.com/trentkms/trent/fsm"

// GrantOperation is an operation that a grant can allow, as requests and answers name it.
type GrantOperation string

// Enum implements shape.Enum.
func (GrantOperation) Enum() []string { return (^fsm.GrantOps(0)).Names() }

// EnumMessage implements shape.EnumMessage: the message is AWS's, which has no operations on secrets.
func (GrantOperation) EnumMessage() []string { return (^fsm.GrantSecretOps).Names() }

// opsOf returns the operations of a request's list as a set: order and repetitions do not matter.
func opsOf(names []GrantOperation) (ops fsm.GrantOps) {
	for _, name := range names {
		ops |= fsm.GrantOpNamed(string(name))
	}
	return ops
}

// grantOperations are the operations of a grant as answers list them.
func grantOperations(ops fsm.GrantOps) []GrantOperation {
	names := ops.Names()
	list := make([]GrantOperation, len(names))
	for i, name := range names {
		list[i] = GrantOperation(name)
	}
	return list
}
