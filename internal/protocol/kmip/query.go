package kmip

import (
	"context"

	"github.com/trentkms/trent/internal/protocol/kmip/ttlv"
	"github.com/trentkms/trent/internal/service/secrets"
)

// Query functions. The others have empty answers: the server has no extension, attestation or
// validation, makes no data for a namespace, and meets no profile in every clause.
const (
	queryOperations   = 1
	queryObjects      = 2
	queryServer       = 3
	queryRNGs         = 8
	queryCapabilities = 11
)

func (c *call) query(context.Context) error {
	asked := map[int64]bool{}
	for function := range c.in.All(tagQueryFunction) {
		asked[function.Int()] = true
	}
	for _, op := range operations() {
		if asked[queryOperations] && op.since <= c.minor {
			c.out.Add(number(tagOperation, op.code))
		}
	}
	for _, kind := range kinds {
		if asked[queryObjects] && !secrets.AwaitsUpgrade(c.request.State, kind.name) {
			c.out.Add(number(tagObjectType, kind.code))
		}
	}
	if asked[queryServer] {
		c.out.Add(ttlv.String(tagVendorIdentification, "Trent"), ttlv.Struct(tagServerInformation))
	}
	if asked[queryRNGs] && c.minor >= 3 {
		c.out.Add(ttlv.Struct(tagRNGParameters, number(tagRNGAlgorithm, rngUnspecified)))
	}
	if asked[queryCapabilities] && c.minor >= 3 {
		c.out.Struct(tagCapabilityInformation, func() {
			c.out.Add(number(tagStreamingCapability, 0), number(tagAsynchronousCapability, 0), number(tagAttestationCapability, 0))
			if c.minor >= 4 {
				c.out.Add(number(tagBatchUndoCapability, 0), number(tagBatchContinueCapability, 1))
			}
		})
	}
	return nil
}

func (c *call) discoverVersions(context.Context) error {
	common := map[int64]bool{}
	for v := range c.in.All(tagProtocolVersion) {
		if v.Get(tagMajor).Int() == 1 {
			common[v.Get(tagMinor).Int()] = true
		}
	}
	for minor := int64(newestMinor); minor >= 0; minor-- {
		if common[minor] || !c.in.Get(tagProtocolVersion).Present() {
			c.out.Add(version(minor))
		}
	}
	return nil
}
