package users

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"outrider/mesh/bundle"
	"outrider/mesh/identity"
	"outrider/mesh/identity/kdf"
	"outrider/node/chat/delivery"
	"outrider/node/chat/epochs"
	"outrider/node/chat/history"
	"outrider/node/chat/internal/chat"
	"outrider/node/chat/internal/standing"
	"outrider/node/chat/search"
	"outrider/node/internal/base/paths"
	"outrider/offline/typed"
)

// A Service serves the users hosted on this node.
type Service struct {
	cfg   chat.Config
	guard Guard

	inbox   *mailbox
	used    chan struct{} // signalled when a session releases its lock
	naps    *history.Naps
	watched *epochs.Watched
	formers *standing.Table
	pins    *delivery.Pins
	jobs    *delivery.Jobs
	words   search.Budget

	ledger    *paths.Ledger
	archivers archivers
	banner    *banner

	unlocking sync.Mutex // one change of who is unlocked at a time
	stopped   bool       // Run has ended; guarded by unlocking

	opened chan struct{} // see Unlocked

	mu       sync.Mutex
	sessions map[identity.UserID]*Session
	waiting  map[identity.UserID]map[bundle.ID]bool
	running  bool // Run runs
}

// New returns a service. Users whose mail it watches for are read when Run
// begins.
func New(cfg chat.Config) *Service { return NewGuarded(cfg, unguarded{}) }

// NewGuarded is New with a guard before every login.
func NewGuarded(cfg chat.Config, guard Guard) *Service {
	if cfg.Log == nil {
		cfg.Log = slog.New(slog.DiscardHandler)
	}
	if cfg.Notify == nil {
		cfg.Notify = func(identity.UserID, chat.Update) {}
	}
	if cfg.Partners == nil {
		cfg.Partners = chat.NoPartners{}
	}
	if cfg.Policies == nil {
		cfg.Policies = everything{}
	}
	if cfg.ReceiptDelay <= 0 {
		cfg.ReceiptDelay = 2 * time.Second
	}
	s := &Service{
		cfg: cfg, guard: guard, inbox: newMailbox(), naps: history.NewNaps(cfg.Store, cfg.Clock), pins: delivery.NewPins(cfg.Store), jobs: new(delivery.Jobs),
		used:      make(chan struct{}, 1),
		sessions:  make(map[identity.UserID]*Session),
		waiting:   make(map[identity.UserID]map[bundle.ID]bool),
		archivers: archivers{by: map[identity.UserID]archiver{}},
		opened:    make(chan struct{}, 1),
	}
	s.ledger = paths.NewLedger(s.cfg.PathFinder())
	s.banner = &banner{cfg: &s.cfg}
	s.watched, s.formers = epochs.NewWatched(&s.cfg), standing.NewTable(&s.cfg)
	return s
}

// Handle takes an event of the agent. It never blocks: what the agent tells is
// bounded by what it holds, and progress of one blob replaces earlier progress.
func (s *Service) Handle(ev chat.Event) { s.inbox.put(ev) }

func (s *Service) flush(ctx context.Context) {
	if err := s.watched.Flush(ctx); err != nil && !history.Quiet(err) {
		s.cfg.Log.Debug("chat: note who has had a bundle", "err", err) // tried again in a second
	}
}

// Run serves until ctx ends: it opens what arrives for unlocked users, sends
// what waits, sends receipts, and shreds what has expired. When it returns,
// all users are locked, and logins fail with ErrBusy until it runs again.
func (s *Service) Run(ctx context.Context) error {
	s.setStopped(false)
	defer s.stop()
	if err := errors.Join(s.pins.Load(), s.formers.Load(ctx), s.watched.Load()); err != nil {
		return err
	}
	s.jobs.Begin(ctx)
	s.mu.Lock()
	s.running = true
	early := s.all() // unlocked before Run
	s.mu.Unlock()
	for _, u := range early {
		u.resume(ctx)
	}
	for _, u := range early {
		u.catchUp(ctx)
	}
	tick := newUpkeepTimer()
	defer tick.Stop()
	changed, policy, archived := s.cfg.Roster.Changed(), s.cfg.Policies.Changed(), s.archiveNews()
	rerouted := s.cfg.PathsChanged()
	var endedAt time.Time
	var later <-chan struct{}  // the next change of the roster,
	var pause <-chan time.Time // which is not looked at before this
	for {
		if time.Since(endedAt) >= asideEvery {
			endedAt = time.Now()
			if err := s.endAside(ctx); err != nil && ctx.Err() == nil {
				s.cfg.Log.Warn("chat: what was set aside stays longer", "err", err)
			}
		}
		select {
		case <-s.inbox.ready:
			s.dispatch(ctx, s.inbox.take())
		case <-changed:
			begin, next := time.Now(), s.cfg.Roster.Changed()
			s.formers.Look(ctx)
			for _, u := range s.unlocked() {
				u.rosterChanged(ctx)
			}
			changed, later = nil, next
			pause = time.After(min(rosterShare*time.Since(begin), time.Second))
		case <-pause:
			changed = later
		case <-policy:
			policy = s.cfg.Policies.Changed()
			for _, u := range s.unlocked() {
				u.policyChanged(ctx)
			}
		case <-archived:
			archived = s.archiveNews()
			for _, u := range s.unlocked() {
				u.archiveChanged(ctx)
			}
		case <-rerouted: // receipts may have a faster way
			rerouted = s.cfg.PathsChanged()
		case <-tick.ifAsleep(s.used):
		case <-tick.ifAsleep(s.formers.Stored()):
		case <-tick.C:
			tick.set(s.upkeep(ctx))
			continue
		case <-ctx.Done():
			s.flush(context.WithoutCancel(ctx))
			return nil
		}
		tick.soon()
	}
}

// rosterShare is how much of a processor it may take to look at everybody after a
// change of the roster: one part in so many. Certificates come in crowds.
const rosterShare = 20

var errStopped = &chat.Plain{Text: "the node is shutting down", Is: chat.ErrBusy}

// setStopped waits for a login that is in progress, so that stop finds its session.
func (s *Service) setStopped(stopped bool) {
	s.unlocking.Lock()
	defer s.unlocking.Unlock()
	s.stopped = stopped
}

func (s *Service) stop() {
	s.setStopped(true)
	for _, u := range s.unlocked() {
		s.lock(u.User) // the agent has stopped too, and takes no receipts
	}
	s.mu.Lock()
	s.running = false
	s.mu.Unlock()
	s.jobs.End()
}

// all returns the open sessions; the caller holds mu.
func (s *Service) all() []*Session {
	out := make([]*Session, 0, len(s.sessions))
	for _, u := range s.sessions {
		out = append(out, u)
	}
	slices.SortFunc(out, func(a, b *Session) int { return a.User.Compare(b.User) })
	return out
}

func (s *Service) unlocked() []*Session {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.all()
}

// maxNamesakes is how many users of one name a login tries the password of;
// more can log in by their ids.
const maxNamesakes = 4

// Login unlocks the hosted user that name, or an id, stands for. A wrong name
// costs as much as a wrong password and looks the same. Of users who have the
// same name the password decides; ErrAmbiguous says that it is the same too,
// and only who knows it learns of them.
func (s *Service) Login(ctx context.Context, name string, password []byte) (*Session, error) {
	ids := s.hostedBy(name)
	if len(ids) == 1 {
		return s.Unlock(ctx, ids[0], password)
	}
	if len(ids) == 0 {
		if _, err := kdf.Derive(ctx, password, [16]byte{}, kdf.Default()); err != nil {
			return nil, chat.KdfError(err)
		}
		return nil, chat.ErrPassword
	}
	var found, wrong []identity.UserID
	failed := chat.ErrPassword
	for _, id := range ids {
		switch _, err := s.check(ctx, id, password); {
		case err == nil:
			found = append(found, id)
		case errors.Is(err, chat.ErrPassword):
			wrong = append(wrong, id)
		default:
			failed = err // another namesake may still be the one
		}
	}
	if len(found) > 1 { // who was revoked stands in the way of nobody who was not
		if _, ok := s.cfg.Roster.User(found[1]); !ok {
			found = found[:1]
		}
	}
	switch len(found) {
	case 0:
		for _, id := range wrong {
			s.countFailure(ctx, id)
		}
		return nil, failed
	case 1:
		return s.Unlock(ctx, found[0], password)
	}
	return nil, &chat.Plain{Text: fmt.Sprintf("%d users have that name here: use the id", len(found)), Is: chat.ErrAmbiguous}
}

// hostedBy returns the hosted users, at most maxNamesakes, that a name stands
// for, or the one of an id. Those without a certificate come last: they can still
// read what is here, and are told why they can do no more.
func (s *Service) hostedBy(name string) (found []identity.UserID) {
	hosted, err := s.cfg.Accounts.Users()
	if err != nil {
		return nil
	}
	if id, err := identity.ParseUserID(name); err == nil && slices.Contains(hosted, id) {
		return []identity.UserID{id}
	}
	var former []identity.UserID
	for _, id := range hosted {
		if u, ok := s.cfg.Roster.User(id); ok && typed.SameName(u.Name, name) {
			found = append(found, id)
		} else if old, _ := s.cfg.Roster.Heard(id); !ok && old != "" && typed.SameName(old, name) {
			former = append(former, id)
		}
	}
	found = append(found, former...)
	return found[:min(len(found), maxNamesakes)]
}

// Unlock checks the password and opens the user's keys. A user who is
// unlocked already gets the open session, after the same check.
func (s *Service) Unlock(ctx context.Context, user identity.UserID, password []byte) (*Session, error) {
	keys, err := s.OpenKeys(ctx, user, password)
	if err != nil {
		return nil, err
	}
	return s.adopt(ctx, user, s.renewed(ctx, user, password, keys))
}

// adopt opens a session with keys that a password has opened.
func (s *Service) adopt(ctx context.Context, user identity.UserID, keys chat.Keys) (*Session, error) {
	s.unlocking.Lock()
	defer s.unlocking.Unlock()
	if s.stopped {
		return nil, errStopped
	}
	if err := s.guard.Admit(user); err != nil {
		return nil, err
	}
	if open, ok := s.Session(user); ok {
		open.archiveInbox.holdUserKey(keys.User)
		return open, nil // it may have waited for the lock
	}
	if err := s.pins.Load(); err != nil {
		return nil, err
	}
	u, err := s.open(ctx, user, keys)
	if err != nil {
		return nil, fmt.Errorf("chat: unlock: %w", err)
	}
	u.archiveInbox.holdUserKey(keys.User)
	s.mu.Lock()
	s.sessions[user] = u
	delete(s.waiting, user)
	running := s.running
	s.mu.Unlock()
	if running {
		s.inbox.put(resumeSession{u})
	}
	select {
	case s.opened <- struct{}{}:
	default:
	}
	return u, nil
}

// Unlocked delivers a value after one or more users were unlocked. It is for a single reader.
func (s *Service) Unlocked() <-chan struct{} { return s.opened }

// resumeSession asks the loop to go on with what a session had begun.
type resumeSession struct{ *Session }

// Session returns the open session of a user.
func (s *Service) Session(user identity.UserID) (*Session, bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	u, ok := s.sessions[user]
	return u, ok && !u.parts.Hist.Closed()
}

// Lock drops a user's keys. Mail goes on arriving at the node and waits there.
func (s *Service) Lock(user identity.UserID) {
	if u, ok := s.Session(user); ok {
		s.lastReceipts(u)
	}
	s.lock(user)
}

func (s *Service) lock(user identity.UserID) {
	s.unlocking.Lock()
	defer s.unlocking.Unlock()
	s.mu.Lock()
	u := s.sessions[user]
	delete(s.sessions, user)
	s.mu.Unlock()
	if u != nil {
		u.close()
	}
}

// Hosted lists the users of this node.
func (s *Service) Hosted() []chat.Hosted {
	ids, err := s.cfg.Accounts.Users()
	if err != nil {
		s.cfg.Log.Warn("chat: list hosted users", "err", err)
		return nil
	}
	out := make([]chat.Hosted, 0, len(ids))
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, id := range ids {
		out = append(out, chat.Hosted{User: id, Name: epochs.NameOf(s.cfg.Roster, id), Unlocked: s.sessions[id] != nil, Waiting: len(s.waiting[id])})
	}
	slices.SortFunc(out, func(a, b chat.Hosted) int { return cmp.Or(cmp.Compare(a.Name, b.Name), a.User.Compare(b.User)) })
	return out
}

// Banner tells what the network looks like from here.
func (s *Service) Banner() chat.Banner { return s.banner.now() }

// dispatch hands events to the sessions they concern. Arrivals of one user go
// together, so that one commit serves many.
func (s *Service) dispatch(ctx context.Context, r round) {
	for _, u := range r.logins {
		u.resume(ctx)
	}
	for _, u := range r.catchUps {
		u.catchUp(ctx)
	}
	if slices.Contains(r.others, any(chat.ContactsChanged{})) {
		s.banner.refresh()
	}
	arrived := make(map[identity.UserID][]chat.Arrived)
	for _, ev := range r.arrivals {
		s.sort(ev, arrived)
	}
	for _, u := range s.unlocked() {
		u.handle(ctx, r.others)
		if batch := arrived[u.User]; len(batch) > 0 {
			u.receive(ctx, batch)
		}
	}
}

// sort finds the users a bundle is for. Mail of a locked user waits.
func (s *Service) sort(ev chat.Arrived, arrived map[identity.UserID][]chat.Arrived) {
	users := s.watched.By(ev.Tag)
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, user := range users { // none: the agent keeps it as a relay
		if u := s.sessions[user]; u != nil && !u.parts.Hist.Closed() {
			arrived[user] = append(arrived[user], ev)
			continue
		}
		if s.isRepairNote(user, ev) {
			continue // it is no mail
		}
		w := s.waiting[user]
		if w == nil {
			w = make(map[bundle.ID]bool)
			s.waiting[user] = w
		}
		if len(w) < chat.MaxPending {
			w[ev.ID] = true // only counted: unlocking makes the agent deliver again
		}
	}
}

// everything is allowed where nobody says otherwise.
type everything struct{}

// archiveNews is closed when the readers change; nil where there are none.
func (s *Service) archiveNews() <-chan struct{} {
	if s.cfg.Archive == nil {
		return nil
	}
	return s.cfg.Archive.Changed()
}

// UnlockKeys opens a session with keys that were unwrapped.
func (s *Service) UnlockKeys(ctx context.Context, user identity.UserID, keys chat.Keys) (*Session, error) {
	return s.adopt(ctx, user, keys)
}

// CountOff tells for how long the node was off before this run, which was not
// known when it began. It is called once in a run.
func (s *Service) CountOff(ctx context.Context, off time.Duration) error { return s.naps.Add(ctx, off) }

// CopyWarnings tells, as codes, what users who are logged in should know of copies
// of this board.
func (s *Service) CopyWarnings() (codes []string) {
	for _, u := range s.unlocked() {
		u.mu.Peek(func() { // if the session is at work, the next question finds it out
			if u.parts.Board.Back.Retired > 0 {
				codes = append(codes, "board_replaced")
			}
			if u.parts.Board.Back.Old > 0 {
				codes = append(codes, "old_board")
			}
		})
	}
	return codes
}

func (everything) Policy(identity.UserID) chat.Policy { return chat.Policy{} }

func (everything) Changed() <-chan struct{} { return nil }

// renewed renews the device if it is time. That it could not be done keeps
// nobody from their messages.
func (s *Service) renewed(ctx context.Context, user identity.UserID, password []byte, keys chat.Keys) chat.Keys {
	if s.cfg.Renewer == nil {
		return keys
	}
	fresh, err := s.cfg.Renewer.RenewDevice(ctx, user, password, keys)
	if err != nil {
		s.cfg.Log.Warn("a device was not renewed", "err", err)
		return keys
	}
	return fresh
}
