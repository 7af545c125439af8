// Package users serves the users of a node: it logs them in, dispatches the mesh agent's events
// to them, and handles their requests.
//
// Start with [Service], of which a node has one. Unlocking a user gives a [Session], which
// offers that user's operations under one lock.
package users

import (
	"context"
	"errors"
	"fmt"
	"time"

	"outrider/mesh/envelope"
	"outrider/mesh/identity"
	"outrider/node/chat/delivery"
	"outrider/node/chat/epochs"
	"outrider/node/chat/history"
	"outrider/node/chat/internal/chat"
	"outrider/node/chat/rooms"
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
	*fetches
	*obligations
	*attachments

	talk         *talkParts
	finder       *finder
	fallback     *fallback
	roomAccess   *roomAccess
	logbook      *logbook
	archiveInbox *archiveInbox
	importer     *importer
	typing       *typing
	caller       Caller

	parts    delivery.Parts
	views    *views
	index    *index
	indexer  *indexer
	pins     *delivery.Pins
	banner   *banner
	schedule schedule
	urgent   *urgentWork // a pointer, so that Session stays comparable
}

// schedule records when a session's periodic work last ran or is next due, by Clock.Elapsed.
type schedule struct {
	minute, hour time.Duration // last run of the work done each minute and each hour
	regroup      backoff       // paces the checks that follow a change of devices
	drawers      time.Duration // earliest next upkeep of the saved files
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
		return nil, errors.Join(err, u.hist.Vault.Close())
	}
	u.mu.SignalUnlocks(s.used)
	u.mu.Start(u.parts.Copies.AfterRollback)
	return u, nil
}

func (s *Session) load(ctx context.Context, keys chat.Keys, tagKeys func() [][32]byte) error {
	vault, err := s.mu.OpenVault(s.User, s.hist.Vault)
	if err != nil {
		return err
	}
	s.hist.Vault = vault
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
		Kinds: epochs.Kinds(s.Cfg), Node: s.statedNode(), ByRadio: s.parts.Epochs.ByRadio,
		Network: s.Cfg.Network, TagKeys: tagKeys(), User: s.User, Device: s.Device, Key: keys.Device,
		NotAfter: keys.Chain.Leaf().NotAfter, MaxDelay: s.Cfg.MaxDelay, Lookup: envelope.LookupFunc(s.parts.Epochs.LookupSigner), Permit: s.parts.Arch.Permit, Group: s.parts.People.JudgeGroup, Elapsed: s.Cfg.Clock.Elapsed,
		NoLastResort: s.Cfg.NoLastResort, Border: s.parts.People.JudgeBorder,
	}, func() time.Time { return chat.KeyTime(s.Cfg.Clock) })
	if err != nil {
		return err
	}
	s.parts.Epochs.Ring = ring
	s.archiveInbox.holdKey(keys.Device)
	s.parts.Repairs.Open(keys.Device, tagKeys)
	if ring.RolledBack() {
		s.Cfg.Log.Error("chat: the disk lost the newest keys of a user; the others are asked for what came with them; check the disk")
	}
	s.parts.Stamps.Open()
	s.parts.People.Revoked()
	if err := s.parts.Rooms.Load(keys.Chain); err != nil {
		return err
	}
	if err := s.indexer.begin(ctx, s.parts.Lifetimes, s.parts.Recs.LastArrival()); err != nil {
		return err
	}
	return errors.Join(s.parts.Undelivered.Load(), s.parts.Epochs.LoadWraps(), s.parts.Receipts.Load(), s.unlessFull(s.parts.LostRows.Open()),
		s.parts.Copies.Open(), s.unlessFull(s.parts.Epochs.Watch(ctx)))
}

// statedNode returns the node that this device states with its prekeys. In a network that hides
// metadata it states none.
func (s *Session) statedNode() identity.NodeID {
	if s.Cfg.Unmarked {
		return identity.NodeID{}
	}
	return s.Cfg.Self
}

// unlessFull logs and drops a disk-full error. It is for work that is repeated later, so that a
// full disk does not prevent login.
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
	if !s.parts.Hist.Closed() {
		s.parts.Stamps.Look()
	}
	s.parts.Hist.Shut()
}

// resume prepares a session for opening bundles, and makes the mesh agent deliver those that
// waited at the node. catchUp follows it.
func (s *Session) resume(ctx context.Context) {
	s.ifUnlocked(func() { s.runSteps(ctx, s.meetPeople, s.parts.Epochs.PublishPrekeys) }) // so that prekeys precede the messages
	if s.lock() != nil {
		return
	}
	defer s.mu.Unlock()
	s.parts.Progress.Regrouped = true
	s.runSteps(ctx, s.parts.Epochs.ResumeStart, s.parts.Inbox.SweepPurges, s.parts.Rooms.Look, s.parts.Marks.Resume, s.parts.Progress.JudgeOutgoing)
	s.indexer.continueInBackground()
	s.parts.FileWaits.Resume()
	s.runSteps(ctx, func(context.Context) { s.parts.Epochs.Redeliver() })
	s.banner.refresh()
}

// catchUp continues the work that the last logout or crash interrupted. It sends queued messages,
// updates their delivery states, and verifies received files.
func (s *Session) catchUp(ctx context.Context) {
	s.ifUnlocked(func() {
		s.resumeOutgoing(ctx, true)
		s.runYielding(ctx, s.parts.Shares.TellEnds, s.parts.Inbox.Free) // the policy may have changed meanwhile
		s.parts.Files.ResumeChecks(s.yielder(ctx))
	})
}

// runSteps runs the steps in order. It stops when the session is closed. Any step can close the
// session, if it finds that the vault (the user's key store) has failed.
func (s *Session) runSteps(ctx context.Context, do ...func(context.Context)) {
	for _, step := range do {
		if s.parts.Hist.Closed() {
			return
		}
		step(ctx)
	}
}

// tick runs the periodic work that is due.
func (s *Session) tick(ctx context.Context) {
	if s.lock() != nil {
		return
	}
	defer s.mu.Unlock()
	s.runYielding(ctx, s.parts.Epochs.FollowRadio, s.parts.FileWaits.Review, s.followUp, s.makeKeys, s.repair)
	now := s.Cfg.Clock.Elapsed()
	if !s.parts.Hist.Closed() && now-s.schedule.minute >= time.Minute {
		s.schedule.minute = now
		s.everyMinute(ctx)
	}
	if !s.parts.Hist.Closed() && now-s.schedule.hour >= time.Hour {
		if s.schedule.hour > 0 { // on the first tick, resume has just done this
			s.parts.Epochs.PublishPrekeys(ctx)
			s.parts.Progress.Ripen()
		}
		s.schedule.hour = now
	}
}

// makeKeys makes the room keys that are due from this device, and sends what has waited for a key.
func (s *Session) makeKeys(ctx context.Context) {
	writable := func() map[identity.Conversation]bool { return rooms.Writable(s.parts.Rooms) }
	if s.parts.Issuer.Review(ctx, writable) {
		s.runSteps(ctx, s.resumeUnsent)
	}
}

// everyMinute erases expired data and retries pending work.
func (s *Session) everyMinute(ctx context.Context) {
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
	if err := errors.Join(s.parts.Epochs.Watch(ctx), s.parts.Epochs.ForgetEpochs(), s.parts.Recalls.ForgetRecalls(), s.parts.Presence.Forget(), s.parts.Lifetimes.ForgetEnded(ctx), s.parts.Queue.ForgetCopies(ctx)); err != nil && !history.Quiet(err) {
		s.Cfg.Log.Warn("chat: tidy up", "err", err)
	}
	s.runYielding(ctx, s.parts.Epochs.ResumeStart, s.parts.Rooms.Minute, s.retryPending, s.parts.Rooms.Ask, s.resumeUnsent, s.parts.Shares.TellEnds, s.parts.Marks.TellOwed, s.parts.Changes.Ask)
}

// rosterChanged sends the messages that waited for keys, and opens the bundles that waited for
// certificates.
func (s *Session) rosterChanged(ctx context.Context) {
	if s.lock() != nil {
		return
	}
	defer s.mu.Unlock()
	s.parts.Progress.Regrouped = true
	s.parts.Issuer.Changed()
	s.runSteps(ctx, s.parts.Rooms.Look, s.parts.Progress.JudgeOutgoing, s.parts.Epochs.ShowAgain, s.resumeUnsent, s.meetPeople, s.retryPending)
	s.parts.Screens.Tell(chat.Update{Kind: chat.UpdateContact})
}

// handle applies events from the mesh agent about bundles that this user sent, or about blobs.
// They need no sync: after a crash, resume asks the agent again.
func (s *Session) handle(ctx context.Context, evs []any) {
	if len(evs) == 0 || s.lock() != nil {
		return
	}
	defer s.mu.Unlock()
	defer s.mu.Lazily(true)()
	for _, ev := range evs {
		if !s.hist.Closed() {
			s.handleOne(ctx, ev)
		}
	}
}

func (s *Session) handleOne(ctx context.Context, ev any) {
	var err error
	switch ev := ev.(type) {
	case chat.Carried:
		err = s.parts.Progress.Carried(ctx, ev)
	case chat.Purged:
		err = s.parts.Progress.Purged(ctx, ev)
	case chat.Expired:
		s.parts.Epochs.ConfirmWrap(ev.ID) // messages expire by their rows, not by this event
	case chat.Damaged:
		err = s.parts.Progress.Damaged(ctx, ev)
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
	if s.lock() != nil {
		return
	}
	defer s.mu.Unlock()
	s.parts.Inbox.OpenBatch(ctx, batch)
}

// regroup runs if the set of devices may have changed. It checks for restored devices, and for
// messages that their recipients' current devices cannot decrypt.
func (s *Session) regroup(ctx context.Context) {
	if !s.parts.Progress.Regrouped {
		return
	}
	s.parts.Progress.Regrouped = false
	s.parts.Repairs.DevicesChanged()
	s.parts.Copies.Look(ctx)
	if !s.parts.Hist.Closed() {
		s.parts.Progress.FreeStranded(ctx)
	}
}

// meetPeople records the keys of users seen for the first time (trust on first use), and checks
// for restored devices. If that cannot be stored now, it is repeated at the next roster change.
func (s *Session) meetPeople(ctx context.Context) {
	if err := s.parts.People.MeetNew(ctx); err != nil && !history.Quiet(err) {
		s.Cfg.Log.Warn("chat: cannot record people's keys", "err", err)
	}
	if !s.parts.Hist.Closed() {
		s.parts.Copies.Look(ctx)
	}
}

// archiveChanged applies a change of the archive users. It is not retroactive: earlier messages
// are never sent to a new archive user automatically. Undelivered messages that recipients
// would now refuse are marked as failed, and retrying one encrypts it for the archive user too.
func (s *Session) archiveChanged(ctx context.Context) {
	if s.lock() != nil {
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
	s.parts.Issuer.Changed()
	s.runSteps(ctx, s.parts.Progress.FailUnarchived, s.retryPending, s.resumeUnsent, s.parts.Marks.TellOwed)
}

// policyChanged releases the messages that a new policy allows, and tells the clients to reload.
func (s *Session) policyChanged(ctx context.Context) {
	if s.lock() != nil {
		return
	}
	defer s.mu.Unlock()
	s.parts.Drawers.PolicyChanged()
	s.parts.Repairs.DevicesChanged()
	s.parts.Issuer.Changed()
	s.runSteps(ctx, s.parts.Rooms.Look, s.parts.Inbox.FollowRooms, s.parts.Inbox.Free)
	if s.parts.Hist.Closed() {
		return
	}
	s.resumeUnsent(ctx)
	if s.parts.Hist.Closed() {
		return
	}
	for _, id := range s.pins.All() { // files are not checked while they are withheld
		s.parts.Files.CheckFile(id)
	}
	s.parts.Screens.Tell(chat.Update{Kind: chat.UpdatePolicy})
}

func (s *Session) setTagKeys(ctx context.Context, keys [][32]byte) {
	if s.lock() != nil {
		return
	}
	defer s.mu.Unlock()
	s.parts.Epochs.Retag(ctx, keys)
}
