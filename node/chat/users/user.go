package users

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"hash"
	"io"
	"slices"
	"time"
	"unicode/utf8"

	"outrider/mesh/envelope/content"
	"outrider/mesh/identity"
	"outrider/node/chat/changes"
	"outrider/node/chat/delivery"
	"outrider/node/chat/epochs"
	"outrider/node/chat/history"
	"outrider/node/chat/internal/chat"
	"outrider/node/chat/talk"
	"outrider/node/chat/users/internal/airtime"
)

// messages acts on one stored message.
type messages struct {
	base
	screens       *delivery.Screens
	undelivered   *delivery.Undelivered
	files         *delivery.Files
	lifetimes     *delivery.Lifetimes
	outbox        *delivery.Outbox
	confirmations *delivery.Confirmations
	views         *views
}

// act runs one action on one message.
func (ms *messages) act(ctx context.Context, id chat.MessageID, do func(ctx context.Context, r *history.Record) error) (chat.Message, error) {
	if err := ms.enter(); err != nil {
		return chat.Message{}, err
	}
	defer ms.mu.Unlock()
	r, err := ms.lifetimes.Shown(id)
	if err != nil {
		return chat.Message{}, history.NotFound(err)
	}
	if err := do(context.WithoutCancel(ctx), r); err != nil {
		return chat.Message{}, err
	}
	if ms.hist.Closed() {
		return chat.Message{}, chat.ErrLocked
	}
	return ms.views.view(r), nil
}

// A sender turns drafts into messages.
type sender struct {
	base
	arch      *epochs.Archive
	remarks   *talk.Remarks
	changes   *changes.Changes
	rules     *delivery.Rules
	screens   *delivery.Screens
	files     *delivery.Files
	lifetimes *delivery.Lifetimes
	outbox    *delivery.Outbox
	pins      *delivery.Pins
	positions *airtime.Positions
	views     *views
	fallback  *fallback
}

// post locks, sends and shows a new message.
func (sn *sender) post(ctx context.Context, a delivery.Address, by delivery.Act, fill func(r *history.Record, t *history.Tx) error) (chat.Message, error) {
	if err := sn.enter(); err != nil {
		return chat.Message{}, err
	}
	defer sn.mu.Unlock()
	r, fresh, err := sn.outbox.Send(ctx, a, by, fill)
	if err != nil {
		return chat.Message{}, err
	}
	m := sn.views.view(r)
	if fresh {
		if r.Live() {
			sn.positions.Sent(sn.Cfg.Clock.Elapsed(), airtime.Track{User: sn.User, To: r.To(), Number: string(r.Track())})
		}
		sn.screens.Tell(chat.Update{Kind: chat.UpdateMessage, Message: &m})
		sn.fallback.askOld(context.WithoutCancel(ctx), r)
		sn.fallback.tellOldOfDefault(context.WithoutCancel(ctx), r)
	}
	return m, nil
}

// Send sends a text. When it returns, the message is durable.
func (sn *sender) Send(ctx context.Context, d chat.Draft) (chat.Message, error) {
	if err := checkText(d.Text); err != nil {
		return chat.Message{}, err
	}
	if d.Burn < 0 || d.Burn > delivery.EnvelopeMax {
		return chat.Message{}, fmt.Errorf("chat: burn time is out of range: %w", chat.ErrInvalid)
	}
	to := delivery.Address{To: d.To, Prec: d.Precedence, Ttl: d.TTL}
	what := [][]byte{[]byte(d.Text), history.Uint64Bytes(uint64(d.Burn))}
	if d.Ask || !d.ReplyTo.IsZero() { // without these the act is the same as before there were any
		what = append(what, d.ReplyTo[:], history.Uint32Bytes(value(d.Ask)))
	}
	a, err := delivery.NewAct(d.Once, chat.TypeText, to, what...)
	if err != nil {
		return chat.Message{}, err
	}
	return sn.post(ctx, to, a, func(r *history.Record, _ *history.Tx) error { return sn.fillText(r, d) })
}

// SendLocation sends a position. A live one takes the place of the earlier
// live ones to the same person.
func (sn *sender) SendLocation(ctx context.Context, d chat.LocationDraft) (chat.Message, error) {
	body, err := chat.EncodeLocation(d.Location, sn.Cfg.Clock.Now())
	if err != nil {
		return chat.Message{}, err
	}
	to := delivery.Address{To: d.To, Prec: d.Precedence, Ttl: d.TTL}
	said := delivery.HashLocation(d.Location)
	if d.Here {
		said = delivery.HashLocation(chat.Location{Note: d.Location.Note, Live: d.Location.Live, Fix: new(chat.Fix)})
	}
	a, err := delivery.NewAct(d.Once, chat.TypeLocation, to, said)
	if err != nil {
		return chat.Message{}, err
	}
	return sn.post(ctx, to, a, func(r *history.Record, t *history.Tx) error {
		if err := sn.rules.MayShare(chat.TypeLocation); err != nil {
			return err
		}
		if d.Location.Live {
			r.Unit = d.Location.Unit.Encode()
			sn.outbox.PlaceLive(ctx, t, r, body)
			return nil
		}
		r.Type, r.Loc = chat.TypeLocation, body
		return nil
	})
}

// SendFile sends what r yields as a file. Its leaves are sealed and written as
// they come; nothing of it is sent before r has ended without error, and no
// plaintext reaches the disk. When it returns, the message is durable.
func (sn *sender) SendFile(ctx context.Context, d chat.FileDraft, r io.Reader) (chat.Message, error) {
	if d.Name == "" || len(d.Name) > chat.MaxFileName || !utf8.ValidString(d.Name) || len(d.MediaType) > chat.MaxMediaType || !utf8.ValidString(d.MediaType) {
		return chat.Message{}, fmt.Errorf("chat: a file has a name of 1 to %d bytes of UTF-8 and a media type of at most %d: %w", chat.MaxFileName, chat.MaxMediaType, chat.ErrInvalid)
	}
	if d.Burn < 0 || d.Burn > delivery.EnvelopeMax {
		return chat.Message{}, fmt.Errorf("chat: a burn time has 0 to %v: %w", delivery.EnvelopeMax, chat.ErrInvalid)
	}
	a := delivery.Address{To: d.To, Prec: d.Precedence, Ttl: d.TTL}
	if known, err := sn.mayPost(a, d.Once); err != nil {
		return chat.Message{}, err
	} else if known {
		return sn.repeatFile(ctx, d, a, r)
	}
	sum := newFileSum()
	return sn.postFile(ctx, d, a, io.TeeReader(r, sum), func() (delivery.Act, error) { return delivery.FileAct(d, a, sum) })
}

// postFile seals a file and sends it. Its act is named when all was read.
func (sn *sender) postFile(ctx context.Context, d chat.FileDraft, a delivery.Address, r io.Reader, act func() (delivery.Act, error)) (chat.Message, error) {
	body, root, err := sn.files.WriteFile(ctx, d, r)
	if err != nil {
		return chat.Message{}, err
	}
	file := sn.changes.Prepare(ctx, d, body, root)
	by, err := act()
	if err == nil {
		err = steerFirst(ctx, sn.Cfg.Agent, file, d.Rule)
	}
	var m chat.Message
	if err == nil {
		m, err = sn.post(ctx, a, by, func(r *history.Record, t *history.Tx) error {
			if err := sn.rules.MayShare(chat.TypeFile); err != nil {
				return err // the policy came while the file was read
			}
			r.Type, r.Burn, r.File = chat.TypeFile, int64(d.Burn/time.Second), file
			sn.changes.Keep(t, r)
			sn.files.PinOp(t, r)
			return nil
		})
	}
	if !sn.pins.Pinned(root) { // refused, or the same act was faster on another connection
		ctx = context.WithoutCancel(ctx)
		err = errors.Join(err, sn.Cfg.Blobs.Drop(ctx, root), sn.Cfg.Blobs.Drop(ctx, file.Root))
	}
	return m, err
}

// mayPost checks an address before anything is read, and tells whether the
// act was done before.
func (sn *sender) mayPost(a delivery.Address, once string) (known bool, err error) {
	if err := sn.enter(); err != nil {
		return false, err
	}
	defer sn.mu.Unlock()
	if known, err := sn.outbox.KnownAct(once); known || err != nil {
		return known, err
	}
	if err := sn.rules.MayShare(chat.TypeFile); err != nil {
		return false, err
	}
	return false, sn.outbox.CheckAddress(&a)
}

// repeatFile answers an act of sending a file that was done before: the file
// is read to its end to see that it is the same, and goes nowhere.
func (sn *sender) repeatFile(ctx context.Context, d chat.FileDraft, a delivery.Address, r io.Reader) (chat.Message, error) {
	sum, whole := newFileSum(), sha256.New() // the first version summed up so
	if _, err := io.Copy(io.MultiWriter(sum, whole), delivery.CtxReader{Ctx: ctx, R: r}); err != nil {
		return chat.Message{}, fmt.Errorf("chat: read file: %w", err)
	}
	repeat := func(h hash.Hash) (chat.Message, error) {
		act, err := delivery.FileAct(d, a, h)
		if err != nil {
			return chat.Message{}, err
		}
		return sn.post(ctx, a, act, func(*history.Record, *history.Tx) error {
			return fmt.Errorf("chat: the message with this idempotency key is gone: %w", chat.ErrGone)
		})
	}
	if m, err := repeat(sum); !errors.Is(err, chat.ErrRepeat) {
		return m, err
	}
	return repeat(whole)
}

// liveShares starts, feeds and stops the sharing of the user's position.
type liveShares struct {
	base
	marks  *talk.Marks
	rules  *delivery.Rules
	outbox *delivery.Outbox
	shares *delivery.Shares
	sender *sender
}

// SendLive sends a position of a live share; with ErrNotFound when the share
// has ended or another has taken its place meanwhile. The share notes the
// position in the same commit.
func (ls *liveShares) SendLive(ctx context.Context, l chat.LiveShare, at chat.Location) (chat.Message, error) {
	at.Live = true
	body, err := chat.EncodeLocation(at, ls.Cfg.Clock.Now())
	if err != nil {
		return chat.Message{}, err
	}
	return ls.sender.post(ctx, delivery.Address{To: l.In, Ttl: chat.MaxLive}, delivery.Act{}, func(r *history.Record, t *history.Tx) error {
		share, ok := ls.shares.LiveShares()[r.To()]
		if !ok || share.ID != l.ID {
			return fmt.Errorf("chat: the live share has ended: %w", chat.ErrNotFound)
		}
		if err := ls.rules.MayShare(chat.TypeLocation); err != nil {
			return err
		}
		share.Last = body
		ls.shares.LiveOp(t, r.To(), &share)
		ls.outbox.PlaceLive(ctx, t, r, body)
		return nil
	})
}

// SendCall tells a user one step of a call. It leaves no row: a step that does
// not arrive within a minute is as good as never said.
func (sn *sender) SendCall(ctx context.Context, to identity.UserID, c chat.CallSignal) error {
	if err := sn.enter(); err != nil {
		return err
	}
	defer sn.mu.Unlock()
	return sn.outbox.SendCall(ctx, to, c)
}

// SendCallRecord puts what stays of a call into the conversation, here and at
// the other user's. Repeated for the same call, it makes no second message.
func (sn *sender) SendCallRecord(ctx context.Context, to identity.UserID, c chat.Call) (chat.Message, error) {
	body, err := content.CallRecord{
		Call: c.ID, Status: c.Status, Began: uint64(max(0, c.Began.UnixMilli())), Duration: uint32(max(0, c.Duration/time.Second)),
	}.Encode()
	if err != nil {
		return chat.Message{}, fmt.Errorf("chat: call record: %w", err)
	}
	at := delivery.Address{To: identity.With(to)}
	a, err := delivery.NewAct("call/"+chat.MessageID(c.ID).String(), chat.TypeCall, at, body)
	if err != nil {
		return chat.Message{}, err
	}
	return sn.post(ctx, at, a, func(r *history.Record, _ *history.Tx) error {
		r.Type, r.Call = chat.TypeCall, sn.withCallAddress(body)
		return nil
	})
}

// Recall takes an outgoing message back. Its content is shredded here before
// Recall returns; carriers are told to forget it and readers are asked to
// shred it, now or when the node is up again.
func (ms *messages) Recall(ctx context.Context, id chat.MessageID) (chat.Message, error) {
	return ms.act(ctx, id, ms.outbox.Recall)
}

// Read notes that the user has looked at a received message, and tells its
// author.
func (ms *messages) Read(ctx context.Context, id chat.MessageID) (chat.Message, error) {
	return ms.act(ctx, id, ms.confirmations.NoteRead)
}

// Retry hands the same sealed bundle to the mesh again.
func (ms *messages) Retry(ctx context.Context, id chat.MessageID) (chat.Message, error) {
	return ms.act(ctx, id, ms.outbox.Retry)
}

// Dismiss takes a message out of the list of failures for good. In another
// state it is listed again.
func (ms *messages) Dismiss(ctx context.Context, id chat.MessageID) (chat.Message, error) {
	return ms.act(ctx, id, func(ctx context.Context, r *history.Record) error {
		st := ms.lifetimes.StateOf(r)
		if !r.Out || !stuck(st) {
			return fmt.Errorf("%w: only what is among the failures can be dismissed", chat.ErrState)
		}
		if r.Aside == st {
			return nil
		}
		r.Aside = st
		if err := ms.hist.Save(ctx, r); err != nil {
			return err
		}
		ms.screens.Changed(r)
		return nil
	})
}

// OpenFile opens the file of a message for reading. It was checked as a whole
// before, so an error while reading means that the disk has failed since.
// Without all leaves the error is ErrNotComplete, and File has the progress.
// The caller closes the reader.
func (ms *messages) OpenFile(ctx context.Context, id chat.MessageID) (chat.File, io.ReadCloser, error) {
	if err := ms.enter(); err != nil {
		return chat.File{}, nil, err
	}
	defer ms.mu.Unlock()
	return ms.files.OpenFile(ctx, id)
}

// FollowFile is OpenFile for a file that may be on its way. Reading waits for what is not
// here, and ends without an error only if the whole file is good.
func (ms *messages) FollowFile(ctx context.Context, id chat.MessageID) (chat.File, io.ReadCloser, error) {
	return ms.files.FollowFile(ctx, id, ms.locked)
}

// ShareLive begins a live share, in place of the one there may be with that
// user. It is durable when this returns.
func (ls *liveShares) ShareLive(ctx context.Context, d chat.LiveDraft) (chat.LiveShare, error) {
	if err := ls.enter(); err != nil {
		return chat.LiveShare{}, err
	}
	defer ls.mu.Unlock()
	if err := ls.marks.MayWriteTo(d.To); err != nil {
		return chat.LiveShare{}, err
	}
	if d.To == identity.With(ls.User) {
		return chat.LiveShare{}, fmt.Errorf("chat: a live position is shared with somebody else: %w", chat.ErrInvalid)
	}
	return ls.shares.Start(ctx, d)
}

// LiveShares returns the shares that have not ended, by name.
func (ls *liveShares) LiveShares(ctx context.Context) ([]chat.LiveShare, error) {
	if err := ls.enter(); err != nil {
		return nil, err
	}
	defer ls.mu.Unlock()
	return ls.shares.List(ctx)
}

// StopLive ends the share with a conversation, or all with the zero one, and says
// how many there were. That their readers are to be told is durable with it.
func (ls *liveShares) StopLive(ctx context.Context, to identity.Conversation) (int, error) {
	if err := ls.enter(); err != nil {
		return 0, err
	}
	defer ls.mu.Unlock()
	return ls.shares.Stop(ctx, to)
}

// Trust notes that the user has looked at a person's key: with verified, that
// the fingerprint was compared by another way; without, only that it is this
// one now. The fingerprint is the one that was compared: if the key has
// changed meanwhile the error is ErrOtherKey.
func (ct *contacts) Trust(ctx context.Context, id identity.UserID, fingerprint string, verified bool) (chat.Person, error) {
	return ct.trust(ctx, id, fingerprint, verified, verified)
}

// trust records what the user says of a key. With archive, a mark tells the archive.
func (ct *contacts) trust(ctx context.Context, id identity.UserID, fingerprint string, verified, archive bool) (chat.Person, error) {
	if err := ct.enter(); err != nil {
		return chat.Person{}, err
	}
	defer ct.mu.Unlock()
	u, ok := ct.Cfg.Roster.User(id)
	switch {
	case !ok:
		return chat.Person{}, chat.ErrNotFound
	case id == ct.User:
		return chat.Person{}, fmt.Errorf("chat: you do not need to verify your own key: %w", chat.ErrInvalid)
	case fingerprint != chat.Fingerprint(u.ID, u.Key):
		return chat.Person{}, chat.ErrOtherKey
	}
	hosted, err := ct.Cfg.Accounts.Users()
	if err != nil {
		return chat.Person{}, fmt.Errorf("chat: list hosted users: %w", err)
	}
	t := ct.hist.Begin()
	ct.people.TrustOp(t, id, epochs.Trust{Key: u.Key, Verified: verified})
	if err := ct.hist.CommitRows(context.WithoutCancel(ctx), t); err != nil {
		return chat.Person{}, err
	}
	if archive && len(ct.arch.State.Readers) > 0 && !ct.arch.Archives() {
		if err := ct.marks.Set(context.WithoutCancel(ctx), content.Mark{Kind: content.MarkCompared, In: identity.With(id), Value: 1, Key: u.Key}); err != nil {
			return chat.Person{}, err
		}
	}
	ct.screens.Tell(chat.Update{Kind: chat.UpdateContact})
	return ct.views.describe(u.ID, hosted), nil
}

// Archived lists who archives what this user says and is told, to be shown
// before the next message.
func (nt *notices) Archived(context.Context) ([]chat.Archived, error) {
	if err := nt.enter(); err != nil {
		return nil, err
	}
	defer nt.mu.Unlock()
	var out []chat.Archived
	for _, r := range nt.arch.State.Readers {
		a := chat.Archived{By: nt.people.Person(r.User), Since: time.UnixMilli(r.Since), Self: r.User == nt.User}
		a.Keys = a.Self || slices.ContainsFunc(nt.Cfg.Roster.Devices(r.User), func(d chat.Device) bool { return nt.epochs.PrekeyOf(d) != nil })
		out = append(out, a)
	}
	for _, p := range nt.Cfg.Partners.All() {
		for _, r := range p.Readers {
			if p.Lets(nt.User) {
				out = append(out, chat.Archived{By: nt.people.Person(r), Since: p.Signed, Keys: true, Partner: p.Label})
			}
		}
	}
	return out, nil
}

// Refused lists what was not let in since the user unlocked, because of the
// archive or of its sender's key, and what new keys or a restore have cost.
func (nt *notices) Refused(context.Context) ([]chat.Refused, error) {
	if err := nt.enter(); err != nil {
		return nil, err
	}
	defer nt.mu.Unlock()
	var out []chat.Refused
	for err, code := range map[error]string{epochs.ErrUnarchived: chat.RefusedUnarchived, epochs.ErrUnknownReader: chat.RefusedReader} {
		r := chat.Refused{Code: code}
		var from []identity.UserID
		for _, t := range nt.arch.TurnedAway {
			if errors.Is(t.Why, err) {
				r.Count++
				from = append(from, t.From...)
			}
		}
		slices.SortFunc(from, identity.UserID.Compare)
		for _, u := range slices.Compact(from) {
			r.From = append(r.From, nt.people.Person(u))
		}
		if r.Count > 0 {
			out = append(out, r)
		}
	}
	slices.SortFunc(out, func(a, b chat.Refused) int { return len(a.Code) - len(b.Code) })
	losses, err := nt.losses()
	return slices.Concat(out, nt.oneSecret.Refused(), nt.oldKeys.HeldBack(), losses), err
}

// An archiveQueue hands an archive user's entries to the archiver.
type archiveQueue struct {
	base
	queue     *delivery.Queue
	archivers *archivers
	messages  *messages
}

// ArchiveNext returns what waits to be archived and is ready, oldest first: at
// most n entries. A file that is still on its way keeps nothing else up.
func (aq *archiveQueue) ArchiveNext(_ context.Context, n int) ([]chat.ArchiveEntry, error) {
	if err := aq.enter(); err != nil {
		return nil, err
	}
	defer aq.mu.Unlock()
	return aq.queue.Next(n)
}

// ArchiveFile opens the file of an entry.
func (aq *archiveQueue) ArchiveFile(ctx context.Context, id chat.MessageID) (chat.File, io.ReadCloser, error) {
	return aq.messages.OpenFile(ctx, id)
}

// ArchiveDone says that entries are in the archive, on its disk, and where it
// ends now. Their content is shredded here. What is done already is passed
// over.
func (aq *archiveQueue) ArchiveDone(ctx context.Context, ids []chat.MessageID, head chat.ArchiveHead) error {
	if err := aq.enter(); err != nil {
		return err
	}
	defer aq.mu.Unlock()
	return aq.queue.Done(ctx, ids, head)
}

// ArchiveState tells how the queue stands.
func (aq *archiveQueue) ArchiveState(context.Context) (chat.ArchiveState, error) {
	if err := aq.enter(); err != nil {
		return chat.ArchiveState{}, err
	}
	defer aq.mu.Unlock()
	return aq.queue.State()
}
