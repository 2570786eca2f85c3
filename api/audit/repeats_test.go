package audit

import (
	"bytes"
	"fmt"
	"testing"
	"time"
)

// readsAsAlone checks that the record before has no influence on a record's traits.
func readsAsAlone(t *testing.T, before, rec []byte) {
	var alone, after traitReader
	own := bytes.Clone(before)
	after.read(own)
	clear(own)
	want := alone.read(rec)
	if ok := after.read(rec); ok != want || ok && fmt.Sprint(after.traits) != fmt.Sprint(alone.traits) {
		t.Fatalf("%s\nis read otherwise after\n%s", rec, before)
	}
}

func TestRepeatedRecords(t *testing.T) {
	rec := decryptRecord()
	first := rec.AppendJSON(nil)
	rec.EventID, rec.RequestID, rec.EventTime, rec.RequestParameters = "e", "r", rec.EventTime.Add(time.Hour), []byte(`{"eventName":"}"}`)
	second := rec.AppendJSON(nil)
	var r traitReader
	for i, text := range [][]byte{first, second, rec.AppendJSON(nil), second[:9], first, second} {
		ok := r.read(text)
		equal(t, fmt.Sprint("record ", i), []bool{r.repeated, ok}, []bool{i == 1 || i == 2 || i == 5, i != 3})
	}
	equal(t, "eventID", string(r.eventID), "e")
	for i := range second {
		readsAsAlone(t, first, second[:i])
		readsAsAlone(t, second[:i], second[:i])
		for _, c := range []byte(`x"\`) {
			changed := bytes.Clone(second)
			changed[i] = c
			readsAsAlone(t, first, changed)
		}
	}
}

func FuzzRepeatedRecords(f *testing.F) {
	f.Add([]byte(`{"eventID":"a","trent":1,"readOnly":true}`), []byte(`{"eventID":"\n","trent":{},"readOnly":true}`))
	f.Fuzz(readsAsAlone)
}
