package api

// Held returns what requests hold now, in the pipeline and beside it.
func (s *Server) Held() map[string]int64 {
	held := s.pipeline.Held()
	s.forwarding.mu.Lock()
	defer s.forwarding.mu.Unlock()
	for _, h := range s.forwarding.holders {
		held["forwarding slots for "+h.region]++
	}
	return held
}
