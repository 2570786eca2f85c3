package api

import (
	"io"
	"net/http"
	"slices"
	"strings"

	"github.com/trentkms/trent/api/awsjson"
	"github.com/trentkms/trent/api/query"
	"github.com/trentkms/trent/api/sigv4"
	"github.com/trentkms/trent/internal/request/pipeline"
)

// refuseLacking answers a request that is signed for a service that this server does not have, and reports
// whether it did. Such requests come from clients that have one endpoint for all of AWS. Like those for an
// unknown path, they name no operation and leave no record.
func (s *Server) refuseLacking(w http.ResponseWriter, r *http.Request) bool {
	var sig sigv4.Request
	if strings.HasPrefix(r.URL.Path, OperatorPrefix+"/") || sig.Read(r) != nil {
		return false
	}
	service, have := sig.Scope().Service, []string{signedService}
	for _, api := range s.queryAPIs {
		have = append(have, api.Service)
	}
	for _, api := range s.services {
		have = append(have, api.Service)
	}
	if slices.Contains(have, service) || s.jsonServiceOf(r) != nil {
		return false
	}
	_, _ = io.Copy(io.Discard, io.LimitReader(r.Body, maxBody))
	text := "Trent does not have the service '" + service[:min(len(service), 64)] + "'. This endpoint serves " +
		strings.Join(slices.Compact(slices.Sorted(slices.Values(have))), ", ") + "."
	id, h := pipeline.NewID(), w.Header()
	h.Set("X-Amzn-Requestid", id)
	h.Set("Cache-Control", "no-store")
	h.Set("X-Amzn-Errortype", "UnknownOperationException")
	var body []byte
	if service == "s3" {
		h.Set("Content-Type", query.ContentType)
		body = []byte("<Error><Code>NotImplemented</Code><Message>" + text + "</Message></Error>")
	} else if isForm(firstOf(r.Header, "Content-Type")) || isQuery(r) {
		h.Set("Content-Type", query.ContentType)
		body = query.AppendError(nil, s.queryAPIs[0].Namespace, id, "InvalidAction", text, true)
	} else {
		h.Set("Content-Type", contentType)
		body = awsjson.AppendError(nil, "UnknownOperationException", text)
	}
	w.WriteHeader(http.StatusBadRequest)
	_, _ = w.Write(body)
	return true
}
