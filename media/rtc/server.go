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

// Config configures a Server.
type Config struct {
	// Listen is the UDP and TCP address for media. The unspecified address means every address of
	// the machine's interfaces.
	Listen netip.AddrPort
	// ForceTCP disables UDP for all clients, for networks that block it.
	ForceTCP bool
	// Bus carries media to other nodes. If it is nil, calls stay on this node.
	Bus *cascade.Bus
	Log *slog.Logger

	// Connected is called when a participant's media starts to flow. Gone is called when a
	// participant's connection has ended; its last argument is true if the client closed the
	// connection. Changed is called, at most ten times a second, when the result of View or
	// Reach may have changed. All three run on the server's goroutines and may call the server.
	Connected func(call media.CallID, user identity.UserID)
	Gone      func(call media.CallID, user identity.UserID, left bool)
	Changed   func(call media.CallID)

	// Tap sees the payload of every packet that is forwarded; for tests.
	Tap func(payload []byte)
}

// Figures holds a Server's current number of participants and its total packet counts.
type Figures struct {
	Participants int
	Forwarded    uint64 // packets written to receivers
	Dropped      uint64 // packets that could not be written
	Repeated     uint64 // packets retransmitted to receivers
}

// A Server forwards the media of one node's calls.
//
// Its locks are taken in this order: Server.opening, Server.mu, room.mu, batch.mu.
type Server struct {
	cfg Config
	log *slog.Logger

	forwarded, dropped, repeated atomic.Uint64
	batch                        batch

	opening sync.Mutex // serialises opening and closing the sockets

	mu      sync.Mutex
	running bool
	jobs    sync.WaitGroup // all of the server's goroutines
	rooms   map[roomID]*room
	open    int      // connections, including those that are closing
	sockets *sockets // nil while there are no connections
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

// Run accepts participants until ctx ends, and then disconnects them all.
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

// errStopped is returned while Run is not running.
var errStopped = errors.New("rtc: not running")

// Join connects a user to a one-to-one call and answers the client's offer. The new connection
// replaces any earlier one of that user.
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
		return r.setUse(pair)
	})
}

// connect adds a client to a room and answers its offer. The function admit runs under the room's
// lock, and can refuse the client.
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
	p, err := s.addParticipant(id, user, o, parsed, admit)
	if err != nil {
		return answer, err
	}
	defer close(p.negotiated)
	ctx, cancel := context.WithTimeout(ctx, negotiateTime)
	defer cancel()
	answer.SDP, err = p.conn.negotiate(ctx, o.SDP)
	if err != nil {
		s.change(id, false, func(r *room) {
			if r.byUser[user] == p {
				r.remove(p)
			}
		})
	}
	return answer, err
}

// addParticipant opens the sockets if necessary, adds the client to the room and starts its
// goroutine. The caller must close p.negotiated.
func (s *Server) addParticipant(id roomID, user identity.UserID, o media.Offer, parsed *offer, admit func(*room, *offer) error) (p *participant, err error) {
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

// listen opens the sockets, or updates them to match the current interfaces. The caller holds
// opening.
func (s *Server) listen() (so *sockets, err error) {
	so = s.sockets
	if so != nil {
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

// closeUnused closes the sockets if there are no connections.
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

// change runs f on a room under the server's and the room's lock. If create is true, a missing
// room is created, but nothing happens unless the server is running. If create is false,
// nothing happens to a missing room. Afterwards an empty room is deleted, unless it is to be
// kept until End.
func (s *Server) change(id roomID, create bool, f func(*room)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	r := s.rooms[id]
	if create && !s.running || !create && r == nil {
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

// participantClosed is called when a participant's connection has shut down completely.
func (s *Server) participantClosed(p *participant, left bool) {
	wasCurrent := false
	s.change(p.room.id, false, func(r *room) {
		wasCurrent = r.byUser[p.user] == p
		if wasCurrent {
			r.remove(p)
		}
	})
	s.mu.Lock()
	s.open--
	s.mu.Unlock()
	s.closeUnused()
	if wasCurrent && p.room.id.feed == "" {
		s.cfg.Gone(p.room.id.call, p.user, left)
	}
}

// Leave disconnects one participant.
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

// End disconnects all participants of a call, and forgets its rights and nodes.
func (s *Server) End(call media.CallID) { s.change(roomID{call: call}, false, (*room).empty) }

// Figures returns the server's counters.
func (s *Server) Figures() Figures {
	s.mu.Lock()
	defer s.mu.Unlock()
	f := Figures{Forwarded: s.forwarded.Load(), Dropped: s.dropped.Load(), Repeated: s.repeated.Load()}
	for _, r := range s.rooms {
		f.Participants += len(r.all)
	}
	return f
}

// Listening reports whether the ports are open.
func (s *Server) Listening() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.sockets != nil
}
