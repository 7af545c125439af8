package node

import (
	"testing"
	"time"

	"outrider/field-tests/wait"
	"outrider/mesh/bundle"
	"outrider/mesh/identity"
	"outrider/node/clocks"
	"outrider/node/rewrap"
	"outrider/offline/roster"
	"outrider/store"
)

// A node that learns late that it was off for over a year drops the bundles of its control
// objects. It makes new ones at once, not with the round of ten minutes later.
func TestControlObjectsGetNewBundlesOnceTimeOffIsCounted(t *testing.T) {
	t.Parallel()
	const off = 400 * 24 * time.Hour
	h, alice, _ := founded(t)
	r := up(t, h, onLoopback(t))
	r.login(alice, alicePassword)
	if err := r.down(); err != nil {
		t.Fatal(err)
	}
	var n *Node
	upWith(t, h, onLoopback(t), func(made *Node) {
		n = made
		n.clock = clocks.New(roster.NewClock(func() time.Time { return time.Now().Add(off) }, time.Time{}), func() bool { return false }, clocks.Look)
	})
	var m *member
	wait.Until(t, "the node to run", func() bool {
		n.asked.RLock()
		defer n.asked.RUnlock()
		m = n.member
		return m != nil
	})
	rewrapped := func() bool {
		for b := range m.store.Bundles(store.Query{Index: store.ByTag, Tag: identity.ControlTag(m.roster.Secrets()[0].TagKey())}) {
			if h, err := bundle.ParseHeader(b.Header); err == nil && h.Lifetime > rewrap.Lifetime {
				return true
			}
		}
		return false
	}
	if rewrapped() {
		t.Fatal("the time off was counted by a clock that nothing vouches for")
	}
	m.time.CountOff(t.Context(), off)
	wait.Until(t, "new bundles", rewrapped)
}
