package fleet

import (
	"context"
	"slices"
	"sync"
	"time"

	"outrider/mesh"
	"outrider/mesh/bundle"
	"outrider/node/api/wire"
	"outrider/node/fleet/boot"
)

// A probe sends the test message of a trial, which is an empty note. The answer is a
// neighbour's custody acknowledgement, which the core and nodes of every release send.
type probe struct {
	env *env

	mu               sync.Mutex
	wanted           bool // a trial is in progress
	id               bundle.ID
	stored, answered bool
}

// send stores the test message and reads it back, once for each trial.
func (pr *probe) send(ctx context.Context, t *boot.Trial) {
	pr.mu.Lock()
	pr.wanted = t != nil
	due := pr.wanted && !pr.stored
	pr.mu.Unlock()
	if !due {
		return
	}
	b, err := pr.env.bundleOf(nil, t.Within.Truncate(time.Hour)+2*time.Hour)
	if err != nil {
		return
	}
	pr.mu.Lock()
	pr.id = b.ID()
	pr.mu.Unlock()
	if err = pr.env.submit(ctx, b); err == nil {
		_, err = pr.env.Agent.Load(ctx, b.ID())
	}
	pr.mu.Lock()
	defer pr.mu.Unlock()
	pr.stored = err == nil // the supervisor reports a failure
}

func (pr *probe) carried(e mesh.Carried) {
	pr.mu.Lock()
	defer pr.mu.Unlock()
	if e.ID == pr.id && pr.env.isNodeOrCore(e.Peer) {
		pr.answered = true
	}
}

// Pulse returns the node's answer to its supervisor's health check. It waits for one step of
// the mesh agent.
func (m *Manager) Pulse() wire.Pulse { return m.probe.pulse() }

func (pr *probe) pulse() wire.Pulse {
	p := wire.Pulse{Version: pr.env.Version, Contact: slices.ContainsFunc(pr.env.Agent.Neighbours(), func(n mesh.Neighbour) bool { return pr.env.isNodeOrCore(n.Peer) })}
	p.DiskFailing = pr.env.Failing != nil && pr.env.Failing() != ""
	pr.mu.Lock()
	defer pr.mu.Unlock()
	if pr.wanted {
		p.Contact, p.NotStored = pr.answered, !pr.stored
	}
	return p
}

func (pr *probe) isWanted() bool {
	pr.mu.Lock()
	defer pr.mu.Unlock()
	return pr.wanted
}
