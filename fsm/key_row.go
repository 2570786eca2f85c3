package fsm

import "bytes"

// decodeKey reads a row of keys in a snapshot. Keys are nearly all of a large one, and decide how long a node takes to start. So the usual rows
// are read here, without reflection, and share their texts with the row before them, which may be nil. Every other row goes to the library,
// which alone refuses rows: a field that is not known here costs time, and nothing else.
func decodeKey(data []byte, previous any) (any, error) {
	before, ok := previous.(*Key)
	if !ok {
		before = new(Key)
	}
	r := rowReader{rest: data}
	if k := r.key(before); !r.unusual && len(r.rest) == 0 {
		return k, nil
	}
	return decodeRow[Key](data, nil)
}

func (r *rowReader) key(before *Key) *Key {
	k := new(Key)
	for field := range r.fields {
		switch field {
		case 1:
			k.Account = r.textLike(before.Account)
		case 2:
			k.ID = r.text()
		case 3:
			k.Spec = r.textLike(before.Spec)
		case 4:
			k.Usage = r.textLike(before.Usage)
		case 5:
			k.Origin = r.textLike(before.Origin)
		case 6:
			k.Manager = r.textLike(before.Manager)
		case 7:
			k.MultiRegion = r.flag()
		case 8:
			k.Description = r.textLike(before.Description)
		case 9:
			readNumber(r, &k.CreatedAt)
		case 10:
			k.Enabled = r.flag()
		case 13:
			k.Policy = r.textLike(before.Policy)
		case 14:
			k.Tags = readList(r, func(t *Tag) { r.pair(&t.Key, &t.Value) })
		case 15:
			k.Materials = readList(r, r.material)
		case 16:
			readNumber(r, &k.Current)
		case 17:
			k.Rotation = r.rotation()
		case 18:
			readNumber(r, &k.OnDemandRotations)
		case 30:
			readNumber(r, &k.PolicyVersion)
		case 31:
			readNumber(r, &k.TagsVersion)
		case 32:
			readNumber(r, &k.AliasVersion)
		case 33:
			readNumber(r, &k.Version)
		case 34:
			readNumber(r, &k.AliasCount)
		case 35:
			readNumber(r, &k.GrantCount)
		case 36:
			k.PolicyPrincipals = readList(r, func(p *PolicyPrincipal) { r.pair(&p.ARN, &p.ID) })
		default:
			r.giveUp()
		}
	}
	return k
}

func (r *rowReader) material(m *Material) {
	for field := range r.fields {
		switch field {
		case 1:
			m.ID = bytes.Clone(r.content(majorBytes))
		case 2:
			readNumber(r, &m.Domain)
		case 3:
			m.Blob = bytes.Clone(r.content(majorBytes))
		case 4:
			m.Public = Bytes(r.content(majorBytes))
		case 5:
			readNumber(r, &m.State)
		case 6:
			readNumber(r, &m.AddedAt)
		case 7:
			readNumber(r, &m.RotatedAt)
		case 8:
			m.RotationType = r.text()
		default:
			r.giveUp()
		}
	}
}

func (r *rowReader) rotation() *Rotation {
	rotation := new(Rotation)
	for field := range r.fields {
		switch field {
		case 1:
			rotation.Enabled = r.flag()
		case 2:
			readNumber(r, &rotation.PeriodDays)
		case 3:
			readNumber(r, &rotation.NextAt)
		default:
			r.giveUp()
		}
	}
	return rotation
}

// pair reads a structure of two texts.
func (r *rowReader) pair(first, second *string) {
	for field := range r.fields {
		switch field {
		case 1:
			*first = r.text()
		case 2:
			*second = r.text()
		default:
			r.giveUp()
		}
	}
}
