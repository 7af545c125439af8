package uplink

import (
	"errors"
	"os"
	"sync"
	"time"

	"outrider/mesh"
	"outrider/mesh/bundle"
	"outrider/mesh/identity"
	"outrider/node/internal/transport/gateway"
	"outrider/offline/coresync"
)

const (
	idFile   = "id"            // of the core that was reached last
	countFor = 2 * time.Second // that a count of what waits is reused: it scans the node's index
)

// Backhaul returns what the node announces as a gateway, nil if it is none.
func (u *Uplink) Backhaul() gateway.Backhaul {
	if u == nil || u.broken != nil {
		return nil
	}
	return backhaul{u}
}

type backhaul struct{ u *Uplink }

func (b backhaul) Link() gateway.Link {
	st := b.u.edge.Status()
	up, reached := b.u.Standing()
	return gateway.Link{Up: up, ServiceFails: errors.Is(st.Error, coresync.ErrService), Limited: st.Full || st.Limited, Core: st.Core, Reached: reached}
}

func (b backhaul) Changed() <-chan struct{} { return b.u.edge.ConditionChanged() }

func (b backhaul) Progressed() <-chan struct{} { return b.u.edge.Progressed() }

// Time returns the time of the core's servers, or false while the connection is down.
func (b backhaul) Time() (time.Time, bool) {
	st := b.u.edge.Status()
	return st.Clock, st.Up && !st.Clock.IsZero()
}

// Waiting counts the items that have yet to cross the link, in either direction.
func (b backhaul) Waiting() int {
	return b.u.waiting.get(func() int {
		st := b.u.Core()
		return st.Waiting + st.Arriving + b.u.edge.Status().Pending
	})
}

// unsent counts the node's bundles that are not known to be at the core. The store is nil if
// none was ever reached.
func (u *Uplink) unsent(store *unitStore) (n int) {
	plan := u.node.Unit.Plan()
	u.node.Agent.Each(mesh.StateHeld, func(id bundle.ID, tag identity.Tag) {
		if !plan.Local(tag) && (store == nil || !store.ledger.Has(id)) && plan.Handles(tag) {
			n++
		}
	})
	return n
}

type recentCount struct {
	mu sync.Mutex
	n  int
	at time.Time
}

func (c *recentCount) get(count func() int) int {
	c.mu.Lock()
	defer c.mu.Unlock()
	if time.Since(c.at) >= countFor {
		c.n, c.at = count(), time.Now()
	}
	return c.n
}

// lastCore names the ledger that tells what waits before the core is reached again.
func (u *Uplink) lastCore() (core [16]byte, ok bool) {
	raw, _ := os.ReadFile(u.node.file(idFile))
	ok = copy(core[:], raw) == len(core)
	return core, ok
}
