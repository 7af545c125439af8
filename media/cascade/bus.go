package cascade

import (
	"context"
	"encoding/binary"
	"log/slog"
	"slices"
	"sync"
	"time"

	"outrider/media/cascade/internal/hop"
	"outrider/mesh/cla/datagram"
	"outrider/mesh/identity"
)

// settleEvery is the minimum interval between two calls of Bus.settle, which applies pending changes.
const settleEvery = 20 * time.Millisecond

// Config configures a Bus. All fields except Self may be nil.
type Config struct {
	Self  identity.NodeID
	Lanes datagram.Lanes // opens datagram channels; if nil, frames use the mesh links
	// Dial is called to request links to neighbours that have none, because slow links close when
	// idle. It must not block.
	Dial func()
	// Lost is called when no responsive route to a subscribed node remains. A neighbour that
	// was unreachable may have such a route, and is worth dialling. Lost must not block.
	Lost func()
	Log  *slog.Logger
}

// A short is the first 8 bytes of a NodeID. Tables and messages identify nodes by it.
type short uint64

func shortOf(id identity.NodeID) short { return short(binary.BigEndian.Uint64(id[:])) }

// A Bus routes the frames of all topics on one node. It implements cla.Live and cla.SharedLive,
// and is safe for concurrent use.
type Bus struct {
	cfg       Config
	self      short
	seekTopic Topic     // the topic that other nodes join to find a route to this one
	start     time.Time // the zero point of hop.Time

	mu         sync.Mutex // guards the fields below, and all links and members
	ended      bool       // Run has ended
	links      []*link
	media      []*medium
	needTick   []*link // links to tick before the lock is released
	members    map[Topic][]*Member
	joins      uint64 // number of calls of Join that succeeded
	lastJoin   hop.Time
	table      table              // the best route to each subscribed node
	flows      flows              // the streams that pass through this node
	viewing    viewing            // video requests to and from this node
	doubts     map[short]hop.Time // when a doubt (a report that a node does not answer) was last forwarded, by node
	timer      alarm
	lastSettle hop.Time
	changed    bool // Bus.settle has changes to apply
	callDial   bool // call Config.Dial after unlocking
	callLost   bool // call Config.Lost after unlocking

	calledPrefix [4]byte // see OnForeignTopic
	called       func(Topic)
}

// New returns a bus that has no links yet.
func New(c Config) *Bus {
	if c.Log == nil {
		c.Log = slog.New(slog.DiscardHandler)
	}
	b := &Bus{cfg: c, self: shortOf(c.Self), seekTopic: seekTopicOf(c.Self), start: time.Now().Add(-time.Hour), members: map[Topic][]*Member{}, doubts: map[short]hop.Time{}}
	b.table.init()
	b.flows.init()
	b.viewing = viewing{map[nodeTopic]viewer{}, map[nodeTopic]hop.Time{}}
	b.timer.ring = func() {
		defer b.flushAndUnlock(b.lock())
		b.timer.deadline, b.changed = 0, true
	}
	return b
}

// Self returns the ID of this node.
func (b *Bus) Self() identity.NodeID { return b.cfg.Self }

// Run waits until ctx ends, and then leaves all topics and links.
func (b *Bus) Run(ctx context.Context) error {
	<-ctx.Done()
	now := b.lock()
	for _, all := range b.members {
		for _, m := range slices.Clone(all) {
			m.end()
		}
	}
	links := slices.Clone(b.links)
	b.ended = true
	b.timer.stop()
	b.flushAndUnlock(now)
	for _, l := range links {
		l.detach()
	}
	return nil
}

// lock locks the bus and returns the current time. Every operation that changes the bus begins
// with lock and ends with flushAndUnlock.
func (b *Bus) lock() hop.Time {
	b.mu.Lock()
	return time.Since(b.start)
}

// flushAndUnlock applies pending changes, lets the affected links send, and unlocks the bus. It then makes
// the requested calls of Config.Dial and Config.Lost, outside the lock.
func (b *Bus) flushAndUnlock(now hop.Time) {
	for !b.ended {
		if b.changed && now >= b.lastSettle+settleEvery {
			b.settle(now)
		}
		if len(b.needTick) == 0 {
			break
		}
		for len(b.needTick) > 0 {
			l := b.needTick[len(b.needTick)-1]
			b.needTick = b.needTick[:len(b.needTick)-1]
			l.tick(now)
		}
	}
	if b.changed && !b.ended {
		b.timer.set(now, b.lastSettle+settleEvery)
	}
	dial := b.callDial && b.cfg.Dial != nil && !b.ended
	lost := b.callLost && b.cfg.Lost != nil && !b.ended
	b.callDial, b.callLost = false, false
	b.mu.Unlock()
	if dial {
		b.cfg.Dial()
	}
	if lost {
		b.cfg.Lost()
	}
}

// settle applies all pending changes to routes, route adverts, members and flows. Changes are
// batched, so that a neighbour that makes many changes causes no more work than one that makes
// few.
func (b *Bus) settle(now hop.Time) {
	b.lastSettle, b.changed = now, false
	next := b.expireRoutes(now)
	topics := b.chooseRoutes(now)
	if topics[b.seekTopic] {
		b.reconsider(b.self)
	}
	for _, l := range b.links {
		l.sendAdverts(now)
	}
	if len(b.media) > 0 {
		shared := b.sharedTopics()
		for _, m := range b.media {
			m.announce(shared)
		}
	}
	if len(topics) > 0 {
		b.flows.version++
		b.holdLinks()
	}
	for t := range topics {
		b.reportIfCalled(t)
		for _, m := range b.members[t] {
			m.updateReach()
		}
	}
	b.timer.set(now, min(next, b.renewWants(now), b.maintainFlows(now)))
}

// An alarm is a timer that calls its ring function at the earliest of the times passed to the
// method set. The ring function must reset the deadline to 0.
type alarm struct {
	ring     func()
	timer    *time.Timer
	deadline hop.Time // 0 if not set
}

func (a *alarm) set(now, at hop.Time) {
	if at == hop.Never || a.deadline != 0 && a.deadline <= at {
		return
	}
	a.deadline = at
	if a.timer == nil {
		a.timer = time.AfterFunc(at-now, a.ring)
	} else {
		a.timer.Reset(at - now)
	}
}

func (a *alarm) stop() {
	if a.timer != nil {
		a.timer.Stop()
	}
}
