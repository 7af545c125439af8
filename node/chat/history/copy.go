package history

import (
	"cmp"
	"slices"

	"outrider/mesh/envelope/content"
	"outrider/node/chat/internal/chat"
)

// Copyable tells whether a row is of a kind that a newly linked device gets. What burns
// after reading is not: each copy could be read once more.
func (r *Record) Copyable() bool {
	if r.Gone || r.Burn > 0 || r.Arch != nil || r.Live() || r.Sealed == nil && !r.Alone {
		return false
	}
	switch r.Type {
	case chat.TypeText, chat.TypeLocation, chat.TypeCall:
		return r.Item == nil && r.File == nil
	case chat.TypeFile:
		return r.Item == nil && r.File != nil
	case chat.TypeItem:
		return r.Item != nil && r.File == nil
	case chat.TypeSaved:
		return r.Item != nil
	}
	return false // edits and reactions are in the row of their message
}

// Copy returns a Copyable row for another device of the user, without purge keys or
// anything that names it in this store. shiftMS is added to its readings of Clock.Elapsed.
func (r *Record) Copy(shiftMS int64) (*Record, error) {
	c := &Record{
		Copied: true, Order: r.Order, Out: r.Out, Synced: r.Out, In: r.In, Kind: r.Kind, From: r.From, Author: r.Author,
		Type: r.Type, Text: r.Text, Loc: r.Loc, Call: r.Call, Unit: r.Unit, Talk: r.Talk, Prec: r.Prec,
		SentMS: r.SentMS, Ahead: r.Ahead, GotMS: cmp.Or(r.GotMS, r.SentMS-r.Ahead), TTL: r.TTL, Ends: r.Ends + shiftMS/1000, At: r.At + shiftMS,
		Read: r.Read, Hops: r.Hops, State: chat.StateDelivered, Devices: slices.Clone(r.Devices), Sealed: &SealedRecord{},
		Weak: r.Weak, Clone: r.Clone, Barred: r.Barred, Late: r.Late, OldKey: r.OldKey, Unverified: r.Unverified, Form: r.Form,
	}
	c.Talk.EditRow = chat.MessageID{}
	c.Talk.EditTracked = false
	if r.Transit != nil {
		c.Transit = new(*r.Transit)
	}
	if r.Out {
		c.State = chat.StateCarried
	}
	if b := r.Sealed; b != nil { // a recall names the message by this
		c.Sealed = &SealedRecord{Epoch: b.Epoch, Slot: b.Slot, Index: b.Index}
	}
	if r.Item != nil {
		c.Item = new(*r.Item)
		c.Item.Place = nil
	}
	if r.File == nil {
		return c, nil
	}
	for i, d := range r.Devices {
		c.Devices[i].File = r.CompleteOn(d)
	}
	f, err := content.ParseFile(r.File.Readable())
	c.File = &FileRecord{Body: r.File.Readable(), Root: f.Seal.Blob.Root}
	return c, err
}

// copiedOrder keeps the place that a row had on the other device.
func (h *History) copiedOrder(t *Tx, c *ConvRecord, r *Record) uint64 {
	order := min(r.Order, byMoment|lastMoment<<slotBits)
	for h.rowAt(t, r, order) != nil {
		order++
	}
	c.Order = max(c.Order, order)
	return order
}
