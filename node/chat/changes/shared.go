package changes

import (
	"slices"

	"outrider/mesh/envelope"
	"outrider/mesh/envelope/content"
	"outrider/mesh/identity"
	"outrider/node/chat/history"
	"outrider/node/chat/internal/chat"
)

// A file's only reader confirms it by publishing the purge key of its blob bundle. Releases 1 to 3
// derive that key from the file key alone, so such a reader needs a blob that no other message has.
// Where several users read, the sender purges, and their releases do not matter.

// MayShareBlob reports whether a new message to a conversation can use the blob of another message.
// It is true for a recipient whose release is not known yet. FitSuite makes the final decision.
func (c *Changes) MayShareBlob(to identity.Conversation) bool {
	others := c.people.Others(to)
	return !c.needsOwnBlob(others) || !c.epochs.Reachable(identity.With(others[0]))
}

func (c *Changes) needsOwnBlob(readers []identity.UserID) bool {
	return len(readers) == 1 && !c.Cfg.Roster.Understands(readers[0], uint64(content.KindPurgeSalt))
}

// acceptsSharing reports false if a row's blob is shared, and the readers of an epoch need their own.
func (c *Changes) acceptsSharing(r *history.Record, epoch envelope.EpochID) bool {
	if r.Type != chat.TypeFile {
		return true
	}
	f, _ := content.ParseFile(r.File.Body) // this device encoded it
	if !f.Shared() {
		return true
	}
	info, _ := c.epochs.Ring.Info(epoch)
	var readers []identity.UserID
	for _, m := range info.Members {
		if m.User != c.User && m.Flags&envelope.MemberCompliance == 0 {
			readers = append(readers, m.User)
		}
	}
	return !c.needsOwnBlob(slices.Compact(readers))
}
