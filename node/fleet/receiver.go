package fleet

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"outrider/mesh"
	"outrider/mesh/bundle"
	"outrider/mesh/identity"
	"outrider/node/fleet/note"
)

// A receiver passes notes from the mesh to the ledger.
type receiver struct {
	env    *env
	ledger *ledger
	probe  *probe
	wake   func() // called when a program may have arrived

	opened time.Time
	cloned atomic.Bool
	roster <-chan struct{} // the roster's change signal, as watchTags last saw it

	mu    sync.Mutex
	tags  map[identity.Tag]bool // the note tags that are being watched
	early []bundle.ID           // reports that wait for their node's certificate
}

// noticeClone examines a report that another machine sent. If it is signed with this node's key
// and was made during this run, the data directory has been copied.
func (rc *receiver) noticeClone(raw []byte, age time.Duration) {
	uptime := time.Since(rc.opened)
	if age >= uptime || !note.SignedBy(raw, rc.env.self) {
		return
	}
	r, err := note.ReadReport(rc.env.Roster.Root().ID(), raw)
	if err != nil || r.Clock < rc.env.Clock.Now().Add(-uptime).Unix() { // a relay that was switched off understates the age
		return
	}
	if !rc.cloned.Swap(true) {
		rc.env.Log.Error("another machine uses this node's identity: see `outrider doctor`")
	}
}

// watchTags watches the note tags of all generations of the network secret. After a roster
// change, it retries the reports that arrived before their node's certificate.
func (rc *receiver) watchTags(ctx context.Context) {
	var unwatched []identity.Tag
	rc.mu.Lock()
	for _, s := range rc.env.Roster.Secrets() {
		if t := note.Tag(s); !rc.tags[t] {
			rc.tags[t] = true
			unwatched = append(unwatched, t)
		}
	}
	rc.mu.Unlock()
	if len(unwatched) > 0 {
		rc.env.Agent.WatchQuiet(unwatched, nil)
	}
	changed := rc.env.Roster.Changed()
	if changed == rc.roster {
		return
	}
	rc.roster = changed
	rc.mu.Lock()
	early := rc.early
	rc.early = nil
	rc.mu.Unlock()
	for _, id := range early {
		rc.read(ctx, id)
	}
}

func (rc *receiver) run(ctx context.Context, events *mesh.Subscription) error {
	defer events.Close()
	for {
		e, err := events.Next(ctx)
		if err != nil || ctx.Err() != nil {
			return nil // ctx has ended, or the agent has, which reports its own error
		}
		switch e := e.(type) {
		case mesh.Arrived:
			rc.mu.Lock()
			ours := rc.tags[e.Tag]
			rc.mu.Unlock()
			if ours {
				rc.read(ctx, e.ID)
			}
		case mesh.Carried:
			rc.probe.carried(e)
		case mesh.BlobComplete:
			rc.wake()
		}
	}
}

// read passes a bundle's note to the ledger. Any member can send anything under the tag, so an
// invalid note is only logged for debugging.
func (rc *receiver) read(ctx context.Context, id bundle.ID) {
	b, err := rc.env.Agent.Load(ctx, id)
	if err != nil {
		return // the bundle has been removed meanwhile
	}
	raw, err := note.Open(rc.env.Roster.Secrets(), b.Payload)
	switch {
	case err != nil, len(raw) == 0: // an empty note is a probe
	case note.IsReport(raw):
		x := rc.env.Agent.Explain(id)
		if x.State == mesh.StateHeld && !x.Own {
			rc.noticeClone(raw, x.Age)
		}
		err = rc.ledger.addReport(raw, rc.env.Clock.Now().Add(-x.Age))
	default:
		err = rc.ledger.addOrder(raw)
	}
	if errors.Is(err, errEarly) {
		rc.mu.Lock()
		if len(rc.early) < maxEarly {
			rc.early = append(rc.early, id)
		}
		rc.mu.Unlock()
	} else if err != nil {
		rc.env.Log.Debug("rejected a node report or admin command", "bundle", id, "err", err)
	}
}
