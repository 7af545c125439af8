package users

import (
	"context"
	"io"

	"outrider/mesh/identity"
	"outrider/node/chat/delivery"
	"outrider/node/chat/drawer"
	"outrider/node/chat/epochs"
	"outrider/node/chat/history"
	"outrider/node/chat/internal/chat"
	"outrider/node/chat/items"
)

// attachments stores the files of items, such as the entries of a TAK mission, as saved files.
type attachments struct {
	base
	people  *epochs.People
	drawers *drawer.Drawers
	sender  *sender
}

// Attach makes a file the attachment of the live item with the given space and key in d.To. Members
// who join later get it, and it is erased everywhere when the item is deleted or expires.
//
// If source is not zero, it names a message or attachment of that conversation with the same bytes,
// which then need not travel again. Unless source is an ordinary message, the file is also sent as a
// message with the same blob, for the chat and for earlier releases.
func (at *attachments) Attach(ctx context.Context, d chat.FileDraft, space, key string, source chat.MessageID, r io.Reader) error {
	if err := checkFileDraft(d); err != nil {
		return err
	}
	item := items.Ref{In: d.To, Space: space, Key: key}
	return at.sender.withBlob(ctx, d, r, func(b *storedBlob) error {
		if err := at.drawers.MayAttach(item); err != nil {
			return err
		}
		known, inChat := at.sourceBlob(d.To, source)
		if known != nil && (b == nil || b.seal != known.seal) {
			b = known
		}
		if b == nil {
			return errNoBlob
		}
		file, err := b.record(d, true)
		if err != nil {
			return err
		}
		row, err := at.drawers.Attach(ctx, item, file)
		if err != nil || inChat || len(at.people.Others(d.To)) == 0 {
			return err
		}
		return at.postOnce(ctx, d, b, at.hist.ItemLabel(row))
	})
}

// sourceBlob returns the blob of a row of a conversation, or nil. inChat reports that the row is an
// ordinary message, which no withdrawal recalls.
func (at *attachments) sourceBlob(in identity.Conversation, id chat.MessageID) (b *storedBlob, inChat bool) {
	r, err := at.sender.lifetimes.Shown(id)
	if err != nil || r.To() != in {
		return nil, false
	}
	b = at.sender.blobOf(r)
	if b == nil {
		return nil, false
	}
	view, _ := at.sender.files.FileView(r)
	return b, !view.Filed
}

// postOnce sends an attachment as a message, unless a message with its label exists.
func (at *attachments) postOnce(ctx context.Context, d chat.FileDraft, b *storedBlob, label history.FileLabel) error {
	if sent, err := at.hist.Labelled(label); err != nil || len(sent) > 0 {
		return err
	}
	file, err := b.record(d, true)
	if err != nil {
		return err
	}
	file.Labels = append([]history.FileLabel{label}, b.labels...)
	_, err = at.sender.postLocked(ctx, delivery.Address{To: d.To}, delivery.Act{}, func(r *history.Record, t *history.Tx) error {
		return at.sender.fillFile(t, r, d, file)
	})
	return err
}

// Attachments returns the files of a conversation's items, by the IDs that OpenFile takes. An ID
// changes when the file is given to a new member.
func (at *attachments) Attachments(in identity.Conversation) (files map[chat.MessageID]chat.File, err error) {
	err = at.locked(func() (err error) {
		files, err = at.drawers.Attachments(in)
		return err
	})
	return files, err
}
