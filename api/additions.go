package api

import (
	"slices"
	"sync"

	"github.com/trentkms/trent/internal/base/effect"
	"github.com/trentkms/trent/region/fault"
	"github.com/trentkms/trent/region/keystate"
)

// Additions returns the operations that AWS's API model does not have: for secrets, and for questions that AWS's operations cannot
// answer well for many keys. They are called like the others. The caller must not change the slice.
var Additions = sync.OnceValue(func() []*Operation {
	return append(slices.Concat(secretOperations(), analysisOperations(), transitOperations()),
		define(Row{
			Name: "SearchKeys", Class: Read, Effects: effect.ReadsMetadata,
			States:  keystate.Keyless,
			Errors:  []fault.Code{fault.DependencyTimeoutException, fault.KMSInternalException, fault.InvalidMarkerException},
			Request: []string{"Text", "Filters", "MatchAny", "SortBy", "Descending", "WithLastUsage", "Limit", "Marker"},
		}, service.SearchKeys),
	)
})
