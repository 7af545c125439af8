// Package archivefeed brings the archive the messages that did not reach it before their
// recipients purged them, and proves up to when it has all messages of each node. Start with
// [New], which returns the [Service].
//
// A node lists the messages that it has sent. The archive confirms a list when it has all
// of them, and otherwise requests copies. Lists, requests and copies are ordinary bundles, so
// every transport and relay of every release carries them, and the mesh rechecks them until
// they are purged. A network without an archive user sends nothing. PROTOCOL.md has the formats.
package archivefeed

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"time"

	"outrider/mesh"
	"outrider/mesh/bundle"
	"outrider/mesh/identity"
	"outrider/node/chat"
	"outrider/node/internal/base/paths"
	"outrider/offline/roster"
)

const (
	tickEvery  = 5 * time.Second
	maxArrived = 4096 // notes that wait for the next tick, and notes that wait at an archive
)

// Agent is what the service needs of a mesh.Shell.
type Agent interface {
	Submit(context.Context, bundle.Bundle, mesh.SubmitOptions) error
	Purge(context.Context, bundle.PurgeRecord) error
	Load(context.Context, bundle.ID) (bundle.Bundle, error)
	Consumed(context.Context, []bundle.ID) error
	Explain(bundle.ID) mesh.Explanation
	Each(mesh.State, func(bundle.ID, identity.Tag))
	Watch(add, remove []identity.Tag)
	Events() *mesh.Subscription
	Elapsed() time.Duration
}

// Nodes lists the nodes with a valid certificate.
type Nodes interface {
	Nodes() []roster.Node
	Node(identity.NodeID) (roster.Node, bool)
}

// People is what the service needs of the directory.
type People interface {
	chat.ArchiveKeys
	KeyRevoked(identity.PublicKey) bool
	Devices(identity.UserID) []chat.Device
	Understands(user identity.UserID, kind uint64) bool
	NodesOf(identity.UserID) []identity.NodeID
	Changed() <-chan struct{}
}

// An Inbox is the receiving side of an archive user's session.
type Inbox interface {
	chat.ArchiveInbox
	chat.SpareInbox
	// UserKey and UserSecret are Device and SharedSecret for the user's key. It is zero until the
	// user logs in as an archive user.
	UserKey() identity.PublicKey
	UserSecret(node identity.NodeID) ([32]byte, error)
}

// Deps are what a Service needs of its node.
type Deps struct {
	Key      identity.PrivateKey // of the node
	Network  identity.NetworkID
	Agent    Agent
	Store    chat.Store
	Restored time.Time // when the data directory was put back from a copy; zero for never
	Roster   Nodes
	People   People
	Named    chat.Archive
	MaxLife  time.Duration // of a bundle
	Log      *slog.Logger

	Hosted func() ([]identity.UserID, error)
	Inbox  func(identity.UserID) Inbox // nil while the user is locked
	NameOf func(identity.NodeID) string
	Now    func() time.Time
	Wake   func() // somebody may now want a link
	Paths  paths.Finder
}

// A Service is both ends: it sends this node's lists, and answers those for the archive users
// who are hosted here. It is safe for concurrent use.
type Service struct {
	d        *Deps
	mailbox  *mailbox
	sender   *sender
	receiver *receiver
}

var _ chat.SpareKeeper = (*Service)(nil)

// New returns a Service.
func New(d Deps) *Service {
	m := &mailbox{d: &d, tags: map[identity.Tag]bool{}, lists: map[bundle.ID]bool{}, news: make(chan struct{}, 1)}
	return &Service{d: &d, mailbox: m, sender: newSender(&d, m), receiver: newReceiver(&d, m)}
}

// KeepForArchive implements chat.ArchiveKeeper.
func (s *Service) KeepForArchive(ctx context.Context, archives []identity.DeviceID, message bundle.Bundle, file *chat.KeptFile) error {
	return s.KeepWithKey(ctx, chat.ArchiveCopy{Message: message, File: file, Devices: archives})
}

// KeepWithKey implements chat.SpareKeeper.
func (s *Service) KeepWithKey(ctx context.Context, c chat.ArchiveCopy) error {
	return s.sender.ledger.keep(ctx, c)
}

// Flush gives the agent every list and copy that this node owes. Call it before
// a sync with a USB drive, which does not stay for an answer.
func (s *Service) Flush(ctx context.Context) {
	now := s.d.Agent.Elapsed()
	if now == 0 || !hasRecords(s.d.Store) {
		return // the agent has ended, or nobody archives
	}
	if err := errors.Join(s.sender.tick(ctx, now, true, nil, nil), s.sender.flush(ctx, now)); err != nil {
		s.d.Log.Warn("some copies for the archive do not go with the USB drive", "err", err)
	}
}

// Run serves until ctx ends. No failure here stops the node.
func (s *Service) Run(ctx context.Context) error {
	var hearing sync.WaitGroup
	defer hearing.Wait()
	listen := sync.OnceFunc(func() {
		events := s.d.Agent.Events()
		hearing.Go(func() { s.mailbox.hear(ctx, events) })
	})
	var people, named <-chan struct{}
	changed, failing := true, false
	for ctx.Err() == nil {
		if changed || isClosed(people) || isClosed(named) {
			changed = true
			people = s.d.People.Changed()
			named = s.d.Named.Changed()
		}
		var next <-chan time.Time
		var err error
		if len(s.d.Named.Readers()) > 0 || hasRecords(s.d.Store) {
			listen()
			err = s.tick(ctx, changed)
			changed, next = err != nil, time.After(tickEvery)
		}
		if err != nil && !failing && ctx.Err() == nil {
			s.d.Log.Warn("copies for the archive are delayed", "err", err)
		}
		failing = err != nil
		select {
		case <-ctx.Done():
		case <-named:
		case <-next:
		case <-s.mailbox.news:
		}
	}
	return nil
}

// tick does what is due. With changed, the roster or the policies are not as at the last tick.
func (s *Service) tick(ctx context.Context, changed bool) error {
	arrived, confirmed := s.mailbox.take()
	now := s.d.Agent.Elapsed()
	if ctx.Err() != nil {
		return nil // the agent has ended, and now is zero
	}
	return errors.Join(s.sender.tick(ctx, now, changed, arrived, confirmed), s.receiver.tick(ctx, now, changed, arrived))
}

func isClosed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}

// A mailbox submits notes, and collects the agent's events about them.
type mailbox struct {
	d    *Deps
	news chan struct{}

	mu        sync.Mutex // never held while waiting: the agent waits for its subscribers
	tags      map[identity.Tag]bool
	lists     map[bundle.ID]bool // own lists that are not confirmed
	arrived   []mesh.Arrived
	confirmed []bundle.ID
	skipped   map[identity.Tag]bool // tags of notes that did not fit into arrived
}

func (m *mailbox) hear(ctx context.Context, events *mesh.Subscription) {
	defer events.Close()
	for {
		e, err := events.Next(ctx)
		if err != nil {
			return
		}
		if m.put(e) {
			select {
			case m.news <- struct{}{}:
			default:
			}
		}
	}
}

// put stores an event, and reports whether it concerns the service.
func (m *mailbox) put(e mesh.Event) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	switch e := e.(type) {
	case mesh.Arrived:
		if !m.tags[e.Tag] {
			return false
		}
		if len(m.arrived) < maxArrived {
			m.arrived = append(m.arrived, e)
			return true
		}
		if m.skipped == nil {
			m.skipped = map[identity.Tag]bool{}
		}
		m.skipped[e.Tag] = true
	case mesh.Purged:
		if m.lists[e.ID] {
			delete(m.lists, e.ID)
			m.confirmed = append(m.confirmed, e.ID)
			return true
		}
	}
	return false
}

// take returns the notes that have arrived and the own lists that were purged. Notes that did
// not fit are delivered again once a tick finds the mailbox empty.
func (m *mailbox) take() (arrived []mesh.Arrived, confirmed []bundle.ID) {
	var again []identity.Tag
	m.mu.Lock()
	arrived, confirmed = m.arrived, m.confirmed
	m.arrived, m.confirmed = nil, nil
	if len(arrived) == 0 {
		for t := range m.skipped {
			again = append(again, t)
		}
		m.skipped = nil
	}
	m.mu.Unlock()
	m.watch(again, nil)
	return arrived, confirmed
}

// watch changes the watched tags. Notes that are held under an added tag are delivered again.
func (m *mailbox) watch(add, remove []identity.Tag) {
	if len(add)+len(remove) == 0 {
		return
	}
	m.mu.Lock()
	for _, t := range remove {
		delete(m.tags, t)
	}
	for _, t := range add {
		m.tags[t] = true
	}
	m.mu.Unlock()
	m.d.Agent.Watch(add, remove)
}

// await says whether the purge of an own list is to be reported.
func (m *mailbox) await(id bundle.ID, on bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if on {
		m.lists[id] = true
	} else {
		delete(m.lists, id)
	}
}

// submit hands a bundle to the agent. Near are the nodes of its reader, nil if they are unknown.
func (m *mailbox) submit(ctx context.Context, b bundle.Bundle, near []identity.NodeID) error {
	err := m.d.Agent.Submit(ctx, b, mesh.SubmitOptions{Near: near})
	if err != nil && !errors.Is(err, mesh.ErrExists) {
		return err
	}
	m.d.Wake()
	return nil
}

// read opens a note. It returns false for a bundle that is gone, or that is no note of this direction.
func (m *mailbox) read(ctx context.Context, from direction, id bundle.ID) (b bundle.Bundle, n note, ok bool, err error) {
	b, err = m.d.Agent.Load(ctx, id)
	if errors.Is(err, mesh.ErrUnknown) || err == nil && b.Header.Kind == bundle.KindBlob {
		return b, n, false, nil
	}
	if err != nil {
		return b, n, false, err
	}
	n, err = from.open(b)
	if err != nil {
		return b, n, false, m.d.Agent.Consumed(ctx, []bundle.ID{id})
	}
	return b, n, true, nil
}

// holds reports whether a bundle still travels from this node.
func (m *mailbox) holds(id bundle.ID) bool {
	if id.IsZero() {
		return false
	}
	state := m.d.Agent.Explain(id).State
	return state == mesh.StateHeld || state == mesh.StateWriting
}
