package users

import (
	"outrider/mesh/bundle"
	"outrider/node/chat/history"
	"outrider/node/chat/internal/chat"
)

// openRows indexes the rows that may be obligations, so that listing them reads no other rows.
// It is in memory only, and is filled after login with the search index. The zero value is empty.
type openRows struct {
	messages map[chat.MessageID]bool
	personal map[chat.MessageID]itemName // versions of personal items, such as emergencies
	reports  reportRows
}

type itemName struct{ space, key string }

func (o *openRows) put(r *history.Record) {
	if o.messages == nil {
		o.messages, o.personal = map[chat.MessageID]bool{}, map[chat.MessageID]itemName{}
		o.reports = reportRows{}
	}
	o.drop(r.Msg)
	if row, ok := reportRowOf(r); ok {
		o.reports[r.Msg] = row
	}
	switch {
	case r.Arch != nil:
	case r.Item != nil && r.Item.Personal:
		o.personal[r.Msg] = itemName{r.Item.Space, r.Item.Key}
	case mayBeOpen(r):
		o.messages[r.Msg] = true
	}
}

func (o *openRows) drop(id chat.MessageID) {
	delete(o.messages, id)
	delete(o.personal, id)
	delete(o.reports, id)
}

// mayBeOpen is false if the row alone shows that it is no obligation.
func mayBeOpen(r *history.Record) bool {
	switch {
	case r.Type == chat.TypeAck:
		return r.State == chat.StateFailed // its order is open again
	case r.Remark() || r.Live() || r.Type == chat.TypeCall || r.State == chat.StateRecalled:
		return false
	case !r.Out:
		return r.Talk.Ask && len(r.Talk.Acks) == 0
	case r.Prec < bundle.Immediate || r.Synced || r.CurrentReminder().Dismissed:
		return false
	}
	return r.Talk.Ask || r.Talk.Edit != nil || !r.AllRead() || mayBeReport(r)
}
