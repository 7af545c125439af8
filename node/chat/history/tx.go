package history

import (
	"context"
	"errors"
	"fmt"
	"iter"

	"outrider/mesh/envelope/secret"
	"outrider/mesh/identity"
	"outrider/node/chat/internal/chat"
)

// A Tx gathers what is to become durable together, and what to do when it is.
type Tx struct {
	Ops    []chat.Op
	after  []func()
	Last   []func(ctx context.Context)         // once the vault has committed too
	convs  map[chat.ConversationID]*ConvRecord // changed copies
	Rows   map[chat.MessageID]*Record          // rows written, as this tx leaves them
	places map[string]*Record                  // new rows by the key of their place
	shreds []chat.MessageID                    // keys to be shredded once the rows are durable
	Err    error
}

func (h *History) Begin() *Tx {
	return &Tx{convs: make(map[chat.ConversationID]*ConvRecord), Rows: make(map[chat.MessageID]*Record), places: make(map[string]*Record)}
}

func (t *Tx) Add(ops ...chat.Op) { t.Ops = append(t.Ops, ops...) }

// AddErr is add for calls that also return an error.
func (t *Tx) AddErr(op chat.Op, err error) {
	if err != nil {
		t.Err = errors.Join(t.Err, err)
		return
	}
	t.Ops = append(t.Ops, op)
}

// Then runs do when the tx is durable.
func (t *Tx) Then(do func()) { t.after = append(t.after, do) }

// Finally runs do when the keys of its rows are durable too. Only the inbox does that,
// for what has arrived; with any other tx do would never run.
func (t *Tx) Finally(do func(ctx context.Context)) { t.Last = append(t.Last, do) }

// Conv returns the record of a conversation, to be changed.
func (h *History) Conv(t *Tx, to identity.Conversation) (chat.ConversationID, *ConvRecord) {
	id := h.ConvOf(to)
	if c, ok := t.convs[id]; ok {
		return id, c
	}
	c := &ConvRecord{In: to.ID, Kind: to.Kind}
	if old, ok := h.Convs[id]; ok {
		*c = *old
	}
	t.convs[id] = c
	return id, c
}

// DropConv takes a conversation without rows from the list.
func (h *History) DropConv(t *Tx, to identity.Conversation) {
	id := h.ConvOf(to)
	t.Add(chat.DeleteKV{Bucket: BucketChat, Key: h.convKey(id, &ConvRecord{Kind: to.Kind})})
	t.Then(func() { delete(h.Convs, id) })
}

// What goes into one commit of the store, whose own limits are 1,024 ops and
// 256 KiB of index.
const (
	CommitOps   = 512
	commitBytes = 128 << 10
)

// Commits cuts what is to be written into commits, in order. What concerns one
// message fits in one; of more, some may be written and the rest not, and is
// then done again: arrived bundles are opened once more, receipts are taken once
// more, a sweep goes on where it was.
func Commits(ops []chat.Op) iter.Seq[[]chat.Op] {
	return func(yield func([]chat.Op) bool) {
		for len(ops) > 0 {
			n, size := 0, 0
			for n < min(len(ops), CommitOps) {
				size += opBytes(ops[n])
				if n > 0 && size > commitBytes {
					break
				}
				n++
			}
			if !yield(ops[:n]) {
				return
			}
			ops = ops[n:]
		}
	}
}

// opBytes is about what an op takes in the store's index.
func opBytes(op chat.Op) int {
	const around = 128 // keys of a row, and the store's own words
	switch op := op.(type) {
	case chat.PutRow:
		return around + len(op.Row.Data)
	case chat.PutKV:
		return around + len(op.Bucket) + len(op.Key) + len(op.Value)
	}
	return around
}

// CommitRows makes a tx durable in the store. The vault learns what is to be
// shredded, and is not committed.
func (h *History) CommitRows(ctx context.Context, t *Tx) error {
	for id, c := range t.convs {
		t.AddErr(h.SealValue(h.convKey(id, c), c))
	}
	if t.Err != nil {
		return t.Err
	}
	for part := range Commits(t.Ops) {
		if err := h.Cfg.Store.Commit(ctx, part...); err != nil {
			return fmt.Errorf("chat: commit: %w", err)
		}
	}
	for id, c := range t.convs {
		h.Convs[id] = c
	}
	for _, id := range t.shreds {
		if err := h.Vault.Shred(id); err != nil {
			return h.Broken(fmt.Errorf("chat: erase: %w", err))
		}
		h.shredded = true
	}
	for _, do := range t.after {
		do()
	}
	return nil
}

// Commit makes a tx durable and then the keys of its new rows.
func (h *History) Commit(ctx context.Context, t *Tx) error {
	return h.CommitWith(ctx, t, false, h.Vault.Commit)
}

// CommitWith is commit for who has secrets of their own to go with the keys: last
// commits the vault, if there is anything in it to commit.
func (h *History) CommitWith(ctx context.Context, t *Tx, more bool, last func() error) error {
	if err := h.CommitRows(ctx, t); err != nil {
		clear(h.Fresh)
		return err
	}
	if h.Closed() {
		return chat.ErrLocked
	}
	if !more && len(h.Fresh) == 0 && !h.shredded {
		return nil
	}
	if err := h.putKeys(); err != nil {
		return h.Broken(err)
	}
	if err := last(); err != nil {
		return h.Broken(fmt.Errorf("chat: commit vault: %w", err))
	}
	h.shredded = false
	return nil
}

// putKeys hands the keys of new rows to the vault, to be committed with it.
func (h *History) putKeys() error {
	for id, key := range h.Fresh {
		if err := h.Vault.Put(id, key[:]); err != nil {
			return fmt.Errorf("chat: keep row key: %w", err)
		}
	}
	clear(h.Fresh)
	return nil
}

// Shred destroys the key of a row with the next commit of the vault. The row may
// have come in this very batch.
func (h *History) Shred(t *Tx, id chat.MessageID) {
	delete(h.Fresh, id)
	t.shreds = append(t.shreds, id)
}

// ShredSecret destroys another secret in the same way.
func (h *History) ShredSecret(id [16]byte) error {
	if err := h.Vault.Shred(id); err != nil {
		return err
	}
	h.shredded = true
	return nil
}

func (h *History) ShredLeft(t *Tx, id chat.MessageID) error {
	_, err := h.Vault.Get(id)
	switch {
	case errors.Is(err, secret.ErrNone):
		return nil
	case err != nil:
		return fmt.Errorf("chat: read row key: %w", err)
	}
	h.Shred(t, id)
	return nil
}
