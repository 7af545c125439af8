package delivery

import (
	"context"
	"encoding/hex"

	"outrider/mesh/bundle"
	"outrider/mesh/envelope"
	"outrider/mesh/envelope/content"
	"outrider/mesh/identity"
	"outrider/node/chat/epochs"
	"outrider/node/chat/history"
	"outrider/node/chat/internal/chat"
	"outrider/node/chat/receipts"
)

// recHeld + bundle id: a receipt that is held back.
const recHeld = "held/"

// MaxHeld bounds the receipts held back for one user. What comes beyond is
// withheld all the same, and its author told that it has arrived.
const MaxHeld = 4096

// heldReceipts keeps back the receipts of what a policy keeps from the user.
type heldReceipts struct {
	history.Owner
	recs  *history.Records
	rules *Rules
}

// A HeldReceipt is what must be told when a message comes free.
type HeldReceipt struct {
	Bundle bundle.ID        `cbor:"1,keyasint"`
	Epoch  envelope.EpochID `cbor:"2,keyasint"`
	Slot   uint16           `cbor:"3,keyasint"`
	Index  uint32           `cbor:"4,keyasint"`
	From   identity.UserID  `cbor:"5,keyasint"`
	Type   chat.Type        `cbor:"6,keyasint"`
	Barred bool             `cbor:"7,keyasint,omitempty"` // the sender was not allowed to send it
	Sole   bool             `cbor:"8,keyasint,omitempty"` // a purge is the receipt
	Ends   int64            `cbor:"9,keyasint"`           // s of Clock.Elapsed: after that there is nobody to tell

	Size     uint64 `cbor:"10,keyasint,omitempty"` // these two as in chat.Parcel
	Personal bool   `cbor:"11,keyasint,omitempty"`

	Unverified bool `cbor:"12,keyasint,omitempty"` // never told: the other members would take it for a witness
}

var typesOf = map[envelope.Type]chat.Type{content.TypeFile: chat.TypeFile, content.TypeLocation: chat.TypeLocation, content.TypeItem: chat.TypeItem, content.TypeSaved: chat.TypeSaved}

// holdBack notes the receipt of a message that is withheld, and reports
// whether it is.
func (hs *heldReceipts) holdBack(t *history.Tx, ev chat.Arrived, m *envelope.Opened, unverified bool) bool {
	p := parcelIn(m)
	h := HeldReceipt{
		Bundle: ev.ID, Epoch: m.Epoch, Slot: m.Slot, Index: m.Index, From: m.User, Type: typesOf[m.Inner.Type], Sole: m.ReaderPurges,
		Barred: hs.rules.rule(m.User, p) != "", Ends: hs.Elapsed() + int64(hs.Cfg.MaxTTL.Seconds()), Size: p.Size, Personal: p.Personal,
		Unverified: unverified,
	}
	if !hs.rules.holds(h) || hs.heldCount() >= MaxHeld {
		return false
	}
	hs.recs.Set(t, HeldName(ev.ID), h)
	return true
}

func HeldName(id bundle.ID) string { return recHeld + hex.EncodeToString(id[:]) }

func (hs *heldReceipts) heldCount() (n int) {
	for range hs.recs.Records(recHeld) {
		n++
	}
	return n
}

// held lists the receipts held back, by the names they are kept under.
func (hs *heldReceipts) held() map[string]HeldReceipt {
	out := make(map[string]HeldReceipt)
	for name, raw := range hs.recs.Records(recHeld) {
		var h HeldReceipt
		if identity.UnmarshalOpen(raw, &h) == nil {
			out[name] = h
		}
	}
	return out
}

// withoutHeld takes from what was received what nobody was shown.
func (hs *heldReceipts) withoutHeld(e envelope.EpochID, chains []envelope.ChainRanges) (out []envelope.ChainRanges) {
	held := hs.held()
	for _, c := range chains {
		for _, h := range held {
			if h.Epoch == e && h.Slot == c.Slot {
				c.Ranges = epochs.WithoutIndex(c.Ranges, h.Index)
			}
		}
		if len(c.Ranges) > 0 {
			out = append(out, c)
		}
	}
	return out
}

// Free tells the authors of what is not withheld any more that it has arrived,
// and this user's screens too.
func (ib *inbox) Free(ctx context.Context) {
	if ib.policyWaits {
		ib.policyWaits = false
		if ib.retry(ctx); ib.hist.Closed() {
			return
		}
	}
	o := &Opening{T: ib.hist.Begin()}
	var shown []string
	for name, h := range ib.holds.held() {
		switch rec, ok := ib.hist.PurgeFor(h.Bundle); {
		case ib.Elapsed() >= h.Ends:
		case ib.rules.holds(h):
			continue
		case !h.Sole:
			ib.receipts.Confirm(o.T, receipts.Note{Kind: content.TypeReceipt, At: envelope.Ref{Epoch: h.Epoch, Slot: h.Slot, Index: h.Index}})
		case ok:
			o.purges = append(o.purges, release{chat.Arrived{ID: h.Bundle}, rec})
		}
		ib.recs.Set(o.T, name, nil)
		shown = append(shown, ib.hist.PlaceKey(h.Epoch, h.Slot, h.Index))
	}
	if len(shown) == 0 {
		return
	}
	ib.acknowledge(ctx, o) // first: after a crash it is done once more
	if ib.hist.Closed() {
		return
	}
	for _, key := range shown { // a cursor may have passed them while they had no content
		if r, err := ib.hist.At(o.T, key); err == nil && r != nil && r.Arrival != 0 && !r.Gone {
			ib.recs.NoteArrival(o.T, r)
			ib.hist.Change(o.T, r)
		}
	}
	if err := ib.hist.CommitRows(ctx, o.T); err != nil {
		ib.Cfg.Log.Warn("chat: receipts stay held back", "err", err)
		return
	}
	for _, key := range shown {
		if ib.hist.Closed() {
			return
		}
		if r, err := ib.hist.At(ib.hist.Begin(), key); err == nil && r != nil {
			ib.screens.show(chat.UpdateMessage, r)
		}
	}
}
