package rtc

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"

	"outrider/media"
	"outrider/media/cascade"
	"outrider/mesh/identity"
)

// Config is what a Server is made of.
type Config struct {
	// Listen is where media is taken, for UDP and TCP. The unspecified
	// address means every address of the machine's interfaces.
	Listen netip.AddrPort
	// ForceTCP leaves UDP out for everybody, for networks that block it.
	ForceTCP bool
	// Bus carries media to other nodes. Without it calls stay on this one.
	Bus *cascade.Bus
	Log *slog.Logger

	// Connected and Gone tell that a participant's media flows, and that its
	// connection is lost; left means that the client has closed it. Changed
	// tells that the views or the reach of a call are others, at most ten times
	// a second. They are called from goroutines of the server's own and may
	// call it back.
	Connected func(call media.CallID, user identity.UserID)
	Gone      func(call media.CallID, user identity.UserID, left bool)
	Changed   func(call media.CallID)

	// Tap sees the payload of every packet that is forwarded; for tests.
	Tap func(payload []byte)
}

// Figures are what a Server did since it was made.
type Figures struct {
	Participants int
	Forwarded    uint64 // packets written to receivers
	Dropped      uint64 // packets that could not be
	Repeated     uint64 // packets written again, since a receiver missed them
}

// A Server forwards the media of one node's calls.
//
// Its locks are taken in this order: opening, mu, a room's, the batch's.
type Server struct {
	cfg Config
	log *slog.Logger

	forwarded, dropped, repeated atomic.Uint64
	batch                        batch

	opening sync.Mutex // one change of the sockets at a time

	mu      sync.Mutex
	running bool
	jobs    sync.WaitGroup // everything that runs on our account
	rooms   map[roomID]*room
	open    int      // connections, those that are closing too
	sockets *sockets // nil while there is none
}

// New returns a server. Nothing listens before the first Join.
func New(cfg Config) *Server {
	if cfg.Log == nil {
		cfg.Log = slog.New(slog.DiscardHandler)
	}
	if cfg.Connected == nil {
		cfg.Connected = func(media.CallID, identity.UserID) {}
	}
	if cfg.Gone == nil {
		cfg.Gone = func(media.CallID, identity.UserID, bool) {}
	}
	if cfg.Changed == nil {
		cfg.Changed = func(media.CallID) {}
	}
	s := &Server{cfg: cfg, log: cfg.Log, rooms: make(map[roomID]*room)}
	s.batch.failed = &s.dropped
	return s
}

// Run lets participants in until ctx ends. Then all of them are put out.
func (s *Server) Run(ctx context.Context) error {
	s.mu.Lock()
	s.running = true
	s.mu.Unlock()
	<-ctx.Done()
	s.mu.Lock()
	s.running = false
	all := slices.Collect(maps.Keys(s.rooms))
	s.mu.Unlock()
	for _, id := range all {
		s.change(id, false, (*room).empty)
	}
	s.jobs.Wait()
	s.closeUnused()
	return nil
}

// errStopped is the answer while Run does not run.
var errStopped = errors.New("rtc: not running")

// Join connects a user to a call of two and answers the client's offer. Who is
// in the call already gets the new connection in place of the old one.
func (s *Server) Join(ctx context.Context, call media.CallID, user identity.UserID, o media.Offer) (media.Answer, error) {
	if err := o.Check(); err != nil {
		return media.Answer{}, err
	}
	return s.connect(ctx, roomID{call: call}, user, o, func(r *room, parsed *offer) error {
		if err := parsed.forPair(); err != nil {
			return err
		}
		if r.byUser[user] == nil && len(r.all) >= media.MaxParticipants {
			return media.ErrFull
		}
		return r.become(pair)
	})
}

// connect answers an offer and gives the client its place, if admit, which
// runs under the room's lock, has nothing against it.
func (s *Server) connect(ctx context.Context, id roomID, user identity.UserID, o media.Offer, admit func(*room, *offer) error) (answer media.Answer, err error) {
	if err := ctx.Err(); err != nil {
		return answer, fmt.Errorf("rtc: connect: %w", err)
	}
	s.mu.Lock()
	running := s.running
	s.mu.Unlock()
	if !running {
		return answer, errStopped
	}
	parsed, err := parseOffer(o.SDP)
	if err != nil {
		return answer, err
	}
	defer s.closeUnused()
	p, err := s.seat(id, user, o, parsed, admit)
	if err != nil {
		return answer, err
	}
	defer close(p.negotiated)
	ctx, cancel := context.WithTimeout(ctx, negotiateTime)
	defer cancel()
	if answer.SDP, err = p.conn.negotiate(ctx, o.SDP); err != nil {
		s.change(id, false, func(r *room) {
			if r.byUser[user] == p {
				r.remove(p)
			}
		})
	}
	return answer, err
}

// seat gives a client its place. It runs from then on, and waits until it has negotiated.
func (s *Server) seat(id roomID, user identity.UserID, o media.Offer, parsed *offer, admit func(*room, *offer) error) (p *participant, err error) {
	s.opening.Lock()
	defer s.opening.Unlock()
	so, err := s.listen()
	if err != nil {
		return nil, err
	}
	err = errStopped
	s.change(id, true, func(r *room) {
		if err = admit(r, parsed); err != nil {
			return
		}
		p = newParticipant(r, user, parsed)
		o.TCPOnly = o.TCPOnly || s.cfg.ForceTCP || p.rights.TCPOnly
		p.conn = newConnection(p, so, o)
		r.add(p)
		s.open++
		s.jobs.Go(p.run)
	})
	return p, err
}

// listen opens the sockets, or brings them up to the interfaces there are now.
// The caller holds opening.
func (s *Server) listen() (so *sockets, err error) {
	if so = s.sockets; so != nil {
		err = so.refresh()
	} else if so, err = openSockets(s.cfg.Listen, &s.batch, s.log); err == nil {
		s.mu.Lock()
		s.sockets = so
		s.mu.Unlock()
	}
	if err != nil {
		return nil, fmt.Errorf("%w: %v", media.ErrPort, err)
	}
	return so, nil
}

// closeUnused closes the sockets when nobody is left.
func (s *Server) closeUnused() {
	s.opening.Lock()
	defer s.opening.Unlock()
	s.mu.Lock()
	so := s.sockets
	if so == nil || s.open > 0 {
		s.mu.Unlock()
		return
	}
	s.sockets = nil
	s.mu.Unlock()
	so.close()
}

// change runs f on a room under both locks, if it is there or may be made. A
// room that nothing holds afterwards is given up.
func (s *Server) change(id roomID, make bool, f func(*room)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	r := s.rooms[id]
	if make && !s.running || !make && r == nil {
		return
	}
	if r == nil {
		r = newRoom(s, id)
		s.rooms[id] = r
		s.jobs.Go(r.run)
	}
	r.mu.Lock()
	defer r.unlock()
	f(r)
	if len(r.all) == 0 && !r.held {
		delete(s.rooms, id)
		close(r.done)
	}
}

// closed is told by a participant of which nothing runs any more.
func (s *Server) closed(p *participant, left bool) {
	placed := false
	s.change(p.room.id, false, func(r *room) {
		if placed = r.byUser[p.user] == p; placed {
			r.remove(p)
		}
	})
	s.mu.Lock()
	s.open--
	s.mu.Unlock()
	s.closeUnused()
	if placed && p.room.id.feed == "" {
		s.cfg.Gone(p.room.id.call, p.user, left)
	}
}

// Leave puts one participant out.
func (s *Server) Leave(call media.CallID, user identity.UserID) { s.leave(roomID{call: call}, user) }

func (s *Server) leave(id roomID, user identity.UserID) (found bool) {
	s.change(id, false, func(r *room) {
		if p := r.byUser[user]; p != nil {
			found = true
			r.remove(p)
		}
	})
	return found
}

// End puts everybody out of a call, and forgets all that was said of it.
func (s *Server) End(call media.CallID) { s.change(roomID{call: call}, false, (*room).empty) }

// Figures counts.
func (s *Server) Figures() Figures {
	s.mu.Lock()
	defer s.mu.Unlock()
	f := Figures{Forwarded: s.forwarded.Load(), Dropped: s.dropped.Load(), Repeated: s.repeated.Load()}
	for _, r := range s.rooms {
		f.Participants += len(r.all)
	}
	return f
}

// Listening tells whether the ports are open.
func (s *Server) Listening() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.sockets != nil
}
