package items

import (
	"outrider/mesh/envelope/content"
	"outrider/node/chat/history"
	"outrider/node/chat/internal/chat"
)

// Attachment returns the name of the saved item that holds an item's file. It returns false if the
// items of that space have no files.
func (at Ref) Attachment() (Ref, bool) {
	at.Space = content.SavedSpace + "/" + at.Space
	_, ok := content.AttachedTo(at.Space)
	return at, ok
}

// Winner returns the winning version of an item that is not personal, or nil. live is false if that
// version is a deletion or has expired.
func (sh *Shelf) Winner(at Ref) (r *history.Record, live bool, err error) {
	rows, err := sh.current(sh.hist.ItemPlace(at.In, sh.User, content.Item{Space: at.Space, Key: at.Key}))
	if len(rows) == 0 {
		return nil, false, err
	}
	return rows[0], sh.live(rows[0]), nil
}

// PlanAttachment plans the attachment of an item's version. It has the same version number, so
// attachments are ordered as their items are, whatever the members' clocks say.
func (sh *Shelf) PlanAttachment(item *history.Record) (Plan, error) {
	at, _ := Ref{item.To(), item.Item.Space, item.Item.Key}.Attachment()
	p, err := sh.Plan(chat.ItemDraft{To: at.In, Space: at.Space, Key: at.Key, Body: []byte("{}")})
	p.after, p.item.Lasting.Repeats = 0, item.Version()
	return p, err
}

// PlanDeletion plans the deletion of a saved version, but of no later one.
func (sh *Shelf) PlanDeletion(version *history.Record) Plan {
	p := sh.Repeat(version)
	p.item.Body = nil
	return p
}
