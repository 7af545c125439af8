package content

import (
	"cmp"
	"maps"
	"math/bits"
	"slices"

	"outrider/mesh/envelope/internal/format"
	"outrider/mesh/identity"
)

// The devices on one node confirm nearly the same messages. Their tallies (batched receipts)
// therefore share one joint message, a bundle with several signers. It lists each confirmed
// message once, with bitmasks of the signers that have opened it, read it, received its file or
// fetched it.

// tickKinds are the kinds of ticks. A tick is one receipt in a tally.
var tickKinds = [...]format.Type{TypeReceipt, TypeRead, TypeComplete, KindFetched}

// signerMasks holds one bitmask of signers for each of tickKinds.
type signerMasks [len(tickKinds)]uint32

type wireTallies struct {
	Parts    []wirePart    `cbor:"1,keyasint,omitempty"`
	Removals []wireRemoval `cbor:"2,keyasint,omitempty"`
	// Fetched holds the fourth mask of each part, or is absent. It is separate because a part
	// is a CBOR array, which cannot gain fields.
	Fetched []uint32 `cbor:"3,keyasint,omitempty"`
}

// A wirePart lists messages that the same signers have confirmed, with the bitmasks of those signers.
type wirePart struct {
	_                      struct{} `cbor:",toarray"`
	Opened, Read, Complete uint32
	Epoch, Ranges          []byte
}

// A wireRemoval is one value of Tally.Removal, with the bitmask of the signers that report it.
type wireRemoval struct {
	_       struct{} `cbor:",toarray"`
	Who     uint32
	Removal []byte
}

// Signed returns the bytes that a device signs for its tally in a joint message: the encoded
// tally, with adjacent ranges merged.
func (t Tally) Signed() ([]byte, error) {
	t.Ticks = mergeTicks(slices.Clone(t.Ticks))
	return t.Encode()
}

// mergeTicks sorts ticks, merges those of the same kind and chain, and merges adjacent ranges.
func mergeTicks(ticks []Tick) (out []Tick) {
	slices.SortFunc(ticks, Tick.Compare)
	for _, m := range ticks {
		if n := len(out) - 1; n >= 0 && out[n].Compare(m) == 0 {
			out[n].Ranges = append(out[n].Ranges, m.Ranges...)
		} else {
			m.Ranges = slices.Clone(m.Ranges)
			out = append(out, m)
		}
	}
	for i, m := range out {
		slices.SortFunc(m.Ranges, func(a, b format.Range) int { return cmp.Compare(a.From, b.From) })
		rs := m.Ranges[:0]
		for _, r := range m.Ranges {
			if n := len(rs) - 1; n >= 0 && uint64(rs[n].To)+1 == uint64(r.From) {
				rs[n].To = r.To
			} else {
				rs = append(rs, r)
			}
		}
		out[i].Ranges = rs
	}
	return out
}

// JoinTallies returns the body of a joint message of TypeTally. tallies must be in the order of
// the message's signatures.
func JoinTallies(tallies []Tally) ([]byte, error) {
	if len(tallies) > format.MaxSigners {
		return nil, format.ErrTooLarge
	}
	var shared, separate wireTallies
	all := map[format.Ref]signerMasks{}
	for i, t := range tallies {
		own := map[format.Ref]signerMasks{}
		t.mark(i, all)
		t.mark(i, own)
		separate.addParts(own)
		if t.Removal == [8]byte{} {
			continue
		}
		at := slices.IndexFunc(shared.Removals, func(r wireRemoval) bool { return [8]byte(r.Removal) == t.Removal })
		if at < 0 {
			at = len(shared.Removals)
			shared.Removals = append(shared.Removals, wireRemoval{Removal: t.Removal[:]})
		}
		shared.Removals[at].Who |= 1 << i
	}
	shared.addParts(all)
	separate.Removals = shared.Removals
	if !slices.ContainsFunc(shared.Fetched, func(mask uint32) bool { return mask != 0 }) {
		shared.Fetched, separate.Fetched = nil, nil
	}
	body, err := identity.Marshal(shared)
	if other, failed := identity.Marshal(separate); failed == nil && len(other) < len(body) { // the tallies have little in common
		return other, nil
	}
	return body, err
}

// mark sets the signer's bit for every message that t confirms.
func (t Tally) mark(signer int, marks map[format.Ref]signerMasks) {
	for _, m := range t.Ticks {
		kind := slices.Index(tickKinds[:], m.Kind)
		for _, r := range m.Ranges {
			for n := uint64(r.From); n <= uint64(r.To) && kind >= 0; n++ {
				at := format.Ref{Epoch: m.Epoch, Slot: m.Slot, Index: uint32(n)}
				w := marks[at]
				w[kind] |= 1 << signer
				marks[at] = w
			}
		}
	}
}

// addParts appends parts that group the messages with equal masks.
func (ts *wireTallies) addParts(marks map[format.Ref]signerMasks) {
	by := map[signerMasks][]Tick{}
	for at, w := range marks {
		by[w] = append(by[w], Tick{TypeReceipt, format.ChainRanges{Epoch: at.Epoch, Slot: at.Slot, Ranges: []format.Range{{From: at.Index, To: at.Index}}}})
	}
	for _, w := range slices.SortedFunc(maps.Keys(by), func(a, b signerMasks) int { return slices.Compare(a[:], b[:]) }) {
		lists, _ := encodeTicks(mergeTicks(by[w])) // cannot fail: the ticks are sorted
		for _, l := range lists {
			ts.Fetched = append(ts.Fetched, w[3])
			ts.Parts = append(ts.Parts, wirePart{Opened: w[0], Read: w[1], Complete: w[2], Epoch: l.Epoch, Ranges: l.Ranges})
		}
	}
}

// SplitTallies reads the body of a joint message of TypeTally, and returns the bytes that each
// signer must have signed.
func SplitTallies(body []byte, signers int) ([][]byte, error) {
	var w wireTallies
	if identity.UnmarshalOpen(body, &w) != nil || signers > format.MaxSigners || len(w.Fetched) > 0 && len(w.Fetched) != len(w.Parts) {
		return nil, malformed("tallies")
	}
	tallies, left := make([]Tally, signers), MaxTallied
	for i, p := range w.Parts {
		var fetched uint32
		if len(w.Fetched) > 0 {
			fetched = w.Fetched[i]
		}
		ticks, ok := wireTicks{Epoch: p.Epoch, Ranges: p.Ranges}.ticks(&left)
		if !ok || bits.Len32(p.Opened|p.Read|p.Complete|fetched) > signers {
			return nil, malformed("tallies: ranges")
		}
		for kind, mask := range (signerMasks{p.Opened, p.Read, p.Complete, fetched}) {
			for ; mask != 0; mask &= mask - 1 {
				t := &tallies[bits.TrailingZeros32(mask)]
				for _, m := range ticks {
					t.Ticks = append(t.Ticks, Tick{tickKinds[kind], m.ChainRanges})
				}
			}
		}
	}
	var withRemoval uint32
	for _, r := range w.Removals {
		if len(r.Removal) != 8 || bits.Len32(r.Who) > signers || r.Who&withRemoval != 0 {
			return nil, malformed("tallies: removal")
		}
		withRemoval |= r.Who
		for mask := r.Who; mask != 0; mask &= mask - 1 {
			tallies[bits.TrailingZeros32(mask)].Removal = [8]byte(r.Removal)
		}
	}
	signed := make([][]byte, signers)
	for i, t := range tallies {
		var err error
		if signed[i], err = t.Signed(); err != nil {
			return nil, malformed("tallies: too many ranges, or one twice")
		}
	}
	return signed, nil
}
