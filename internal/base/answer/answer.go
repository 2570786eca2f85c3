// Package answer reserves the memory of an answer before the answer takes it. Sizes are derived
// from the values, so that no operation counts bytes by itself.
package answer

// Memory is where a request reserves the memory of its answer.
type Memory interface {
	// Reserve reports whether the answer may have size bytes. If not, the request is refused.
	Reserve(size int) bool
}

// Grow returns b with room for n more bytes, or b and false if m refuses them. A nil m refuses
// nothing. Memory that is outgrown is wiped.
func Grow(m Memory, b []byte, n int) ([]byte, bool) {
	if cap(b)-len(b) >= n {
		return b, true
	}
	size := max(2*cap(b), len(b)+n, 64)
	if m != nil && !m.Reserve(size) {
		return b, false
	}
	grown := append(make([]byte, 0, size), b...)
	clear(b)
	return grown, true
}

// Budget is what a request may still answer. The budget of package work is one, and reserves what
// fits.
type Budget interface{ Fits(bytes int) bool }

// Add appends an item to a list of the answer, and reports whether there was room for the item. An
// empty list always has room, so that each page makes progress.
func Add[T any](b Budget, list *[]T, item T) bool {
	longer := append(*list, item) //nolint:gocritic // the item is measured in its place
	if !b.Fits(Size(&longer[len(*list)])) && len(*list) > 0 {
		return false
	}
	*list = longer
	return true
}
