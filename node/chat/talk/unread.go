package talk

import (
	"outrider/mesh/identity"
	"outrider/node/chat/history"
)

// recUnread, followed by a conversation's name, names the record that marks the conversation as
// unread. The record is not sent to the user's other devices, because an older release would
// keep a mark of an unknown kind pending.
const recUnread = "unread/"

func (mk *Marks) markedUnread(in identity.Conversation) bool {
	return mk.recs.Has(recUnread + history.RecordName(in))
}

// SetUnread sets or clears a conversation's unread mark. It changes no message.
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
