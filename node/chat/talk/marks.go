package talk

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"outrider/mesh/envelope"
	"outrider/mesh/envelope/content"
	"outrider/mesh/identity"
	"outrider/node/chat/history"
	"outrider/node/chat/internal/chat"
)

// Marks manages a user's private flags on conversations and messages (mute, pin, block,
// decline, star, delete), and synchronises them between the user's devices.
type Marks struct {
	base
	memberships map[identity.Conversation]membership // cache, cleared when rooms change
	blocking    *bool                                // cached result of blocksAnyone; nil if unknown
}

// recMark, followed by a mark's kind and subject, names the record that stores a markRecord.
const recMark = "mark/"

type markRecord struct {
	Body  []byte `cbor:"1,keyasint"`           // content.Mark
	Owed  bool   `cbor:"2,keyasint,omitempty"` // not yet sent to the user's other devices
	Until int64  `cbor:"3,keyasint,omitempty"` // for a mark on a message, when to forget it, in seconds of Clock.Elapsed
}

func kindName(k content.MarkKind) string { return recMark + string('0'+rune(k)) }

func markName(m content.Mark) string {
	return kindName(m.Kind) + m.In.String() + "/" + fmt.Sprintf("%x", m.Of.Bytes())
}

func (mk *Marks) read(name string) (rec markRecord, m content.Mark) {
	if mk.recs.Read(name, &rec) {
		m, _ = content.ParseMark(rec.Body) // a mark from a later version counts as unset
	}
	return rec, m
}

func (mk *Marks) get(k content.MarkKind, in identity.Conversation, of *content.MessageName) content.Mark {
	_, m := mk.read(markName(content.Mark{Kind: k, In: in, Of: of}))
	return m
}

// Is tells whether a conversation has a mark.
func (mk *Marks) Is(k content.MarkKind, in identity.Conversation) bool {
	return mk.get(k, in, nil).Value > 0
}

// Starred tells whether a message has a star.
func (mk *Marks) Starred(r *history.Record) bool {
	return mk.get(content.MarkStar, r.To(), new(r.Name())).Value > 0
}

// Deleted tells whether the user has deleted a message.
func (mk *Marks) Deleted(in identity.Conversation, of content.MessageName) bool {
	return mk.get(content.MarkDelete, in, &of).Value > 0
}

// All lists the marks of the given kinds that are currently set.
func (mk *Marks) All(kinds ...content.MarkKind) (out []content.Mark) {
	for _, k := range kinds {
		for name := range mk.recs.Records(kindName(k)) {
			if _, m := mk.read(name); m.Value > 0 {
				out = append(out, m)
			}
		}
	}
	return out
}

// Of returns the marks of a conversation.
func (mk *Marks) Of(in identity.Conversation) chat.Marks {
	return chat.Marks{Muted: mk.Is(content.MarkMute, in), Pinned: mk.Is(content.MarkPin, in), Blocked: mk.Is(content.MarkBlock, in), Declined: mk.declined(in), MarkedUnread: mk.markedUnread(in)}
}

// Set stores a mark made on this device, applies it, and sends it to the user's other devices
// and the archive.
func (mk *Marks) Set(ctx context.Context, m content.Mark) error {
	if mk.arch.Archives() {
		return chat.ErrReceiveOnly
	}
	old := mk.get(m.Kind, m.In, m.Of)
	if old.Value == m.Value && old.Key == m.Key {
		return nil
	}
	if !mk.fits(m) {
		return &chat.Plain{Text: fmt.Sprintf("you have %d marks, which is the limit; those of messages end with them", chat.MaxMarks), Is: chat.ErrState}
	}
	m.Turn = NextTurn(old.Turn)
	if err := mk.write(m, true); err != nil {
		return err
	}
	defer mk.TellOwed(ctx)
	return mk.apply(ctx, m)
}

// NextTurn returns the sequence number that follows the given one. It stops at the maximum, and
// other fields then decide which of two changes wins.
func NextTurn(turn uint32) uint32 { return min(turn, math.MaxUint32-1) + 1 }

func (mk *Marks) fits(m content.Mark) bool {
	if len(mk.recs.Vals) < chat.MaxMarks || mk.recs.Has(markName(m)) {
		return true
	}
	n := 0
	for name := range mk.recs.Vals {
		if strings.HasPrefix(name, recMark) {
			n++
		}
	}
	return n < chat.MaxMarks
}

// Take applies a mark from another of the user's devices, if it is newer than the stored one.
// The mark is durable when Take returns nil.
func (mk *Marks) Take(ctx context.Context, t *history.Tx, from *envelope.Opened) error {
	m, err := content.ParseMark(from.Inner.Body)
	if err != nil || from.User != mk.User {
		return err // marks from other users are ignored
	}
	rec, old := mk.read(markName(m))
	order := cmp.Or(cmp.Compare(m.Turn, old.Turn), cmp.Compare(m.Value, old.Value), slices.Compare(from.Inner.Body, rec.Body))
	if order <= 0 || !mk.fits(m) {
		return nil
	}
	if err := mk.write(m, false); err != nil {
		return err
	}
	t.Finally(func(ctx context.Context) { // the message or room may be in the same batch
		if err := mk.apply(ctx, m); err != nil && !history.Quiet(err) {
			mk.Cfg.Log.Warn("chat: a mark of another device takes effect later", "err", err)
		}
	})
	return nil
}

func (mk *Marks) write(m content.Mark, owed bool) error {
	body, err := m.Encode()
	if err != nil {
		return fmt.Errorf("chat: mark: %w", err)
	}
	rec := markRecord{Body: body, Owed: owed}
	mk.blocking = nil
	if m.Of != nil {
		rec.Until = mk.Elapsed() + int64((mk.Cfg.MaxTTL+history.ExpiredNote)/time.Second)
	}
	return mk.save(markName(m), rec)
}

func (mk *Marks) save(name string, rec markRecord) error {
	b, err := identity.Marshal(rec)
	if err != nil {
		return err
	}
	return mk.recs.PutRecord(name, b)
}

// apply carries out a mark's effect and notifies the user's clients.
func (mk *Marks) apply(ctx context.Context, m content.Mark) error {
	if m.Of == nil {
		mk.FollowRooms(ctx)
		mk.rows.Tell(chat.Update{Kind: chat.UpdateMarks, Room: m.In})
		return nil
	}
	r, err := mk.hist.Named(nil, *m.Of)
	switch {
	case err != nil:
		return err
	case m.Kind == content.MarkDelete && m.Value > 0:
		return mk.erase(ctx, m, r)
	case r != nil:
		mk.rows.Show(r)
	}
	return nil
}

// erase destroys a deleted message. It also destroys the message's edits, because they contain
// its text.
func (mk *Marks) erase(ctx context.Context, m content.Mark, r *history.Record) error {
	t := mk.hist.Begin()
	mk.EraseEdits(t, m.In, *m.Of)
	if r != nil && r.To() == m.In {
		mk.rows.Erase(t, r)
		t.Then(func() { mk.rows.Tell(chat.Update{Kind: chat.UpdateMarks, Room: m.In, Deleted: r.Msg}) })
	}
	return mk.hist.Commit(ctx, t)
}

// EraseEdits adds the erasure of a message's edits to t.
func (mk *Marks) EraseEdits(t *history.Tx, in identity.Conversation, of content.MessageName) {
	about, err := mk.hist.About(of)
	t.Err = errors.Join(t.Err, err)
	for _, e := range about {
		if e.Type == chat.TypeEdit && e.To() == in {
			mk.rows.Erase(t, e)
		}
	}
}

// Resume completes deletions and declines that a crash may have interrupted.
func (mk *Marks) Resume(ctx context.Context) {
	for _, m := range mk.All(content.MarkDelete) {
		if err := mk.apply(ctx, m); err != nil || mk.hist.Closed() {
			return // the next login tries again
		}
	}
	mk.FollowRooms(ctx)
}
