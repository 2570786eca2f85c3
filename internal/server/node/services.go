package node

import (
	"context"

	"github.com/trentkms/trent/api"
	"github.com/trentkms/trent/api/jsonapi"
	"github.com/trentkms/trent/internal/protocol/cloudwatch"
	"github.com/trentkms/trent/internal/protocol/consolesession"
	"github.com/trentkms/trent/internal/protocol/enrolment"
	"github.com/trentkms/trent/internal/protocol/kmip"
	"github.com/trentkms/trent/internal/protocol/servicequotas"
	"github.com/trentkms/trent/internal/protocol/tagging"
	"github.com/trentkms/trent/internal/request/pipeline"
	"github.com/trentkms/trent/internal/service/operator"
)

// services are all JSON services beside KMS: records, quotas, tags, metrics, console sessions,
// enrolment, and KMIP's operations for administrators.
func (n *Node) services() []*jsonapi.API {
	quotas := func(ctx context.Context, account string) (operator.ShownQuotas, error) {
		return backend{n}.Quotas(ctx, account, false)
	}
	metrics := &cloudwatch.Region{KeyARN: n.service.KeyARN, Usage: n.Usage}
	for _, op := range api.Operations() {
		metrics.Operations = append(metrics.Operations, op.Name)
	}
	// The server is made of these tables, so it does not exist yet.
	charge := func(ctx context.Context, r *pipeline.Request) error { return n.server.Charge(ctx, r) }
	return append(n.auditAPIs(), servicequotas.API(quotas), tagging.API(n.service.KeyARN), metrics.API(),
		consolesession.API(n.service), enrolment.API(n.service, n.clientListener), kmip.API(n.service, charge))
}

// Services returns the tables of the services beside KMS, IAM and STS.
func (n *Node) Services() []*jsonapi.API { return n.services() }
