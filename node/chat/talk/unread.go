package talk

import (
	"outrider/mesh/identity"
	"outrider/node/chat/history"
)

// recUnread + conversation: the user wants to come back to it. That stays on this device,
// since a device that does not know the kind of a mark would hold it unopened.
const recUnread = "unread/"

func (mk *Marks) markedUnread(in identity.Conversation) bool {
	return mk.recs.Has(recUnread + history.RecordName(in))
}

// SetUnread marks a conversation as unread, or takes that back. No message changes by it.
func (mk *Marks) SetUnread(in identity.Conversation, on bool) error {
	switch name := recUnread + history.RecordName(in); {
	case on == mk.recs.Has(name):
		return nil
	case on:
		return mk.recs.PutRecord(name, []byte{1})
	default:
		return mk.recs.PutRecord(name, nil)
	}
}
