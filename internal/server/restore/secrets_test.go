package restore

import (
	"encoding/json"
	"testing"
)

func TestSecretsInTheReport(t *testing.T) {
	for _, c := range []struct {
		event, notes  string
		lost, revoked int
	}{
		{"Register", `{"secretId":"a","secretChange":"CreateSecret"}`, 1, 0},
		{"PutSecretValue", `{"secretId":"a","secretChange":"PutSecretValue","secretVersion":"2"}`, 1, 0},
		{"DestroySecret", `{"secretId":"a","secretChange":"DestroySecret"}`, 0, 1},
		{"UndeleteSecret", `{"secretId":"a","secretChange":"UndeleteSecret"}`, 0, 1},
		{"ReKey", `{"secretId":"b","secretId2":"a","secretChange":"CreateSecret","secretChange2":"UpdateSecret"}`, 1, 1},
		{"EraseSecret", `null`, 0, 0},
	} {
		var r record
		if err := json.Unmarshal([]byte(`{"eventName":"`+c.event+`","additionalEventData":`+c.notes+`}`), &r); err != nil {
			t.Fatal(err)
		}
		var h history
		h.add(&r)
		if len(h.Lost) != c.lost || len(h.Revoked) != c.revoked {
			t.Errorf("%s is listed %d times as lost and %d to repeat, want %d and %d", c.event, len(h.Lost), len(h.Revoked), c.lost, c.revoked)
		}
		if len(h.LostMaterial) != c.lost {
			t.Errorf("%s is listed %d times as lost material, want %d", c.event, len(h.LostMaterial), c.lost)
		}
		for _, listed := range append(h.Lost, h.Revoked...) {
			if string(listed.Request) != c.notes {
				t.Errorf("%s is listed with %s, want %s", c.event, listed.Request, c.notes)
			}
		}
	}
}
