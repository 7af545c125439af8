package history

import (
	"cmp"
	"errors"
	"iter"
	"math"
	"math/rand/v2"
	"slices"

	"outrider/mesh/envelope"
	"outrider/mesh/envelope/content"
	"outrider/mesh/identity"
	"outrider/node/chat/internal/chat"
)

// Talk holds the references of a row (a stored message) to other messages, and the remarks on
// the row: edits, reactions and acknowledgements. Talk is encrypted under the row's key, and so
// is erased with the message.
type Talk struct {
	Reply    *content.MessageName `cbor:"1,keyasint,omitempty"` // the message that this one replies to
	Mentions []identity.UserID    `cbor:"2,keyasint,omitempty"`
	Ask      bool                 `cbor:"3,keyasint,omitempty"`  // the author asks for an acknowledgement
	ClientID []byte               `cbor:"13,keyasint,omitempty"` // the ID that the author's TAK client gave the message
	Verify   content.Verification `cbor:"14,keyasint,omitzero"`
	Public   bool                 `cbor:"15,keyasint,omitempty"` // the author's node knew that the room is forwarded unencrypted

	// Edit is the latest edit. Record.Text keeps the original text, so that duplicates of the
	// message are still recognised.
	Edit      *Said          `cbor:"4,keyasint,omitempty"`
	EditRow   chat.MessageID `cbor:"5,keyasint,omitzero"`  // the edit's own row, if this device made it
	Reactions []Said         `cbor:"6,keyasint,omitempty"` // sorted by user; includes withdrawn ones
	Acks      []Said         `cbor:"7,keyasint,omitempty"` // sorted by user
	// EditTracked says that EditRow collects read receipts. An edit by an earlier release does not.
	EditTracked bool `cbor:"16,keyasint,omitempty"`

	// About is the message that a remark refers to, or that a text repeats or corrects.
	About *content.MessageName `cbor:"8,keyasint,omitempty"`
	Turn  uint32               `cbor:"9,keyasint,omitempty"` // sequence number among one user's remarks on that message
	// For limits the recipients of a new row; see Narrow. An edit in a room goes only to the
	// readers of the edited message. A copy of a saved file or text goes only to the members
	// who lack it, and a position only to those who may see it.
	For []identity.UserID `cbor:"10,keyasint,omitempty"`
	// Old lists the readers whose release did not support this type of remark when the remark
	// was encrypted.
	Old []identity.UserID `cbor:"11,keyasint,omitempty"`
	// On is used only in an archive user's queue, in a row which records that a user changed a
	// mark, such as a pin or a star on a message. It is true if the user set the mark, and
	// false if the user cleared it.
	On bool `cbor:"12,keyasint,omitempty"`
}

// Said is one user's edit, reaction or acknowledgement, as stored in the row of its message.
type Said struct {
	By   identity.UserID `cbor:"1,keyasint"`
	Turn uint32          `cbor:"2,keyasint,omitempty"`
	AtMS int64           `cbor:"3,keyasint"`
	Text string          `cbor:"4,keyasint,omitempty"`
	Late bool            `cbor:"5,keyasint,omitempty"` // it arrived after its author lost the right to post

	// AfterMS is how long after its message it was written, by this node's clock; 0 if unknown.
	AfterMS int64 `cbor:"6,keyasint,omitempty"`
}

// After reports whether s supersedes the same user's remark o. The order is the same on every device.
func (s Said) After(o Said) bool {
	return cmp.Or(cmp.Compare(s.Turn, o.Turn), cmp.Compare(s.AtMS, o.AtMS), cmp.Compare(s.Text, o.Text)) > 0
}

// SaidBy finds a user's remark in a list sorted by user, like slices.BinarySearch.
func SaidBy(list []Said, u identity.UserID) (int, bool) {
	return slices.BinarySearchFunc(list, u, func(s Said, u identity.UserID) int { return s.By.Compare(u) })
}

// RemarkKinds maps each type of remark to its content type on the wire. It includes items and
// saved files, which travel as remarks do.
var RemarkKinds = map[chat.Type]envelope.Type{chat.TypeEdit: content.TypeEdit, chat.TypeReaction: content.TypeReaction, chat.TypeAck: content.TypeAck, chat.TypeItem: content.TypeItem, chat.TypeSaved: content.TypeSaved}

// IsRemark reports whether t is one of the content types in RemarkKinds.
func IsRemark(t envelope.Type) bool {
	return t == content.TypeEdit || t == content.TypeReaction || t == content.TypeAck || t == content.TypeItem || t == content.TypeSaved
}

// Remark reports whether r has a type in RemarkKinds and is not in the archive queue. Such a
// row appears in no conversation that users see.
func (r *Record) Remark() bool { return r.Arch == nil && RemarkKinds[r.Type] != 0 }

// Name returns the identifier by which other messages refer to r.
func (r *Record) Name() content.MessageName {
	return content.MessageName{Device: r.From, Sent: r.SentMS}
}

// Words returns the message's text after any edit.
func (r *Record) Words() string {
	if r.Talk.Edit != nil {
		return r.Talk.Edit.Text
	}
	return r.Text
}

// Again tells whether a text repeats one that was not acknowledged.
func (r *Record) Again() bool { return r.Talk.Ask && r.Talk.About != nil }

// Left returns the part of t that remains when the message's content is erased. That part is
// the request for acknowledgement, the acknowledgements, and About.
func (t Talk) Left() Talk { return Talk{Ask: t.Ask, Acks: t.Acks, About: t.About} }

// Narrow limits the recipients of a new edit, saved copy or position to Talk.For.
func (r *Record) Narrow() {
	if r.Type == chat.TypeEdit || r.Talk.For != nil {
		r.Devices = slices.DeleteFunc(r.Devices, func(d DeviceRecord) bool { return !slices.Contains(r.Talk.For, d.User) })
		r.Talk.For = nil
	}
}

func (r *Record) fillText(t content.Text) {
	r.Type = chat.TypeText
	r.Text = t.Text
	r.Talk = Talk{Reply: t.Reply, Mentions: t.Mentions, Ask: t.Ask, ClientID: append([]byte(nil), t.ClientID...), Verify: t.Verify, Public: t.Public}
	if t.Ask && t.Again > 0 {
		r.Talk.About = &content.MessageName{Device: r.From, Sent: t.Again}
	}
}

func (r *Record) textBody() ([]byte, error) {
	t := content.Text{Text: r.Text, Reply: r.Talk.Reply, Mentions: r.Talk.Mentions, Ask: r.Talk.Ask, ClientID: string(r.Talk.ClientID), Verify: r.Talk.Verify, Public: r.Talk.Public}
	if r.Again() {
		t.Again = r.Talk.About.Sent
	}
	return t.Encode()
}

func (r *Record) fillRemark(in envelope.Inner) error {
	keep := func(t chat.Type, m content.Remark) {
		r.Type = t
		r.Text = m.Text
		r.Read = true
		r.Talk = Talk{About: &m.Of, Turn: m.Turn}
	}
	switch in.Type {
	case content.TypeEdit:
		m, err := content.ParseEdit(in.Body)
		keep(chat.TypeEdit, content.Remark(m))
		return err
	case content.TypeReaction:
		m, err := content.ParseReaction(in.Body)
		keep(chat.TypeReaction, content.Remark(m))
		return err
	}
	m, err := content.ParseAck(in.Body)
	keep(chat.TypeAck, content.Remark(m))
	return err
}

func (r *Record) remarkBody() ([]byte, error) {
	if r.Talk.About == nil {
		return nil, ErrShape
	}
	m := content.Remark{Of: *r.Talk.About, Turn: r.Talk.Turn, Text: r.Text}
	switch r.Type {
	case chat.TypeEdit:
		return content.Edit(m).Encode()
	case chat.TypeReaction:
		return content.Reaction(m).Encode()
	}
	return content.Ack(m).Encode()
}

// RemarksOf returns the opaque conversation ID under which the store keeps a conversation's
// remarks. Versions that predate remarks never read it.
func (h *History) RemarksOf(c identity.Conversation) chat.ConversationID {
	conv := h.ConvOf(c)
	return chat.ConversationID(h.Name(nameRemarks, conv[:]))
}

// placeOutsideChat sets Conv and Order of a row that no chat shows. This device's rows are ordered
// by send time; others get a random Order.
func (h *History) placeOutsideChat(r *Record, conv chat.ConversationID) {
	r.Conv = conv
	r.Order = uint64(r.SentMS)
	r.At = h.Cfg.Clock.Elapsed().Milliseconds()
	if !r.Out || r.Synced {
		r.Order = 1 + rand.Uint64N(1<<62)
	}
}

func (h *History) aboutKey(of content.MessageName) string {
	n := h.Name(nameAbout, of.Bytes())
	return h.Key(kindAbout, n[:])
}

// About returns the durable rows whose Talk.About names the given message.
func (h *History) About(of content.MessageName) (out []*Record, err error) {
	return h.listed(h.aboutKey(of))
}

// listed returns the rows whose IDs are stored under the keys with a prefix.
func (h *History) listed(prefix string) (out []*Record, err error) {
	var ids []chat.MessageID
	for p, err := range h.Cfg.Store.List(BucketChat, prefix) {
		if err != nil || len(p.Value) != len(chat.MessageID{}) {
			return nil, cmp.Or(err, ErrShape)
		}
		ids = append(ids, chat.MessageID(p.Value))
	}
	for _, id := range ids {
		if r, err := h.Get(id); err == nil {
			out = append(out, r)
		} else if !errors.Is(NotFound(err), chat.ErrNotFound) {
			return nil, err
		}
	}
	return out, nil
}

// Named returns the message with name n, or nil. If t is not nil, its uncommitted rows are included.
func (h *History) Named(t *Tx, n content.MessageName) (*Record, error) {
	if t != nil {
		for _, r := range t.Rows {
			if r.Name() == n && !r.Remark() {
				return r, nil
			}
		}
	}
	r, err := h.Known(n.Device, uint64(n.Sent))
	if r == nil || r.Remark() {
		return nil, err
	}
	return r, nil
}

// GiveName adds the index entry by which Named finds a sent message, if the entry is missing.
// Versions that predate replies did not write it.
func (h *History) GiveName(t *Tx, r *Record) {
	if !r.Out || r.Synced {
		return
	}
	if _, err := h.lookup(nameSender, r.From[:], Uint64Bytes(uint64(r.SentMS))); errors.Is(err, chat.ErrNotFound) {
		t.Add(h.NameOp(r.Msg, nameSender, r.From[:], Uint64Bytes(uint64(r.SentMS))))
	}
}

// Newest yields the readable rows of each conversation in turn, newest first. An error ends the
// sequence.
func (h *History) Newest(convs ...chat.ConversationID) iter.Seq2[*Record, error] {
	return func(yield func(*Record, error) bool) {
		for before := uint64(math.MaxUint64); len(convs) > 0; {
			rows, err := h.Cfg.Store.Rows(h.User, convs[0], before, chat.MaxPage)
			if err != nil {
				yield(nil, err)
				return
			}
			if len(rows) == 0 {
				convs, before = convs[1:], math.MaxUint64
			}
			for _, row := range rows {
				before = row.Order
				if r, err := h.Read(row); err == nil && !yield(r, nil) {
					return
				}
			}
		}
	}
}

// CountRead subtracts r from its conversation's unread counts.
func (h *History) CountRead(t *Tx, r *Record) {
	_, c := h.Conv(t, r.To())
	c.Unread = max(0, c.Unread-1)
	if r.Loud {
		c.Loud = max(0, c.Loud-1)
	}
}
