package fleet

import (
	"bytes"
	"cmp"
	"encoding/base64"
	"slices"

	"outrider/node/fleet/note"
)

const (
	// maxLinks is how many config links an admin's node lists, and how many links of each admin
	// a node confirms.
	maxLinks = 16
	// maxReceipts bounds a report, whatever the number of admins.
	maxReceipts = 128
	receiptSize = 5 // characters
)

// receiptOf returns the short id of an order in a report's list of receipts.
func receiptOf(o note.Order) string {
	return base64.RawURLEncoding.EncodeToString(o.ID())[:receiptSize]
}

// hasReceipts reports whether list contains every receipt in some.
func hasReceipts(list, some string) bool {
	held := slices.Collect(slices.Chunk([]byte(list), receiptSize))
	for one := range slices.Chunk([]byte(some), receiptSize) {
		if !slices.ContainsFunc(held, func(h []byte) bool { return bytes.Equal(h, one) }) {
			return false
		}
	}
	return true
}

// Holds reports whether this node has the policies or the revocation that an order asks about, or
// later ones of the same admin.
func (lg *ledger) Holds(o note.Order) bool {
	if o.Kind == note.ConfirmRevocation {
		return lg.env.Roster.RevokedBy(o.Signer.Key) >= o.Sequence
	}
	held := map[string]uint64{}
	for _, c := range lg.env.Roster.Configs() {
		if c.Config.Issuer == o.Signer.Key.ID() {
			held[c.Config.Scope] = max(held[c.Config.Scope], c.Config.Sequence)
		}
	}
	for group, sequence := range o.Others {
		if held[group] < sequence {
			return false
		}
	}
	return held[o.Name] >= o.Sequence
}

// forgotten reports whether newer requests for confirmation have displaced o. Without this
// check, its link would resend it each time that somebody applies the link.
func (lg *ledger) forgotten(o note.Order) bool {
	newer := 0
	for _, other := range lg.orders {
		if o.Confirms() && other.Confirms() && other.Signer.Key == o.Signer.Key && other.Outranks(o) {
			newer++
		}
	}
	return newer >= maxLinks
}

// receipts lists the requests for confirmation that this node can answer, and drops those that
// are too old.
func (lg *ledger) receipts() (list string) {
	lg.mu.Lock()
	defer lg.mu.Unlock()
	var asked []note.Order
	for _, o := range lg.orders {
		if o.Confirms() {
			asked = append(asked, o)
		}
	}
	slices.SortFunc(asked, func(a, b note.Order) int { return cmp.Or(cmp.Compare(b.Number, a.Number), bytes.Compare(b.Raw, a.Raw)) })
	byAdmin := map[[32]byte]int{}
	for _, o := range asked {
		byAdmin[o.Signer.Key]++
		if byAdmin[o.Signer.Key] > maxLinks || lg.env.stale(o) {
			delete(lg.orders, slotFor(o))
		} else if len(list) < maxReceipts*receiptSize && lg.Holds(o) {
			list += receiptOf(o)
		}
	}
	return list
}
