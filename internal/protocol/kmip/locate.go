package kmip

import (
	"bytes"
	"context"
	"slices"
	"strconv"
	"strings"

	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/internal/protocol/kmip/ttlv"
	"github.com/trentkms/trent/internal/service/secrets"
)

const (
	maxFilters = 32
	// storedOnline is the bit of Storage Status Mask that all objects have.
	storedOnline = 1
	// stepsPerAttribute is what looking at an attribute costs of a request's budget, beside its bytes.
	stepsPerAttribute = 4
)

// filter is an attribute that an object must have. A date may be a range.
type filter struct {
	attribute
	value  ttlv.Item
	ranged bool
	until  int64
}

// readFilters refuses what it does not understand: a filter that is ignored finds the wrong key.
func readFilters(filters []filter, in ttlv.Item) (_ []filter, err error) {
	for it := range in.Members() {
		switch {
		case it.Tag == tagAttribute:
			filters, err = addFilter(filters, it)
		case in.Tag == tagRequestPayload && it.Tag == tagTemplateAttribute: // as FortiGate sends them
			filters, err = readFilters(filters, it)
		case in.Tag == tagRequestPayload && (it.Tag == tagMaximumItems || it.Tag == tagOffsetItems || it.Tag == tagStorageStatusMask):
			if it.Int() < 0 {
				err = fail(invalidField, "Item %06X is negative.", it.Tag)
			}
		default:
			err = fail(invalidField, "Locate does not understand item %06X.", it.Tag)
		}
		if err != nil {
			return nil, err
		}
	}
	return filters, nil
}

func addFilter(filters []filter, it ttlv.Item) ([]filter, error) {
	a, r, err := readAttribute(it)
	if err != nil {
		return nil, err
	}
	if a.Name == attrDigest { // it would open every value, and tell a guess from the truth
		return nil, fail(invalidField, "Locate does not search by Digest.")
	}
	value := it.Get(tagAttributeValue)
	if i := slices.IndexFunc(filters, func(f filter) bool { return f.Name == a.Name && !f.ranged }); i >= 0 && r.of == ttlv.DateTime {
		filters[i].ranged, filters[i].until = true, value.Int()
		return filters, nil
	}
	if len(filters) == maxFilters {
		return nil, fail(invalidField, "Locate takes at most %d attributes.", maxFilters)
	}
	return append(filters, filter{attribute: a, value: value}), nil
}

// matches compares as the specification says: a mask and a structure need only contain the filter's.
func (c *call) matches(f *filter, a attribute) bool {
	switch {
	case a.Name != f.Name || a.Type != f.Type:
		return false
	case f.ranged:
		date, _ := strconv.ParseInt(a.Value, 10, 64) // the store has checked it
		return date >= min(f.value.Int(), f.until) && date <= max(f.value.Int(), f.until)
	case a.Name == attrUsage:
		return valueOf(a).Int()&f.value.Int() == f.value.Int()
	case a.Type != secrets.Structure:
		return a.Value == f.Value
	}
	steps := len(a.Value)/16 + 1
	if !c.request.Work.Spend(steps) { // for decoding it, which a filter without members causes too
		return false
	}
	have := valueOf(a)
	for want := range f.value.Members() {
		got := have.Get(want.Tag)
		if !c.request.Work.Spend(steps) || got.Type != want.Type || !bytes.Equal(got.Value, want.Value) {
			return false
		}
	}
	return true
}

// locate lists newest first, in every version from Offset Items on: libkmip pages so in version 1.0.
func (c *call) locate(context.Context) error {
	c.placeholder = ""
	filters, err := readFilters(nil, c.in)
	if mask := c.in.Get(tagStorageStatusMask).Int(); err != nil || mask != 0 && mask&storedOnline == 0 {
		return err
	}
	var query secrets.Query
	if i := slices.IndexFunc(filters, func(f filter) bool { return f.Name == attrName }); i >= 0 {
		query.Name = filters[i].Value
		c.request.Note("name", strings.ToValidUTF8(query.Name[:min(len(query.Name), fsm.MaxSecretID)], ""))
		filters = slices.Delete(filters, i, i+1)
	}
	implied := slices.ContainsFunc(filters, func(f filter) bool { return slices.Contains(impliedNames, f.Name) })
	skip, most, found, last := c.in.Get(tagOffsetItems).Int(), c.in.Get(tagMaximumItems).Int(), int64(0), ""
	for s, err := range c.keyring.List(query) {
		if err != nil {
			return err
		}
		if len(filters) > 0 {
			o := c.objectOf(s)
			all := o.all()
			if implied { // they would slow down every search
				all = append(all, o.implied()...)
			}
			c.request.Work.Spend(len(all) * (stepsPerAttribute + len(filters)/8)) // List ends when the budget does
			if slices.ContainsFunc(filters, func(f filter) bool {
				return !slices.ContainsFunc(all, func(a attribute) bool { return c.matches(&f, a) })
			}) {
				continue
			}
		}
		if skip--; skip >= 0 {
			continue
		}
		c.out.Add(ttlv.String(tagID, s.ID))
		if found, last = found+1, s.ID; found == most || c.fits() != nil {
			break
		}
	}
	if found == 1 {
		c.placeholder = last
	}
	return c.request.Work.Err() // a comparison that was cut short has said no
}
