package fleet

import (
	"context"
	"slices"
	"time"

	"outrider/mesh"
	"outrider/mesh/bundle"
	"outrider/node/api/wire"
	"outrider/node/fleet/boot"
)

// A probe is the test message of a trial: an empty note. Its answer is a neighbour's
// custody acknowledgement, which nodes of every release and the core give.
type probe struct {
	wanted           bool // a trial is on
	id               bundle.ID
	stored, answered bool
}

// sendProbe stores the test message and reads it back, unless that is done.
func (k *Desk) sendProbe(ctx context.Context, t *boot.Trial) {
	k.mu.Lock()
	k.probe.wanted = t != nil
	due := k.probe.wanted && !k.probe.stored
	k.mu.Unlock()
	if !due {
		return
	}
	b, err := k.bundleOf(nil, t.Within.Truncate(time.Hour)+2*time.Hour)
	if err != nil {
		return
	}
	k.mu.Lock()
	k.probe.id = b.ID()
	k.mu.Unlock()
	if err = k.submit(ctx, b); err == nil {
		_, err = k.d.Agent.Load(ctx, b.ID())
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	k.probe.stored = err == nil // the supervisor reports a failure
}

func (k *Desk) carried(e mesh.Carried) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if e.ID == k.probe.id && k.noStick(e.Peer) {
		k.probe.answered = true
	}
}

// Pulse is the node's answer to its supervisor. It takes a step of the agent.
func (k *Desk) Pulse() wire.Pulse {
	p := wire.Pulse{Version: k.d.Version, Contact: slices.ContainsFunc(k.d.Agent.Neighbours(), func(n mesh.Neighbour) bool { return k.noStick(n.Peer) })}
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.probe.wanted {
		p.Contact, p.NotStored = k.probe.answered, !k.probe.stored
	}
	return p
}
