package talk

import (
	"outrider/mesh/identity"
	"outrider/node/chat/history"
)

// recUnread + conversation is the record that marks a conversation as unread. It is not
// synchronised, because an older device would keep a mark of an unknown kind pending.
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
