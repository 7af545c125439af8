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
	"outrider/node/chat/delivery"
	"outrider/node/chat/epochs"
	"outrider/node/chat/history"
	"outrider/node/chat/internal/chat"
	"outrider/node/chat/users/internal/airtime"
)

// act runs one action on one message.
func (s *Session) act(ctx context.Context, id chat.MessageID, do func(ctx context.Context, r *history.Record) error) (chat.Message, error) {
	if err := s.enter(); err != nil {
		return chat.Message{}, err
	}
	defer s.mu.Unlock()
	r, err := s.parts.Lifetimes.Shown(id)
	if err != nil {
		return chat.Message{}, history.NotFound(err)
	}
	if err := do(context.WithoutCancel(ctx), r); err != nil {
		return chat.Message{}, err
	}
	if s.parts.Hist.Closed() {
		return chat.Message{}, chat.ErrLocked
	}
	return s.views.view(r), nil
}

// post locks, sends and shows a new message.
func (s *Session) post(ctx context.Context, a delivery.Address, by delivery.Act, fill func(r *history.Record, t *history.Tx) error) (chat.Message, error) {
	if err := s.enter(); err != nil {
		return chat.Message{}, err
	}
	defer s.mu.Unlock()
	r, fresh, err := s.parts.Outbox.Send(ctx, a, by, fill)
	if err != nil {
		return chat.Message{}, err
	}
	m := s.views.view(r)
	if fresh {
		if r.Live() {
			s.svc.positions.Sent(s.Cfg.Clock.Elapsed(), airtime.Track{User: s.User, To: r.To(), Number: string(r.Track())})
		}
		s.parts.Screens.Tell(chat.Update{Kind: chat.UpdateMessage, Message: &m})
		talker{s}.askOld(context.WithoutCancel(ctx), r)
		tellOldOfDefault(context.WithoutCancel(ctx), s, r)
	}
	return m, nil
}

// Send sends a text. When it returns, the message is durable.
func (s *Session) Send(ctx context.Context, d chat.Draft) (chat.Message, error) {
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
	return s.post(ctx, to, a, func(r *history.Record, _ *history.Tx) error { return talker{s}.fillText(r, d) })
}

// SendLocation sends a position. A live one takes the place of the earlier
// live ones to the same person.
func (s *Session) SendLocation(ctx context.Context, d chat.LocationDraft) (chat.Message, error) {
	body, err := chat.EncodeLocation(d.Location, s.Cfg.Clock.Now())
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
	return s.post(ctx, to, a, func(r *history.Record, t *history.Tx) error {
		if err := s.parts.Rules.MayShare(chat.TypeLocation); err != nil {
			return err
		}
		if d.Location.Live {
			r.Unit = d.Location.Unit.Encode()
			s.parts.Outbox.PlaceLive(ctx, t, r, body)
			return nil
		}
		r.Type, r.Loc = chat.TypeLocation, body
		return nil
	})
}

// SendFile sends what r yields as a file. Its leaves are sealed and written as
// they come; nothing of it is sent before r has ended without error, and no
// plaintext reaches the disk. When it returns, the message is durable.
func (s *Session) SendFile(ctx context.Context, d chat.FileDraft, r io.Reader) (chat.Message, error) {
	if d.Name == "" || len(d.Name) > chat.MaxFileName || !utf8.ValidString(d.Name) || len(d.MediaType) > chat.MaxMediaType || !utf8.ValidString(d.MediaType) {
		return chat.Message{}, fmt.Errorf("chat: a file has a name of 1 to %d bytes of UTF-8 and a media type of at most %d: %w", chat.MaxFileName, chat.MaxMediaType, chat.ErrInvalid)
	}
	if d.Burn < 0 || d.Burn > delivery.EnvelopeMax {
		return chat.Message{}, fmt.Errorf("chat: a burn time has 0 to %v: %w", delivery.EnvelopeMax, chat.ErrInvalid)
	}
	a := delivery.Address{To: d.To, Prec: d.Precedence, Ttl: d.TTL}
	if known, err := s.mayPost(a, d.Once); err != nil {
		return chat.Message{}, err
	} else if known {
		return repeatFile(ctx, s, d, a, r)
	}
	sum := newFileSum()
	return postFile(ctx, s, d, a, io.TeeReader(r, sum), func() (delivery.Act, error) { return delivery.FileAct(d, a, sum) })
}

// postFile seals a file and sends it. Its act is named when all was read.
func postFile(ctx context.Context, s *Session, d chat.FileDraft, a delivery.Address, r io.Reader, act func() (delivery.Act, error)) (chat.Message, error) {
	body, root, err := s.parts.Files.WriteFile(ctx, d, r)
	if err != nil {
		return chat.Message{}, err
	}
	file := s.parts.Changes.Prepare(ctx, d, body, root)
	by, err := act()
	if err == nil {
		err = steerFirst(ctx, s.Cfg.Agent, file, d.Rule)
	}
	var m chat.Message
	if err == nil {
		m, err = s.post(ctx, a, by, func(r *history.Record, t *history.Tx) error {
			if err := s.parts.Rules.MayShare(chat.TypeFile); err != nil {
				return err // the policy came while the file was read
			}
			r.Type, r.Burn, r.File = chat.TypeFile, int64(d.Burn/time.Second), file
			s.parts.Changes.Keep(t, r)
			s.parts.Files.PinOp(t, r)
			return nil
		})
	}
	if !s.svc.pins.Pinned(root) { // refused, or the same act was faster on another connection
		ctx = context.WithoutCancel(ctx)
		err = errors.Join(err, s.Cfg.Blobs.Drop(ctx, root), s.Cfg.Blobs.Drop(ctx, file.Root))
	}
	return m, err
}

// mayPost checks an address before anything is read, and tells whether the
// act was done before.
func (s *Session) mayPost(a delivery.Address, once string) (known bool, err error) {
	if err := s.enter(); err != nil {
		return false, err
	}
	defer s.mu.Unlock()
	if known, err := s.parts.Outbox.KnownAct(once); known || err != nil {
		return known, err
	}
	if err := s.parts.Rules.MayShare(chat.TypeFile); err != nil {
		return false, err
	}
	return false, s.parts.Outbox.CheckAddress(&a)
}

// repeatFile answers an act of sending a file that was done before: the file
// is read to its end to see that it is the same, and goes nowhere.
func repeatFile(ctx context.Context, s *Session, d chat.FileDraft, a delivery.Address, r io.Reader) (chat.Message, error) {
	sum, whole := newFileSum(), sha256.New() // the first version summed up so
	if _, err := io.Copy(io.MultiWriter(sum, whole), delivery.CtxReader{Ctx: ctx, R: r}); err != nil {
		return chat.Message{}, fmt.Errorf("chat: read file: %w", err)
	}
	repeat := func(h hash.Hash) (chat.Message, error) {
		act, err := delivery.FileAct(d, a, h)
		if err != nil {
			return chat.Message{}, err
		}
		return s.post(ctx, a, act, func(*history.Record, *history.Tx) error {
			return fmt.Errorf("chat: the message with this idempotency key is gone: %w", chat.ErrGone)
		})
	}
	if m, err := repeat(sum); !errors.Is(err, chat.ErrRepeat) {
		return m, err
	}
	return repeat(whole)
}

// SendLive sends a position of a live share; with ErrNotFound when the share
// has ended or another has taken its place meanwhile. The share notes the
// position in the same commit.
func (s *Session) SendLive(ctx context.Context, l chat.LiveShare, at chat.Location) (chat.Message, error) {
	at.Live = true
	body, err := chat.EncodeLocation(at, s.Cfg.Clock.Now())
	if err != nil {
		return chat.Message{}, err
	}
	return s.post(ctx, delivery.Address{To: l.In, Ttl: chat.MaxLive}, delivery.Act{}, func(r *history.Record, t *history.Tx) error {
		share, ok := s.parts.Shares.LiveShares()[r.To()]
		if !ok || share.ID != l.ID {
			return fmt.Errorf("chat: the live share has ended: %w", chat.ErrNotFound)
		}
		if err := s.parts.Rules.MayShare(chat.TypeLocation); err != nil {
			return err
		}
		share.Last = body
		s.parts.Shares.LiveOp(t, r.To(), &share)
		s.parts.Outbox.PlaceLive(ctx, t, r, body)
		return nil
	})
}

// SendCall tells a user one step of a call. It leaves no row: a step that does
// not arrive within a minute is as good as never said.
func (s *Session) SendCall(ctx context.Context, to identity.UserID, c chat.CallSignal) error {
	if err := s.enter(); err != nil {
		return err
	}
	defer s.mu.Unlock()
	return s.parts.Outbox.SendCall(ctx, to, c)
}

// SendCallRecord puts what stays of a call into the conversation, here and at
// the other user's. Repeated for the same call, it makes no second message.
func (s *Session) SendCallRecord(ctx context.Context, to identity.UserID, c chat.Call) (chat.Message, error) {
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
	return s.post(ctx, at, a, func(r *history.Record, _ *history.Tx) error {
		r.Type, r.Call = chat.TypeCall, withCallAddress(s, body)
		return nil
	})
}

// Recall takes an outgoing message back. Its content is shredded here before
// Recall returns; carriers are told to forget it and readers are asked to
// shred it, now or when the node is up again.
func (s *Session) Recall(ctx context.Context, id chat.MessageID) (chat.Message, error) {
	return s.act(ctx, id, s.parts.Outbox.Recall)
}

// Read notes that the user has looked at a received message, and tells its
// author.
func (s *Session) Read(ctx context.Context, id chat.MessageID) (chat.Message, error) {
	return s.act(ctx, id, s.parts.Confirmations.NoteRead)
}

// Retry hands the same sealed bundle to the mesh again.
func (s *Session) Retry(ctx context.Context, id chat.MessageID) (chat.Message, error) {
	return s.act(ctx, id, s.parts.Outbox.Retry)
}

// Dismiss takes a message out of the list of failures for good. In another
// state it is listed again.
func (s *Session) Dismiss(ctx context.Context, id chat.MessageID) (chat.Message, error) {
	return s.act(ctx, id, func(ctx context.Context, r *history.Record) error {
		st := s.parts.Lifetimes.StateOf(r)
		if !r.Out || !stuck(st) {
			return fmt.Errorf("%w: only what is among the failures can be dismissed", chat.ErrState)
		}
		if r.Aside == st {
			return nil
		}
		r.Aside = st
		if err := s.parts.Hist.Save(ctx, r); err != nil {
			return err
		}
		s.parts.Screens.Changed(r)
		return nil
	})
}

// OpenFile opens the file of a message for reading. It was checked as a whole
// before, so an error while reading means that the disk has failed since.
// Without all leaves the error is ErrNotComplete, and File has the progress.
// The caller closes the reader.
func (s *Session) OpenFile(ctx context.Context, id chat.MessageID) (chat.File, io.ReadCloser, error) {
	if err := s.enter(); err != nil {
		return chat.File{}, nil, err
	}
	defer s.mu.Unlock()
	return s.parts.Files.OpenFile(ctx, id)
}

// FollowFile is OpenFile for a file that may be on its way. Reading waits for what is not
// here, and ends without an error only if the whole file is good.
func (s *Session) FollowFile(ctx context.Context, id chat.MessageID) (chat.File, io.ReadCloser, error) {
	return s.parts.Files.FollowFile(ctx, id, func(look func() error) error {
		if err := s.enter(); err != nil {
			return err
		}
		defer s.mu.Unlock()
		return look()
	})
}

// ShareLive begins a live share, in place of the one there may be with that
// user. It is durable when this returns.
func (s *Session) ShareLive(ctx context.Context, d chat.LiveDraft) (chat.LiveShare, error) {
	if err := s.enter(); err != nil {
		return chat.LiveShare{}, err
	}
	defer s.mu.Unlock()
	if err := s.parts.Marks.MayWriteTo(d.To); err != nil {
		return chat.LiveShare{}, err
	}
	if d.To == identity.With(s.User) {
		return chat.LiveShare{}, fmt.Errorf("chat: a live position is shared with somebody else: %w", chat.ErrInvalid)
	}
	return s.parts.Shares.Start(ctx, d)
}

// LiveShares returns the shares that have not ended, by name.
func (s *Session) LiveShares(ctx context.Context) ([]chat.LiveShare, error) {
	if err := s.enter(); err != nil {
		return nil, err
	}
	defer s.mu.Unlock()
	return s.parts.Shares.List(ctx)
}

// StopLive ends the share with a conversation, or all with the zero one, and says
// how many there were. That their readers are to be told is durable with it.
func (s *Session) StopLive(ctx context.Context, to identity.Conversation) (int, error) {
	if err := s.enter(); err != nil {
		return 0, err
	}
	defer s.mu.Unlock()
	return s.parts.Shares.Stop(ctx, to)
}

// Trust notes that the user has looked at a person's key: with verified, that
// the fingerprint was compared by another way; without, only that it is this
// one now. The fingerprint is the one that was compared: if the key has
// changed meanwhile the error is ErrOtherKey.
func (s *Session) Trust(ctx context.Context, id identity.UserID, fingerprint string, verified bool) (chat.Person, error) {
	return trust(ctx, s, id, fingerprint, verified, verified)
}

// trust records what the user says of a key. With archive, a mark tells the archive.
func trust(ctx context.Context, s *Session, id identity.UserID, fingerprint string, verified, archive bool) (chat.Person, error) {
	if err := s.enter(); err != nil {
		return chat.Person{}, err
	}
	defer s.mu.Unlock()
	u, ok := s.Cfg.Roster.User(id)
	switch {
	case !ok:
		return chat.Person{}, chat.ErrNotFound
	case id == s.User:
		return chat.Person{}, fmt.Errorf("chat: you do not need to verify your own key: %w", chat.ErrInvalid)
	case fingerprint != chat.Fingerprint(u.ID, u.Key):
		return chat.Person{}, chat.ErrOtherKey
	}
	hosted, err := s.Cfg.Accounts.Users()
	if err != nil {
		return chat.Person{}, fmt.Errorf("chat: list hosted users: %w", err)
	}
	t := s.parts.Hist.Begin()
	s.parts.People.TrustOp(t, id, epochs.Trust{Key: u.Key, Verified: verified})
	if err := s.parts.Hist.CommitRows(context.WithoutCancel(ctx), t); err != nil {
		return chat.Person{}, err
	}
	if archive && len(s.parts.Arch.State.Readers) > 0 && !s.parts.Arch.Archives() {
		if err := s.parts.Marks.Set(context.WithoutCancel(ctx), content.Mark{Kind: content.MarkCompared, In: identity.With(id), Value: 1, Key: u.Key}); err != nil {
			return chat.Person{}, err
		}
	}
	s.parts.Screens.Tell(chat.Update{Kind: chat.UpdateContact})
	return s.views.describe(u.ID, hosted), nil
}

// Archived lists who archives what this user says and is told, to be shown
// before the next message.
func (s *Session) Archived(context.Context) ([]chat.Archived, error) {
	if err := s.enter(); err != nil {
		return nil, err
	}
	defer s.mu.Unlock()
	var out []chat.Archived
	for _, r := range s.parts.Arch.State.Readers {
		a := chat.Archived{By: s.parts.People.Person(r.User), Since: time.UnixMilli(r.Since), Self: r.User == s.User}
		a.Keys = a.Self || slices.ContainsFunc(s.Cfg.Roster.Devices(r.User), func(d chat.Device) bool { return s.parts.Epochs.PrekeyOf(d) != nil })
		out = append(out, a)
	}
	for _, p := range s.Cfg.Partners.All() {
		for _, r := range p.Readers {
			if p.Lets(s.User) {
				out = append(out, chat.Archived{By: s.parts.People.Person(r), Since: p.Signed, Keys: true, Partner: p.Label})
			}
		}
	}
	return out, nil
}

// Refused lists what was not let in since the user unlocked, because of the
// archive or of its sender's key, and what new keys or a restore have cost.
func (s *Session) Refused(context.Context) ([]chat.Refused, error) {
	if err := s.enter(); err != nil {
		return nil, err
	}
	defer s.mu.Unlock()
	var out []chat.Refused
	for err, code := range map[error]string{epochs.ErrUnarchived: chat.RefusedUnarchived, epochs.ErrUnknownReader: chat.RefusedReader} {
		r := chat.Refused{Code: code}
		var from []identity.UserID
		for _, t := range s.parts.Arch.TurnedAway {
			if errors.Is(t.Why, err) {
				r.Count++
				from = append(from, t.From...)
			}
		}
		slices.SortFunc(from, identity.UserID.Compare)
		for _, u := range slices.Compact(from) {
			r.From = append(r.From, s.parts.People.Person(u))
		}
		if r.Count > 0 {
			out = append(out, r)
		}
	}
	slices.SortFunc(out, func(a, b chat.Refused) int { return len(a.Code) - len(b.Code) })
	losses, err := s.losses()
	return slices.Concat(out, s.parts.OneSecret.Refused(), s.parts.OldKeys.HeldBack(), losses), err
}

// ArchiveNext returns what waits to be archived and is ready, oldest first: at
// most n entries. A file that is still on its way keeps nothing else up.
func (s *Session) ArchiveNext(_ context.Context, n int) ([]chat.ArchiveEntry, error) {
	if err := s.enter(); err != nil {
		return nil, err
	}
	defer s.mu.Unlock()
	return s.parts.Queue.Next(n)
}

// ArchiveFile opens the file of an entry.
func (s *Session) ArchiveFile(ctx context.Context, id chat.MessageID) (chat.File, io.ReadCloser, error) {
	return s.OpenFile(ctx, id)
}

// ArchiveDone says that entries are in the archive, on its disk, and where it
// ends now. Their content is shredded here. What is done already is passed
// over.
func (s *Session) ArchiveDone(ctx context.Context, ids []chat.MessageID, head chat.ArchiveHead) error {
	if err := s.enter(); err != nil {
		return err
	}
	defer s.mu.Unlock()
	return s.parts.Queue.Done(ctx, ids, head)
}

// ArchiveState tells how the queue stands.
func (s *Session) ArchiveState(context.Context) (chat.ArchiveState, error) {
	if err := s.enter(); err != nil {
		return chat.ArchiveState{}, err
	}
	defer s.mu.Unlock()
	return s.parts.Queue.State()
}
