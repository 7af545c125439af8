package users

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"hash"
	"io"
	"time"
	"unicode/utf8"

	"outrider/mesh/envelope/content"
	"outrider/mesh/identity"
	"outrider/node/chat/changes"
	"outrider/node/chat/delivery"
	"outrider/node/chat/epochs"
	"outrider/node/chat/history"
	"outrider/node/chat/internal/chat"
	"outrider/node/chat/rooms"
	"outrider/node/chat/talk"
	"outrider/node/internal/base/paths"
)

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
	ledger    *paths.Ledger
	shares    *delivery.Shares
	views     *views
	fallback  *fallback
}

// post locks, sends and shows a new message.
func (sn *sender) post(ctx context.Context, a delivery.Address, by delivery.Act, fill func(r *history.Record, t *history.Tx) error) (_ chat.Message, err error) {
	if err := sn.lock(); err != nil {
		return chat.Message{}, err
	}
	defer sn.mu.Finish(&err)
	return sn.postLocked(ctx, a, by, fill)
}

// postLocked is post for a caller that holds the lock.
func (sn *sender) postLocked(ctx context.Context, a delivery.Address, by delivery.Act, fill func(r *history.Record, t *history.Tx) error) (chat.Message, error) {
	r, fresh, err := sn.outbox.Send(ctx, a, by, fill)
	if err != nil {
		return chat.Message{}, err
	}
	m := sn.views.view(r)
	if fresh {
		if r.Live() {
			sn.countAirtime(r)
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
	to := delivery.Address{To: d.To, Prec: d.Precedence, Ttl: d.TTL, Age: d.Age}
	what := [][]byte{[]byte(cmp.Or(d.Request, d.Text)), history.Uint64Bytes(uint64(d.Burn))}
	if d.Ask || !d.ReplyTo.IsZero() { // without these the act is the same as before there were any
		what = append(what, d.ReplyTo[:], history.Uint32Bytes(markValue(d.Ask)))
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
// they come; its key is not sent before r has ended without error, and no
// plaintext reaches the disk. When it returns, the message is durable.
func (sn *sender) SendFile(ctx context.Context, d chat.FileDraft, r io.Reader) (chat.Message, error) {
	if err := checkFileDraft(d); err != nil {
		return chat.Message{}, err
	}
	a := delivery.Address{To: d.To, Prec: d.Precedence, Ttl: d.TTL, Age: d.Age}
	if known, err := sn.mayPost(a, d.Once); err != nil {
		return chat.Message{}, err
	} else if d.ReducedCopy != "" && !known {
		return sn.sendPicture(ctx, d, a, r)
	} else if d.ContentID != "" {
		return sn.sendShared(ctx, d, a, r)
	} else if known {
		return sn.repeatFile(ctx, d, a, r)
	}
	sum := newFileSum()
	return sn.postFile(ctx, d, a, io.TeeReader(r, sum), func() (delivery.Act, error) { return delivery.FileAct(d, a, sum) })
}

func checkFileDraft(d chat.FileDraft) error {
	if d.Name == "" || len(d.Name) > chat.MaxFileName || !utf8.ValidString(d.Name) || len(d.MediaType) > chat.MaxMediaType || !utf8.ValidString(d.MediaType) {
		return fmt.Errorf("chat: a file has a name of 1 to %d bytes of UTF-8 and a media type of at most %d: %w", chat.MaxFileName, chat.MaxMediaType, chat.ErrInvalid)
	}
	if d.Burn < 0 || d.Burn > delivery.EnvelopeMax {
		return fmt.Errorf("chat: a burn time has 0 to %v: %w", delivery.EnvelopeMax, chat.ErrInvalid)
	}
	return nil
}

// postFile seals a file and sends it. Its act is named when all was read.
func (sn *sender) postFile(ctx context.Context, d chat.FileDraft, a delivery.Address, r io.Reader, act func() (delivery.Act, error)) (chat.Message, error) {
	d.Suite = sn.files.SuiteFor(d.To)
	body, root, err := sn.files.WriteFile(ctx, d, r)
	if err != nil {
		return chat.Message{}, err
	}
	file := sn.changes.Prepare(ctx, d, body, root)
	by, err := act()
	if err == nil {
		err = setInitialSchedule(ctx, sn.Cfg.Agent, file, d.Rule)
	}
	var m chat.Message
	if err == nil {
		m, err = sn.post(ctx, a, by, func(r *history.Record, t *history.Tx) error {
			return sn.fillFile(t, r, d, file)
		})
	}
	if !sn.pins.Pinned(root) { // refused, or the same act was faster on another connection
		ctx = context.WithoutCancel(ctx)
		err = errors.Join(err, sn.Cfg.Blobs.Drop(ctx, root), sn.Cfg.Blobs.Drop(ctx, file.Root))
	}
	return m, err
}

// fillFile makes a new row the message of a stored file.
func (sn *sender) fillFile(t *history.Tx, r *history.Record, d chat.FileDraft, file *history.FileRecord) error {
	if err := sn.rules.MayShare(chat.TypeFile); err != nil {
		return err // the policy came while the file was read
	}
	r.Type = chat.TypeFile
	r.Burn = int64(d.Burn / time.Second)
	r.File = file
	file.NotReduced = lacksCopy(d, file)
	sn.changes.Keep(t, r)
	sn.files.PinOp(t, r)
	return nil
}

// mayPost checks an address before anything is read, and tells whether the
// act was done before.
func (sn *sender) mayPost(a delivery.Address, once string) (known bool, err error) {
	if err := sn.lock(); err != nil {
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

// SendCall tells a user one step of a call. It leaves no row: a step that does
// not arrive within a minute is as good as never said.
func (sn *sender) SendCall(ctx context.Context, to identity.UserID, c chat.CallSignal) (err error) {
	if err := sn.lock(); err != nil {
		return err
	}
	defer sn.mu.Finish(&err)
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

// withCallAddress adds the node's media address to a call record if an archive will read it.
// It is no part of the act, so a repetition after a change of address makes no second message.
func (sn *sender) withCallAddress(body []byte) []byte {
	c, err := content.ParseCallRecord(body)
	if err != nil || sn.Cfg.CallAddress == nil || len(sn.arch.State.Readers) == 0 {
		return body
	}
	c.Address = sn.Cfg.CallAddress()
	if with, err := c.Encode(); err == nil {
		return with
	}
	return body
}

// fillText makes a new row the text of a draft.
func (sn *sender) fillText(r *history.Record, d chat.Draft) error {
	r.Type = chat.TypeText
	r.Text = d.Text
	r.Burn = int64(d.Burn / time.Second)
	r.Talk = history.Talk{Ask: d.Ask, ClientID: append([]byte(nil), d.ClientID...)}
	if !d.Relayed {
		r.Talk.Mentions, r.Talk.Public = sn.remarks.Mentions(d.To, d.Text), r.Burn == 0 && rooms.IsPublic(sn.views.rooms, d.To)
	}
	if d.ReplyTo.IsZero() {
		return nil
	}
	of, err := sn.lifetimes.Shown(d.ReplyTo)
	switch {
	case errors.Is(history.NotFound(err), chat.ErrNotFound):
		return &chat.Plain{Text: "the message to reply to is not here; nothing was sent", Is: chat.ErrNotFound}
	case err != nil:
		return err
	case of.To() != d.To:
		return &chat.Plain{Text: "a reply goes to the conversation of its message; nothing was sent", Is: chat.ErrInvalid}
	}
	r.Talk.Reply = new(of.Name())
	return nil
}
