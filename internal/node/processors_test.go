package node

import (
	"slices"
	"testing"
)

func TestSpareThreads(t *testing.T) {
	var set []int
	p := &processors{count: 2, threads: func(n int) { set = append(set, n) }}
	for _, crowded := range []bool{true, true, false} {
		p.spare(crowded)
	}
	if want := []int{2 + spareThreads}; !slices.Equal(set, want) {
		t.Errorf("while one of two nodes is still crowded, the threads were set to %v, want %v", set, want)
	}
	if p.spare(false); !slices.Equal(set[1:], []int{0}) {
		t.Errorf("afterwards they were set to %v, want the default", set[1:])
	}
}

func TestChosenThreadsStay(t *testing.T) {
	t.Setenv("GOMAXPROCS", "")
	if findProcessors(2, 2).machine().Crowded == nil {
		t.Error("a node with the whole machine has no spare threads, want some")
	}
	if findProcessors(2, 64).machine().Crowded != nil {
		t.Error("a node with a quota has spare threads, want none")
	}
	t.Setenv("GOMAXPROCS", "2")
	if findProcessors(2, 2).machine().Crowded != nil {
		t.Error("a node with GOMAXPROCS has spare threads, want none")
	}
}
