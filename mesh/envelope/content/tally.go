package content

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"slices"

	"outrider/mesh/envelope/internal/format"
	"outrider/mesh/identity"
)

// MaxTallied is the most ranges in a Tally.
const MaxTallied = 4096

// A Tally is the body of TypeTally: a batch of all receipts that a device owes in one large
// room since its previous tally. A range takes about three bytes.
type Tally struct {
	// Ticks are sorted by kind, epoch (key period) and slot (the sender's index among the
	// members), without duplicates.
	Ticks []Tick
	// Removal is the first bytes of the hash of the latest member removal that the device
	// knows, or zero.
	Removal [8]byte
}

// A Tick is one receipt in a Tally. It confirms ranges of one sender's messages.
type Tick struct {
	Kind format.Type // TypeReceipt, TypeRead, TypeComplete or KindFetched
	format.ChainRanges
}

// Compare orders ticks by kind, epoch and slot.
func (m Tick) Compare(o Tick) int {
	return cmp.Or(cmp.Compare(m.Kind, o.Kind), slices.Compare(m.Epoch[:], o.Epoch[:]), cmp.Compare(m.Slot, o.Slot))
}

// Ranges counts the ranges of all ticks.
func (t Tally) Ranges() (n int) {
	for _, m := range t.Ticks {
		n += len(m.Ranges)
	}
	return n
}

type wireTally struct {
	Lists   []wireTicks `cbor:"1,keyasint,omitempty"`
	Removal []byte      `cbor:"2,keyasint,omitempty"`
}

// wireTicks holds the ticks of one kind and epoch. Each range is three uvarints: the increase
// in slot over the previous range, the distance from the end of the previous range in that
// slot, and the length minus one.
type wireTicks struct {
	_      struct{} `cbor:",toarray"`
	Kind   format.Type
	Epoch  []byte
	Ranges []byte
}

// Encode makes the body.
func (t Tally) Encode() ([]byte, error) {
	if t.Ranges() > MaxTallied {
		return nil, fmt.Errorf("envelope: encode a tally: %w", format.ErrTooLarge)
	}
	lists, err := encodeTicks(t.Ticks)
	if err != nil {
		return nil, err
	}
	w := wireTally{Lists: lists}
	if t.Removal != [8]byte{} {
		w.Removal = t.Removal[:]
	}
	return identity.Marshal(w)
}

func encodeTicks(ticks []Tick) (lists []wireTicks, err error) {
	var slot uint16
	for i, m := range ticks {
		if len(m.Ranges) == 0 || i > 0 && ticks[i-1].Compare(m) >= 0 {
			return nil, malformed("encode a tally: not in order")
		}
		if i == 0 || m.Kind != ticks[i-1].Kind || m.Epoch != ticks[i-1].Epoch {
			lists = append(lists, wireTicks{Kind: m.Kind, Epoch: ticks[i].Epoch[:]})
			slot = 0
		}
		list, next := &lists[len(lists)-1], uint64(0)
		for _, r := range m.Ranges {
			if uint64(r.From) < next || r.To < r.From {
				return nil, malformed("encode a tally: ranges not ascending")
			}
			for _, n := range []uint64{uint64(m.Slot - slot), uint64(r.From) - next, uint64(r.To - r.From)} {
				list.Ranges = binary.AppendUvarint(list.Ranges, n)
			}
			slot, next = m.Slot, uint64(r.To)+1
		}
	}
	return lists, nil
}

// ParseTally reads the body of TypeTally. It skips ticks of unknown kinds.
func ParseTally(body []byte) (t Tally, err error) {
	var w wireTally
	if identity.UnmarshalOpen(body, &w) != nil || w.Removal != nil && len(w.Removal) != len(t.Removal) {
		return t, malformed("tally")
	}
	copy(t.Removal[:], w.Removal)
	left := MaxTallied
	for _, list := range w.Lists {
		if !slices.Contains(tickKinds[:], list.Kind) {
			continue
		}
		ticks, ok := list.ticks(&left)
		if !ok || len(t.Ticks) > 0 && t.Ticks[len(t.Ticks)-1].Compare(Tick{list.Kind, format.ChainRanges{Epoch: ticks[0].Epoch}}) >= 0 {
			return Tally{}, malformed("tally: ranges")
		}
		t.Ticks = append(t.Ticks, ticks...)
	}
	return t, nil
}

// ticks decodes the list. rangesLeft is the number of ranges still allowed, and is decremented
// for each range.
func (w wireTicks) ticks(rangesLeft *int) (out []Tick, ok bool) {
	if len(w.Epoch) != len(format.EpochID{}) {
		return nil, false
	}
	var slot, next uint64
	for b := w.Ranges; len(b) > 0; {
		var n [3]uint64
		for i := range n {
			v, size := binary.Uvarint(b)
			if size <= 0 || v >= 1<<32 {
				return nil, false
			}
			n[i], b = v, b[size:]
		}
		slot += n[0]
		if n[0] > 0 || out == nil {
			out = append(out, Tick{w.Kind, format.ChainRanges{Epoch: format.EpochID(w.Epoch), Slot: uint16(slot)}})
			next = 0
		}
		from := next + n[1]
		next = from + n[2] + 1
		*rangesLeft--
		if *rangesLeft < 0 || slot >= format.MaxMembers || next > 1<<32 {
			return nil, false
		}
		m := &out[len(out)-1]
		m.Ranges = append(m.Ranges, format.Range{From: uint32(from), To: uint32(next - 1)})
	}
	return out, out != nil
}
