package history

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"

	"outrider/mesh/envelope/secret"
	"outrider/mesh/identity"
	"outrider/node/chat/internal/chat"
)

// A Tx collects store operations that are committed together, and callbacks to run afterwards.
// Each row (stored message) is encrypted under its own key. Those keys are in the vault, the
// user's key store, which is committed after the store.
type Tx struct {
	Ops    []chat.Op
	after  []func()
	Last   []func(ctx context.Context)         // callbacks for after the vault's commit; see Finally
	convs  map[chat.ConversationID]*ConvRecord // changed copies
	Rows   map[chat.MessageID]*Record          // rows written, as this tx leaves them
	places map[string]*Record                  // new rows by PlaceKey
	shreds []chat.MessageID                    // row keys to destroy once the rows are durable
	Err    error                               // errors while building the Tx; if set, nothing is committed

	superseded []chat.MessageID // those of shreds that need not be erased at once
}

// Begin returns an empty transaction. One that is never committed needs no cleanup.
func (h *History) Begin() *Tx {
	return &Tx{convs: make(map[chat.ConversationID]*ConvRecord), Rows: make(map[chat.MessageID]*Record), places: make(map[string]*Record)}
}

// Add appends store operations.
func (t *Tx) Add(ops ...chat.Op) { t.Ops = append(t.Ops, ops...) }

// AddErr appends op, or records err so that the commit fails.
func (t *Tx) AddErr(op chat.Op, err error) {
	if err != nil {
		t.Err = errors.Join(t.Err, err)
		return
	}
	t.Ops = append(t.Ops, op)
}

// Then registers a callback that runs when the transaction is durable.
func (t *Tx) Then(do func()) { t.after = append(t.after, do) }

// Finally registers a callback that runs when the keys of the new rows are durable too. Only
// the inbox runs these callbacks, so in any other transaction they never run.
func (t *Tx) Finally(do func(ctx context.Context)) { t.Last = append(t.Last, do) }

// Conv returns t's copy of a conversation's record, creating it if necessary. Changes to it are
// committed with t.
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

// DropConv removes a conversation that has no rows from the conversation list.
func (h *History) DropConv(t *Tx, to identity.Conversation) {
	id := h.ConvOf(to)
	t.Add(chat.DeleteKV{Bucket: BucketChat, Key: h.convKey(id, &ConvRecord{Kind: to.Kind})})
	t.Then(func() { delete(h.Convs, id) })
}

// Limits for one store commit: half of the store's own limits of 1,024 operations and 256 KiB
// of index.
const (
	CommitOps   = 512
	commitBytes = 128 << 10
)

// Commits splits ops into batches that each fit in one store commit, in order. One message's
// operations fit in one batch. A larger transaction may be written only in part, and its work
// is then repeated: arrived bundles and receipts are processed again, and a sweep continues.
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

// opBytes estimates an operation's size in the store's index.
func opBytes(op chat.Op) int {
	const overhead = 128 // a row's keys, and the store's own framing
	switch op := op.(type) {
	case chat.PutRow:
		return overhead + len(op.Row.Data)
	case chat.PutKV:
		return overhead + len(op.Bucket) + len(op.Key) + len(op.Value)
	}
	return overhead
}

// CommitRows commits t to the store and runs its Then callbacks. It marks t's erased keys in
// the vault, but does not commit the vault.
func (h *History) CommitRows(ctx context.Context, t *Tx) error {
	for id, c := range t.convs {
		t.AddErr(h.SealValue(h.convKey(id, c), c))
	}
	if t.Err != nil {
		return t.Err
	}
	for part := range Commits(t.Ops) {
		if err := h.Writer.Commit(ctx, part...); err != nil {
			return fmt.Errorf("chat: commit: %w", err)
		}
	}
	for id, c := range t.convs {
		h.Convs[id] = c
	}
	for _, id := range t.shreds {
		if err := h.shredRowKey(t, id); err != nil {
			return h.Broken(fmt.Errorf("chat: erase: %w", err))
		}
		h.vaultDirty = true
	}
	for _, do := range t.after {
		do()
	}
	return nil
}

func (h *History) shredRowKey(t *Tx, id chat.MessageID) error {
	if slices.Contains(t.superseded, id) {
		return h.Writer.RowKeys(func() error { return h.Vault.Shred(id) })
	}
	return h.Vault.Shred(id)
}

// Supersede lets the key of a row that t erases stay on the disk until the vault's next
// checkpoint. It is for a live position, which lives on in the trail of the next.
func (t *Tx) Supersede(id chat.MessageID) { t.superseded = append(t.superseded, id) }

// Commit makes a tx durable and then the keys of its new rows.
func (h *History) Commit(ctx context.Context, t *Tx) error {
	return h.CommitWith(ctx, t, false, h.Vault.Commit)
}

// CommitWith is like Commit for a caller that has its own secrets to commit with the row keys.
// commitVault must commit the vault. It is called if force is set or the vault has changes.
func (h *History) CommitWith(ctx context.Context, t *Tx, force bool, commitVault func() error) error {
	if err := h.CommitRows(ctx, t); err != nil {
		clear(h.Fresh)
		return err
	}
	if h.Closed() {
		return chat.ErrLocked
	}
	if !force && len(h.Fresh) == 0 && !h.vaultDirty {
		return nil
	}
	if err := h.putKeys(); err != nil {
		return h.Broken(err)
	}
	if err := h.Writer.RowKeys(commitVault); err != nil {
		return h.Broken(fmt.Errorf("chat: commit vault: %w", err))
	}
	h.vaultDirty = false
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

// Shred destroys a row's key at the vault's next commit. The row may be new in t.
func (h *History) Shred(t *Tx, id chat.MessageID) {
	delete(h.Fresh, id)
	t.shreds = append(t.shreds, id)
}

// ShredSecret destroys another secret at the vault's next commit.
func (h *History) ShredSecret(id [16]byte) error {
	if err := h.Vault.Shred(id); err != nil {
		return err
	}
	h.vaultDirty = true
	return nil
}

// ShredLeft is like Shred, but does nothing if the vault no longer has the key.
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
