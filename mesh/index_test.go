package mesh

import (
	"math/rand/v2"
	"slices"
	"testing"

	"outrider/mesh/bundle"
	"outrider/mesh/reconcile"
	"outrider/mesh/routing"
)

// Whatever may go to chosen neighbours is found without a look at the rest.
func TestRoutedEntries(t *testing.T) {
	shared := newEnv(Config{Salt: reconcile.Salt{1}})
	links := newLinkTable(shared)
	idx := newIndex(shared, links)
	rt := newRouter(shared, links, idx, nil, nil, nil)
	r := rand.New(rand.NewPCG(1, 2))
	var slots []uint32
	for i := range 2000 {
		switch at := r.IntN(len(slots) + 1); {
		case at == len(slots) || r.IntN(2) == 0:
			e := entry{id: bundle.ID{byte(i), byte(i >> 8)}, state: pending, size: uint32(routing.FloodMax + r.IntN(5)/4)}
			if r.IntN(10) == 0 {
				e.kind = uint8(bundle.KindBlob)
			}
			e.set(flagArchive, r.IntN(10) == 0)
			slots = append(slots, idx.add(e))
		case r.IntN(3) == 0:
			idx.remove(slots[at])
			slots = slices.Delete(slots, at, at+1)
		default:
			idx.setState(slots[at], []state{held, purged}[r.IntN(2)])
		}
		var routed []uint32
		for slot, e := range idx.allRouted() {
			if routed = append(routed, slot); e.state == free {
				t.Fatalf("step %d: a free slot is marked", i)
			}
		}
		for slot, e := range idx.all() {
			_, marked := slices.BinarySearch(routed, slot)
			if want := rt.isRouted(e) || e.state == purged && e.is(flagArchive); e.state != pending && marked != want {
				t.Fatalf("step %d: %+v is marked: %v", i, *e, marked)
			}
		}
	}
}
