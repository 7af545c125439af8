package delivery

import (
	"outrider/node/chat/history"
	"outrider/node/chat/internal/chat"
	"outrider/node/chat/items"
	"outrider/node/chat/talk"
)

// screens notifies a user's clients, such as the web app, of changes.
type screens struct {
	history.Owner
	hist    *history.History
	remarks *talk.Remarks
	items   *items.Shelf

	View func(*history.Record) chat.Message   // renders a message for an event
	Row  func(chat.Update) *chat.Conversation // renders the conversation that an update concerns
}

// Tell sends an update, with the current summary of its conversation.
func (sc *screens) Tell(u chat.Update) {
	u.Row = sc.Row(u)
	sc.hist.Writer.Announce(func() { sc.Cfg.Notify(sc.User, u) })
}

// show notifies the clients about the stored message r. If r is an edit or reaction, the update
// carries the changed message instead.
func (sc *screens) show(kind chat.UpdateKind, r *history.Record) {
	if r.Type == chat.TypeItem || r.Type == chat.TypeSaved {
		if kind == chat.UpdateMessage {
			kind = chat.UpdateItem
		}
		sc.items.Show(kind, r)
		return
	}
	r = sc.remarks.Shown(r)
	if r == nil || r.Unlisted {
		return
	}
	m := sc.View(r)
	sc.Tell(chat.Update{Kind: kind, Message: &m})
}

// Changed notifies the clients that a message's state has changed.
func (sc *screens) Changed(r *history.Record) {
	if sc.hist.Closed() {
		return
	}
	sc.show(chat.UpdateState, r)
	if r.Type != chat.TypeText || r.Talk.About == nil || r.Again() || r.Gone {
		return
	}
	// The receipts for a plain-text correction also count for the edited message.
	if edited, _ := sc.hist.Named(nil, *r.Talk.About); edited != nil && edited.Talk.Edit != nil {
		sc.show(chat.UpdateState, edited)
	}
}
