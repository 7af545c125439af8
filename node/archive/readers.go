package archive

import (
	"encoding/hex"
	"slices"
	"time"

	"outrider/node/api/wire"
	"outrider/node/chat"
	"outrider/offline/policy"
)

// Rules gives access to the policies in force.
type Rules interface {
	Changed() <-chan struct{} // closed at the next change
	State() policy.State
}

// Named implements chat.Archive. It reports the archive users (readers) that the policies name.
type Named struct{ Rules }

var _ chat.Archive = Named{}

// configMinute is the precision to which a policy's time is truncated. Archiving starts with
// the next minute, so that it covers no message sent before the policy was made.
const configMinute = time.Minute

// Lost implements chat.Archive. It reports whether disk damage has destroyed policies that have not
// arrived again.
func (n Named) Lost() bool { return n.State().Lost }

// Readers returns the archive users of all security groups, each with the earliest time from
// which a policy in force names that user.
func (n Named) Readers() []chat.ArchiveReader {
	st := n.State()
	var out []chat.ArchiveReader
	for _, id := range st.ComplianceReaders() {
		r := chat.ArchiveReader{User: id}
		for _, g := range st.Groups {
			if from := g.NotBefore.Add(configMinute); g.Compliance == id && (r.Since.IsZero() || from.Before(r.Since)) {
				r.Since = from
			}
		}
		out = append(out, r)
	}
	slices.SortFunc(out, func(a, b chat.ArchiveReader) int { return a.User.Compare(b.User) })
	return out
}

// Health converts the state of the archives to its form in the API's health report.
func Health(of []chat.ArchiveHealth) (out []wire.HealthArchive) {
	for _, h := range of {
		head := ""
		if h.Head.N > 0 {
			head = hex.EncodeToString(h.Head.Hash[:])
		}
		out = append(out, wire.HealthArchive{
			Reader: h.Reader.Name, Keys: h.Keys, Here: h.Here, Waiting: h.Waiting, Oldest: h.Oldest, Records: h.Head.N, Head: head, Folder: h.Folder, Seen: h.Seen,
			Absent: h.Absence.Absent, Refuses: h.Absence.Refuses, Stops: h.Absence.Stops,
		})
	}
	return out
}
