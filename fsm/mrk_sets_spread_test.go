package fsm

import (
	"bytes"
	"fmt"
	"testing"
)

// rotate makes another material current in a region, or begins to spread it.
func (w *world) rotate(r *modelRegion) Result {
	w.t.Helper()
	k := w.keyOf(r)
	if k == nil || k.Current < 0 {
		return Result{}
	}
	w.next++
	m := Material{ID: materialID(w.next), Domain: 1, Blob: fmt.Append(nil, w.next), State: MaterialCurrent, AddedAt: w.time}
	return w.do(r, &RotateKey{Key: w.key, From: k.Materials[k.Current].ID, Material: m, Type: RotationOnDemand})
}

// TestNewPrimaryWaitsForAllRegions: a region becomes the primary while a rotation spreads. It encrypts with the new material once every
// region has it, whatever the others had when it was the primary before.
func TestNewPrimaryWaitsForAllRegions(t *testing.T) {
	for name, takeOver := range map[string]func(w *world, a, b, c *modelRegion){
		"given to it": func(w *world, a, b, _ *modelRegion) {
			w.do(a, &MovePrimary{w.key, b.name, nil})
			w.do(b, w.tell(a))
		},
		"inherited": func(w *world, a, b, c *modelRegion) {
			w.lose(a, uint64(w.time))
			for _, r := range []*modelRegion{c, b} {
				w.do(r, &ForgetRegion{a.name, w.lost[a.name]})
			}
			w.hear(b, c, true)
		},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t, 1, "a-1", "b-1", "c-1")
			a, b, c := w.regions[0], w.regions[1], w.regions[2]
			for _, to := range []string{b.name, c.name} {
				w.do(a, &AddReplica{w.key, to, NewReplica{Policy: policy1}})
			}
			w.settle()
			give := func(from, to *modelRegion) {
				if res := w.do(from, &MovePrimary{w.key, to.name, nil}); res.Code != OK {
					t.Fatal(res)
				}
				w.settle()
			}
			give(a, b)
			if res := w.rotate(b); res.Code != OK {
				t.Fatal(res)
			}
			w.settle() // b knows that c has all of that
			give(b, a)
			if res := w.rotate(a); res.Code != OK {
				t.Fatal(res)
			}
			next := w.keyOf(a).Spreading().ID
			w.do(b, w.tell(a))
			takeOver(w, a, b, c)
			w.do(b, &TendKeys{[]KeyRef{w.key}}) // the model checks whether others lack the material that b encrypts with
			if !w.leading(b) {
				t.Fatal("the region is not the primary")
			}
			if m := w.keyOf(b).Spreading(); m == nil || !bytes.Equal(m.ID, next) {
				t.Fatal("the rotation is over although a region lacks the material")
			}
			w.settle()
			for _, r := range []*modelRegion{b, c} {
				if k := w.keyOf(r); !bytes.Equal(k.Materials[k.Current].ID, next) {
					t.Errorf("%s does not encrypt with the new material in the end", r.name)
				}
			}
		})
	}
}
