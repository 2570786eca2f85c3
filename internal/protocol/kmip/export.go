package kmip

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"slices"
	"time"

	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/internal/protocol/kmip/ttlv"
	"github.com/trentkms/trent/internal/service/secrets"
)

// Source is another KMIP server, whose objects are to be brought here.
type Source struct {
	Conn  net.Conn
	Minor int64 // of the version to speak
	// User and Password are sent with each request, unless they are "".
	User, Password string
}

// The tags of a credential, which only this client writes.
const (
	tagSentAuthentication  ttlv.Tag = 0x42000C
	tagSentCredential      ttlv.Tag = 0x420023
	tagSentCredentialType  ttlv.Tag = 0x420024
	tagSentCredentialValue ttlv.Tag = 0x420025
	tagSentUsername        ttlv.Tag = 0x420099
	tagSentPassword        ttlv.Tag = 0x4200A1
)

// authentication is absent without a user.
func (s *Source) authentication() ttlv.Item {
	if s.User == "" {
		return ttlv.Item{}
	}
	var password ttlv.Item
	if s.Password != "" {
		password = ttlv.String(tagSentPassword, s.Password)
	}
	const usernameAndPassword = 1
	return ttlv.Struct(tagSentAuthentication, ttlv.Struct(tagSentCredential,
		ttlv.Number(tagSentCredentialType, ttlv.Enumeration, usernameAndPassword),
		ttlv.Struct(tagSentCredentialValue, ttlv.String(tagSentUsername, s.User), password)))
}

// Exported is an object in the form that trent secret import reads.
type Exported struct {
	SecretID     string `json:"SecretId"`
	Value        []byte
	Type, State  string
	Names        []string    `json:",omitempty"`
	Attributes   []attribute `json:",omitempty"`
	CreationDate int64       `json:",omitempty"`
}

const (
	exportPage  = 1000
	maxExported = 1 << 20
	callTimeout = time.Minute
)

// call sends one operation, and returns the payload of its answer. That is valid until buf is wiped.
func (s *Source) call(buf *ttlv.Writer, operation int64, payload ...ttlv.Item) (ttlv.Item, error) {
	var request ttlv.Writer
	request.Add(ttlv.Struct(tagRequestMessage,
		ttlv.Struct(tagRequestHeader, version(s.Minor), s.authentication(), number(tagBatchCount, 1)),
		ttlv.Struct(tagBatchItem, number(tagOperation, operation), ttlv.Struct(tagRequestPayload, payload...))))
	defer request.Wipe()
	_ = s.Conn.SetDeadline(time.Now().Add(callTimeout)) // a failure shows in the write
	if _, err := s.Conn.Write(request.B); err != nil {
		return ttlv.Item{}, err
	}
	buf.Wipe()
	if err := buf.Read(s.Conn, tagResponseMessage, 4*maxResponse); err != nil {
		return ttlv.Item{}, err
	}
	response, err := ttlv.Parse(buf.B)
	if err != nil {
		return ttlv.Item{}, err
	}
	item := response.Get(tagBatchItem)
	if status := item.Get(tagResultStatus); !status.Present() || status.Int() != 0 {
		return ttlv.Item{}, fail(reason(item.Get(tagResultReason).Int()), "%.500s", item.Get(tagResultMessage).Value)
	}
	return item.Get(tagResponsePayload), nil
}

// IDs lists the objects that the client may see, in the reverse of the server's order: oldest first.
// From version 1.3 on it asks for further pages, since servers cut long lists.
func (s *Source) IDs() (ids []string, err error) {
	var buf ttlv.Writer
	for seen := map[string]bool{}; len(ids) <= maxExported; {
		var page []ttlv.Item
		if len(ids) > 0 {
			page = []ttlv.Item{number(tagMaximumItems, exportPage), number(tagOffsetItems, int64(len(ids)))}
		}
		found, err := s.call(&buf, opLocate, page...)
		if f, ok := errors.AsType[*failure](err); ok && f.reason == responseTooLarge && page == nil && s.Minor >= 3 {
			found, err = s.call(&buf, opLocate, number(tagMaximumItems, exportPage))
		}
		if err != nil {
			return nil, fmt.Errorf("KMIP's Locate: %w", err)
		}
		before := len(ids)
		for id := range found.All(tagID) {
			if !seen[id.Text()] {
				seen[id.Text()], ids = true, append(ids, id.Text())
			}
		}
		if len(ids) == before || s.Minor < 3 {
			slices.Reverse(ids)
			return ids, nil
		}
	}
	return nil, fmt.Errorf("the server lists more than %d objects", maxExported)
}

// Refused reports whether an error of Export is about the object, so that others can still be fetched.
func Refused(err error) bool {
	_, ok := errors.AsType[*failure](err)
	return ok
}

// ErrDestroyed is Export's error for an object of which the server only remembers the attributes.
var ErrDestroyed = errors.New("the object is destroyed")

var stateNames = []string{fsm.SecretPreActive: "PreActive", fsm.SecretActive: "Active", fsm.SecretDeactivated: "Deactivated", fsm.SecretCompromised: "Compromised"}

// Export fetches an object with its attributes. The caller wipes the value.
func (s *Source) Export(id string) (*Exported, error) {
	var buf ttlv.Writer
	defer buf.Wipe()
	attributes, err := s.attributes(&buf, id)
	if err != nil {
		return nil, err
	}
	described := &object{own: attributes}
	state := cmp.Or(described.get(attrState).Int(), int64(fsm.SecretActive))
	if state < 0 || state >= int64(len(stateNames)) {
		return nil, ErrDestroyed
	}
	payload, err := s.call(&buf, opGet, ttlv.String(tagID, id))
	if err != nil {
		return nil, err
	}
	o, _, value, err := readObject(id, payload)
	if err != nil {
		return nil, err
	}
	if len(value) > secrets.MaxValue {
		return nil, fail(invalidField, "The value has more than %d bytes.", secrets.MaxValue)
	}
	created := described.get(attrInitialDate).Int()
	for _, a := range o.own { // what the object itself says counts
		described.set(a)
	}
	described.drop(derived...)
	row := described.row()
	return &Exported{id, slices.Clone(value), o.Type, stateNames[state], slices.Compact(row.Names), row.Attributes, created}, nil
}

// attributes asks for all attributes, and then for those that the server lists but has left out.
func (s *Source) attributes(buf *ttlv.Writer, id string) (all []attribute, err error) {
	have := map[string]bool{}
	fetch := func(names ...ttlv.Item) error {
		payload, err := s.call(buf, opGetAttributes, append([]ttlv.Item{ttlv.String(tagID, id)}, names...)...)
		for it := range payload.All(tagAttribute) {
			if name, value := it.Get(tagAttributeName).Text(), it.Get(tagAttributeValue); value.Present() {
				have[name], all = true, append(all, stored(name, value))
			}
		}
		return err
	}
	if err := fetch(); err != nil {
		return nil, err
	}
	listed, err := s.call(buf, opGetAttributeList, ttlv.String(tagID, id))
	if err != nil && !Refused(err) { // not every server has the operation
		return nil, err
	}
	var missing []ttlv.Item
	for name := range listed.All(tagAttributeName) {
		if !have[name.Text()] {
			missing = append(missing, ttlv.String(tagAttributeName, name.Text()))
		}
	}
	if missing != nil {
		err = fetch(missing...)
		return all, err
	}
	return all, nil
}
