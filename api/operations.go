package api

import (
	"slices"
	"strings"
	"sync"

	"github.com/trentkms/trent/region"
	"github.com/trentkms/trent/region/fault"
	"github.com/trentkms/trent/region/policy"
	"github.com/trentkms/trent/region/shape"
)

// service abbreviates the receiver of the operations' functions.
type service = *region.Service

// Operations returns THE table of the operations that this service performs, in the order of their names. The operations of
// the model that are not here are in Unsupported. The caller must not change the slice.
var Operations = sync.OnceValue(func() []*Operation {
	var all []*Operation
	for _, area := range Areas() {
		all = append(all, area.Operations...)
	}
	slices.SortFunc(all, func(a, b *Operation) int { return strings.Compare(a.Name, b.Name) })
	return all
})

// Area has the operations about one subject.
type Area struct {
	Name       string
	Operations []*Operation
}

// Areas returns the table by subjects.
var Areas = sync.OnceValue(func() []Area {
	return []Area{
		{"Keys, aliases and tags", keyOperations()},
		{"Cryptography", cryptoOperations()},
		{"Key policies and grants", accessOperations()},
		{"Rotation and imported key material", materialOperations()},
		{"Custom key stores", storeOperations()},
	}
})

// Exceptions that many operations declare together.
var (
	ofKey = []fault.Code{
		fault.NotFoundException, fault.InvalidArnException, fault.DependencyTimeoutException, fault.KMSInternalException, fault.KMSInvalidStateException,
	}
	ofRotation = also(ofKey, fault.DisabledException, fault.UnsupportedOperationException)
	ofUse      = []fault.Code{
		fault.NotFoundException, fault.DisabledException, fault.KeyUnavailableException, fault.DependencyTimeoutException,
		fault.InvalidKeyUsageException, fault.InvalidGrantTokenException, fault.KMSInternalException, fault.KMSInvalidStateException,
		fault.DryRunOperationException,
	}
)

// ofAlias is the permission that operations on an alias need on the alias, beside that on its key.
var ofAlias = []Permission{{Resource: policy.ResourceAlias, Conditions: "OfCaller"}}

// also is a list with further exceptions.
func also(list []fault.Code, more ...fault.Code) []fault.Code { return slices.Concat(list, more) }

// unsupported are the operations of the model that this service does not perform, with what their quotas and errors are.
var unsupported []Row

// Unsupported returns the names of the operations of the model that this service does not perform: they are answered with
// UnsupportedOperationException.
func Unsupported() []string {
	names := make([]string, len(unsupported))
	for i := range unsupported {
		names[i] = unsupported[i].Name
	}
	return names
}

// rows are those of all operations of the model.
var rows = sync.OnceValue(func() map[string]*Row {
	all := make(map[string]*Row)
	for _, op := range Operations() {
		all[op.Name] = &op.Row
	}
	for i := range unsupported {
		all[unsupported[i].Name] = &unsupported[i]
	}
	return all
})

// byPermission are the rows by the operations' own permissions.
var byPermission = sync.OnceValue(func() map[string]*Row {
	all := make(map[string]*Row)
	for _, row := range rows() {
		for _, name := range row.permissions() {
			all[name] = row
		}
	}
	return all
})

// RowOf is the row of an operation of the model, nil for one that is not in it.
func RowOf(operation string) *Row { return rows()[operation] }

// suits reports whether the operation of a permission works with keys of a spec and usage.
func suits(permission string, spec shape.KeySpec, usage shape.KeyUsageType) bool {
	if policy.OnSecrets(permission) {
		return spec == shape.KeySpecSymmetricDefault
	}
	row := byPermission()[permission]
	return row != nil && row.Suits(spec, usage)
}
