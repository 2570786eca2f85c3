package audit

import "bytes"

// termKind is a property by which records are found. Its number stands in index files.
type termKind byte

const (
	termEventID termKind = iota
	termEventName
	termEventSource
	termAccount
	termErrorCode
	termAccessKey
	termPrincipal
	termUserName
	termResource // what follows the last slash or colon of an ARN, or a key id
	termResourceType
	termReadOnly
	termKinds
)

// term is a property with its value. A record that a [Filter] selects has all terms of the filter; the reverse does not
// hold, so that every record found by terms still has to match.
type term struct {
	kind  termKind
	value string
}

// terms returns what the records that f selects have in common.
func (f *Filter) terms() (list []term) {
	for _, t := range []term{
		{termEventID, f.EventID}, {termEventName, f.EventName}, {termEventSource, f.EventSource}, {termAccount, f.AccountID},
		{termErrorCode, f.ErrorCode}, {termAccessKey, f.AccessKeyID}, {termPrincipal, f.Principal}, {termUserName, f.UserName},
		{termResource, string(lastPart([]byte(f.Key)))}, {termResource, string(lastPart([]byte(f.ResourceName)))}, {termResourceType, f.ResourceType},
	} {
		if t.value != "" {
			list = append(list, t)
		}
	}
	if f.ReadOnly != nil {
		list = append(list, term{termReadOnly, boolText(*f.ReadOnly)})
	}
	return list
}

func boolText(b bool) string {
	if b {
		return "true"
	}
	return "false"
}

// hash is the fingerprint of a term in an index file.
func (t term) hash() uint32 { return hashOf(t.kind, t.value) }

// hashOf is FNV-1a over kind and the value in lower case, its bits mixed once more.
func hashOf[T string | []byte](kind termKind, value T) uint32 {
	h := uint64(14695981039346656037)
	h = (h ^ uint64(kind)) * 1099511628211
	for i := range len(value) {
		h = (h ^ uint64(lowerCase[value[i]])) * 1099511628211
	}
	h ^= h >> 33
	h *= 0xff51afd7ed558ccd
	return uint32(h >> 32)
}

// traits are the fields of a record from which its terms and its [Use] are made. They point into the line.
type traits struct {
	eventID, eventName, eventSource, errorCode, account []byte
	kind, arn, principalID, accessKey, userName, issuer []byte
	resources                                           []resourceTraits
	named                                               [][]byte // keyId of responseElements and serviceEventDetails
	readOnly                                            bool
}

type resourceTraits struct{ arn, kind []byte }

// member reads the value of one member of a record.
func (r *traits) member(key []byte, w *walker) {
	switch string(key) {
	case "userIdentity":
		r.identity(w)
	case "eventID":
		r.eventID = w.text()
	case "eventName":
		r.eventName = w.text()
	case "eventSource":
		r.eventSource = w.text()
	case "errorCode":
		r.errorCode = w.text()
	case "recipientAccountId":
		r.account = w.text()
	case "readOnly":
		r.readOnly = bytes.HasPrefix(w.b[w.at:], []byte("true"))
		w.skip()
	case "resources":
		w.array(func() {
			var x resourceTraits
			pick(w, "ARN", &x.arn, "type", &x.kind)
			r.resources = append(r.resources, x)
		})
	case "responseElements", "serviceEventDetails":
		var id []byte
		pick(w, "keyId", &id, "", nil)
		if len(id) > 0 {
			r.named = append(r.named, id)
		}
	default:
		w.skip()
	}
}

func (r *traits) identity(w *walker) {
	w.object(func(key []byte) {
		switch string(key) {
		case "type":
			r.kind = w.text()
		case "arn":
			r.arn = w.text()
		case "principalId":
			r.principalID = w.text()
		case "accessKeyId":
			r.accessKey = w.text()
		case "userName":
			r.userName = w.text()
		case "sessionContext":
			w.object(func(key []byte) {
				if string(key) == "sessionIssuer" {
					pick(w, "arn", &r.issuer, "", nil)
					return
				}
				w.skip()
			})
		default:
			w.skip()
		}
	})
}

// pick reads up to two texts of the object that comes next.
func pick(w *walker, name string, to *[]byte, other string, otherTo *[]byte) {
	w.object(func(key []byte) {
		switch {
		case string(key) == name:
			*to = w.text()
		case otherTo != nil && string(key) == other:
			*otherTo = w.text()
		default:
			w.skip()
		}
	})
}

// each calls add with all terms of the record but its eventID, which no other record shares.
func (r *traits) each(add func(kind termKind, value []byte)) {
	add(termEventName, r.eventName)
	add(termEventSource, r.eventSource)
	add(termAccount, r.account)
	add(termErrorCode, r.errorCode)
	add(termAccessKey, r.accessKey)
	add(termPrincipal, r.arn)
	add(termPrincipal, r.principalID)
	add(termPrincipal, r.issuer)
	add(termReadOnly, []byte(boolText(r.readOnly)))
	switch string(r.kind) {
	case TypeRoot:
		add(termUserName, []byte("root"))
	case TypeAssumedRole, TypeFederatedUser:
		add(termUserName, r.arn[bytes.LastIndexByte(r.arn, '/')+1:])
	default:
		add(termUserName, r.userName)
	}
	for _, x := range r.resources {
		add(termResourceType, x.kind)
		add(termResource, lastPart(x.arn))
	}
	for _, id := range r.named {
		add(termResource, lastPart(id))
	}
}

func lastPart(arn []byte) []byte { return arn[bytes.LastIndexAny(arn, "/:")+1:] }

// accountOf returns the account in an ARN.
func accountOf(arn []byte) []byte {
	ok := false
	for range 4 {
		if _, arn, ok = bytes.Cut(arn, []byte{':'}); !ok {
			return nil
		}
	}
	if arn, _, ok = bytes.Cut(arn, []byte{':'}); !ok {
		return nil
	}
	return arn
}
