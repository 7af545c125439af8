package routing

// A spare copy is one beyond the replica budget. It uses only capacity that nothing else
// needs, and its holder may delete it. See DESIGN.md.

// SpareMark stands in the hop part of a spare copy in place of a replica budget.
const SpareMark = 31

// SpareRate is the least rate, in bytes a second, of a link that carries spare copies.
const SpareRate = 64_000

const (
	spareFloodMax = 32 << 10  // bytes of a file of which any node takes a spare copy
	spareFileMax  = 4 << 20   // and of which an acquaintance of its recipient does
	acquaintance  = 48 * 3600 // seconds for which a contact counts as recent
)

// Recent reports whether two nodes are linked, or were in the last two days.
func (t Together) Recent(now uint32) bool {
	return t.linked || t.share > 0 && now-t.at < acquaintance
}

// Sparse reports whether a node's contacts are so rare that a missed one may be the only way to
// a recipient. Away counts its recent neighbours without a link; around is as for Lonely.
func Sparse(links, away, around int) bool {
	return links <= fewLinks && away > links && around < 3*int(Linked)
}

// SpareFile reports whether a node fetches a spare copy of a file. Acquainted tells whether it
// has recently met a node that serves the file's tag.
func SpareFile(length uint64, acquainted func() bool) bool {
	return length <= spareFloodMax || length <= spareFileMax && acquainted()
}
