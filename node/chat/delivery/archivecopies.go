package delivery

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"time"

	"outrider/mesh/bundle"
	"outrider/mesh/envelope/content"
	"outrider/mesh/identity"
	"outrider/node/chat/history"
	"outrider/node/chat/internal/chat"
)

// An archive user's device marks each message that it has opened, so that it can answer the
// lists of package archivefeed. A mark outlasts its bundle, which may live for only a minute.

// A copyMark is the value under history.KindCopy.
type copyMark struct {
	day   uint32 // of Clock.Elapsed
	state chat.CopyState
	row   chat.MessageID // the entry of the queue, or zero; it tells whether its key is durable and its file has come
}

const copyMarkSize = 4 + 1 + len(chat.MessageID{})

func (m copyMark) encode() []byte {
	return slices.Concat(history.Uint32Bytes(m.day), []byte{byte(m.state)}, m.row[:])
}

// decodeCopyMark reads anything but a mark as that of an absent message.
func decodeCopyMark(b []byte) copyMark {
	if len(b) != copyMarkSize {
		return copyMark{}
	}
	return copyMark{binary.BigEndian.Uint32(b), chat.CopyState(b[4]), chat.MessageID(b[5:])}
}

func (qu *queue) today() uint32 { return uint32(qu.Elapsed() / endedDay) }

func (qu *queue) markOf(id chat.CopyID) (copyMark, error) {
	value, err := qu.Cfg.Store.Get(history.BucketChat, qu.hist.CopyKey(id))
	if err != nil && !errors.Is(err, chat.ErrNotFound) {
		return copyMark{}, fmt.Errorf("chat: look up a message of the archive: %w", err)
	}
	return decodeCopyMark(value), nil
}

// marked reports whether this device, as an archive user's, is done with a bundle.
func (qu *queue) marked(id bundle.ID) bool {
	m, _ := qu.markOf(chat.CopyID(id[:])) // after an error it is opened again
	return m.state != chat.CopyAbsent
}

// markCopy records that a bundle is done with. Entries has its entry in the queue, if any.
func (qu *queue) markCopy(t *history.Tx, id bundle.ID, readable bool, entries []*history.Record) {
	m := copyMark{day: qu.today(), state: chat.CopyTaken}
	switch {
	case !readable && qu.marked(id):
		return // it came twice
	case !readable:
		m.state = chat.CopyUnreadable
	case len(entries) > 0:
		m.row = entries[0].Msg
		if entries[0].File != nil {
			m.state = chat.CopyAwaitsFile
		}
	}
	t.Add(chat.PutKV{Bucket: history.BucketChat, Key: qu.hist.CopyKey(chat.CopyID(id[:])), Value: m.encode()})
}

// CopyState tells how far a message has come.
func (qu *queue) CopyState(id chat.CopyID) (chat.CopyState, error) {
	m, err := qu.markOf(id)
	if err != nil || m.row == (chat.MessageID{}) {
		return m.state, err
	}
	rowKeptUntil := int64(m.day)*endedDay + int64(qu.Cfg.MaxTTL/time.Second) // at least; see archiveDone
	if m.state == chat.CopyTaken && qu.Elapsed() >= rowKeptUntil {
		return m.state, nil
	}
	r, err := qu.hist.Get(m.row)
	switch {
	case errors.Is(err, chat.ErrNotFound), errors.Is(err, history.ErrUnreadable):
		return chat.CopyAbsent, nil // its key never became durable
	case err != nil:
		return chat.CopyAbsent, err
	case qu.awaitsFile(r):
		return chat.CopyAwaitsFile, nil
	}
	return chat.CopyTaken, nil
}

// OldestUnwritten implements chat.ArchiveInbox.
func (qu *queue) OldestUnwritten() (oldest time.Time, err error) {
	err = qu.eachQueued(func(r *history.Record) bool {
		got := time.UnixMilli(r.GotMS)
		if !qu.awaitsFile(r) && (oldest.IsZero() || got.Before(oldest)) {
			oldest = got
		}
		return true
	})
	return oldest, err
}

// ForgetCopies deletes, once a day, the marks that no list can name any more. A node lists
// a message within one maximum lifetime, and the list lives for another.
func (qu *queue) ForgetCopies(ctx context.Context) error {
	today := qu.today()
	if qu.marksSwept == today {
		return nil
	}
	keepDays := uint32(2*qu.Cfg.MaxTTL/(24*time.Hour)) + 1
	t := qu.hist.Begin()
	for p, err := range qu.Cfg.Store.List(history.BucketChat, qu.hist.Key(history.KindCopy)) {
		if err != nil {
			return fmt.Errorf("chat: forget messages of the archive: %w", err)
		}
		if decodeCopyMark(p.Value).day+keepDays < today {
			t.Add(chat.DeleteKV{Bucket: history.BucketChat, Key: p.Key})
		}
	}
	if err := qu.hist.CommitRows(ctx, t); err != nil {
		return err
	}
	qu.marksSwept = today
	return nil
}

// feedsArchive reports whether a user's nodes keep files for the archive, also those that were recalled.
func (qu *queue) feedsArchive(u identity.UserID) bool {
	return qu.Cfg.ArchiveKeeper != nil && qu.Cfg.Roster.Understands(u, uint64(content.KindArchiveFeed))
}

// archives reports whether a message is meant for this user's archive.
func (ib *inbox) archives(b bundle.Bundle) bool {
	return b.Header.Flags&bundle.FlagArchive != 0 && ib.arch.HasArchived()
}

// openAndMark is openMessage, and marks what was meant for this user's archive. At any other
// user it keeps a copy of content that has bypassed the archive.
func (ib *inbox) openAndMark(ctx context.Context, o *Opening, ev chat.Arrived, b bundle.Bundle) {
	if !ib.archives(b) {
		before := len(o.msgs)
		ib.openMessage(ctx, o, ev, b)
		if len(o.msgs) > before && isVisible(o.msgs[before].Inner.Type) {
			o.T.Err = errors.Join(o.T.Err, ib.epochs.KeepReceived(ctx, b, o.msgs[before]))
		}
		return
	}
	done := len(o.done)
	accepted := len(o.msgs) + o.joints
	entries := len(o.entries)
	ib.openMessage(ctx, o, ev, b)
	if len(o.done) > done {
		ib.queue.markCopy(o.T, ev.ID, len(o.msgs)+o.joints > accepted, o.entries[entries:])
	}
}

// A carriedCopy is a message that came inside another bundle.
type carriedCopy struct {
	message bundle.Bundle
	carrier bundle.ID
}

// load returns an arrived bundle, and the bundle by which its time of arrival is judged.
func (ib *inbox) load(ctx context.Context, id bundle.ID) (b bundle.Bundle, arrivedAs bundle.ID, err error) {
	if c, ok := ib.queue.carried[id]; ok {
		return c.message, c.carrier, nil
	}
	b, err = ib.Cfg.Agent.Load(ctx, id)
	return b, id, err
}

// OpenCopies opens messages that came inside the bundle carrier. Those that cannot be opened
// yet stay absent, and the caller offers them again.
func (ib *inbox) OpenCopies(ctx context.Context, carrier bundle.ID, messages []bundle.Bundle) {
	var all []chat.Arrived
	ib.queue.carried = map[bundle.ID]carriedCopy{}
	defer clear(ib.queue.carried)
	for _, b := range messages {
		if b.Header.Kind == bundle.KindMessage && ib.archives(b) {
			id := b.ID()
			ib.queue.carried[id] = carriedCopy{b, carrier}
			all = append(all, chat.Arrived{ID: id, Tag: b.Header.Tag, Kind: b.Header.Kind})
		}
	}
	for batch := range slices.Chunk(all, MaxBatch) {
		if !ib.hist.Closed() {
			ib.OpenBatch(ctx, batch)
		}
	}
}

// keptFile describes the file of a sealed message for the archive, nil if it has none.
func keptFile(r *history.Record) *chat.KeptFile {
	if r.Blob() == nil {
		return nil
	}
	f, err := content.ParseFile(r.File.Body)
	if err != nil {
		return nil // the blob bundle was made of it, so it parses
	}
	return &chat.KeptFile{Bundle: r.Blob().ID, Blob: f.Seal.Blob}
}
