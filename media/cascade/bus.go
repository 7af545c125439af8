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

// settleEvery is the least time between two workings-out of what has changed.
const settleEvery = 20 * time.Millisecond

// Config is what a bus is made of. All but Self may be nil.
type Config struct {
	Self  identity.NodeID
	Lanes datagram.Lanes // nil: frames go over the links themselves
	// Dial asks for links to neighbours that have none: thin links close when
	// idle. It must not wait.
	Dial func()
	// Lost is told that no way answers to a node that is in a topic: a neighbour that
	// was out of reach may have one. It must not wait.
	Lost func()
	Log  *slog.Logger
}

// A short stands for a node: the first bytes of its id.
type short uint64

func shortOf(id identity.NodeID) short { return short(binary.BigEndian.Uint64(id[:])) }

// A Bus is one node's part in all topics. It is a cla.Live.
type Bus struct {
	cfg    Config
	self   short
	sought Topic
	start  time.Time

	mu      sync.Mutex // guards what follows, and all links and members
	ended   bool
	links   []*link
	touched []*link // whose hop has to tick
	members map[Topic][]*Member
	joins   uint64
	joined  hop.Time // last
	table   table
	flows   flows
	viewing viewing
	doubts  map[short]hop.Time // nodes of which a doubt was passed on, and when
	timer   alarm
	settled hop.Time
	changed bool // something waits for settle
	dial    bool
	lost    bool
}

// New makes a bus without links.
func New(c Config) *Bus {
	if c.Log == nil {
		c.Log = slog.New(slog.DiscardHandler)
	}
	b := &Bus{cfg: c, self: shortOf(c.Self), sought: seeking(c.Self), start: time.Now().Add(-time.Hour), members: map[Topic][]*Member{}, doubts: map[short]hop.Time{}}
	b.table.init()
	b.flows.init()
	b.viewing = viewing{map[inTopic]viewer{}, map[inTopic]hop.Time{}}
	b.timer.ring = func() {
		defer b.leave(b.enter())
		b.timer.at, b.changed = 0, true
	}
	return b
}

// Self is the node's id.
func (b *Bus) Self() identity.NodeID { return b.cfg.Self }

// Run waits until ctx ends, and then leaves all topics and links.
func (b *Bus) Run(ctx context.Context) error {
	<-ctx.Done()
	now := b.enter()
	for _, all := range b.members {
		for _, m := range slices.Clone(all) {
			m.end()
		}
	}
	links := slices.Clone(b.links)
	b.ended = true
	b.timer.stop()
	b.leave(now)
	for _, l := range links {
		l.detach()
	}
	return nil
}

// enter and leave stand around all that happens to a bus.
func (b *Bus) enter() hop.Time {
	b.mu.Lock()
	return time.Since(b.start)
}

func (b *Bus) leave(now hop.Time) {
	for !b.ended {
		if b.changed && now >= b.settled+settleEvery {
			b.settle(now)
		}
		if len(b.touched) == 0 {
			break
		}
		for len(b.touched) > 0 {
			l := b.touched[len(b.touched)-1]
			b.touched = b.touched[:len(b.touched)-1]
			l.tick(now)
		}
	}
	if b.changed && !b.ended {
		b.timer.set(now, b.settled+settleEvery)
	}
	dial := b.dial && b.cfg.Dial != nil && !b.ended
	lost := b.lost && b.cfg.Lost != nil && !b.ended
	b.dial, b.lost = false, false
	b.mu.Unlock()
	if dial {
		b.cfg.Dial()
	}
	if lost {
		b.cfg.Lost()
	}
}

// settle draws the consequences of all changes at once, so that a neighbour
// who makes many costs no more than one who makes few.
func (b *Bus) settle(now hop.Time) {
	b.settled, b.changed = now, false
	next := b.expireRoutes(now)
	topics := b.chooseRoutes(now)
	if topics[b.sought] {
		b.reconsider(b.self)
	}
	for _, l := range b.links {
		l.tell(now)
	}
	if len(topics) > 0 {
		b.flows.version++
		b.holdLinks()
	}
	for t := range topics {
		for _, m := range b.members[t] {
			m.noteReach()
		}
	}
	b.timer.set(now, min(next, b.renewWants(now), b.tendFlows(now)))
}

// An alarm rings at the earliest time that it was set to.
type alarm struct {
	ring  func()
	timer *time.Timer
	at    hop.Time // 0: not set
}

func (a *alarm) set(now, at hop.Time) {
	if at == hop.Never || a.at != 0 && a.at <= at {
		return
	}
	if a.at = at; a.timer == nil {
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
