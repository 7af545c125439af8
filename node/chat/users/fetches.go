package users

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"outrider/node/chat/history"
	"outrider/node/chat/internal/chat"
	"outrider/node/chat/receipts"
	"outrider/node/chat/talk"
)

// fetches records which received messages have gone on from this node to a phone or another client.
type fetches struct {
	base
	marks    *talk.Marks
	receipts *receipts.Receipts
	finder   *finder
}

// Fetched tells the authors of messages and emergencies that a client of the user holds them.
// It reads and burns nothing, and skips what is unknown, hidden or confirmed already.
func (fe *fetches) Fetched(ctx context.Context, ids []chat.MessageID) error {
	if len(ids) > chat.MaxPage {
		return &chat.Plain{Text: fmt.Sprintf("name at most %d messages at a time", chat.MaxPage), Is: chat.ErrInvalid}
	}
	return fe.locked(func() error {
		var rows []*history.Record
		readsTold := fe.Cfg.Policies.Policy(fe.User).NoReadReceipts == ""
		for _, id := range ids {
			switch r, err := fe.hist.Get(id); {
			case errors.Is(history.NotFound(err), chat.ErrNotFound):
			case err != nil:
				return err
			case !r.Unseen() && r.Item == nil && readsTold:
			case r.AwaitsFetch() && fe.finder.contentVisible(r) && !fe.marks.Hides(r.To()):
				rows = append(rows, r)
			}
		}
		return fe.finder.change(ctx, rows, func(t *history.Tx, r *history.Record) {
			r.Fetched = true
			fe.hist.Change(t, r)
			fe.receipts.ConfirmFetched(t, r)
		})
	})
}

// Served records that messages were handed to a client which may never confirm them. No status
// changes, but their authors are asked before they send them to a new key of the user.
func (fe *fetches) Served(ctx context.Context, ids []chat.MessageID) error {
	return fe.finder.eachRow(ctx, ids, func(rows []*history.Record) error {
		defer fe.mu.Lazily(true)() // not worth a sync for each listing
		rows = slices.DeleteFunc(rows, func(r *history.Record) bool { return r.Served })
		repairs := fe.finder.messages.repairs
		if err := fe.finder.change(ctx, rows, repairs.NoteServed); err != nil {
			return err
		}
		return repairs.SendNotices(ctx)
	})
}
