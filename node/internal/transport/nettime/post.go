package nettime

import (
	"context"
	"crypto/rand"
	"slices"
	"sync"

	"outrider/mesh"
	"outrider/mesh/bundle"
	"outrider/mesh/identity"
)

// An arrival is a note with a valid signature.
type arrival struct {
	heardNote
	scope scope
}

// A post moves notes between the mesh agent and the service. Only collect, signal and staysInUnit
// may run beside its other methods.
type post struct {
	key   identity.PrivateKey
	agent *mesh.Shell
	news  chan struct{} // capacity 1; wakes the service

	newest    identity.NetworkSecret
	strangers []arrival // notes whose signer's certificate has not arrived yet

	mu      sync.Mutex
	watched map[identity.Tag]address
	queued  []mesh.Arrived
}

func newPost(key identity.PrivateKey, agent *mesh.Shell) *post {
	return &post{key: key, agent: agent, news: make(chan struct{}, 1), watched: map[identity.Tag]address{}}
}

func (p *post) signal() {
	select {
	case p.news <- struct{}{}:
	default:
	}
}

// watch receives the notes under the given secrets, the newest first, and reports whether the
// newest has changed.
func (p *post) watch(secrets []identity.NetworkSecret, throughCore bool) (newSecret bool) {
	var added []identity.Tag
	p.mu.Lock()
	for _, secret := range secrets {
		for in := range scopes {
			a := address{in, secret}
			tag := a.tag()
			if _, known := p.watched[tag]; !known && (in == scopeUnit || throughCore) {
				p.watched[tag] = a
				added = append(added, tag)
			}
		}
	}
	p.mu.Unlock()
	if len(added) > 0 {
		p.agent.WatchQuiet(added, nil)
	}
	newSecret = p.newest.TagKey() != secrets[0].TagKey()
	p.newest = secrets[0]
	return newSecret
}

func (p *post) staysInUnit(tag identity.Tag) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	a, ours := p.watched[tag]
	return ours && a.scope == scopeUnit
}

// collect queues arriving notes, and signals those and new contacts, until ctx ends. It never
// waits for the service, which may itself wait for the agent.
func (p *post) collect(ctx context.Context, events *mesh.Subscription) {
	for {
		e, err := events.Next(ctx)
		if err != nil {
			return
		}
		switch e := e.(type) {
		case mesh.LinkUp:
			p.signal()
		case mesh.Arrived:
			p.mu.Lock()
			if _, ours := p.watched[e.Tag]; ours && len(p.queued) < maxHeard {
				p.queued = append(p.queued, e)
				p.signal()
			}
			p.mu.Unlock()
		}
	}
}

// receive returns the new notes of other members.
func (p *post) receive(ctx context.Context, isMember func(identity.NodeID) bool) (arrived []arrival) {
	p.mu.Lock()
	queued := p.queued
	p.queued = nil
	p.mu.Unlock()
	for _, e := range queued {
		if a, ok := p.read(ctx, e); ok {
			p.strangers = append(p.strangers, a)
		}
	}
	p.strangers = slices.DeleteFunc(p.strangers, func(a arrival) bool {
		if isMember(a.signer) {
			arrived = append(arrived, a)
			return true
		}
		return p.agent.Elapsed()-a.made > noteLife
	})
	p.strangers = p.strangers[max(0, len(p.strangers)-maxHeard):]
	return arrived
}

// read opens a note. It skips those of this node, and those from before a downtime of unknown length.
func (p *post) read(ctx context.Context, e mesh.Arrived) (a arrival, ok bool) {
	b, err := p.agent.Load(ctx, e.ID)
	if err != nil || b.Hop.AgeDuration() > noteLife || p.agent.Unaged(e.ID) {
		return a, false
	}
	to := p.watched[e.Tag]
	a.scope, a.id, a.made = to.scope, noteID(e.ID[:]), p.agent.Elapsed()-b.Hop.AgeDuration()
	a.signer, a.note, err = to.open(b.Payload)
	return a, err == nil && a.signer != p.key.Public().NodeID()
}

// submit stores a note for sending.
func (p *post) submit(ctx context.Context, in scope, n note) (noteID, error) {
	to := address{in, p.newest}
	payload, err := to.seal(p.key, n)
	if err != nil {
		return noteID{}, err
	}
	var purge bundle.PurgeKey // never released: a note ends by expiry
	rand.Read(purge[:])
	b, err := bundle.New(bundle.Header{
		Version: bundle.Version, Tag: to.tag(), Precedence: bundle.Priority, Lifetime: noteLife, Commitment: purge.Commit(to.tag()), Kind: bundle.KindMessage,
	}, payload, 0)
	if err != nil {
		return noteID{}, err
	}
	id := b.ID()
	return noteID(id[:]), p.agent.Submit(ctx, b, mesh.SubmitOptions{NoReceipt: true})
}
