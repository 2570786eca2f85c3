package values

import (
	"encoding/json"
	"testing"
)

func TestBudget(t *testing.T) {
	if b := For(0); !b.Take(Max, 1) || b.Take(1, 0) {
		t.Errorf("a budget does not end after %d values", Max)
	}
	if b := For(1000); !b.Take(1, factor*1000+allowance) || b.Take(1, 1) {
		t.Error("a budget does not end after its bytes")
	}
}

func FuzzAppendText(f *testing.F) {
	f.Add("a\"\\\n\r\t\x00\x1f<ü\xff\xf0\x9f")
	f.Fuzz(func(t *testing.T, text string) {
		budget := For(2 * len(text))
		before := budget.bytes
		encoded, _ := AppendText(&budget, nil, text)
		var got string
		if err := json.Unmarshal(encoded, &got); err != nil || got != string([]rune(text)) || len(encoded) > before-budget.bytes {
			t.Errorf("AppendText(%q) = %s (%v) and charges %d bytes, want the text, all charged", text, encoded, err, before-budget.bytes)
		}
	})
}
