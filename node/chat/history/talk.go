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

// Talk is what a row says about other messages, and what was said about it. It lies
// under the row's key, and so ends with the message.
type Talk struct {
	Reply    *content.MessageName `cbor:"1,keyasint,omitempty"`
	Mentions []identity.UserID    `cbor:"2,keyasint,omitempty"`
	Ask      bool                 `cbor:"3,keyasint,omitempty"`
	ClientID []byte               `cbor:"13,keyasint,omitempty"`
	Verify   content.Verification `cbor:"14,keyasint,omitzero"`
	Public   bool                 `cbor:"15,keyasint,omitempty"`

	Edit      *Said          `cbor:"4,keyasint,omitempty"` // Record.Text stays: by that a second sealing is known
	EditRow   chat.MessageID `cbor:"5,keyasint,omitzero"`  // of Edit, if this device has made it
	Reactions []Said         `cbor:"6,keyasint,omitempty"` // by user, those taken back too
	Acks      []Said         `cbor:"7,keyasint,omitempty"` // by user

	// About is what a remark is about, or what a text repeats or corrects.
	About *content.MessageName `cbor:"8,keyasint,omitempty"`
	Turn  uint32               `cbor:"9,keyasint,omitempty"`
	For   []identity.UserID    `cbor:"10,keyasint,omitempty"` // an edit in a room: who got the message; a saved copy: who lacks it
	Old   []identity.UserID    `cbor:"11,keyasint,omitempty"` // readers who did not understand a remark when it was sealed
	On    bool                 `cbor:"12,keyasint,omitempty"` // a mark in the archive's queue
}

// Said is one user's remark as it lies in the row of its message.
type Said struct {
	By   identity.UserID `cbor:"1,keyasint"`
	Turn uint32          `cbor:"2,keyasint,omitempty"`
	AtMS int64           `cbor:"3,keyasint"`
	Text string          `cbor:"4,keyasint,omitempty"`
	Late bool            `cbor:"5,keyasint,omitempty"` // as Record.Late
}

// After orders the remarks of one user alike everywhere.
func (s Said) After(o Said) bool {
	return cmp.Or(cmp.Compare(s.Turn, o.Turn), cmp.Compare(s.AtMS, o.AtMS), cmp.Compare(s.Text, o.Text)) > 0
}

// SaidBy finds a user in a list that is in the order of users.
func SaidBy(list []Said, u identity.UserID) (int, bool) {
	return slices.BinarySearchFunc(list, u, func(s Said, u identity.UserID) int { return s.By.Compare(u) })
}

// RemarkKinds are the types of remarks with their content. Items travel as they do.
var RemarkKinds = map[chat.Type]envelope.Type{chat.TypeEdit: content.TypeEdit, chat.TypeReaction: content.TypeReaction, chat.TypeAck: content.TypeAck, chat.TypeItem: content.TypeItem, chat.TypeSaved: content.TypeSaved}

// IsRemark tells whether content of a type is about a message.
func IsRemark(t envelope.Type) bool {
	return t == content.TypeEdit || t == content.TypeReaction || t == content.TypeAck || t == content.TypeItem || t == content.TypeSaved
}

// Remark tells whether a row is a remark: one of ours, or one that waits for its
// message. It stands in no conversation that users see.
func (r *Record) Remark() bool { return r.Arch == nil && RemarkKinds[r.Type] != 0 }

// Name is what other messages call this one.
func (r *Record) Name() content.MessageName {
	return content.MessageName{Device: r.From, Sent: r.SentMS}
}

// Words is the text as its author has left it.
func (r *Record) Words() string {
	if r.Talk.Edit != nil {
		return r.Talk.Edit.Text
	}
	return r.Text
}

// Again tells whether a text repeats one that was not acknowledged.
func (r *Record) Again() bool { return r.Talk.Ask && r.Talk.About != nil }

// Left is what stays when the content is shredded: who has acknowledged it.
func (t Talk) Left() Talk { return Talk{Ask: t.Ask, Acks: t.Acks, About: t.About} }

// Narrow takes from the readers of a new message those whom it is not for.
func (r *Record) Narrow() {
	if r.Type == chat.TypeEdit || r.Type == chat.TypeSaved && r.Talk.For != nil {
		r.Devices = slices.DeleteFunc(r.Devices, func(d DeviceRecord) bool { return !slices.Contains(r.Talk.For, d.User) })
		r.Talk.For = nil
	}
}

func (r *Record) fillText(t content.Text) {
	r.Type, r.Text, r.Talk = chat.TypeText, t.Text, Talk{Reply: t.Reply, Mentions: t.Mentions, Ask: t.Ask, ClientID: append([]byte(nil), t.ClientID...), Verify: t.Verify, Public: t.Public}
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
		r.Type, r.Text, r.Read, r.Talk = t, m.Text, true, Talk{About: &m.Of, Turn: m.Turn}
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

// RemarksOf is the name that the store has for the remarks of a conversation.
// Versions from before remarks never look there.
func (h *History) RemarksOf(c identity.Conversation) chat.ConversationID {
	conv := h.ConvOf(c)
	return chat.ConversationID(h.Name(nameRemarks, conv[:]))
}

// placeRemark keeps those of this device in order. That of others does not matter.
func (h *History) placeRemark(r *Record) {
	r.Conv, r.Order, r.At = h.RemarksOf(r.To()), uint64(r.SentMS), h.Cfg.Clock.Elapsed().Milliseconds()
	if !r.Out || r.Synced {
		r.Order = 1 + rand.Uint64N(1<<62)
	}
}

func (h *History) aboutKey(of content.MessageName) string {
	n := h.Name(nameAbout, of.Bytes())
	return h.Key(kindAbout, n[:])
}

// About returns the durable rows whose Talk.About is a message.
func (h *History) About(of content.MessageName) (out []*Record, err error) {
	var ids []chat.MessageID
	for p, err := range h.Cfg.Store.List(BucketChat, h.aboutKey(of)) {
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

// Named finds a message by its name, as a tx leaves it if there is one; nil if it is
// not here.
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

// GiveName lets an own message be found that was written before there were replies.
func (h *History) GiveName(t *Tx, r *Record) {
	if !r.Out || r.Synced {
		return
	}
	if _, err := h.lookup(nameSender, r.From[:], Uint64Bytes(uint64(r.SentMS))); errors.Is(err, chat.ErrNotFound) {
		t.Add(h.NameOp(r.Msg, nameSender, r.From[:], Uint64Bytes(uint64(r.SentMS))))
	}
}

// Newest yields the readable rows under some names of the store, each from its end.
// An error ends the sequence.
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

// CountRead takes a message from the unread ones of its conversation.
func (h *History) CountRead(t *Tx, r *Record) {
	_, c := h.Conv(t, r.To())
	c.Unread = max(0, c.Unread-1)
	if r.Loud {
		c.Loud = max(0, c.Loud-1)
	}
}
