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

// recHeld, followed by a bundle ID, names the record that stores a HeldReceipt.
const recHeld = "held/"

// MaxHeld limits the receipts held back for one user. Further messages are still withheld, but
// their authors get a delivery receipt.
const MaxHeld = 4096

// heldReceipts holds back the delivery receipts of messages that a policy withholds from the user.
type heldReceipts struct {
	history.Owner
	recs  *history.Records
	rules *Rules
}

// A HeldReceipt stores the data needed to send a delivery receipt once its message is no longer
// withheld.
type HeldReceipt struct {
	Bundle bundle.ID        `cbor:"1,keyasint"`
	Epoch  envelope.EpochID `cbor:"2,keyasint"` // Epoch, Slot and Index identify the message: key period, sender and number
	Slot   uint16           `cbor:"3,keyasint"`
	Index  uint32           `cbor:"4,keyasint"`
	From   identity.UserID  `cbor:"5,keyasint"`
	Type   chat.Type        `cbor:"6,keyasint"`
	Barred bool             `cbor:"7,keyasint,omitempty"` // the sender was not allowed to send the message
	Sole   bool             `cbor:"8,keyasint,omitempty"` // this device is the sole reader, so purging the bundle serves as the receipt
	Ends   int64            `cbor:"9,keyasint"`           // seconds of Clock.Elapsed; no receipt is sent after this

	Size     uint64 `cbor:"10,keyasint,omitempty"` // Size and Personal are as in chat.Parcel
	Personal bool   `cbor:"11,keyasint,omitempty"`

	// Unverified marks a message that was opened only at the user's request. Its receipt is
	// never sent, because other members would take the receipt as proof that the message came
	// in time.
	Unverified bool `cbor:"12,keyasint,omitempty"`
}

var typesOf = map[envelope.Type]chat.Type{content.TypeFile: chat.TypeFile, content.TypeLocation: chat.TypeLocation, content.TypeItem: chat.TypeItem, content.TypeSaved: chat.TypeSaved}

// holdBack stores the receipt of a withheld message in t, and reports whether it did.
func (hs *heldReceipts) holdBack(t *history.Tx, ev chat.Arrived, m *envelope.Opened, unverified bool) bool {
	p := parcelIn(m)
	h := HeldReceipt{
		Bundle: ev.ID, Epoch: m.Epoch, Slot: m.Slot, Index: m.Index, From: m.User, Type: typesOf[m.Inner.Type], Sole: m.ReaderPurges,
		Barred: hs.rules.forbiddingGroup(m.User, p) != "", Ends: hs.Elapsed() + int64(hs.Cfg.MaxTTL.Seconds()), Size: p.Size, Personal: p.Personal,
		Unverified: unverified,
	}
	if !hs.rules.stillWithheld(h) || hs.heldCount() >= MaxHeld {
		return false
	}
	hs.recs.Set(t, HeldName(ev.ID), h)
	return true
}

// HeldName returns the name of the record that stores a bundle's held receipt.
func HeldName(id bundle.ID) string { return recHeld + hex.EncodeToString(id[:]) }

func (hs *heldReceipts) heldCount() (n int) {
	for range hs.recs.Records(recHeld) {
		n++
	}
	return n
}

// held returns the held receipts by record name.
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

// withoutHeld removes the withheld messages of epoch e from the received ranges in chains.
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

// Free sends the held receipts of messages that are no longer withheld, and notifies the user's
// clients of those messages. Call it after a policy change.
func (ib *inbox) Free(ctx context.Context) {
	if ib.policyWaits {
		ib.policyWaits = false
		ib.retry(ctx)
		if ib.hist.Closed() {
			return
		}
	}
	o := &Opening{T: ib.hist.Begin()}
	var shown []string
	for name, h := range ib.holds.held() {
		switch rec, ok := ib.hist.PurgeFor(h.Bundle); {
		case ib.Elapsed() >= h.Ends:
		case ib.rules.stillWithheld(h):
			continue
		case !h.Sole:
			ib.receipts.Confirm(o.T, receipts.Note{Kind: content.TypeReceipt, At: envelope.Ref{Epoch: h.Epoch, Slot: h.Slot, Index: h.Index}})
		case ok:
			o.purges = append(o.purges, pendingPurge{chat.Arrived{ID: h.Bundle}, rec})
		}
		ib.recs.Set(o.T, name, nil)
		shown = append(shown, ib.hist.PlaceKey(h.Epoch, h.Slot, h.Index))
	}
	if len(shown) == 0 {
		return
	}
	// The acknowledgement precedes the commit, so that it is repeated after a crash.
	ib.acknowledge(ctx, o)
	if ib.hist.Closed() {
		return
	}
	// A client that reads messages in order of arrival may have passed these while they were
	// withheld. So each gets a new arrival number.
	for _, key := range shown {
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
