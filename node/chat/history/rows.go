package history

import (
	"context"
	"errors"
	"slices"

	"outrider/mesh/bundle"
	"outrider/mesh/identity"
	"outrider/node/chat/internal/chat"
)

// Put adds a new row to a tx: the row, its names, its expiry, and its place in
// the conversation. The row's key goes into the vault with putKeys, after the
// tx is durable: a row without a key was never there.
func (h *History) Put(t *Tx, r *Record) {
	if r.Remark() {
		h.placeRemark(r)
	} else {
		h.placeMessage(t, r)
	}
	if r.Run == 0 {
		r.Run = h.Naps.Began()
	}
	if !r.Gone {
		h.Fresh[r.Msg] = NewKey()
	}
	for _, b := range r.Sealings() {
		t.places[h.PlaceKey(b.Epoch, b.Slot, b.Index)] = r
	}
	h.notePosition(r)
	h.Change(t, r)
	t.Add(h.ExpiryOp(r))
}

func (h *History) placeMessage(t *Tx, r *Record) {
	conv, c := h.Conv(t, r.To())
	r.Conv = conv
	r.Order = h.order(t, c, r)
	if r.Order == c.Order {
		c.Last = r.Msg
	}
	if !r.Copied {
		r.At = h.Cfg.Clock.Elapsed().Milliseconds()
		c.AtMS, c.At = h.NowMS(), r.At
	} else if c.Last == r.Msg {
		c.AtMS, c.At = r.GotMS, r.At
	}
	if !r.Out && !r.Read {
		c.Unread++
		if r.Loud = r.Prec >= bundle.Immediate || slices.Contains(r.Talk.Mentions, h.User); r.Loud {
			c.Loud++
		}
	}
}

func (h *History) rowOp(key [32]byte, r *Record) (chat.Op, error) {
	row, err := sealRow(h.User, key, r)
	if err != nil {
		return nil, err
	}
	return chat.PutRow{Row: row}, nil
}

// Change adds the new content of a row to a tx. The key stays, but for a row
// that has become a note.
func (h *History) Change(t *Tx, r *Record) {
	key, err := h.RowKey(r.rowKind(), r.Msg)
	if err != nil {
		t.Err = errors.Join(t.Err, err)
		return
	}
	t.Rows[r.Msg] = r
	t.AddErr(h.rowOp(key, r))
	t.Then(func() {
		h.Watch.Stored(r)
		h.tellSaved(r)
	})
}

// Erased tells the watchers that a row is gone.
func (h *History) Erased(r *Record) {
	h.Watch.Erased(r)
	h.tellSaved(r)
}

func (h *History) tellSaved(r *Record) {
	if r.Type == chat.TypeSaved && h.OnSaved != nil {
		h.OnSaved(r)
	}
}

// Save changes one row, durably.
func (h *History) Save(ctx context.Context, r *Record) error {
	t := h.Begin()
	h.Change(t, r)
	return h.Commit(ctx, t)
}

// A ConvRecord is what the list of conversations shows, but for the newest
// message itself, which is in its row.
type ConvRecord struct {
	In     [16]byte       `cbor:"1,keyasint"` // see To
	Order  uint64         `cbor:"2,keyasint"` // the highest so far
	Last   chat.MessageID `cbor:"3,keyasint"`
	Unread int            `cbor:"4,keyasint"`
	AtMS   int64          `cbor:"5,keyasint"`           // when a row was written last
	Lanes  []lane         `cbor:"6,keyasint,omitempty"` // of the devices that were heard last, at most maxLanes
	At     int64          `cbor:"7,keyasint,omitempty"` // AtMS in ms of Clock.Elapsed; 0: an earlier version wrote it

	Kind identity.ConversationKind `cbor:"8,keyasint,omitempty"`
	Loud int                       `cbor:"20,keyasint,omitempty"` // of Unread, see Record.Loud
}
