package epochs

import (
	"slices"

	"outrider/mesh/envelope"
	"outrider/mesh/envelope/content"
	"outrider/mesh/identity"
	"outrider/node/chat/history"
)

// Trim cuts lists of message index ranges to the size limits of a receipt, modifying them in
// place. Each list covers one chain: the numbered messages of one device under one conversation
// key. Trim drops the ranges of live positions first, and then the oldest ranges, which earlier
// receipts have covered.
func Trim(chains []envelope.ChainRanges) []envelope.ChainRanges {
	chains = chains[max(0, len(chains)-content.MaxChains):]
	for i, c := range chains {
		for len(c.Ranges) > content.MaxRanges && envelope.IsLive(c.Ranges[len(c.Ranges)-1].From) {
			c.Ranges = c.Ranges[:len(c.Ranges)-1]
		}
		chains[i].Ranges = c.Ranges[max(0, len(c.Ranges)-content.MaxRanges):]
	}
	return chains
}

// AddIndex adds one index to ascending ranges.
func AddIndex(rs []envelope.Range, n uint32) []envelope.Range {
	i, _ := slices.BinarySearchFunc(rs, n, func(r envelope.Range, n uint32) int {
		switch {
		case r.To < n:
			return -1
		case r.From > n:
			return 1
		}
		return 0
	})
	if i < len(rs) && rs[i].From <= n {
		return rs
	}
	rs = slices.Insert(slices.Clone(rs), i, envelope.Range{From: n, To: n})
	if i+1 < len(rs) && rs[i+1].From == n+1 {
		rs[i].To = rs[i+1].To
		rs = slices.Delete(rs, i+1, i+2)
	}
	if i > 0 && rs[i-1].To+1 == n {
		rs[i-1].To = rs[i].To
		rs = slices.Delete(rs, i, i+1)
	}
	return rs
}

// WithoutIndex takes one index from ascending ranges.
func WithoutIndex(rs []envelope.Range, n uint32) (out []envelope.Range) {
	for _, r := range rs {
		if n < r.From || n > r.To {
			out = append(out, r)
			continue
		}
		if r.From < n {
			out = append(out, envelope.Range{From: r.From, To: n - 1})
		}
		if n < r.To {
			out = append(out, envelope.Range{From: n + 1, To: r.To})
		}
	}
	return out
}

// MaxNews bounds the work that one receipt can cause.
const MaxNews = 4096

// News yields up to MaxNews indexes that are in the first list of ranges but not in the second.
func News(told, seen []envelope.Range) func(yield func(uint32) bool) {
	return func(yield func(uint32) bool) {
		remaining := MaxNews
		for _, r := range told {
			for n := uint64(r.From); n <= uint64(r.To); n++ {
				if i := slices.IndexFunc(seen, func(s envelope.Range) bool { return uint64(s.From) <= n && n <= uint64(s.To) }); i >= 0 {
					n = uint64(seen[i].To)
					continue
				}
				remaining--
				if remaining < 0 || !yield(uint32(n)) {
					return
				}
			}
		}
	}
}

// AddPlace adds the index (the message number) of bundle b to the ranges of b's chain.
func AddPlace(chains []envelope.ChainRanges, b history.SealedRecord) []envelope.ChainRanges {
	i := slices.IndexFunc(chains, func(c envelope.ChainRanges) bool { return c.Epoch == b.Epoch && c.Slot == b.Slot })
	if i < 0 {
		chains = append(chains, envelope.ChainRanges{Epoch: b.Epoch, Slot: b.Slot})
		i = len(chains) - 1
	}
	chains[i].Ranges = AddIndex(chains[i].Ranges, b.Index)
	return chains
}

// IsMember reports whether a device is a member of an epoch.
func IsMember(info envelope.EpochInfo, d identity.DeviceID) bool {
	return slices.ContainsFunc(info.Members, func(m envelope.Member) bool { return m.Device == d })
}
