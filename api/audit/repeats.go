package audit

import "bytes"

// traitReader reads the traits of one record after the other. Under load most records repeat the one before, except for a few values. Comparing
// the rest costs a fraction of parsing it.
type traitReader struct {
	traits
	last     []byte // a copy of the record that was parsed last, into which the traits point; empty if it was not JSON
	varied   []varied
	repeated bool // the latest record has the traits of the one before, except for its eventID
}

// varied is the place of a value that differs between records of like calls. Only the eventID is a trait.
type varied struct {
	from, to int
	eventID  bool
}

// read takes the traits out of an encoded record; false if it is not JSON.
func (r *traitReader) read(rec []byte) bool {
	if r.repeated = len(r.last) > 0 && r.repeats(rec); r.repeated {
		return true
	}
	r.last, r.varied = append(r.last[:0], rec...), r.varied[:0]
	r.traits = traits{resources: r.resources[:0], named: r.named[:0]}
	w := walker{b: r.last}
	w.object(func(key []byte) {
		from := w.at
		r.member(key, &w)
		switch string(key) {
		case "eventTime", "sourceIPAddress", "requestParameters", "requestID", "eventID", "trent":
			r.varied = append(r.varied, varied{from, w.at, string(key) == "eventID"})
		}
	})
	if w.bad {
		r.last = r.last[:0]
	}
	return !w.bad
}

// repeats reports whether a record equals the last one outside the varied values, and takes its eventID.
func (r *traitReader) repeats(rec []byte) bool {
	w, at := walker{b: rec}, 0
	for _, v := range r.varied {
		if !bytes.HasPrefix(rec[w.at:], r.last[at:v.from]) {
			return false
		}
		w.at, at = w.at+v.from-at, v.to
		if v.eventID {
			r.eventID = w.text()
		} else {
			w.skip()
		}
	}
	return !w.bad && bytes.Equal(rec[w.at:], r.last[at:])
}
