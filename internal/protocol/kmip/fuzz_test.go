package kmip

import (
	"testing"

	"github.com/trentkms/trent/internal/protocol/kmip/ttlv"
)

// FuzzMessage: no message makes the readers of requests panic, and every attribute that they take can
// be answered, and is then read as the same.
func FuzzMessage(f *testing.F) {
	name := attributeItem(attribute{Name: attrName, Type: "Text", Value: "k"}, ttlv.Item{})
	own := attributeItem(numeric("x-a", ttlv.DateTime, -1), ttlv.Item{})
	key := ttlv.Struct(tagKeyBlock, number(tagKeyFormatType, formatRaw), ttlv.Struct(tagKeyValue, ttlv.Item{Tag: tagKeyMaterial, Type: ttlv.Bytes, Value: []byte{1}}))
	var w ttlv.Writer
	w.Add(ttlv.Struct(tagRequestMessage, ttlv.Struct(tagRequestHeader, version(4), number(tagBatchCount, 1)), ttlv.Struct(tagBatchItem,
		ttlv.Struct(tagRequestPayload, number(tagObjectType, 2), ttlv.Struct(tagTemplateAttribute, name, own), ttlv.Struct(tagSymmetricKey, key)))))
	f.Add(w.B)
	for _, of := range []kind{certificateObject, templateObject} {
		body := ttlv.Struct(of.tag, number(tagCertificateType, certificateX509), bytesItem(tagCertificateValue, []byte{0x30, 0}), own)
		w = ttlv.Writer{}
		w.Add(ttlv.Struct(tagRequestMessage, ttlv.Struct(tagRequestHeader, version(4), number(tagBatchCount, 1)),
			ttlv.Struct(tagBatchItem, ttlv.Struct(tagRequestPayload, number(tagObjectType, of.code), body))))
		f.Add(w.B)
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		var m message
		if m.open(b) != nil {
			return
		}
		for _, item := range m.items {
			payload := item.Get(tagRequestPayload)
			_, _ = readFilters(nil, payload)
			o, _, _, err := readObject("id", payload)
			if err != nil || o.take(payload.Get(tagTemplateAttribute)) != nil {
				continue
			}
			for _, a := range o.own {
				if value := valueOf(a); !value.Present() || stored(a.Name, value) != a {
					t.Errorf("the attribute %v is answered as %v", a, value)
				}
			}
		}
	})
}
