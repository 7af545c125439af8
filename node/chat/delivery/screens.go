package delivery

import (
	"outrider/node/chat/history"
	"outrider/node/chat/internal/chat"
	"outrider/node/chat/items"
	"outrider/node/chat/talk"
)

// screens tells a user's screens what has changed.
type screens struct {
	history.Owner
	hist    *history.History
	remarks *talk.Remarks
	items   *items.Shelf

	View func(*history.Record) chat.Message
	Row  func(chat.Update) *chat.Conversation
}

func (sc *screens) Tell(u chat.Update) {
	u.Row = sc.Row(u)
	sc.Cfg.Notify(sc.User, u)
}

// show tells the screens of a message.
func (sc *screens) show(kind chat.UpdateKind, r *history.Record) {
	if r.Type == chat.TypeItem || r.Type == chat.TypeSaved {
		if kind == chat.UpdateMessage {
			kind = chat.UpdateItem
		}
		sc.items.Show(kind, r)
		return
	}
	if r = sc.remarks.Shown(r); r == nil {
		return
	}
	m := sc.View(r)
	sc.Tell(chat.Update{Kind: kind, Message: &m})
}

// Changed tells the screens that a message is not what it was.
func (sc *screens) Changed(r *history.Record) {
	if sc.hist.Closed() {
		return
	}
	sc.show(chat.UpdateState, r)
}
