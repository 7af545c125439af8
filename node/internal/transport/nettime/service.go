// Package nettime lets one right clock serve the network. Nodes state their time and its source
// in signed notes, which travel as ordinary bundles. A node shows the time that has most support.
// It uses that time for erasure and credentials only if an admin's node has stated it and an
// independent source agrees. The system clock is never set. PROTOCOL.md has the rules and formats.
//
// Start with [New] and [Service.Run].
package nettime

import (
	"context"
	"log/slog"
	"maps"
	"math/rand/v2"
	"sync"
	"time"

	"outrider/mesh"
	"outrider/mesh/identity"
	"outrider/node/clocks"
	"outrider/node/internal/base/paths"
	"outrider/node/internal/base/paths/observe"
	"outrider/offline/roster"
)

// A Core is a node's own connection to the core.
type Core interface {
	// Time returns the time of the core's servers, or false while the connection is down.
	Time() (time.Time, bool)
	// Changed returns a channel that is closed when the connection comes or goes.
	Changed() <-chan struct{}
}

// Deps holds what a Service needs from its node.
type Deps struct {
	Key        identity.PrivateKey
	Clock      *clocks.Clock
	Roster     *roster.Roster
	Agent      *mesh.Shell
	Core       Core                     // nil if the node has no connection of its own
	Neighbours func() []identity.NodeID // the nodes in contact
	Wake       func()                   // called when a note waits for a link
	Moved      func()                   // called when the time has stepped or was confirmed
	Log        *slog.Logger
}

// A Service is one node's part in the exchange of time. It is safe for concurrent use.
type Service struct {
	d    Deps
	self identity.NodeID
	post *post

	// The exchanges belong to Run, which holds mu while it uses them.
	mu        sync.Mutex
	evidence  *evidence
	exchanges [scopes]*exchange
	shown     shownTime
}

// A shownTime is the argument of the last call of Clock.Show.
type shownTime struct {
	zero     time.Time // see reading; the zero value if the node shows its own clock
	seconded bool
}

// New returns a Service. It does nothing before Run.
func New(d Deps) *Service {
	s := &Service{d: d, self: d.Key.Public().NodeID(), post: newPost(d.Key, d.Agent), evidence: newEvidence()}
	for i := range s.exchanges {
		s.exchanges[i] = newExchange(s.evidence, rand.New(rand.NewPCG(rand.Uint64(), rand.Uint64())))
	}
	return s
}

// StaysInUnit reports whether a tag is that of notes which must not go to the core.
func (s *Service) StaysInUnit(tag identity.Tag) bool { return s.post.staysInUnit(tag) }

// Run exchanges notes and corrects the node's time until ctx ends.
func (s *Service) Run(ctx context.Context) error {
	events := s.d.Agent.Events()
	var collecting sync.WaitGroup
	defer collecting.Wait()
	defer events.Close()
	collecting.Go(func() { s.post.collect(ctx, events) })
	for {
		members, clock := s.d.Roster.Changed(), s.d.Clock.Changed()
		var core <-chan struct{}
		if s.d.Core != nil {
			core = s.d.Core.Changed()
		}
		wait := s.round(ctx)
		select {
		case <-ctx.Done():
			return nil
		case <-members:
		case <-clock:
		case <-core:
		case <-s.post.news:
		case <-time.After(min(wait, searchEvery)):
		}
	}
}

// round takes in what has changed, sends the notes that are due, and returns when more may be.
func (s *Service) round(ctx context.Context) (wait time.Duration) {
	admins := s.adminNodes()
	newSecret := s.post.watch(s.d.Roster.Secrets(), s.d.Core != nil || admins[s.self])
	arrived := s.post.receive(ctx, func(id identity.NodeID) bool {
		_, member := s.d.Roster.Node(id)
		return member || admins[id] // an admin's node needs the time to renew its own certificate
	})
	neighbours := s.d.Neighbours()
	window := answerWindow(neighbours, observe.Neighbours(s.d.Agent))
	now := s.d.Agent.Elapsed()

	s.mu.Lock()
	coreUp := s.readCore()
	s.judgeSigners(admins)
	s.readClock(admins[s.self])
	for _, x := range s.exchanges {
		x.window = window
		if newSecret && s.evidence.verdict.lead.weight() == 0 {
			x.forgetNeighbours() // they may not have been able to read the last question
		}
	}
	for _, a := range arrived {
		a.admin = admins[a.signer]
		s.exchanges[a.scope].hear(a.heardNote, now)
	}
	moved := s.apply(admins[s.self])
	s.exchanges[scopeUnit].meet(neighbours, now)
	s.meetCore(coreUp, now)
	s.mu.Unlock()

	if moved {
		s.d.Moved()
	}
	return min(s.send(ctx, scopeUnit), s.send(ctx, scopeCore)) - now
}

// meetCore asks through the core, if the unit has not confirmed this node's time.
func (s *Service) meetCore(up bool, now time.Duration) {
	if up && !s.d.Clock.ShownTrusted() {
		s.exchanges[scopeCore].meet([]identity.NodeID{{}}, now)
	}
}

// send stores the note that is due in a scope, and returns that scope's next deadline.
func (s *Service) send(ctx context.Context, to scope) time.Duration {
	x, now := s.exchanges[to], s.d.Agent.Elapsed()
	s.mu.Lock()
	n, due := x.due(now)
	s.mu.Unlock()
	var id noteID
	var err error
	if due {
		s.d.Log.Debug("sending a time note", "source", n.Source.String(), "asks", n.Asks, "echoes", len(n.Echoes))
		id, err = s.post.submit(ctx, to, n)
		s.d.Wake()
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case err != nil:
		s.d.Log.Debug("cannot store a time note", "err", err)
		x.forgetNeighbours()
	case due:
		x.made(id, now)
	}
	return x.deadline()
}

// adminNodes returns the nodes that hold an admin's key, and so renew certificates.
func (s *Service) adminNodes() map[identity.NodeID]bool {
	admins := map[identity.NodeID]bool{}
	for _, c := range s.d.Roster.Renewers() {
		admins[c.Key.NodeID()] = true
	}
	return admins
}

// judgeSigners applies revocations and changes of admins to the readings.
func (s *Service) judgeSigners(admins map[identity.NodeID]bool) {
	maps.DeleteFunc(s.evidence.phones, func(id identity.UserID, _ reading) bool { return s.d.Roster.Revoked(id) })
	for id, r := range s.evidence.nodes {
		r.admin = admins[id]
		s.evidence.nodes[id] = r
		if s.d.Roster.KeyRevoked(id.PublicKey()) {
			delete(s.evidence.nodes, id)
		}
	}
}

// answerWindow returns the time in which this node and its neighbours can each send a note.
func answerWindow(neighbours []identity.NodeID, ways paths.Finder) time.Duration {
	window := time.Duration(len(neighbours)+1) * minTurn
	if len(neighbours) > 0 {
		channel := ways.To(paths.Reader{Nodes: neighbours}).Channel
		turn := paths.Path{RateBps: channel.RateBps}.Airtime(turnBytes)
		window = max(window, time.Duration(channel.Nodes)*turn)
	}
	return min(window, tolerance/2) // a later answer could confirm nothing
}
