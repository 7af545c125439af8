package archive

import (
	"outrider/node/chat"
	"outrider/offline/compliance"
)

// talk writes what an entry says about other messages. The published format has no
// record of a reaction or an acknowledgement: they are edits with a type of their own.
func (s Recorder) talk(r *compliance.Record, e chat.ArchiveEntry) {
	about := ""
	if e.About != nil {
		about = s.id(*e.About)
	}
	if e.Talk.Missing {
		r.Outrider.Original = "missing"
	}
	control := func(t compliance.MsgType, c compliance.Control) {
		r.MsgType, c.MsgType, r.Control = t, t, &c
	}
	switch e.Type {
	case chat.TypeText:
		r.Outrider.AskAck, r.Outrider.About = e.Talk.Ask, about
		if e.Talk.Reply != nil {
			r.Outrider.ReplyTo = s.id(*e.Talk.Reply)
		}
		for _, p := range e.Talk.Mentions {
			r.Outrider.Mentions = append(r.Outrider.Mentions, p.ID.String())
		}
	case chat.TypeEdit:
		r.MsgType, r.Edit = compliance.TypeEdit, &compliance.Edit{Type: "text", OriginalMessageID: about, Text: &e.Text}
	case chat.TypeReaction:
		r.MsgType, r.Edit = compliance.TypeEdit, &compliance.Edit{Type: "reaction", OriginalMessageID: about, Text: &e.Text}
	case chat.TypeAck:
		r.MsgType, r.Edit = compliance.TypeEdit, &compliance.Edit{Type: "acknowledgement", OriginalMessageID: about}
	case chat.TypeItem:
		item(r, e.Item)
	case chat.TypeDelete:
		control(compliance.TypeRecall, compliance.Control{IsRecall: new(false), MsgID: about})
	case chat.TypeStar:
		control(compliance.TypeAttributes, compliance.Control{Attributes: []compliance.Attribute{{IsStarred: e.Talk.On, MsgID: about}}})
	case chat.TypePin:
		control(compliance.TypePrivate, compliance.Control{Pinned: &e.Talk.On})
	}
}
