package delivery

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"outrider/mesh/bundle"
	"outrider/mesh/envelope"
	"outrider/mesh/envelope/content"
	"outrider/mesh/identity"
	"outrider/node/chat/changes"
	"outrider/node/chat/epochs"
	"outrider/node/chat/history"
	"outrider/node/chat/internal/chat"
	"outrider/node/chat/rooms"
	"outrider/node/chat/talk"
)

// unknownKind returns ErrKind with a text for users.
func unknownKind(k identity.ConversationKind) error {
	return &chat.Plain{Text: fmt.Sprintf("this node knows no conversations of kind %q: update it, or write to one person; nothing was sent", k), Is: chat.ErrKind}
}

// mayWriteIn refuses a conversation that cannot be written to.
func (ob *outbox) mayWriteIn(c identity.Conversation) error {
	switch {
	case c.IsZero():
		return fmt.Errorf("chat: no recipient: %w", chat.ErrInvalid)
	case c == identity.With(ob.User):
		return fmt.Errorf("chat: you cannot send a message to yourself: %w", chat.ErrInvalid)
	case c.Kind == identity.Direct && ob.arch.Reader(c.ID) != nil:
		return fmt.Errorf("chat: an archive user gets a copy of everything and cannot be written to: %w", chat.ErrInvalid)
	case c.Kind == identity.Direct && ob.people.Apart(c.ID):
		return &chat.Plain{Text: "they are of another network, and no agreement covers you both now; ask an admin", Is: chat.ErrRole}
	case c.Kind == identity.Direct:
		return nil
	}
	g := ob.people.Group(c.Kind)
	switch {
	case g == nil:
		return unknownKind(c.Kind)
	case !slices.Contains(g.Members(c), ob.User):
		return &chat.Plain{Text: "you are in no conversation " + c.String(), Is: chat.ErrNotFound}
	}
	return nil
}

// EnvelopeMax is the longest duration that an envelope can encode.
const EnvelopeMax = (1<<32 - 1) * time.Second

// An Address is a message's destination, precedence and lifetime.
type Address struct {
	To   identity.Conversation
	Prec bundle.Precedence
	Ttl  time.Duration
	Ack  bool // the message is an acknowledgement, which may be sent even to a blocked user
	// Stays is set for content that later members also receive (items and saved files). Such
	// content may be sent to a room that has no other member yet.
	Stays bool
	// Age is how long ago the message was written, if it has waited in a client's outbox.
	Age time.Duration
}

// An outbox sends one user's messages: it stores each, encrypts ("seals") it, and hands the
// bundle to the mesh agent.
type outbox struct {
	history.Owner
	hist        *history.History
	stamps      *history.Stamps
	people      *epochs.People
	board       *epochs.Board
	arch        *epochs.Archive
	epochs      *epochs.Epochs
	issuer      *epochs.Issuer
	rooms       *rooms.Rooms
	remarks     *talk.Remarks
	marks       *talk.Marks
	changes     *changes.Changes
	rules       *Rules
	screens     *screens
	undelivered *undelivered
	lifetimes   *Lifetimes

	tellsFetches map[identity.DeviceID]bool // the devices that are known to understand content.KindFetched
}

// Send creates and sends a message. The fill callback sets the content. Send commits the row
// (the stored message) as queued, then commits the encrypted bundle, then hands the bundle to
// the mesh agent. After a crash, sending resumes from the last commit.
//
// If the Act repeats an earlier request, Send returns that request's message in its current
// state, and fresh is false.
func (ob *outbox) Send(ctx context.Context, a Address, act Act, fill func(r *history.Record, t *history.Tx) error) (r *history.Record, fresh bool, err error) {
	if r, err := ob.findRepeat(act); err != nil || r != nil {
		ob.hist.Writer.Require() // the first request may have failed to sync
		return r, false, err
	}
	if err := ob.CheckAddress(&a); err != nil {
		return nil, false, err
	}
	ctx = context.WithoutCancel(ctx) // a client's disconnection must not stop the send half-way
	r = ob.newOutgoing(a)
	ob.recordAct(r, act)
	t := ob.hist.Begin()
	if err := fill(r, t); err != nil {
		return nil, false, err
	}
	if why := ob.rules.refusal(r); why != nil {
		return nil, false, why
	}
	defer ob.hist.Writer.Lazily(r.Transient())()
	if err := ob.putOutgoing(ctx, t, r, a.Age); err != nil {
		return nil, false, err
	}
	if err := ob.advance(ctx, r); errors.Is(err, chat.ErrFull) && !r.Taken() {
		// A node whose store is full refuses new messages, so that it does not lose accepted ones.
		return nil, false, ob.withdraw(ctx, r, err)
	} else if err != nil && !history.Quiet(err) {
		ob.Cfg.Log.Warn("chat: a message stays queued", "err", err) // the message is durable, and is retried automatically
	}
	if ob.hist.Closed() {
		return nil, false, chat.ErrLocked
	}
	return r, true, nil
}

// CheckAddress returns an error if the user cannot send to the address now. If the address's
// Ttl is zero or too long, CheckAddress sets it to the maximum.
func (ob *outbox) CheckAddress(addr *Address) error {
	limit := ob.rules.maxLifetime(addr)
	if addr.Ttl == 0 || addr.Ttl > limit {
		addr.Ttl = limit
	}
	switch {
	case ob.arch.Archives():
		return chat.ErrReceiveOnly
	case addr.Prec > bundle.Flash:
		return fmt.Errorf("chat: unknown precedence: %w", chat.ErrInvalid)
	case addr.Ttl < chat.MinTTL:
		return fmt.Errorf("chat: time to live is at least %v: %w", chat.MinTTL, chat.ErrInvalid)
	case addr.Age < 0 || addr.Age > ob.Cfg.MaxTTL-chat.MinTTL:
		return &chat.Plain{Text: "it was written longer ago than any message may live; write it again", Is: chat.ErrInvalid}
	case len(ob.undelivered.Ids) >= chat.MaxOutstanding:
		return chat.ErrTooMany
	}
	if err := ob.marks.MayWriteTo(addr.To); err != nil && !addr.Ack {
		return err
	}
	if err := ob.maySayIn(addr.To); err != nil && !(addr.Stays && rooms.Alone(ob.rooms, addr.To)) {
		return err
	}
	return ob.mayWrite()
}

func (ob *outbox) newOutgoing(a Address) *history.Record {
	sent, ahead := ob.stamps.Stamp()
	return &history.Record{
		Msg: history.NewID(), Out: true, In: a.To.ID, Kind: a.To.Kind, From: ob.Device, Prec: a.Prec, SentMS: sent, Ahead: ahead, Unsure: !ob.Cfg.Clock.Trusted(),
		TTL: int64(a.Ttl / time.Second), Ends: ob.Elapsed() + int64(a.Ttl/time.Second), State: chat.StateQueued,
		ToGateway: a.To.Kind == identity.Direct && slices.Contains(chat.TAKGateways(ob.Cfg.Policies.Policy(ob.User)), a.To.User()),
	}
}

// backdate dates a new message, and starts its lifetime, age ago. If that leaves no time to
// deliver it, the author has chosen to send it late, and its lifetime counts from now.
func (ob *outbox) backdate(r *history.Record, age time.Duration) {
	seconds := int64(age / time.Second)
	if seconds == 0 {
		return
	}
	if r.TTL-seconds < int64(chat.MinTTL/time.Second) {
		r.TTL = min(r.TTL+seconds, int64(ob.Cfg.MaxTTL/time.Second))
	}
	r.Ahead = min(r.Ahead+age.Milliseconds(), r.SentMS)
	r.Ends = ob.Elapsed() + r.TTL - seconds
}

// putOutgoing commits the row of a new message and marks it as unsent. age is Address.Age.
func (ob *outbox) putOutgoing(ctx context.Context, t *history.Tx, r *history.Record, age time.Duration) error {
	ob.applyRoom(r)
	ob.backdate(r, age)
	r.Narrow()
	if ob.isNote(r) {
		r.Devices, r.Alone = ob.withWriter(r, nil), ob.alone()
	} else if !ob.epochs.Reachable(r.To()) {
		r.State = chat.StateWaiting
	}
	ob.hist.Put(t, r)
	t.Add(ob.hist.NameOps(r)...)
	ob.stamps.KeepCount(t)
	if r.Alone {
		return ob.hist.Commit(ctx, t)
	}
	t.Add(ob.undelivered.openOp(r, history.OpenUnsent))
	if err := ob.hist.Commit(ctx, t); err != nil {
		return err
	}
	ob.undelivered.track(r.Msg, true)
	return nil
}

// withdraw removes a message that nobody has seen.
func (ob *outbox) withdraw(ctx context.Context, r *history.Record, cause error) error {
	t := ob.hist.Begin()
	ob.lifetimes.erase(t, r)
	if err := ob.hist.Commit(ctx, t); err != nil {
		return errors.Join(cause, err)
	}
	return cause
}

// advance encrypts and submits an outgoing message, as far as that is possible now. Without the
// recipient's keys the message waits, which is no error.
func (ob *outbox) advance(ctx context.Context, r *history.Record) error {
	defer func() {
		if _, ok := ob.undelivered.Ids[r.Msg]; ok {
			ob.undelivered.track(r.Msg, r.Unsent())
			ob.undelivered.awaitReceipts(r)
		}
		// The previous live position is purged. If r's bundle has already replaced it in the
		// mesh, the agent makes no purge record.
		if old := r.Replaces; old != nil {
			r.Replaces = nil
			ob.hist.Writer.Then(func() {
				if !ob.hist.Closed() {
					ob.PurgeOwn(ctx, *old)
				}
			})
		}
	}()
	if !r.Unsent() || r.State == chat.StateFailed && (r.Fail == history.FailRevoked || r.Fail == history.FailSelfRevoked) {
		return nil
	}
	if r.State != chat.StateRecalled && ob.rules.Stopped(r) != "" {
		return nil // the message waits for a policy change, or expires
	}
	if r.State == chat.StateRecalled {
		return ob.tellRecall(ctx, r)
	}
	ok, err := true, error(nil)
	if r.Sealed == nil {
		ok, err = ob.sealMessage(ctx, r)
	}
	if ok && err == nil {
		err = ob.submitAll(ctx, r)
	}
	switch {
	case errors.Is(err, chat.ErrFull) && !ob.hist.Closed():
		return errors.Join(err, ob.setState(ctx, r, chat.StateFailed, history.FailFull))
	case err != nil || !ok:
		return err
	case ob.isNote(r):
		return ob.settleNote(ctx, r)
	case ob.people.All(r.To(), ob.hostedHere):
		return ob.raise(ctx, r, chat.StateAtNode) // all recipients are users of this node
	case r.State == chat.StateFailed || r.State == chat.StateWaiting:
		return ob.setState(ctx, r, chat.StateQueued, "")
	}
	return nil
}

func (ob *outbox) hostedHere(u identity.UserID) bool {
	hosted, err := ob.Cfg.Accounts.Users()
	return err == nil && slices.Contains(hosted, u)
}

// sealMessage encrypts a message and makes its bundles durable. It returns false if the message
// has to wait.
func (ob *outbox) sealMessage(ctx context.Context, r *history.Record) (ok bool, err error) {
	if ob.Elapsed() >= r.Ends {
		return false, nil // it will expire
	}
	others, newKey := ob.recipients(r)
	if len(others) == 0 && len(ob.addressees(r)) > 0 {
		// Their keys have changed while it waited for another encryption.
		return false, ob.setState(ctx, r, chat.StateFailed, history.FailKeyChanged)
	}
	if len(others) == 0 && r.Kind == chat.KindRoom {
		return false, ob.setState(ctx, r, chat.StateFailed, history.FailOutside)
	}
	if ob.remarks.Holds(r, others) || ob.awaitsMembers(r) || ob.arch.Holds(r) {
		return false, ob.setState(ctx, r, chat.StateWaiting, "")
	}
	if ob.issuer.Awaits(r) {
		return false, nil
	}
	epoch, err := ob.epochAmong(ctx, r, others)
	if err == nil {
		err = ob.rooms.PrecedeAt(ctx, r.To(), epoch, r.Prec)
	}
	switch {
	case errors.Is(err, epochs.ErrNoKeys):
		state, fail := chat.StateWaiting, ""
		if ob.people.RevokedThere(r.To()) {
			state, fail = chat.StateFailed, history.FailRevoked
		}
		return false, ob.setState(ctx, r, state, fail)
	case errors.Is(err, envelope.ErrFull):
		return false, ob.setState(ctx, r, chat.StateFailed, history.FailNoRoom)
	case err != nil:
		return false, err
	}
	if err := ob.changes.Fit(ctx, r, epoch); err != nil {
		return false, err
	}
	if !ob.changes.FitSuite(r, epoch) {
		return false, nil
	}
	inner, err := ob.innerOf(r, epoch)
	if err != nil {
		return false, err
	}
	var before bundle.ID
	if r.Replaces != nil {
		before = r.Replaces.ID
	}
	left := r.Left(ob.Elapsed())
	sealed, err := ob.epochs.SealAfter(before, epoch, r.Prec, left, ob.epochs.Shortest(epoch, inner), r.Live())
	if err != nil {
		return false, err
	}
	if !history.EndsWithAnother(inner.Type) {
		// The header's lifetime tells readers the whole minutes that the message has waited here.
		// The bundle starts with the rest as its age.
		sealed.Bundle.Hop = sealed.Bundle.Hop.Older(min(inner.TTL, sealed.Bundle.Header.Lifetime) - left)
	}
	r.ToNewKey = r.ToNewKey || newKey
	return true, ob.storeSealed(ctx, r, sealed)
}

// storeSealed commits the encrypted bundle of a message before it is submitted, so that a retry
// submits the same bundle.
func (ob *outbox) storeSealed(ctx context.Context, r *history.Record, b epochs.SealedBundle) error {
	if r.File != nil && r.File.Arrived { // that was said of the earlier blob bundle's sole reader
		for i, d := range r.Devices {
			r.Devices[i].File = r.CompleteOn(d)
		}
	}
	r.Sealed = &b.Rec
	r.Sole = b.Sole
	r.Weak = ob.epochs.IsWeak(b.Rec.Epoch)
	r.Carriers = nil
	r.Form = b.Form
	r.Devices = ob.withWriter(r, ob.readers(b.Rec.Epoch, r))
	if r.File != nil {
		r.File.Arrived = r.Sole && len(r.Devices) > 0 && r.Devices[0].File
	}
	r.FetchesTold = (r.FetchesTold || len(r.Past) == 0) && ob.readersTellFetches(r)
	ob.undelivered.unfetched.note(r)
	t := ob.hist.Begin()
	t.AddErr(ob.undelivered.outboxOp(r.Msg, partMessage, b.Bundle))
	if r.File != nil {
		fb, err := ob.blobBundle(r, b.Bundle.Header)
		if err != nil {
			return err
		}
		r.File.Blob = &fb.Rec
		t.AddErr(ob.undelivered.outboxOp(r.Msg, partBlob, fb.Bundle))
	}
	if err := ob.epochs.KeepForArchive(ctx, b.Rec.Epoch, b.Bundle, keptFile(r)); err != nil {
		return err
	}
	if r.State != chat.StateQueued {
		r.State, r.Fail = chat.StateQueued, ""
	}
	ob.recheck(r)
	t.Add(ob.hist.NameOps(r)...)
	ob.hist.Change(t, r)
	return ob.hist.Commit(ctx, t)
}

// submitAll hands the mesh agent those of a message's bundles that it does not have yet.
func (ob *outbox) submitAll(ctx context.Context, r *history.Record) error {
	for part, b := range []*history.SealedRecord{r.Sealed, r.Blob()} {
		if b == nil || b.Taken {
			continue
		}
		if err := ob.submitPart(ctx, r, b, byte(part)); err != nil {
			return err
		}
	}
	// The bundles that carry the epoch's key are raised to the message's precedence. That is
	// done after submitting the message, because most readers already have the key.
	ob.epochs.RaiseWraps(ctx, r.Sealed.Epoch, r.Prec)
	return nil
}

func (ob *outbox) submitPart(ctx context.Context, r *history.Record, b *history.SealedRecord, part byte) error {
	var v outboxValue
	if err := ob.hist.GetValue(ob.undelivered.outboxKey(r.Msg, part), &v); err != nil {
		return fmt.Errorf("chat: read outbox: %w", err)
	}
	bun, err := bundle.Parse(v.Bundle)
	if err != nil {
		return fmt.Errorf("chat: read outbox: %w", err)
	}
	bun.Hop = bun.Hop.Older(time.Duration(max(0, ob.Elapsed()-b.At)) * time.Second)
	if err := ob.epochs.HandWithFile(ctx, r.Sealed.Epoch, bun, ob.epochs.Readers(r.Sealed.Epoch), keptFile(r)); err != nil {
		return fmt.Errorf("chat: hand over: %w", err)
	}
	b.Taken = true
	t := ob.hist.Begin()
	t.Add(chat.DeleteKV{Bucket: history.BucketChat, Key: ob.undelivered.outboxKey(r.Msg, part)})
	if _, open := ob.undelivered.Ids[r.Msg]; open && !r.Unsent() && !r.Partial() {
		t.Add(ob.undelivered.openOp(r, history.OpenSent))
	}
	ob.hist.Change(t, r)
	return ob.hist.Commit(ctx, t)
}

// setState changes the stored state and notifies the user's clients.
func (ob *outbox) setState(ctx context.Context, r *history.Record, st chat.State, fail string) error {
	if r.State == st && r.Fail == fail {
		return nil
	}
	if r.State == chat.StateQueued || r.State == chat.StateFailed {
		ob.undelivered.awaitReceipts(r) // it may have left the node only now
	}
	r.State, r.Fail = st, fail
	if err := ob.hist.Save(ctx, r); err != nil {
		return err
	}
	ob.screens.Changed(r)
	return nil
}

// mayWrite returns an error if the user is revoked, or if a node restored from a backup has
// replaced this machine. No recipient would accept a message then.
func (ob *outbox) mayWrite() error {
	if since, is := ob.people.Revoked(); is {
		return &chat.RevokedError{Since: since}
	}
	return ob.board.MayWrite()
}

// Retry tries again to send a queued or failed message. If the message waits for a restored
// node to learn a room's members, Retry ends that wait. If the message is unconfirmed, Retry
// checks its delivery again.
func (ob *outbox) Retry(ctx context.Context, r *history.Record) error {
	st := ob.lifetimes.StateOf(r)
	switch {
	case r.Out && !r.Synced && st == chat.StateWaiting && ob.rooms.CatchingUp(r.To()):
		if err := ob.rooms.StopWaiting(ctx, r.To()); err != nil {
			return err
		}
	case r.Out && !r.Synced && st == chat.StateWaiting:
		return fmt.Errorf("%w: it waits for keys, and is sent automatically as soon as they arrive", chat.ErrState)
	case r.Out && !r.Synced && unconfirmed(r, st):
		ob.recheck(r)
		return nil
	case !r.Out || r.Synced || st != chat.StateQueued && st != chat.StateFailed:
		return fmt.Errorf("%w: only what is on its way or has failed can be tried again", chat.ErrState)
	}
	if err := ob.mayWrite(); err != nil {
		return err
	}
	if r.SealedInVain() && r.Sealed != nil {
		return ob.reseal(ctx, r) // now including the archive user
	}
	if r.State == chat.StateFailed {
		r.State, r.Fail = chat.StateQueued, ""
	}
	if err := ob.advance(ctx, r); err != nil {
		return err
	}
	return ob.hist.Save(ctx, r)
}

// raise sets the stored state to st if st has a higher Rank.
func (ob *outbox) raise(ctx context.Context, r *history.Record, st chat.State) error {
	if was, ok := Rank[r.State]; !ok || r.Gone || Rank[st] <= was || r.SealedInVain() {
		return nil
	}
	return ob.setState(ctx, r, st, "")
}

// Rank orders the delivery states by progress, so that a late event does not move a message back.
var Rank = map[chat.State]int{chat.StateWaiting: 0, chat.StateFailed: 0, chat.StateQueued: 1, chat.StateCarried: 2, chat.StateAtCore: 3, chat.StateAtNode: 4}

// blobBundle makes the bundle that tells relays which file chunks (leaves) to carry. It is
// routed like the message, whose header is given. The bundle's purge key is derived from the
// file's key, so only the author and the readers have it.
func (ob *outbox) blobBundle(r *history.Record, msgHeader bundle.Header) (epochs.SealedBundle, error) {
	f, err := content.ParseFile(r.File.Body)
	if err != nil {
		return epochs.SealedBundle{}, fmt.Errorf("chat: stored manifest: %w", err)
	}
	payload, err := f.Seal.Blob.MarshalBinary()
	if err != nil {
		return epochs.SealedBundle{}, fmt.Errorf("chat: announce file: %w", err)
	}
	keys := newBlobKeys(r, f)
	key := keys.first
	if len(r.Past) > 0 && !r.Sole {
		key = keys.resent
	}
	flags := msgHeader.Flags
	if f.Shared() && !f.Filed && !ob.Cfg.Unmarked && !ob.epochs.Crosses(r.Sealed.Epoch) {
		flags |= bundle.FlagShared
	}
	h, err := ob.epochs.Header(msgHeader.Tag, msgHeader.Precedence, msgHeader.Lifetime, key, bundle.KindBlob, flags)
	if err != nil {
		return epochs.SealedBundle{}, err
	}
	return ob.epochs.Made(h, payload, key)
}

// PurgeOwn removes one of our bundles from the mesh.
func (ob *outbox) PurgeOwn(ctx context.Context, b history.SealedRecord) {
	rec, err := ob.epochs.PurgeRecord(b)
	if err == nil {
		err = ob.hist.Writer.Purge(ctx, rec)
	}
	if err != nil && !errors.Is(err, chat.ErrNotFound) {
		ob.Cfg.Log.Warn("chat: purge", "bundle", b.ID, "err", err) // the bundle will expire anyway
	}
}

// PlaceLive makes the new message r a live position with the given body, replacing the user's
// previous one.
func (ob *outbox) PlaceLive(ctx context.Context, t *history.Tx, r *history.Record, body []byte) {
	r.Type, r.Loc = chat.TypeLocation, body
	ob.supersede(ctx, t, r)
}

// supersede replaces the user's previous live position in r's conversation with r.
func (ob *outbox) supersede(ctx context.Context, t *history.Tx, r *history.Record) {
	conv := ob.hist.ConvOf(r.To())
	old, err := ob.hist.FindOrNil(history.NameLive, liveKey(r, conv)...)
	if err != nil {
		t.Err = errors.Join(t.Err, err)
		return
	}
	if old == nil {
		ob.hist.Writer.Require() // a share that forgot its first position would not announce its end
	} else {
		r.ContinueShare(old)
		r.Follow(old, ob.NowMS(), ob.Elapsed())
		ob.lifetimes.replacePosition(t, old, r)
		switch {
		case !old.Taken() || old.Settled():
		case ob.epochs.InSeries(old.Sealed.ID):
			r.Replaces = old.Sealed
		default:
			t.Then(func() { ob.PurgeOwn(ctx, *old.Sealed) })
		}
	}
	ob.hist.KeepWay(t, r)
	t.Add(ob.hist.NameOp(r.Msg, history.NameLive, liveKey(r, conv)...))
}

// CallLife is the lifetime of a call signalling message.
const CallLife = time.Minute

// SendCall sends a call signalling message to another user. It is not stored in the history.
func (ob *outbox) SendCall(ctx context.Context, to identity.UserID, c chat.CallSignal) error {
	body, err := c.Encode()
	if err != nil {
		return fmt.Errorf("chat: call: %w", err)
	}
	if to == ob.User || to.IsZero() {
		return fmt.Errorf("chat: a call is with somebody else: %w", chat.ErrInvalid)
	}
	if err := cmp.Or(ob.marks.MayWriteTo(identity.With(to)), ob.rules.mayReach(identity.With(to))); err != nil {
		return err
	}
	if ob.arch.Refuses() {
		return fmt.Errorf("chat: the policy allows no call until this node has new keys of the archive: %w", chat.ErrState)
	}
	ctx = context.WithoutCancel(ctx)
	epoch, err := ob.epochs.EpochFor(ctx, identity.With(to), bundle.Immediate)
	if errors.Is(err, epochs.ErrNoKeys) {
		return fmt.Errorf("chat: the keys of that user have not arrived at this node: %w", chat.ErrState)
	}
	if err != nil {
		return err
	}
	_, err = ob.epochs.SendControl(ctx, epoch, content.TypeCall, body, bundle.Immediate, CallLife)
	if err == nil {
		ob.epochs.RaiseWraps(ctx, epoch, bundle.Immediate)
	}
	return err
}
