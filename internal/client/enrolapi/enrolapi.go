// Package enrolapi calls the operations that enrol, list and remove clients.
package enrolapi

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/trentkms/trent/api/awsjson"
	"github.com/trentkms/trent/internal/client/awsclient"
	"github.com/trentkms/trent/internal/protocol/enrolment"
)

// ErrOldNode is for a node that lacks these operations.
var ErrOldNode = errors.New("the node runs a release before 0.4.0: upgrade it, or use the trent of its release")

// Call calls an operation with an input of package enrolment.
func Call[Out any](ctx context.Context, c *awsclient.Client, operation string, in any) (*Out, error) {
	body, err := json.Marshal(in)
	if err != nil {
		return nil, err
	}
	answer, err := c.JSON(ctx, enrolment.Service, enrolment.Target+operation, body)
	defer clear(answer)
	if awsclient.IsCode(err, "UnknownOperationException") {
		return nil, fmt.Errorf("%w (%w)", ErrOldNode, err)
	}
	if err != nil {
		return nil, err
	}
	out := new(Out)
	if _, err := awsjson.Compile[Out]().Decode(answer, out); err != nil {
		return nil, fmt.Errorf("the answer of %s: %w", operation, err)
	}
	return out, nil
}

// List returns all clients of a protocol.
func List(ctx context.Context, c *awsclient.Client, protocol string) ([]enrolment.Client, error) {
	var all []enrolment.Client
	for in := (enrolment.ListInput{Protocol: protocol}); ; {
		page, err := Call[enrolment.ListOutput](ctx, c, "ListEnrolledClients", in)
		if err != nil {
			return nil, err
		}
		all = append(all, page.Clients...)
		in.Marker = page.Marker
		if in.Marker == "" {
			return all, nil
		}
	}
}
