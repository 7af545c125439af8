package rtc

import (
	"slices"
	"sync"
	"time"

	"github.com/pion/rtp"

	"outrider/media"
	"outrider/mesh/identity"
)

// The room's clock.
const (
	tickTime    = 100 * time.Millisecond
	reportTicks = 4  // between reports to a client, by which it knows that its path lives
	secondTicks = 10 // between looks at rates and links
)

// A roomID names a call or a feed.
type roomID struct {
	call media.CallID
	feed string
}

// A use is what a room serves.
type use uint8

const (
	unused use = iota
	pair
	conference
	feed
)

// A room is one call or feed on this node. One lock guards it with all its
// participants, tracks and slots: a packet takes it once, for all receivers.
type room struct {
	s    *Server
	id   roomID
	done chan struct{}

	mu     sync.Mutex
	use    use
	held   bool           // it stays until End, though nobody is in it
	all    []*participant // changed under the server's lock as well
	byUser map[identity.UserID]*participant
	rights map[identity.UserID]Rights

	senders  []*sender // of all nodes, in the order in which they are shown
	seated   []*sender // whose voices are forwarded
	speaking []identity.UserID
	span     *span // nil while the call is on this node alone

	ticks   int
	stale   bool // the video slots must be filled anew
	changed bool // Config.Changed is due

	round round

	batching                     bool       // the server's batch is held
	plain                        rtp.Packet // the one that is being sent
	forwarded, dropped, repeated int        // since the lock was taken
}

func newRoom(s *Server, id roomID) *room {
	return &room{s: s, id: id, done: make(chan struct{}), byUser: make(map[identity.UserID]*participant), rights: make(map[identity.UserID]Rights)}
}

// become settles what the room is for.
func (r *room) become(u use) error {
	if r.use != u && len(r.all) > 0 {
		return media.ErrState
	}
	r.use = u
	return nil
}

// unlock sends what was written under the lock, and gives it back.
func (r *room) unlock() {
	if r.batching {
		r.batching = false
		r.s.batch.release()
	}
	r.s.dropped.Add(uint64(r.dropped))
	r.s.forwarded.Add(uint64(r.forwarded))
	r.s.repeated.Add(uint64(r.repeated))
	r.forwarded, r.dropped, r.repeated = 0, 0, 0
	r.mu.Unlock()
}

// add gives a participant its place, and puts out the one it replaces.
func (r *room) add(p *participant) {
	old := r.byUser[p.user]
	r.byUser[p.user] = p
	r.all = append(r.all, p)
	if p.sender != nil {
		r.senders = append(r.senders, p.sender)
	}
	if old != nil {
		p.wish = old.wish
		r.drop(old)
	}
	r.span.tell(time.Now())
}

// remove puts a participant out. A feed ends with its publisher.
func (r *room) remove(p *participant) {
	if r.use == feed && p.sender != nil {
		r.empty()
	} else {
		r.drop(p)
	}
}

// drop takes a participant's place away, and ends its connection.
func (r *room) drop(p *participant) {
	if r.byUser[p.user] == p {
		delete(r.byUser, p.user)
	}
	r.all = slices.DeleteFunc(r.all, func(o *participant) bool { return o == p })
	p.out = true
	p.stop()
	if s := p.sender; s != nil {
		r.span.left(s)
		r.forget(func(o *sender) bool { return o == s })
	}
	r.stale = true
}

// forget takes senders off all slots.
func (r *room) forget(which func(*sender) bool) {
	before := len(r.senders)
	r.seated = slices.DeleteFunc(r.seated, which)
	r.senders = slices.DeleteFunc(r.senders, func(s *sender) bool {
		s.gone = which(s)
		return s.gone
	})
	if len(r.senders) != before {
		r.reseat()
		r.arrange(time.Now())
	}
}

// empty puts everybody out, and lets go of the room.
func (r *room) empty() {
	for _, p := range r.all {
		p.out = true
		p.stop()
	}
	r.span.close()
	r.all, r.senders, r.seated, r.span, r.held = nil, nil, nil, nil, false
	clear(r.byUser)
}

// rewire tells each track which slots it feeds.
func (r *room) rewire() {
	for _, s := range r.senders {
		for _, t := range s.tracks {
			if t != nil {
				clear(t.takers)
				t.takers = t.takers[:0]
			}
		}
	}
	for _, p := range r.all {
		for _, sl := range p.slots {
			for _, t := range [...]*track{sl.from, sl.next} {
				if t != nil {
					t.takers = append(t.takers, sl)
				}
			}
		}
	}
}

// run keeps the room's clock.
func (r *room) run() {
	tick := time.NewTicker(tickTime)
	defer tick.Stop()
	telling := make(chan struct{}, 1) // a slow callback must not stop the clock
	for {
		select {
		case <-tick.C:
		case <-r.done:
			return
		}
		r.mu.Lock()
		r.tick(time.Now())
		tell := r.changed && r.id.feed == "" && len(telling) == 0
		r.changed = r.changed && !tell
		r.unlock()
		if tell {
			telling <- struct{}{}
			r.s.jobs.Go(func() {
				r.s.cfg.Changed(r.id.call)
				<-telling
			})
		}
	}
}

func (r *room) tick(now time.Time) {
	r.ticks++
	second := r.ticks%secondTicks == 0
	r.listen(now)
	for _, s := range r.senders {
		for _, t := range s.tracks {
			if t != nil {
				t.tick(now, second)
			}
		}
	}
	for _, p := range r.all {
		p.tick(now, second)
	}
	if r.stale || second {
		r.arrange(now)
	}
	r.span.tick(now)
}

// sendRTP hands a packet to the library.
func (r *room) sendRTP(pa parcel) bool {
	sl, p := pa.slot, pa.slot.to
	if !p.usable() {
		return false
	}
	r.gather()
	r.plain = rtp.Packet{Header: rtp.Header{Version: 2, SequenceNumber: pa.seq, Timestamp: pa.stamp, Marker: pa.marker}, Payload: pa.payload}
	if len(pa.payload) == 0 { // it only keeps its number from looking lost
		r.plain.Padding, r.plain.Header.PaddingSize = true, 1
	}
	if p.stream != nil && !p.stream.takes(len(r.plain.Payload)+overhead, sl.video) || sl.out.WriteRTP(&r.plain) != nil {
		p.link.overflow = p.link.overflow || sl.video
		r.dropped++
		return false
	}
	return true
}

// gather has what is written from now on wait for unlock.
func (r *room) gather() {
	if !r.batching {
		r.batching = true
		r.s.batch.hold()
	}
}
