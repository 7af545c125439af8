package gateway

import (
	"context"
	"crypto/rand"
	"maps"
	"slices"
	"sync"
	"time"

	"golang.org/x/time/rate"

	"outrider/mesh"
	"outrider/mesh/bundle"
	"outrider/mesh/cla"
	"outrider/mesh/identity"
)

const (
	// maxEvents bounds the events that wait for the service. Beyond it the store is read anew.
	maxEvents = 4096
	// A node sends one note in noteEvery after a burst, whatever goes wrong.
	noteEvery = 2 * time.Second
	noteBurst = 128
)

type outgoing struct {
	note
	to         address
	precedence bundle.Precedence
	life       time.Duration
}

// A post moves notes between the mesh agent and the table.
type post struct {
	d      Deps
	news   chan struct{} // 1 deep: there are events
	paused time.Time
	sent   *rate.Limiter
	// lastSent is the purge record of the last note that was stored.
	lastSent bundle.PurgeRecord
	// unaged lists the statuses whose age is assumed.
	unaged []bundle.ID

	// Only the service's goroutine changes table and watched, so it reads them without mu.
	mu      sync.Mutex
	table   table
	watched map[identity.Tag]address
	events  []mesh.Event
	missed  bool
}

func (p *post) watch(a address, watch func(add, remove []identity.Tag)) {
	if _, ok := p.watched[a.tag]; ok {
		return
	}
	p.mu.Lock()
	p.watched[a.tag] = a
	p.mu.Unlock()
	watch([]identity.Tag{a.tag}, nil)
}

// collect picks the events that matter here. It never waits for the service, which may itself
// wait for the agent.
func (p *post) collect(ctx context.Context, events *mesh.Subscription) {
	for {
		e, err := events.Next(ctx)
		if err != nil {
			return
		}
		if p.queue(e) {
			select {
			case p.news <- struct{}{}:
			default:
			}
		}
	}
}

func (p *post) queue(e mesh.Event) (matters bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	switch e := e.(type) {
	case mesh.Arrived:
		_, matters = p.watched[e.Tag]
	case mesh.Purged:
		matters = p.table.records[e.ID] != nil
	case mesh.Expired:
		matters = p.table.records[e.ID] != nil
	case mesh.Recheck:
		matters = e.Cause == mesh.RecheckForced
	case mesh.LinkUp:
		matters = p.table.total > 0 || e.Class == cla.Radio // it may make this node a bridge
	case mesh.LinkDown:
		matters = p.table.total > 0
	}
	if matters && len(p.events) >= maxEvents {
		p.missed = true
	} else if matters {
		p.events = append(p.events, e)
	}
	return matters
}

func (p *post) drain() []mesh.Event {
	p.mu.Lock()
	events, missed := p.events, p.missed
	p.events, p.missed = nil, false
	p.mu.Unlock()
	if missed {
		for _, id := range p.stored() {
			events = append(events, mesh.Arrived{ID: id})
		}
	}
	return events
}

func (p *post) stored() (ids []bundle.ID) {
	p.d.Agent.Each(mesh.StateHeld, func(id bundle.ID, tag identity.Tag) {
		if _, ok := p.watched[tag]; ok {
			ids = append(ids, id)
		}
	})
	return ids
}

// restore reads the notes of earlier runs.
func (p *post) restore(ctx context.Context) {
	for _, id := range p.stored() {
		if r := p.read(ctx, id); r != nil {
			p.keep(r)
		}
	}
}

// read returns nil for a note that is known, gone or invalid.
func (p *post) read(ctx context.Context, id bundle.ID) *record {
	if p.table.records[id] != nil {
		return nil
	}
	b, err := p.d.Agent.Load(ctx, id)
	if err != nil {
		return nil
	}
	r := &record{id: id, address: p.watched[b.Header.Tag], life: b.Header.Lifetime, cost: len(b.Payload) + recordCost}
	if r.signer, r.note, err = r.open(b.Payload); err != nil {
		p.d.Log.Debug("rejected a gateway note", "bundle", id, "err", err)
		return nil
	}
	if r.tag != unitTag(r.secret) { // it may have come through the core
		r.Status = nil
		r.Subscription = nil
		r.Recheck = nil
		r.Nets = nil
	}
	age := time.Duration(b.Hop.Age) * time.Second
	if p.d.Agent.Unaged(id) {
		age = max(age, r.assumedAge(identity.NodeID(p.d.Key.Public())))
		if r.Status != nil {
			p.unaged = append(p.unaged, id)
		}
	}
	r.made = time.Now().Add(-age)
	for _, st := range p.d.Agent.Standings([]bundle.ID{id}) {
		r.via = st.From
	}
	return r
}

// assumedAge is the least age of a note that was stored through a downtime of unknown length. Other
// nodes may have expired it, so it is due for renewal. Another gateway's status is no longer recent.
func (r *record) assumedAge(self identity.NodeID) time.Duration {
	if r.Status != nil && r.signer != self {
		return recentFor
	}
	return r.life/2 + time.Second
}

// correctAges reads the statuses with an assumed age again, once the downtime has been counted.
func (p *post) correctAges(ctx context.Context) {
	if slices.ContainsFunc(p.unaged, p.d.Agent.Unaged) {
		return
	}
	ids := p.unaged
	p.unaged = nil
	for _, id := range ids {
		p.forget(id)
		if r := p.read(ctx, id); r != nil {
			p.keep(r)
		}
	}
}

func (p *post) keep(r *record) {
	r.readNets()
	if r.Status == nil && r.Subscription == nil && r.Offer == nil && r.nets == nil {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.table.add(r, p.d.Member)
}

func (p *post) forget(id bundle.ID) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.table.remove(id)
}

// sweep forgets the notes whose bundles went without an event.
func (p *post) sweep() {
	ids := slices.Collect(maps.Keys(p.table.records))
	for i, st := range p.d.Agent.Standings(ids) {
		if st.State != mesh.StateHeld && !st.Refused() {
			p.forget(ids[i])
		}
	}
}

// open reports whether notes can be sent. Those of a non-member would count nowhere.
func (p *post) open() bool {
	return !time.Now().Before(p.paused) && p.d.Member(identity.NodeID(p.d.Key.Public()))
}

// send reports whether all notes are on disk.
func (p *post) send(ctx context.Context, notes ...outgoing) bool {
	for _, o := range notes {
		if !p.open() || !p.sent.Allow() {
			return false
		}
		if err := p.submit(ctx, o); err != nil {
			p.paused = time.Now().Add(sendRetry)
			if ctx.Err() == nil {
				p.d.Log.Warn("cannot store a gateway note; retrying", "err", err)
			}
			return false
		}
		p.d.Wake()
	}
	return true
}

func (p *post) submit(ctx context.Context, o outgoing) error {
	payload, err := o.to.seal(p.d.Key, o.note)
	if err != nil {
		return err
	}
	var key bundle.PurgeKey
	rand.Read(key[:])
	h := bundle.Header{Version: bundle.Version, Tag: o.to.tag, Precedence: o.precedence, Lifetime: o.life, Commitment: key.Commit(o.to.tag), Kind: bundle.KindMessage}
	b, err := bundle.New(h, payload, 0)
	if err != nil {
		return err
	}
	if err := p.d.Agent.Submit(ctx, b, mesh.SubmitOptions{NoReceipt: true}); err != nil {
		return err
	}
	p.lastSent = bundle.NewPurgeRecord(b, key)
	p.keep(&record{note: o.note, address: o.to, id: b.ID(), signer: identity.NodeID(p.d.Key.Public()), made: time.Now(), life: o.life, cost: len(payload) + recordCost})
	return nil
}
