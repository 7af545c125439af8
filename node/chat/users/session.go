// Package users serves the users of a node: it logs them in, dispatches the mesh agent's
// events to them, and handles their requests. Unlocking a user gives a Session.
package users

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"outrider/mesh/envelope"
	"outrider/mesh/envelope/content"
	"outrider/mesh/identity"
	"outrider/node/chat/delivery"
	"outrider/node/chat/epochs"
	"outrider/node/chat/history"
	"outrider/node/chat/internal/chat"
	"outrider/node/chat/search"
)

// A Session is one unlocked user. Its own methods load the user's state and run the
// service's events; the embedded parts serve requests. All return ErrLocked once the user is locked.
type Session struct {
	history.Owner
	base

	*sender
	*messages
	*timeline
	*contacts
	*memberships
	*liveShares
	*notices
	*archiveQueue
	*linkedDevices

	talk       *talkParts
	finder     *finder
	fallback   *fallback
	roomAccess *roomAccess
	logbook    *logbook
	importer   *importer
	typing     *typing
	caller     Caller

	parts   delivery.Parts
	views   *views
	index   *index
	pins    *delivery.Pins
	banner  *banner
	tickets ticks
}

// base is what the parts of a session share: the user, the history, and one lock. There is
// only one because a transaction spans many parts.
//
// mu is held during every request and event. Only this package takes it; slow work, such as
// reading a file, runs without it. The lock order is:
//
//  1. Service.unlocking
//  2. mu, of one session at a time
//  3. one of the tables that users share (watched, pins, jobs, banner), for a single access
type base struct {
	history.Owner
	mu   *sync.Mutex
	hist *history.History
}

// ticks is when periodic work was done last, by Elapsed.
type ticks struct {
	minute, hour time.Duration
	regroup      backoff
	drawers      time.Duration // not before this
}

// open makes the session of a user whose keystore was opened.
func (s *Service) open(ctx context.Context, user identity.UserID, keys chat.Keys) (*Session, error) {
	if err := s.setAside(ctx, user); err != nil {
		return nil, err
	}
	vault, err := s.cfg.Accounts.OpenVault(user, keys.KEK)
	if err != nil {
		return nil, fmt.Errorf("open vault: %w", err)
	}
	u := s.assemble(user, keys.Device.Public(), vault)
	if err := u.load(ctx, keys, s.tagKeys); err != nil {
		u.index.Close()
		return nil, errors.Join(err, vault.Close())
	}
	return u, nil
}

// assemble puts the parts of a session together.
func (s *Service) assemble(user identity.UserID, key identity.PublicKey, vault chat.Vault) *Session {
	own := history.Owner{Cfg: &s.cfg, User: user, Device: key.DeviceID()}
	stored := history.New(own, vault, s.naps)
	u := &Session{Owner: own, base: base{own, new(sync.Mutex), stored.Hist}, pins: s.pins, banner: s.banner}
	u.index = &index{Index: search.New(&s.words), stamps: stored.Stamps}
	stored.Hist.Watch = u.index
	keys := epochs.New(own, stored, s.watched)
	keys.Epochs.Standing.Table = s.formers
	u.parts = delivery.Build(own, keys, delivery.Deps{
		Pins: s.pins, Jobs: s.jobs, Locked: u.ifUnlocked,
		View: func(r *history.Record) chat.Message { return u.views.view(r) },
		Row:  func(up chat.Update) *chat.Conversation { return u.views.rowAfter(up) },
	})
	u.views = &views{
		Owner: own, stamps: u.parts.Stamps, people: u.parts.People, board: u.parts.Board, arch: u.parts.Arch, epochs: u.parts.Epochs, rules: u.parts.Rules,
		files: u.parts.Files, lifetimes: u.parts.Lifetimes, hist: u.parts.Hist, remarks: u.parts.Remarks, marks: u.parts.Marks, rooms: u.parts.Rooms, index: u.index,
	}
	s.assembleRequests(u, key)
	u.talk = s.assembleTalk(u)
	return u
}

// assembleRequests makes the parts that serve requests, in dependency order.
func (s *Service) assembleRequests(u *Session, key identity.PublicKey) {
	p := &u.parts
	u.fallback = &fallback{
		base: u.base, recs: p.Recs, stamps: p.Stamps, people: p.People, rooms: p.Rooms, remarks: p.Remarks,
		screens: p.Screens, outbox: p.Outbox, views: u.views,
	}
	u.messages = &messages{
		base: u.base, screens: p.Screens, undelivered: p.Undelivered, files: p.Files, lifetimes: p.Lifetimes,
		outbox: p.Outbox, confirmations: p.Confirmations, views: u.views,
	}
	u.sender = &sender{
		base: u.base, arch: p.Arch, remarks: p.Remarks, changes: p.Changes, rules: p.Rules, screens: p.Screens,
		files: p.Files, lifetimes: p.Lifetimes, outbox: p.Outbox, pins: s.pins, positions: &s.positions, views: u.views,
		fallback: u.fallback,
	}
	u.liveShares = &liveShares{base: u.base, marks: p.Marks, rules: p.Rules, outbox: p.Outbox, shares: p.Shares, sender: u.sender}
	u.finder = &finder{
		base: u.base, stamps: p.Stamps, marks: p.Marks, receipts: p.Receipts, rules: p.Rules, screens: p.Screens,
		lifetimes: p.Lifetimes, outbox: p.Outbox, views: u.views, index: u.index, messages: u.messages, sender: u.sender,
	}
	u.timeline = &timeline{
		base: u.base, recs: p.Recs, marks: p.Marks, rules: p.Rules, undelivered: p.Undelivered, lifetimes: p.Lifetimes,
		pins: s.pins, views: u.views, finder: u.finder,
	}
	u.contacts = &contacts{
		base: u.base, people: p.People, arch: p.Arch, marks: p.Marks, screens: p.Screens, views: u.views, sender: u.sender,
	}
	u.memberships = &memberships{base: u.base, rooms: p.Rooms, marks: p.Marks, inbox: p.Inbox, fallback: u.fallback}
	u.roomAccess = &roomAccess{base: u.base, rooms: p.Rooms, memberships: u.memberships}
	u.notices = &notices{
		base: u.base, recs: p.Recs, people: p.People, board: p.Board, arch: p.Arch, epochs: p.Epochs,
		oneSecret: p.OneSecret, oldKeys: p.OldKeys, inbox: p.Inbox,
	}
	u.archiveQueue = &archiveQueue{base: u.base, queue: p.Queue, archivers: &s.archivers, messages: u.messages}
	u.logbook = &logbook{base: u.base, arch: p.Arch, remarks: p.Remarks, oldKeys: p.OldKeys}
	u.linkedDevices = &linkedDevices{base: u.base, recs: p.Recs, key: key}
	u.importer = &importer{
		base: u.base, people: p.People, rooms: p.Rooms, marks: p.Marks, screens: p.Screens, incoming: p.Incoming,
	}
	u.typing = &typing{base: u.base, people: p.People, epochs: p.Epochs, marks: p.Marks}
	u.caller = Caller{base: u.base, epochs: p.Epochs, sender: u.sender}
}

func (s *Service) assembleTalk(u *Session) *talkParts {
	p := &u.parts
	return &talkParts{
		finder: u.finder,
		responder: &responder{
			base: u.base, remarks: p.Remarks, marks: p.Marks, screens: p.Screens, lifetimes: p.Lifetimes, outbox: p.Outbox,
			confirmations: p.Confirmations, fallback: u.fallback, messages: u.messages,
		},
		flags: &flags{
			base: u.base, people: p.People, marks: p.Marks, screens: p.Screens, shares: p.Shares, inbox: p.Inbox,
			views: u.views, messages: u.messages,
		},
		tracker: &tracker{base: u.base, marks: p.Marks, views: u.views},
		items:   &sharedItems{base: u.base, rooms: p.Rooms, remarks: p.Remarks, items: p.Items, rules: p.Rules, outbox: p.Outbox},
		saved: &savedFiles{
			base: u.base, drawers: p.Drawers, rules: p.Rules, files: p.Files, lifetimes: p.Lifetimes, pins: s.pins,
			messages: u.messages,
		},
		transfers: &transfers{base: u.base, screens: p.Screens, outbox: p.Outbox, views: u.views, messages: u.messages},
	}
}

// ifUnlocked runs do under the lock, unless the user has been locked.
func (b base) ifUnlocked(do func()) {
	if b.enter() == nil {
		defer b.mu.Unlock()
		do()
	}
}

func (s *Session) load(ctx context.Context, keys chat.Keys, tagKeys func() [][32]byte) error {
	if err := s.parts.Hist.LoadKeys(); err != nil {
		return err
	}
	if err := errors.Join(s.parts.Recs.Load(), s.parts.Hist.LoadConvs()); err != nil {
		return err
	}
	if err := s.unlessFull(s.noteNewKeys(keys.Chain)); err != nil {
		return err
	}
	if err := s.parts.Arch.Load(); err != nil {
		return err
	}
	ring, err := envelope.NewKeyring(s.parts.Hist.Vault, s.parts.Recs, envelope.Self{
		Kinds:   content.Understood,
		Network: s.Cfg.Network, TagKeys: tagKeys(), User: s.User, Device: s.Device, Key: keys.Device,
		NotAfter: keys.Chain.Leaf().NotAfter, MaxDelay: s.Cfg.MaxDelay, Lookup: envelope.LookupFunc(s.parts.Epochs.LookupSigner), Permit: s.parts.Arch.Permit, Group: s.parts.People.JudgeGroup, Elapsed: s.Cfg.Clock.Elapsed,
		NoLastResort: s.Cfg.NoLastResort, Border: s.parts.People.JudgeBorder,
	}, s.Cfg.Clock.Now)
	if err != nil {
		return err
	}
	s.parts.Epochs.Ring = ring
	if ring.RolledBack() {
		s.Cfg.Log.Error("chat: the disk lost the newest keys of a user; the others are asked for what came with them; check the disk")
	}
	s.parts.Stamps.Open()
	s.parts.People.Revoked()
	if err := s.parts.Rooms.Load(keys.Chain); err != nil {
		return err
	}
	err = s.parts.Lifetimes.Sweep(ctx, true)
	if err := errors.Join(s.unlessFull(err), s.index.load(s.parts.Hist, err == nil)); err != nil {
		return err
	}
	return errors.Join(s.parts.Undelivered.Load(), s.parts.Epochs.LoadWraps(), s.parts.Receipts.Load(), s.parts.Copies.Open(),
		s.unlessFull(s.parts.LostRows.Open()), s.unlessFull(s.parts.Epochs.Watch(ctx)))
}

// unlessFull drops an error that only says that the disk is full, after work that is
// done again: it keeps nobody from reading.
func (s *Session) unlessFull(err error) error {
	if errors.Is(err, chat.ErrFull) {
		s.Cfg.Log.Warn("chat: some tidying waits for space on the disk", "err", err)
		return nil
	}
	return err
}

// close drops the keys.
func (s *Session) close() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.parts.Hist.Shut()
}

// enter locks the session for one call.
func (b base) enter() error {
	b.mu.Lock()
	if b.hist.Closed() {
		b.mu.Unlock()
		return chat.ErrLocked
	}
	return nil
}

// resume goes on with what was begun before the last lock or crash: sends what
// is still queued, learns what happened meanwhile, and lets everything that
// waited at the node be delivered.
func (s *Session) resume(ctx context.Context) {
	if s.enter() != nil {
		return
	}
	defer s.mu.Unlock()
	s.parts.Progress.Regrouped = true
	s.each(ctx, s.meetPeople, s.parts.Epochs.PublishPrekeys, s.parts.Epochs.ResumeStart, s.parts.Inbox.SweepPurges, s.parts.Rooms.Look, s.parts.Marks.Resume, s.parts.Progress.JudgeOutgoing)
	for id := range s.parts.Undelivered.Ids {
		if s.parts.Hist.Closed() || ctx.Err() != nil {
			return
		}
		s.parts.Progress.ResumeOne(ctx, id)
	}
	s.each(ctx, s.parts.Shares.TellEnds, s.parts.Inbox.Free, func(context.Context) { // the policy may have changed meanwhile
		s.parts.Epochs.Redeliver()
		s.banner.refresh()
	})
}

// each does one thing after the other, as long as the keys are here: any of them may
// find that the vault has failed.
func (s *Session) each(ctx context.Context, do ...func(context.Context)) {
	for _, step := range do {
		if s.parts.Hist.Closed() {
			return
		}
		step(ctx)
	}
}

// tick does what is due.
func (s *Session) tick(ctx context.Context) {
	if s.enter() != nil {
		return
	}
	defer s.mu.Unlock()
	s.parts.Stamps.Look()
	s.followUp(ctx)
	now := s.Cfg.Clock.Elapsed()
	if !s.parts.Hist.Closed() && now-s.tickets.minute >= time.Minute {
		s.tickets.minute = now
		s.minute(ctx)
	}
	if !s.parts.Hist.Closed() && now-s.tickets.hour >= time.Hour {
		if s.tickets.hour > 0 { // the first time resume has just done it
			s.parts.Epochs.PublishPrekeys(ctx)
			s.parts.Progress.Ripen()
		}
		s.tickets.hour = now
	}
}

func (s *Session) minute(ctx context.Context) {
	if err := s.parts.Lifetimes.Sweep(ctx, false); err != nil && !history.Quiet(err) {
		s.Cfg.Log.Warn("chat: sweep", "err", err)
	}
	if s.parts.Hist.Closed() {
		return
	}
	if err := s.parts.Hist.SweepWays(ctx); s.parts.Hist.Closed() {
		return
	} else if err != nil && !history.Quiet(err) {
		s.Cfg.Log.Warn("chat: sweep tracks", "err", err)
	}
	if err := s.parts.Epochs.Ring.Sweep(); errors.Is(err, chat.ErrFull) {
		s.Cfg.Log.Warn("chat: cannot erase old keys yet", "err", err) // nothing was written, and users go on reading
	} else if err != nil {
		s.parts.Hist.Broken(err)
		return
	}
	if err := errors.Join(s.parts.Epochs.Watch(ctx), s.parts.Epochs.ForgetEpochs(), s.parts.Recalls.ForgetRecalls(), s.parts.Lifetimes.ForgetEnded(ctx)); err != nil && !history.Quiet(err) {
		s.Cfg.Log.Warn("chat: tidy up", "err", err)
	}
	s.each(ctx, s.parts.Epochs.ResumeStart, s.parts.Rooms.Minute, s.parts.Inbox.RetryPending, s.parts.Rooms.Ask, s.parts.Progress.ResumeUnsent, s.parts.Shares.TellEnds, s.parts.Marks.TellOwed, s.parts.Changes.Ask)
}

// rosterChanged sends what waited for keys and opens what waited for
// certificates.
func (s *Session) rosterChanged(ctx context.Context) {
	if s.enter() != nil {
		return
	}
	defer s.mu.Unlock()
	s.parts.Progress.Regrouped = true
	s.each(ctx, s.parts.Rooms.Look, s.parts.Progress.JudgeOutgoing, s.parts.Epochs.ShowAgain, s.parts.Progress.ResumeUnsent, s.meetPeople, s.parts.Inbox.RetryPending)
	s.parts.Screens.Tell(chat.Update{Kind: chat.UpdateContact})
}

// handle acts on what the agent tells about our own bundles and about blobs.
func (s *Session) handle(ctx context.Context, ev any) {
	if s.enter() != nil {
		return
	}
	defer s.mu.Unlock()
	var err error
	switch ev := ev.(type) {
	case chat.Carried:
		err = s.parts.Progress.Carried(ctx, ev)
	case chat.Purged:
		err = s.parts.Progress.Purged(ctx, ev)
	case chat.Expired:
		s.parts.Epochs.ConfirmWrap(ev.ID) // messages expire by our own records
	case chat.BlobProgress:
		s.parts.Files.BlobEvent(ev.Root, false)
	case chat.BlobComplete:
		s.parts.Files.BlobEvent(ev.Root, true)
	}
	if err != nil && !history.Quiet(err) {
		s.Cfg.Log.Warn("chat: cannot record an event", "err", err)
	}
}

// receive opens a batch of arrived bundles.
func (s *Session) receive(ctx context.Context, batch []chat.Arrived) {
	if s.enter() != nil {
		return
	}
	defer s.mu.Unlock()
	s.parts.Inbox.OpenBatch(ctx, batch)
}

// regroup does what is due after devices may have come or gone.
func (s *Session) regroup(ctx context.Context) {
	if !s.parts.Progress.Regrouped {
		return
	}
	s.parts.Progress.Regrouped = false
	s.parts.Copies.Look(ctx)
	if !s.parts.Hist.Closed() {
		s.parts.Progress.FreeStranded(ctx)
	}
}

// meetPeople takes the keys of people who were never seen before for theirs, and
// looks for devices that were restored. What cannot be written now is met again
// with the next change.
func (s *Session) meetPeople(ctx context.Context) {
	if err := s.parts.People.MeetNew(ctx); err != nil && !history.Quiet(err) {
		s.Cfg.Log.Warn("chat: cannot record people's keys", "err", err)
	}
	if !s.parts.Hist.Closed() {
		s.parts.Copies.Look(ctx)
	}
}

// archiveChanged takes in a new policy. It never applies backwards: what was
// written before this device knew of a reader is sent to nobody more by
// itself. What others would refuse now is shown as failed, and trying again
// seals it with the reader.
func (s *Session) archiveChanged(ctx context.Context) {
	if s.enter() != nil {
		return
	}
	defer s.mu.Unlock()
	next := s.parts.Arch.Hear()
	if next == nil {
		return
	}
	t := s.parts.Hist.Begin()
	s.parts.Recs.Set(t, epochs.RecArchive, *next)
	t.Then(func() { s.parts.Arch.State = *next })
	if err := s.parts.Hist.CommitRows(ctx, t); err != nil {
		s.Cfg.Log.Warn("chat: cannot record who archives", "err", err)
		return
	}
	s.parts.Screens.Tell(chat.Update{Kind: chat.UpdateArchive})
	s.each(ctx, s.parts.Progress.FailUnarchived, s.parts.Inbox.RetryPending, s.parts.Progress.ResumeUnsent, s.parts.Marks.TellOwed)
}

// policyChanged does what a new policy makes possible, and tells the screens
// to look again.
func (s *Session) policyChanged(ctx context.Context) {
	if s.enter() != nil {
		return
	}
	defer s.mu.Unlock()
	s.each(ctx, s.parts.Rooms.Look, s.parts.Inbox.FollowRooms, s.parts.Inbox.Free)
	if s.parts.Hist.Closed() {
		return
	}
	s.parts.Progress.ResumeUnsent(ctx)
	if s.parts.Hist.Closed() {
		return
	}
	for _, id := range s.pins.All() { // files that were not looked at while they were withheld
		s.parts.Files.CheckFile(id)
	}
	s.parts.Screens.Tell(chat.Update{Kind: chat.UpdatePolicy})
}

func (s *Session) setTagKeys(ctx context.Context, keys [][32]byte) {
	if s.enter() != nil {
		return
	}
	defer s.mu.Unlock()
	s.parts.Epochs.Retag(ctx, keys)
}

// locked runs do under the lock.
func (b base) locked(do func() error) error {
	if err := b.enter(); err != nil {
		return err
	}
	defer b.mu.Unlock()
	return do()
}
