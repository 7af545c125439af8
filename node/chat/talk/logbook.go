package talk

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"outrider/mesh/envelope"
	"outrider/mesh/envelope/content"
	"outrider/mesh/identity"
	"outrider/node/chat/epochs"
	"outrider/node/chat/history"
	"outrider/node/chat/internal/chat"
)

// An archive user decrypts read receipts as well as messages. The receipts wait in a queue of
// their own, which chat.Logbook exposes, because an archiver need not support them.

// readsInRow is the most messages that one row of the receipt queue lists. It is also roughly
// the most entries that Reads returns.
const readsInRow = 500

// TakeReads queues the messages that m newly reports as read. m is a read receipt or a tally (a
// summary of receipts). The new rows are copies of r.
func (rm *Remarks) TakeReads(t *history.Tx, m *envelope.Opened, r *history.Record) error {
	chains, err := readRanges(m)
	if err != nil {
		return err
	}
	var places []history.Place
	for _, c := range chains {
		info, ok := rm.epochs.Ring.Info(c.Epoch)
		// Receipts that users send only to their own devices travel in another conversation,
		// and are not logged.
		if !ok || info.Conversation != m.Conversation || int(c.Slot) >= len(info.Members) || !epochs.IsMember(info, m.Device) ||
			info.Members[c.Slot].User == m.User || len(places) >= epochs.MaxNews {
			continue
		}
		var seen []envelope.Range
		name := fmt.Sprintf("%s%v/logged/%d/%v", history.RecAcked, c.Epoch, c.Slot, m.Device)
		cumulative := m.Inner.Type == content.TypeRead
		if cumulative {
			rm.recs.Read(name, &seen)
		}
		before := len(places)
		for n := range epochs.News(c.Ranges, slices.Clone(seen)) {
			ref := chat.Ref{Epoch: c.Epoch, Device: info.Members[c.Slot].Device, Index: n}
			places = append(places, history.Place{Ref: ref, Slot: c.Slot})
			seen = epochs.AddIndex(seen, n)
		}
		if cumulative && len(places) > before {
			rm.recs.Set(t, name, seen[max(0, len(seen)-content.MaxRanges):])
		}
	}
	for some := range slices.Chunk(places, readsInRow) {
		row, arch := *r, *r.Arch
		row.Msg = history.NewID()
		row.Type = chat.TypeRead
		row.TTL = 0
		row.Arch = &arch
		arch.Read = some
		rm.hist.Put(t, &row)
		t.Add(chat.PutKV{Bucket: history.BucketChat, Key: rm.readKey(&row), Value: row.Msg[:]})
	}
	return nil
}

// readRanges returns the ranges that a read receipt or a tally reports as read.
func readRanges(m *envelope.Opened) (chains []envelope.ChainRanges, err error) {
	if m.Inner.Type == content.TypeRead {
		receipt, err := content.ParseReceipt(m.Inner.Body)
		return receipt.Chains, err
	}
	tally, err := content.ParseTally(m.Inner.Body)
	for _, tick := range tally.Ticks {
		if tick.Kind == content.TypeRead {
			chains = append(chains, tick.ChainRanges)
		}
	}
	return chains, err
}

func (rm *Remarks) readKey(r *history.Record) string {
	return rm.hist.Key(history.KindRead, history.Uint64Bytes(r.Order))
}

// readRow returns a row of the queue, or nil if the row's key never became durable. In that
// case the mesh agent delivers the receipt's bundle again.
func (rm *Remarks) readRow(id chat.MessageID) (*history.Record, error) {
	r, err := rm.hist.Get(id)
	switch {
	case errors.Is(err, chat.ErrNotFound), errors.Is(err, history.ErrUnreadable):
		return nil, nil
	case err == nil && (r.Type != chat.TypeRead || r.Arch == nil):
		return nil, fmt.Errorf("chat: not an entry of the audit log: %w", chat.ErrInvalid)
	}
	return r, err
}

// Reads implements chat.Logbook.
func (rm *Remarks) Reads() (out []chat.ArchiveEntry, err error) {
	rows := 0
	for p, err := range rm.Cfg.Store.List(history.BucketChat, rm.hist.Key(history.KindRead)) {
		if err != nil {
			return nil, fmt.Errorf("chat: read the audit log's queue: %w", err)
		}
		if len(p.Value) != len(chat.MessageID{}) {
			return nil, history.ErrShape
		}
		r, err := rm.readRow(chat.MessageID(p.Value))
		if err != nil {
			return nil, err
		}
		if r == nil {
			continue
		}
		e := rm.entryIn(r.Arch.Conv, r.Arch.From, identity.Conversation{Kind: r.Arch.Kind, ID: r.Arch.To})
		e.ID = r.Msg
		e.Ref = r.Arch.Ref
		e.Type = r.Type
		e.Bundle = r.Sealed.ID
		e.Hops = r.Hops
		e.Clock = r.Arch.Clock
		e.Sent = time.UnixMilli(r.SentMS)
		e.Received = time.UnixMilli(r.GotMS)
		e.Age = time.Duration(r.Arch.AgeMS) * time.Millisecond
		for _, at := range r.Arch.Read {
			came := rm.epochs.Ring.Accepted(envelope.ChainRanges{Epoch: at.Ref.Epoch, Slot: at.Slot, Ranges: []envelope.Range{{From: at.Ref.Index, To: at.Ref.Index}}})
			e.About, e.Talk.Missing = &at.Ref, len(came) == 0
			out = append(out, e)
		}
		rows++
		if len(out) >= readsInRow || rows == chat.MaxArchiveBatch {
			break
		}
	}
	return out, nil
}

func (rm *Remarks) entryIn(conv envelope.ConversationID, from identity.UserID, to identity.Conversation) chat.ArchiveEntry {
	e := chat.ArchiveEntry{Conversation: conv, From: rm.people.Person(from), To: rm.people.Partner(to)}
	if to.Kind != identity.Direct {
		e.Group = to
	}
	return e
}

// ReadsDone implements chat.Logbook.
func (rm *Remarks) ReadsDone(ctx context.Context, ids []chat.MessageID) error {
	if len(ids) > chat.MaxArchiveBatch {
		return fmt.Errorf("chat: at most %d entries at a time: %w", chat.MaxArchiveBatch, chat.ErrInvalid)
	}
	t := rm.hist.Begin()
	for _, id := range ids {
		r, err := rm.readRow(id)
		if err != nil {
			return err
		}
		if r != nil {
			t.Add(chat.DeleteKV{Bucket: history.BucketChat, Key: rm.readKey(r)})
			rm.rows.Erase(t, r)
		}
	}
	return rm.hist.Commit(ctx, t)
}

// Gaps implements chat.Logbook.
func (rm *Remarks) Gaps() (gaps []chat.ArchiveGap, known []envelope.EpochID) {
	known = rm.epochs.Ring.ReaderEpochs()
	for _, id := range known {
		for _, c := range rm.epochs.Ring.Received(id) {
			if n := c.Holes(); n > 0 {
				info, _ := rm.epochs.Ring.Info(id)
				author := info.Members[c.Slot]
				to, kind := rm.epochs.OtherThan(id, author.User)
				e := rm.entryIn(info.Conversation, author.User, identity.Conversation{Kind: kind, ID: to})
				e.Ref = chat.Ref{Epoch: id, Device: author.Device}
				gaps = append(gaps, chat.ArchiveGap{ArchiveEntry: e, Missing: n})
			}
		}
	}
	return gaps, known
}

// audience returns the users for whom a group's archive entry was encrypted, sorted by ID.
func (rm *Remarks) audience(r *history.Record) (users []identity.UserID) {
	info, ok := rm.epochs.Ring.Info(r.Arch.Ref.Epoch)
	if !ok || info.Group.IsZero() {
		return nil
	}
	for _, m := range info.Members {
		if m.Flags&envelope.MemberCompliance == 0 {
			users = append(users, m.User)
		}
	}
	slices.SortFunc(users, identity.UserID.Compare)
	return slices.Compact(users)
}
