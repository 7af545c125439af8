package router

import (
	"math/rand/v2"
	"slices"
	"testing"

	"outrider/mesh/bundle"
	"outrider/mesh/internal/index"
	"outrider/mesh/internal/link"
	"outrider/mesh/internal/step"
	"outrider/mesh/reconcile"
	"outrider/mesh/routing"
)

// Whatever may go to chosen neighbours is found without a look at the rest.
func TestRoutedEntries(t *testing.T) {
	shared := step.New(step.Config{Salt: reconcile.Salt{1}})
	links := link.NewTable(shared)
	idx := index.New(shared, links)
	rt := New(shared, links, idx, nil, nil, nil)
	r := rand.New(rand.NewPCG(1, 2))
	var slots []uint32
	for i := range 2000 {
		switch at := r.IntN(len(slots) + 1); {
		case at == len(slots) || r.IntN(2) == 0:
			e := index.Entry{ID: bundle.ID{byte(i), byte(i >> 8)}, State: index.Pending, Size: uint32(routing.FloodMax + r.IntN(5)/4)}
			if r.IntN(10) == 0 {
				e.Kind = uint8(bundle.KindBlob)
			}
			e.Set(index.FlagArchive, r.IntN(10) == 0)
			slots = append(slots, idx.Add(e))
		case r.IntN(3) == 0:
			idx.Remove(slots[at])
			slots = slices.Delete(slots, at, at+1)
		default:
			idx.SetState(slots[at], []index.State{index.Held, index.Purged}[r.IntN(2)])
		}
		var routed []uint32
		for slot, e := range idx.AllRouted() {
			if routed = append(routed, slot); e.State == index.Free {
				t.Fatalf("step %d: a free slot is marked", i)
			}
		}
		for slot, e := range idx.All() {
			_, marked := slices.BinarySearch(routed, slot)
			if want := rt.isRouted(e) || e.State == index.Purged && e.Is(index.FlagArchive); e.State != index.Pending && marked != want {
				t.Fatalf("step %d: %+v is marked: %v", i, *e, marked)
			}
		}
	}
}
