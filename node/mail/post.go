// Package mail adapts chat, the mesh agent and the store to each other's interfaces. Programs
// on the node also send and receive bundles, the mesh's unit of delivery, through it. Start
// with Post, which is chat's view of the mesh.
package mail

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"outrider/mesh"
	"outrider/mesh/bundle"
	"outrider/mesh/identity"
	"outrider/mesh/routing"
	"outrider/node/chat"
	"outrider/node/internal/admin/status"
	"outrider/node/internal/base/paths"
)

// maxCarriers is how many carriers (nodes that took a copy) are remembered for one bundle.
// maxTraced is the number of bundles whose carriers are remembered. Forgetting carriers only
// makes a delivery status less detailed.
const (
	maxCarriers = 16
	maxTraced   = 20_000
)

// Deps are the dependencies of a Post.
type Deps struct {
	Agent *mesh.Shell
	Chat  func(chat.Event) // receives the events for chat
	Wake  func()           // triggers dialling, because there is new data to send
	// Control is called when a control object (a certificate, revocation or policy) has been
	// stored. Contact is called when a neighbour's link comes up or goes down.
	Control func(context.Context, bundle.ID)
	Contact func(peer identity.NodeID, up bool)
	// CoreNode is the ID under which the core servers appear as a neighbour. Core reports
	// whether they are reachable, and when they last were.
	CoreNode identity.NodeID
	Core     func() (up bool, last time.Time)
	// Gateway returns the gateway that connects this node to the core. It may be nil.
	Gateway func() chat.Gateway
	// Contacts returns the contact history of the last day. Its times are from the clock in the
	// field Now.
	Contacts func(context.Context) ([]status.Contact, error)
	Now      func() time.Time
	Log      *slog.Logger
	// FailingDials lists the nodes that this node hears but cannot dial. It may be nil.
	FailingDials func() []identity.NodeID
	// Radios are the packet radios, and Silence tells when radio silence ends. Both may be nil.
	Radios  Radios
	Silence func() (ends time.Time, all bool)
	// Witnesses returns mesh.SubmitOptions.Witnesses for the recipients' nodes. It may be nil.
	Witnesses func(readers []identity.NodeID) []routing.Witness
	// Paths finds the paths to other nodes. If it is nil, only the agent's neighbours are known.
	Paths paths.Finder
}

// A Post implements chat.Agent on top of the mesh agent, and passes the agent's events to chat.
type Post struct {
	*Tags    // for programs on the node
	d        Deps
	watchers tagWatchers

	mu     sync.Mutex
	traces map[bundle.ID]*carrierTrace // for this node's own bundles that another node has taken
	order  []bundle.ID                 // oldest first
}

// A carrierTrace lists the nodes that took a copy of a bundle.
type carrierTrace struct {
	carriers []identity.NodeID
	atReader bool // one of them is a recipient's node
}

var _ chat.Agent = (*Post)(nil)

// New makes a Post.
func New(d Deps) *Post {
	return &Post{d: d, Tags: newTags(d.Agent, d.Wake), traces: map[bundle.ID]*carrierTrace{}, watchers: tagWatchers{chat: map[identity.Tag]bool{}, beside: map[identity.Tag]bool{}}}
}

// Submit implements chat.Agent. It queues a bundle for delivery; readers are the recipients' nodes.
func (p *Post) Submit(ctx context.Context, b bundle.Bundle, readers []identity.NodeID) error {
	return p.submitted(p.d.Agent.Submit(ctx, b, p.submitOptions(readers)))
}

func (p *Post) submitOptions(readers []identity.NodeID) mesh.SubmitOptions {
	o := mesh.SubmitOptions{Near: readers}
	if p.d.Witnesses != nil {
		o.Witnesses = p.d.Witnesses(readers)
	}
	return o
}

// submitted translates the result of a submission, and triggers dialling after a success.
func (p *Post) submitted(err error) error {
	switch {
	case errors.Is(err, mesh.ErrExists):
		return nil
	case errors.Is(err, mesh.ErrFull), errors.Is(err, mesh.ErrStoreFull):
		return fmt.Errorf("%w: %v", chat.ErrFull, err)
	case err == nil:
		p.d.Wake()
	}
	return err
}

// Purge implements chat.Agent. It spreads a record that tells nodes to delete their copies of a
// bundle.
func (p *Post) Purge(ctx context.Context, r bundle.PurgeRecord) error {
	if err := p.d.Agent.Purge(ctx, r); err != nil {
		return err
	}
	p.d.Wake()
	return nil
}

// Recheck asks relays, gateways and the core to verify that they still have the given
// unconfirmed bundles.
func (p *Post) Recheck(ids []bundle.ID) {
	p.d.Agent.Recheck(ids...)
	p.d.Wake()
}

// WatchArchive tells the agent which tags (recipient addresses) belong to an archive user.
func (p *Post) WatchArchive(tags []identity.Tag) { p.d.Agent.WatchArchive(tags) }

// Consumed implements chat.Agent. It tells the mesh agent that chat has processed the bundles.
func (p *Post) Consumed(ctx context.Context, ids []bundle.ID) error {
	err := p.d.Agent.Consumed(ctx, ids)
	if errors.Is(err, mesh.ErrUnknown) {
		return nil // gone meanwhile: purged or expired
	}
	return err
}

// Load implements chat.Agent.
func (p *Post) Load(ctx context.Context, id bundle.ID) (bundle.Bundle, error) {
	b, err := p.d.Agent.Load(ctx, id)
	if errors.Is(err, mesh.ErrUnknown) {
		return b, fmt.Errorf("%w: %v", chat.ErrNotFound, err)
	}
	return b, err
}

// Unaged implements chat.Agent.
func (p *Post) Unaged(id bundle.ID) bool { return p.d.Agent.Unaged(id) }

// Arrival returns a bundle's position in the order of arrival. Chat uses the position to tell
// whether the bundle came before its sender's key became invalid.
func (p *Post) Arrival(id bundle.ID) uint64 { return p.d.Agent.Arrival(id) }

// Stored is [mesh.Shell.Stored].
func (p *Post) Stored() <-chan struct{} { return p.d.Agent.Stored() }

// Arrivals is [mesh.Shell.Arrivals].
func (p *Post) Arrivals() (atStart, now uint64, ok bool) { return p.d.Agent.Arrivals() }

// Explain implements chat.Agent. It returns a bundle's delivery state and its known carriers.
func (p *Post) Explain(_ context.Context, id bundle.ID) chat.Explanation {
	x := p.d.Agent.Explain(id)
	if x.Waits == mesh.WaitPeerStore && x.Peer == p.d.CoreNode {
		x.Waits = mesh.WaitTurn // any upload can end so; the gateway's state has the reason
	}
	out := chat.Explanation{Held: x.State == mesh.StateHeld || x.State == mesh.StateWriting, Purged: x.State == mesh.StatePurged, Straight: x.Back, Age: x.Age, Note: waitReason(x), Peer: x.Peer}
	out.Damaged = x.Own && x.State == mesh.StateRefused
	out.DialsFail = x.Waits == mesh.WaitContact && p.d.FailingDials != nil && len(p.d.FailingDials()) > 0
	p.mu.Lock()
	defer p.mu.Unlock()
	if t := p.traces[id]; t != nil {
		out.Carriers = append(out.Carriers, t.carriers...)
		out.AtReader = t.atReader
	}
	return out
}

// waitReason returns the status sentence for what a held bundle is waiting for. It has none for
// a lack of neighbours, which chat derives from Contacts.
func waitReason(x mesh.Explanation) chat.Sentence {
	switch x.Waits {
	case mesh.WaitDisk:
		return chat.Sentence{Code: "writing"}
	case mesh.WaitSending:
		return chat.Sentence{Code: "sending", Args: map[string]any{"node": x.Peer.Short(), "sent_bytes": x.Sent, "size_bytes": x.Size}}
	case mesh.WaitPeer:
		return chat.Sentence{Code: "on_its_way", Args: map[string]any{"node": x.Peer.Short()}}
	case mesh.WaitSpace:
		return chat.Sentence{Code: "no_space_at", Args: map[string]any{"node": x.Peer.Short()}}
	case mesh.WaitPeerStore:
		return chat.Sentence{Code: "not_stored_at", Args: map[string]any{"node": x.Peer.Short()}}
	case mesh.WaitReceipt:
		return chat.Sentence{Code: "neighbours_had"}
	case mesh.WaitReader:
		return chat.Sentence{Code: "last_replica"}
	case mesh.WaitTurn:
		return chat.Sentence{Code: "its_turn"}
	case mesh.WaitOpened:
		return chat.Sentence{Code: "at_readers"}
	}
	return chat.Sentence{}
}

// Contacts implements chat.Agent. It returns the node's current connectivity.
func (p *Post) Contacts() chat.Contacts {
	c := chat.Contacts{}
	for _, id := range p.d.Agent.Linked() {
		if id != p.d.CoreNode {
			c.Neighbours++
		}
	}
	c.Core, c.CoreLast = p.d.Core()
	if p.d.Silence != nil {
		c.Silence.Ends, c.Silence.All = p.d.Silence()
	}
	if p.d.Gateway != nil {
		c.Gateway = p.d.Gateway()
	}
	if c.Gateway.Synced.After(c.CoreLast) {
		c.CoreLast = c.Gateway.Synced
	}
	return c
}

// recordCarrier remembers that a peer took a copy of a bundle.
func (p *Post) recordCarrier(e mesh.Carried) {
	p.mu.Lock()
	defer p.mu.Unlock()
	t := p.traces[e.ID]
	if t == nil {
		if len(p.order) >= maxTraced {
			delete(p.traces, p.order[0])
			p.order = p.order[1:]
		}
		t = &carrierTrace{}
		p.traces[e.ID] = t
		p.order = append(p.order, e.ID)
	}
	if len(t.carriers) < maxCarriers && !slices.Contains(t.carriers, e.Peer) {
		t.carriers = append(t.carriers, e.Peer)
	}
	t.atReader = t.atReader || e.AtReader
}
