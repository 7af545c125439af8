package rtc

import (
	"slices"
	"sync"
	"time"

	"github.com/pion/rtp"

	"outrider/media"
	"outrider/mesh/identity"
)

// The intervals of a room's periodic work.
const (
	tickTime    = 100 * time.Millisecond
	reportTicks = 4  // between RTCP reports, from which a client knows that its path works
	secondTicks = 10 // between updates of rates and bandwidth estimates
)

// A roomID identifies a call or a feed (a camera's stream).
type roomID struct {
	call media.CallID
	feed string
}

// A use says whether a room holds a one-to-one call, a conference or a feed.
type use uint8

const (
	unused use = iota
	pair
	conference
	feed
)

// A room holds the forwarding state of one call or feed on this node. One lock guards the room
// with all its participants, tracks (incoming streams) and slots (outgoing streams), so a
// packet takes the lock once for all receivers.
type room struct {
	s    *Server
	id   roomID
	done chan struct{}

	mu     sync.Mutex
	use    use
	held   bool           // keep the room until End, even if it is empty
	all    []*participant // modified only while the server's lock is held too
	byUser map[identity.UserID]*participant
	rights map[identity.UserID]Rights

	senders  []*sender         // on all nodes, in order of video priority
	seated   []*sender         // the active speakers, whose audio is forwarded
	speaking []identity.UserID // see View.Speaking
	span     *span             // the connection to the call's other nodes; nil while there are none

	ticks   int
	stale   bool // the video slots must be assigned again
	changed bool // Config.Changed is due

	round round // packets waiting to be sent together

	batching                     bool       // socket writes are deferred until unlock
	plain                        rtp.Packet // reused for the packet being sent
	forwarded, dropped, repeated int        // packet counts since the lock was taken
}

func newRoom(s *Server, id roomID) *room {
	return &room{s: s, id: id, done: make(chan struct{}), byUser: make(map[identity.UserID]*participant), rights: make(map[identity.UserID]Rights)}
}

// setUse sets the room's use. It fails if the room is occupied for another use.
func (r *room) setUse(u use) error {
	if r.use != u && len(r.all) > 0 {
		return media.ErrState
	}
	r.use = u
	return nil
}

// unlock sends the packets that were written under the lock, updates the server's counters and
// releases the lock.
func (r *room) unlock() {
	if r.batching {
		r.batching = false
		r.s.batch.release()
	}
	r.s.dropped.Add(uint64(r.dropped))
	r.s.forwarded.Add(uint64(r.forwarded))
	r.s.repeated.Add(uint64(r.repeated))
	r.forwarded = 0
	r.dropped = 0
	r.repeated = 0
	r.mu.Unlock()
}

// add adds a participant, and drops any earlier connection of the same user.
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
	r.span.announce(time.Now())
}

// remove drops a participant. Removing a feed's publisher drops its viewers too.
func (r *room) remove(p *participant) {
	if r.use == feed && p.sender != nil {
		r.empty()
	} else {
		r.drop(p)
	}
}

// drop takes a participant out of the room and ends its connection.
func (r *room) drop(p *participant) {
	if r.byUser[p.user] == p {
		delete(r.byUser, p.user)
	}
	r.all = slices.DeleteFunc(r.all, func(o *participant) bool { return o == p })
	p.removed = true
	p.stop()
	if s := p.sender; s != nil {
		r.span.left(s)
		r.removeSenders(func(o *sender) bool { return o == s })
	}
	r.stale = true
}

// removeSenders removes the matching senders from the room and from all slots.
func (r *room) removeSenders(match func(*sender) bool) {
	before := len(r.senders)
	r.seated = slices.DeleteFunc(r.seated, match)
	r.senders = slices.DeleteFunc(r.senders, func(s *sender) bool {
		s.gone = match(s)
		return s.gone
	})
	if len(r.senders) != before {
		r.assignAudioSlots()
		r.arrange(time.Now())
	}
}

// empty drops all participants, leaves the bus, and allows the room to be deleted.
func (r *room) empty() {
	for _, p := range r.all {
		p.removed = true
		p.stop()
	}
	r.span.close()
	r.all = nil
	r.senders = nil
	r.seated = nil
	r.span = nil
	r.held = false
	clear(r.byUser)
}

// rewire rebuilds each track's list of the slots that show it or wait for it.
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

// run does the room's periodic work until the room is deleted.
func (r *room) run() {
	tick := time.NewTicker(tickTime)
	defer tick.Stop()
	notifying := make(chan struct{}, 1) // a slow callback must not delay the ticks
	for {
		select {
		case <-tick.C:
		case <-r.done:
			return
		}
		r.mu.Lock()
		r.tick(time.Now())
		notify := r.changed && r.id.feed == "" && len(notifying) == 0
		r.changed = r.changed && !notify
		r.unlock()
		if notify {
			notifying <- struct{}{}
			r.s.jobs.Go(func() {
				r.s.cfg.Changed(r.id.call)
				<-notifying
			})
		}
	}
}

func (r *room) tick(now time.Time) {
	r.ticks++
	second := r.ticks%secondTicks == 0
	r.updateSpeakers(now)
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

// sendRTP passes a packet to pion, and reports whether it was accepted.
func (r *room) sendRTP(pa parcel) bool {
	sl, p := pa.slot, pa.slot.to
	if !p.usable() {
		return false
	}
	r.holdBatch()
	r.plain = rtp.Packet{Header: rtp.Header{Version: 2, SequenceNumber: pa.seq, Timestamp: pa.stamp, Marker: pa.marker}, Payload: pa.payload}
	if len(pa.payload) == 0 { // sent as padding, so that its sequence number does not look lost
		r.plain.Padding, r.plain.Header.PaddingSize = true, 1
	}
	if p.stream != nil && !p.stream.reserve(len(r.plain.Payload)+overhead, sl.video) || sl.out.WriteRTP(&r.plain) != nil {
		p.link.overflow = p.link.overflow || sl.video
		r.dropped++
		return false
	}
	return true
}

// holdBatch defers the socket writes that follow until unlock, so that they are sent together.
func (r *room) holdBatch() {
	if !r.batching {
		r.batching = true
		r.s.batch.hold()
	}
}
