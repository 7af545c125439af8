package stick

import (
	"context"
	"fmt"
	"net"
	"sync"
	"sync/atomic"

	"outrider/mesh/cla"
	"outrider/mesh/cla/pipe"
	"outrider/mesh/identity"
	"outrider/node/api/wire"
	"outrider/node/clocks"
	"outrider/node/internal/base/sleep"
	"outrider/offline/roster"
)

// A Host is the node's side of a sync with a USB drive. The drive runs its own mesh agent,
// which is accepted as a neighbour because the operator plugged it in. Host implements
// [Carrier].
type Host struct {
	Roster  *roster.Roster
	Clock   *clocks.Clock
	Serve   func(context.Context, cla.Link) // runs the mesh protocol until the link ends
	Prepare func(context.Context)           // submits, for a sync, the bundles that were put off; may be nil

	active atomic.Int32
	last   atomic.Pointer[wire.HealthCarry]
}

// Syncing reports whether a drive is connected now.
func (h *Host) Syncing() bool { return h.active.Load() > 0 }

// Last returns the result of the last sync, or nil.
func (h *Host) Last() *wire.HealthCarry { return h.last.Load() }

// CarryTerms returns the network parameters that a drive's agent needs.
func (h *Host) CarryTerms() CarryTerms {
	secret := h.Roster.Secrets()[0]
	return CarryTerms{
		Network: h.Roster.Root().ID(), Root: h.Roster.Root().Raw(), Salt: secret.ReconcileSalt(), Generation: uint64(secret.Generation),
		Opsec: h.Roster.Root().Preset() == identity.PresetOpsec, Ceiling: h.Roster.Root().Preset().MaxDelay(), ClockTrusted: h.Clock.Trusted() || clocks.KernelSynced(),
	}
}

// Carry syncs with the drive at the other end of conn, and returns when the link ends.
func (h *Host) Carry(ctx context.Context, conn net.Conn, medium identity.NodeID) error {
	stream, ok := conn.(pipe.Conn)
	if !ok {
		return fmt.Errorf("node: carry: a stream of type %T cannot be a link", conn)
	}
	link := pipe.New(stream, nil, medium, cla.Info{Class: cla.LAN, Addr: "carry", Version: 1})
	h.active.Add(1)
	defer h.active.Add(-1)
	h.Serve(ctx, link)
	return nil
}

// keepPrepared calls Prepare now, and after changes of the roster until stop is called. Bundles
// that wait for keys thus leave with the drive that brings those keys.
func (h *Host) keepPrepared(ctx context.Context) (stop func()) {
	changed := h.Roster.Changed()
	h.Prepare(ctx)
	done := make(chan struct{})
	var following sync.WaitGroup
	following.Go(func() {
		for {
			select {
			case <-done:
				return
			case <-changed:
			}
			sleep.For(ctx, syncPollInterval) // keys come in bursts
			changed = h.Roster.Changed()
			h.Prepare(context.WithoutCancel(ctx)) // the end of the sync is no failure
		}
	})
	return func() {
		close(done)
		following.Wait()
	}
}

// Carried stores the result of a sync for the health report, until the next sync or restart.
func (h *Host) Carried(r wire.CarryResult) {
	h.last.Store(&wire.HealthCarry{Ended: h.Clock.Now(), CarryResult: r})
}

// TakeRoot does nothing, because this node already has the root record.
func (h *Host) TakeRoot(context.Context, []byte) error { return nil }
