package files

import (
	"slices"

	"outrider/mesh/internal/index"
	"outrider/mesh/internal/link"
)

// A USB drive is unplugged before a query could find the recipient of a file, and it gives no
// replicas. A node that got the file's bundle from the drive starts a budget of its own. One that
// had the bundle before takes the file all the same, and then looks for its recipient.

// driveShare is the part of the quota, as a divisor, into which such files are taken.
const driveShare = 2

// wantedOver reports whether this node should download a file over a link.
func (fs *Table) wantedOver(l *link.Link, st *file) bool {
	if fs.wanted(st) {
		return true
	}
	indirect := func(slot uint32) bool { return !fs.idx.Entry(slot).Is(index.FlagDirect) }
	return l.Info.Addr == StickAddr && slices.ContainsFunc(st.refs, indirect) &&
		st.desc.Length <= uint64(max(fs.env.Limits.BlobBytes/driveShare-fs.used+st.bytes, 0))
}
