package region

import (
	"strings"

	"github.com/trentkms/trent/fsm"
)

// ServiceSuffix ends the names of services in every partition.
const ServiceSuffix = ".amazonaws.com"

// ServiceFacts are about a call that a registered service signed. No other client can claim them.
type ServiceFacts struct {
	// Name is the service's short name, like ssm.
	Name string
	// Via is the service's name in kms:ViaService if the call is on behalf of the caller, "" if the service calls for itself.
	Via string
	// SourceARN and SourceAccount are the resource for which a service calls for itself, "" if it did not say.
	SourceARN, SourceAccount string
	// Reads are the documents that the service's standing was read from.
	Reads []fsm.Read
}

// ServicePrincipal is the name of a service in policies, ServiceName its name in this region.
func ServicePrincipal(name string) string { return name + ServiceSuffix }

// ServiceName is described with ServicePrincipal.
func (s *Service) ServiceName(name string) string {
	return name + "." + s.cfg.Region + ServiceSuffix
}

// ServiceOf returns the name of the service whose access key it is, "" for other access keys.
func ServiceOf(k *fsm.AccessKey) string {
	name, _ := strings.CutPrefix(k.Principal, fsm.ServicePrefix)
	if name == k.Principal {
		return ""
	}
	return name
}

// Registered reports whether a policy names a registered service, by its principal plain or with a region.
func (s *Service) Registered(st *fsm.State, principal string) bool {
	name, regional := s.serviceNamed(principal)
	return s.registered(st, name) || s.registered(st, regional)
}

// registered reports whether a service of this name is registered.
func (s *Service) registered(st *fsm.State, name string) bool {
	for range st.AccessKeysOf(s.OperatorAccount(st), fsm.ServicePrefix+name) {
		return true
	}
	return false
}
