package drawer

import (
	"cmp"
	"context"

	"outrider/mesh/envelope/content"
	"outrider/mesh/identity"
	"outrider/node/chat/history"
	"outrider/node/chat/internal/chat"
	"outrider/node/chat/items"
)

// An attachment is a saved file that belongs to an item, such as an entry of a TAK mission. It is in
// no folder, reaches new members like any saved file, and ends with its item.

var errNoItem = &chat.Plain{Text: "the file's entry was removed meanwhile", Is: chat.ErrNotFound}

// MayAttach returns an error unless an item is live and the user may give it a file.
func (d *Drawers) MayAttach(item items.Ref) error {
	if _, ok := item.Attachment(); !ok {
		return &chat.Plain{Text: "an item of that space cannot have a file", Is: chat.ErrInvalid}
	}
	if _, live, err := d.shelf.Winner(item); !live {
		return cmp.Or[error](err, errNoItem)
	}
	return d.rows.May(item.In)
}

// Attach makes a stored file the attachment of an item that MayAttach has accepted, and returns the
// attachment's row. It sends nothing if the item has that file already.
func (d *Drawers) Attach(ctx context.Context, item items.Ref, file *history.FileRecord) (*history.Record, error) {
	version, live, err := d.shelf.Winner(item)
	if !live {
		return nil, cmp.Or[error](err, errNoItem)
	}
	at, _ := item.Attachment()
	old, live, err := d.shelf.Winner(at)
	if err != nil {
		return nil, err
	}
	switch {
	case !live || old.Version() < version.Version():
		err = d.sendAttachment(ctx, version, file)
	case old.File == nil || !old.File.SameAs(file):
		err = d.rows.Send(ctx, at.In, d.shelf.Repeat(old), file)
	}
	if err != nil {
		return nil, err
	}
	row, live, err := d.shelf.Winner(at)
	if !live {
		return nil, cmp.Or[error](err, errNoItem)
	}
	return row, nil
}

func (d *Drawers) sendAttachment(ctx context.Context, item *history.Record, file *history.FileRecord) error {
	plan, err := d.shelf.PlanAttachment(item)
	if err != nil {
		return err
	}
	return d.rows.Send(ctx, item.To(), plan, file)
}

// Attachments returns a conversation's attachments by the IDs of their rows.
func (d *Drawers) Attachments(in identity.Conversation) (map[chat.MessageID]chat.File, error) {
	rows, err := d.shelf.Saved(in)
	files := map[chat.MessageID]chat.File{}
	for _, r := range rows {
		if _, attached := content.AttachedTo(r.Item.Space); attached && r.File != nil && !d.rows.Hidden(r.To()) {
			files[r.Msg] = d.rows.File(r)
		}
	}
	return files, err
}

// tendAttachments makes the attachments in h follow their items. It leaves in h only those that
// new members are to get as they are.
func (d *Drawers) tendAttachments(ctx context.Context, h drawerRows, budget *int) error {
	for space, rows := range h {
		itemSpace, attached := content.AttachedTo(space)
		if !attached {
			continue
		}
		for key, r := range rows {
			item, live, err := d.shelf.Winner(items.Ref{In: r.To(), Space: itemSpace, Key: key})
			switch {
			case err != nil, *budget == 0:
			case !live || r.File == nil:
				err = d.endAttachment(ctx, r, item, live, budget)
			case d.retentionOver(h, r):
				err = d.expireAttachment(ctx, r, item)
			case !item.WrittenHere() || item.Version() <= r.Version() || d.rows.May(r.To()) != nil:
				continue
			case !d.canSend(r):
				d.lacksFile = true
			default: // only an item's last writer gives it to new members, so that device must give the file too
				*budget--
				err = d.sendAttachment(ctx, item, r.File)
			}
			if err != nil {
				return err
			}
			delete(rows, key)
		}
	}
	return nil
}

// expireAttachment erases an attachment that a retention rule has ended. The item's writer deletes
// the item, so that no entry stays without its file.
func (d *Drawers) expireAttachment(ctx context.Context, r, item *history.Record) error {
	if item.WrittenHere() && d.rows.May(r.To()) == nil && d.write(ctx, r.To(), item.Item.Space, item.Item.Key, nil, nil) == nil {
		return nil // the next Tend ends the attachment
	}
	return d.shelf.Shred(ctx, []*history.Record{r})
}

// endAttachment handles an attachment that is deleted, or whose item is not live. item may be nil.
func (d *Drawers) endAttachment(ctx context.Context, r, item *history.Record, live bool, budget *int) error {
	if item != nil && !live {
		if err := d.recallMessages(ctx, r); err != nil {
			return err
		}
	}
	awaitsItem := item == nil || item.Version() < r.Version()
	switch {
	case (r.File == nil || awaitsItem) && !d.transitOver(r):
		return nil
	case r.File != nil && !awaitsItem && r.WrittenHere() && d.rows.May(r.To()) == nil: // earlier releases keep it until it is deleted
		*budget--
		return d.rows.Send(ctx, r.To(), d.shelf.PlanDeletion(r), nil)
	case r.File != nil && !awaitsItem && !r.WrittenHere() && !item.Gone && len(item.Item.Body) == 0: // not on expiry, which this node's clock decides
		if err := d.rows.Stop(ctx, r); err != nil {
			return err
		}
	}
	return d.shelf.Shred(ctx, []*history.Record{r})
}

// recallMessages recalls the messages that this device has sent with an attachment.
func (d *Drawers) recallMessages(ctx context.Context, attachment *history.Record) error {
	rows, err := d.hist.Labelled(d.hist.ItemLabel(attachment))
	for _, r := range rows {
		if err == nil && !d.transitOver(r) {
			err = d.rows.Recall(ctx, r)
		}
	}
	return err
}

// retentionOver reports whether a retention rule has ended an attachment.
func (d *Drawers) retentionOver(h drawerRows, r *history.Record) bool {
	own, policy := d.retentionDays(h)
	left, ends := d.secondsLeft(r, own, policy)
	return ends && left <= 0
}
