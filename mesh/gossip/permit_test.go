package gossip

import (
	"net/netip"
	"sync/atomic"
	"testing"

	"outrider/field-tests/wait"
)

func TestPermitHoldsGossipBack(t *testing.T) {
	for _, inbound := range []bool{false, true} {
		var open atomic.Bool
		var refused atomic.Int32
		permit := func(c *Config) {
			c.Permit = func(_ netip.Addr, in bool) bool {
				if open.Load() || in != inbound {
					return true
				}
				refused.Add(1)
				return false
			}
		}
		a := start(t, 1, permit)
		b := start(t, 2, with(permit, seeds(a)))
		wait.Until(t, "refusals", func() bool { return refused.Load() >= 2 })
		if a.Around()+b.Around() != 0 {
			t.Errorf("inbound %v: they have met", inbound)
		}
		open.Store(true)
		b.Recheck()
		wait.Until(t, "they meet", func() bool { return a.sees(2) && b.sees(1) })
	}
}
