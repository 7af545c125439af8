package users

import (
	"context"
	"errors"
	"fmt"
	"io"

	"outrider/mesh/envelope/content"
	"outrider/node/chat/delivery"
	"outrider/node/chat/history"
	"outrider/node/chat/internal/chat"
)

// messages acts on one stored message.
type messages struct {
	base
	screens       *delivery.Screens
	undelivered   *delivery.Undelivered
	files         *delivery.Files
	lifetimes     *delivery.Lifetimes
	outbox        *delivery.Outbox
	confirmations *delivery.Confirmations
	repairs       *delivery.Repairs
	views         *views
	fallback      *fallback
}

// underway tells whether a reader would lose a message, or its edit, if it were shredded here.
func (ms *messages) underway(r *history.Record) bool {
	_, open := ms.undelivered.Ids[r.Msg]
	return open && !r.Gone && !r.Unreceipted() || r.Unsent() || ms.views.editPending(r)
}

// CopyKey returns the key for a copy of a message's file that is kept outside chat. Once the
// message has ended, the error wraps ErrGone or ErrNotFound and the key cannot be derived again.
func (ms *messages) CopyKey(id chat.MessageID) ([32]byte, error) {
	if err := ms.lock(); err != nil {
		return [32]byte{}, err
	}
	defer ms.mu.Unlock()
	return ms.files.CopyKey(id)
}

// act runs one action on one message.
func (ms *messages) act(ctx context.Context, id chat.MessageID, do func(ctx context.Context, r *history.Record) error) (_ chat.Message, err error) {
	if err := ms.lock(); err != nil {
		return chat.Message{}, err
	}
	defer ms.mu.Finish(&err)
	r, err := ms.lifetimes.Shown(id)
	if err != nil {
		return chat.Message{}, history.NotFound(err)
	}
	if err := do(context.WithoutCancel(ctx), r); err != nil {
		return chat.Message{}, err
	}
	if ms.hist.Closed() {
		return chat.Message{}, chat.ErrLocked
	}
	return ms.views.view(r), nil
}

// Recall takes an outgoing message back. Its content is shredded here before
// Recall returns; carriers are told to forget it and readers are asked to
// shred it, now or when the node is up again.
//
// A picture and its reduced copy are recalled together.
func (ms *messages) Recall(ctx context.Context, id chat.MessageID) (chat.Message, error) {
	return ms.act(ctx, id, func(ctx context.Context, r *history.Record) error {
		if err := ms.recallTwin(ctx, r); err != nil { // first, because only r names it
			return err
		}
		return ms.recall(ctx, r)
	})
}

// recallTwin recalls the other message of a picture with a reduced copy, unless that has ended.
func (ms *messages) recallTwin(ctx context.Context, r *history.Record) error {
	if r.File == nil || r.File.Twin.IsZero() {
		return nil
	}
	twin, err := ms.hist.Get(r.File.Twin)
	if err == nil {
		err = ms.recall(ctx, twin)
	}
	if errors.Is(err, chat.ErrState) || errors.Is(history.NotFound(err), chat.ErrNotFound) {
		return nil
	}
	return err
}

func (ms *messages) recall(ctx context.Context, r *history.Record) error {
	if err := ms.outbox.Recall(ctx, r); err != nil {
		return err
	}
	submitted := r.Taken() || len(r.Past) > 0
	if r.Urgent() && submitted && !r.Remark() && !ms.hist.Closed() {
		ms.fallback.tellOld(ctx, r, content.TypeRecall, "Disregard "+ms.fallback.which(r)+": I have recalled it.")
	}
	return nil
}

// Read notes that the user has looked at a received message, and tells its
// author.
func (ms *messages) Read(ctx context.Context, id chat.MessageID) (chat.Message, error) {
	return ms.act(ctx, id, ms.confirmations.NoteRead)
}

// Retry sends a failed message again, also to a recipient's new key. For one that is on its way,
// it has the mesh verify the acknowledgements of relays and of the core, and asks the readers.
func (ms *messages) Retry(ctx context.Context, id chat.MessageID) (chat.Message, error) {
	return ms.act(ctx, id, func(ctx context.Context, r *history.Record) error {
		if r.File != nil && r.File.Lost {
			return notNow("part of the file is damaged on this node's disk: send the file again")
		}
		return ms.repairs.Retry(ctx, r)
	})
}

// Dismiss takes a message out of the list of failures for good. In another
// state it is listed again.
func (ms *messages) Dismiss(ctx context.Context, id chat.MessageID) (chat.Message, error) {
	return ms.act(ctx, id, func(ctx context.Context, r *history.Record) error {
		st := ms.lifetimes.StateOf(r)
		if !r.Out || !stuck(st) {
			return fmt.Errorf("%w: only what is among the failures can be dismissed", chat.ErrState)
		}
		if r.Aside == st {
			return nil
		}
		r.Aside = st
		if err := ms.hist.Save(ctx, r); err != nil {
			return err
		}
		ms.screens.Changed(r)
		return nil
	})
}

// OpenFile opens the file of a message for reading. It was checked as a whole
// before, so an error while reading means that the disk has failed since.
// Without all leaves the error is ErrNotComplete, and File has the progress.
// The caller closes the reader.
func (ms *messages) OpenFile(ctx context.Context, id chat.MessageID) (_ chat.File, _ io.ReadCloser, err error) {
	if err := ms.lock(); err != nil {
		return chat.File{}, nil, err
	}
	defer ms.mu.Finish(&err)
	return ms.files.OpenFile(ctx, id)
}

// FollowFile is OpenFile for a file that may be on its way. Reading waits for what is not
// here, and ends without an error only if the whole file is good.
func (ms *messages) FollowFile(ctx context.Context, id chat.MessageID) (chat.File, io.ReadCloser, error) {
	return ms.files.FollowFile(ctx, id, ms.locked)
}

// alive refuses a message of which the user sees no content.
func (ms *messages) alive(r *history.Record) error {
	switch {
	case r.Gone || ms.lifetimes.Ending(r) != delivery.EndsLater:
		return errEnded
	case r.Arch != nil:
		return chat.ErrReceiveOnly
	case r.Live():
		return notNow("a live position is replaced by the next, so nothing can refer to it")
	}
	return nil
}

// Message returns one message.
func (ms *messages) Message(ctx context.Context, id chat.MessageID) (chat.Message, error) {
	return ms.act(ctx, id, func(context.Context, *history.Record) error { return nil })
}
