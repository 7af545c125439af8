package mesh_test

import (
	"testing"
	"time"

	"outrider/field-tests/tier"
	"outrider/mesh"
	"outrider/mesh/bundle"
	"outrider/mesh/cla"
)

// A neighbour asks for more at once than waits for a link. What did not fit follows
// at once, whichever side looks for the difference.
func TestLongBacklogFlowsOn(t *testing.T) {
	tier.Slow(t)
	const backlog = 24_000
	for _, id := range []byte{1, 3} {
		r := newRig(t)
		a, b := r.node(id, nil), r.node(2, nil)
		var ids []bundle.ID
		for i := range uint64(backlog) {
			x := msg(t, i, 16, bundle.Routine)
			a.submitOnly(x, mesh.SubmitOptions{})
			r.run()
			ids = append(ids, x.ID())
		}
		r.connect(a, b, cla.LAN)
		r.advance(time.Second)
		missing := 0
		for _, id := range ids {
			if !b.store.Holds(id) {
				missing++
			}
		}
		if missing > 0 {
			t.Errorf("node %d: %d of %d are missing", id, missing, backlog)
		}
	}
}
