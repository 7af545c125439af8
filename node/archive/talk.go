package archive

import (
	"outrider/node/chat"
	"outrider/offline/compliance"
)

// fillReferences records how an entry refers to other messages: replies, mentions, edits,
// reactions, deletions, stars and pins. It also handles shared items. The published format has
// no record for a reaction or an acknowledgement, so these are edits with their own type.
func (s Recorder) fillReferences(r *compliance.Record, e chat.ArchiveEntry) {
	about := ""
	if e.About != nil {
		about = s.messageID(*e.About)
	}
	if e.Talk.Missing {
		r.Outrider.Original = "missing"
	}
	control := func(t compliance.MsgType, c compliance.Control) {
		r.MsgType = t
		c.MsgType = t
		r.Control = &c
	}
	switch e.Type {
	case chat.TypeText:
		r.Outrider.AskAck, r.Outrider.About = e.Talk.Ask, about
		if e.Talk.Reply != nil {
			r.Outrider.ReplyTo = s.messageID(*e.Talk.Reply)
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
		fillItem(r, e.Item)
	case chat.TypeDelete:
		control(compliance.TypeRecall, compliance.Control{IsRecall: new(false), MsgID: about})
	case chat.TypeStar:
		control(compliance.TypeAttributes, compliance.Control{Attributes: []compliance.Attribute{{IsStarred: e.Talk.On, MsgID: about}}})
	case chat.TypePin:
		control(compliance.TypePrivate, compliance.Control{Pinned: &e.Talk.On})
	}
}
