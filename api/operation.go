package api

import (
	"context"
	"errors"
	"fmt"
	"reflect"

	"github.com/trentkms/trent/api/awsjson"
	"github.com/trentkms/trent/internal/base/effect"
	"github.com/trentkms/trent/region"
	"github.com/trentkms/trent/region/fault"
	"github.com/trentkms/trent/region/keyspec"
	"github.com/trentkms/trent/region/keystate"
	"github.com/trentkms/trent/region/policy"
	"github.com/trentkms/trent/region/shape"
)

// Class is what an operation does to the region.
type Class uint8

// Classes. They decide the audit's readOnly and who writes the record.
const (
	Read   Class = iota + 1 // reads state
	Crypto                  // uses a key, changes nothing
	Write                   // commits a change
)

// Response says what the audit record of a success shows as responseElements.
type Response uint8

// Responses.
const (
	RespondNull         Response = iota // null: reads, cryptography, secrets
	RespondKeyARN                       // {"keyId": <key ARN>}
	RespondOutput                       // the members of the output named in Row.Output
	RespondOutputAndKey                 // the same, then keyId, the key ARN
)

// Quota is the shared quota that calls of an operation count against besides the operation's own rate.
type Quota uint8

// Quotas.
const (
	QuotaOfNone      Quota = iota
	QuotaOfKeys            // the shared quota of the type of each key that the call uses
	QuotaOfPair            // the quota of the data key pair's spec
	QuotaOfSymmetric       // the shared quota of symmetric keys, without using one
	QuotaOfChanges         // the quota of changes of one key
)

// Row is one operation with everything that the layers around it must know.
type Row struct {
	// Name is the operation's name in the API model.
	Name  string
	Class Class
	// Effects says what the operation does, for all that treats a kind of operation specially.
	Effects effect.Set
	// Lead says how the operation can lead its caller to a key. It is needed if the operation issues a
	// credential or grants rights. It is that of the first of several Permissions.
	Lead effect.Lead
	// Aliases says that the key may be named by an alias.
	Aliases bool
	// CrossAccount says that keys of other accounts may be used.
	CrossAccount bool
	// StateOfFirst says that only the first key's state counts (UpdateAlias: the new target).
	StateOfFirst bool
	// Usage is the usage that the operation's keys must have, "" for any. Kind is the kind of their specs, 0 for any.
	Usage shape.KeyUsageType
	Kind  keyspec.Kind
	// States says in which states of its keys the operation works; it is keystate.Keyless if it concerns none.
	States *keystate.Row
	// Rate is AWS's quota for the operation alone, in requests a second; 0 if there is only Quota.
	Rate  float64
	Quota Quota
	// Conditions are the condition keys that policies can use for the operation, beside the global ones, called as the constants in
	// region/policy are: "OfKey MacAlgorithm" stands for keysOfKey and KeyMacAlgorithm.
	Conditions string
	// Permissions are the operation's permissions, if it has another than kms:<Name>. Further ones are on other types of resources.
	Permissions []string
	Further     []Permission
	// IdentityOnly says that key policies cannot allow the operation, only identity policies.
	IdentityOnly bool
	// Errors are the exceptions that the API model declares for the operation, beside those that every operation may answer.
	Errors []fault.Code
	// Request names the input's members in requestParameters, none for null.
	Request []string
	// Response and Output say what responseElements are.
	Response Response
	Output   []string
	// Differs says, for the manual, how the operation differs from AWS.
	Differs string
}

// Permission is a permission on a type of resource beside the one that follows from a row. Only identity policies can allow it.
type Permission struct {
	Name       string // without kms:, "" for the operation's
	Resource   policy.ResourceType
	Conditions string
}

// Operation is a row bound to its functions and shapes. It is immutable.
type Operation struct {
	Row

	input  *awsjson.Shape
	output *awsjson.Shape
	// void operations answer with an empty body.
	void     bool
	request  *awsjson.Selection
	response *awsjson.Selection
	dryRun   []int // index of the value in the input's DryRun field, nil if it has none

	newInput func() region.Input
	do       func(*region.Service, context.Context, *region.Call, region.Input) (any, error)
	again    func(*region.Service, context.Context, *region.Call, region.Input) (any, error)
}

// input is a pointer to an operation's input struct.
type input[T any] interface {
	*T
	region.Input
}

// perform is an operation's function in package region.
type perform[In, Out any] func(*region.Service, context.Context, *region.Call, *In) (*Out, error)

// define binds a row to its function. It panics on a row that cannot work: the table is built when the program starts.
func define[In, Out any, P input[In]](r Row, do perform[In, Out]) *Operation {
	op := &Operation{
		Row: r, input: awsjson.Compile[In](), output: awsjson.Compile[Out](),
		newInput: func() region.Input { return P(new(In)) },
		do: func(s *region.Service, ctx context.Context, c *region.Call, in region.Input) (any, error) {
			return result(do(s, ctx, c, (*In)(in.(P))))
		},
	}
	_, op.void = any(new(Out)).(*region.None)
	if op.void {
		op.again = func(*region.Service, context.Context, *region.Call, region.Input) (any, error) { return nil, nil }
	}
	if len(r.Request) > 0 {
		op.request = op.input.MustSelect(r.Request...)
	}
	if r.Response == RespondOutput || r.Response == RespondOutputAndKey {
		op.response = op.output.MustSelect(r.Output...)
	}
	if f, ok := reflect.TypeFor[In]().FieldByName("DryRun"); ok {
		value, _ := f.Type.FieldByName("Value")
		op.dryRun = []int{f.Index[0], value.Index[0]}
	}
	return op
}

// repeatable binds the function that answers a repeat of a change, for changes with an output.
func repeatable[In, Out any, P input[In]](op *Operation, again perform[In, Out]) *Operation {
	op.again = func(s *region.Service, ctx context.Context, c *region.Call, in region.Input) (any, error) {
		return result(again(s, ctx, c, (*In)(in.(P))))
	}
	return op
}

// result keeps a nil output from becoming a non-nil any.
func result[Out any](out *Out, err error) (any, error) {
	if err != nil || out == nil {
		return nil, err
	}
	return out, nil
}

// isDryRun reports whether the request asks for a dry run.
func (op *Operation) isDryRun(in region.Input) bool {
	return op.dryRun != nil && reflect.ValueOf(in).Elem().Field(op.dryRun[0]).Field(op.dryRun[1]).Bool()
}

// Answer returns the error with which the operation answers a fault. One kind is not in the model: an operation that uses a key may need a
// mechanism that the HSM, or strict FIPS mode, lacks. No declared exception tells a client that the fault is neither in its request nor
// transient. Nor does every operation that stores something declare LimitExceededException.
func (r *Row) Answer(e *fault.Error) *fault.Error {
	if e.Code == fault.UnsupportedOperationException && r.Usage != "" || errors.Is(e, region.ErrStorageFull) {
		return e
	}
	return e.Within(r.Errors)
}

// Suits reports whether the operation works with keys of a spec and usage.
func (r *Row) Suits(spec shape.KeySpec, usage shape.KeyUsageType) bool {
	return (r.Usage == "" || r.Usage == usage) && (r.Kind == 0 || r.Kind == keyspec.KindOf(spec))
}

// permissions are the names of the operation's own permissions.
func (r *Row) permissions() []string {
	if r.Permissions == nil {
		return []string{r.Name}
	}
	return r.Permissions
}

// readOnly is the audit's readOnly.
func (op *Operation) readOnly() bool { return op.Class != Write }

// table indexes operations by name.
type table map[string]*Operation

func newTable(ops []*Operation) table {
	t := make(table, len(ops))
	for _, op := range ops {
		if t[op.Name] != nil {
			panic(fmt.Sprintf("api: operation %s is declared twice", op.Name))
		}
		if op.States == nil {
			panic(fmt.Sprintf("api: operation %s does not say in which states of its keys it works", op.Name))
		}
		if op.Class == Write && op.again == nil {
			panic(fmt.Sprintf("api: operation %s has an output and no answer for a repeat", op.Name))
		}
		t[op.Name] = op
	}
	return t
}

// Input is the struct type of the operation's input.
func (op *Operation) Input() reflect.Type { return op.input.Type() }
