package delivery

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"time"

	"outrider/mesh/bundle"
	"outrider/mesh/envelope"
	"outrider/mesh/envelope/content"
	"outrider/mesh/identity"
	"outrider/node/chat/epochs"
	"outrider/node/chat/history"
	"outrider/node/chat/internal/chat"
	"outrider/node/chat/internal/standing"
	"outrider/node/chat/rooms"
	"outrider/node/chat/talk"
)

// A queue holds the messages that an archive user's device has decrypted, until the archiver
// has written them to the compliance archive.
type queue struct {
	history.Owner
	naps      *history.Naps
	hist      *history.History
	recs      *history.Records
	stamps    *history.Stamps
	people    *epochs.People
	arch      *epochs.Archive
	epochs    *epochs.Epochs
	rooms     *rooms.Rooms
	remarks   *talk.Remarks
	marks     *talk.Marks
	files     *Files
	lifetimes *Lifetimes

	queued map[identity.Conversation]*chat.RoomState // each room's state in the newest entry of this session
	batch  roomBatch

	carried    map[bundle.ID]carriedCopy // the archive copies that OpenCopies is processing; set only while it runs
	marksSwept uint32                    // the day on which ForgetCopies last ran
}

// recArchived names the record that stores the archive's head (its last written entry), as the
// archiver last reported it.
const recArchived = "archived"

// archiveKeep is how long a row (a stored message) may wait to be archived. Message lifetimes
// do not apply to the archive.
const archiveKeep = 50 * 365 * 24 * time.Hour

// maxArchiveScan is how many entries of the queue one call looks at.
const maxArchiveScan = 2000

// takeArchive turns a decrypted message into a queue entry. It sends no receipt, and accepts
// expired messages.
func (qu *queue) takeArchive(ctx context.Context, o *Opening, ev chat.Arrived, b bundle.Bundle, m *envelope.Opened) error {
	r := &history.Record{
		Msg: history.NewID(), In: qu.User, From: m.Device, Prec: b.Header.Precedence, SentMS: int64(min(m.Inner.Sent, math.MaxInt64)), GotMS: qu.NowMS(),
		TTL: int64(m.Inner.TTL / time.Second), Burn: int64(m.Inner.Burn / time.Second), Ends: qu.Elapsed() + int64(archiveKeep/time.Second),
		Hops: history.HopsOf(b, m.Inner), Clone: m.Clone, State: chat.StateDelivered, Read: true,
		Sealed: &history.SealedRecord{ID: ev.ID, Epoch: m.Epoch, Slot: m.Slot, Index: m.Index},
	}
	_, left := qu.stamps.Lifespan(m.Inner, b)
	r.Arch = &history.ArchRecord{
		Ref: chat.Ref{Epoch: m.Epoch, Device: m.Device, Index: m.Index}, Conv: m.Conversation, From: m.User,
		AgeMS: b.Hop.AgeDuration().Milliseconds(), Clock: qu.Cfg.Clock.Source(),
		Due: qu.Elapsed() + int64(max(left, 0)/time.Second),
	}
	st, _ := qu.epochs.Standing.Of(m.Device)
	r.OldKey, r.Arch.LateKey = st != standing.None, st > standing.InTime
	r.Arch.To, r.Arch.Kind = qu.epochs.OtherThan(m.Epoch, m.User)
	if !m.ReportTo.IsZero() {
		r.Arch.To, r.Arch.Kind = m.ReportTo.ID, m.ReportTo.Kind
	}
	switch m.Inner.Type {
	case content.TypeRecall:
		rec, err := content.ParseRecall(m.Inner.Body)
		if err != nil {
			return err
		}
		r.Type = chat.TypeRecall
		o.deferred = append(o.deferred, func() error { return qu.archiveRecall(o, m, r, rec) })
		return nil
	case content.TypeRoom:
		return qu.archiveRoom(ctx, o, m, r)
	case content.TypeRead, content.TypeTally:
		return qu.remarks.TakeReads(o.T, m, r)
	case content.TypeMark:
		if kept, err := qu.marks.Archive(r, m); !kept {
			return err
		}
	case content.TypeText, content.TypeFile, content.TypeLocation, content.TypeCallRecord, content.TypeEdit, content.TypeReaction, content.TypeAck, content.TypeItem, content.TypeSaved:
	default:
		return nil // other receipts and key requests are not archived
	}
	if err := r.FillContent(m.Inner); err != nil {
		return err
	}
	r.Arch.Sum = qu.hist.Sum(r)
	entry, err := qu.repeatedEntry(o, r)
	if err != nil {
		return err
	}
	if entry == nil {
		entry = r
		o.visible = append(o.visible, r)
	}
	if entry.Arch != nil && !entry.Gone {
		o.entries = append(o.entries, entry)
	}
	return nil
}

// repeatedEntry returns the entry that r duplicates, or nil. A message opens twice if it was
// re-encrypted for another reader, or if its epoch arrives after its spare key.
func (qu *queue) repeatedEntry(o *Opening, r *history.Record) (*history.Record, error) {
	for _, old := range o.visible {
		if old.From == r.From && old.SentMS == r.SentMS && r.Repeats(old) {
			return old, nil
		}
	}
	old, err := qu.hist.Known(r.From, uint64(r.SentMS))
	if err != nil || old == nil || !r.Repeats(old) {
		return nil, err
	}
	return old, nil
}

// takeCopy processes a message that this device received as the archive user. It is the
// archive's counterpart of inbox.processMessage.
func (qu *queue) takeCopy(ctx context.Context, o *Opening, ev chat.Arrived, b bundle.Bundle, m *envelope.Opened) {
	err := qu.takeArchive(ctx, o, ev, b, m)
	switch {
	case errors.Is(err, envelope.ErrUnsupported), errors.Is(err, rooms.ErrBehind):
		qu.epochs.Ring.Refuse(m)
		o.later = append(o.later, ev)
		return
	case errors.Is(err, envelope.ErrMalformed):
		qu.Cfg.Log.Debug("chat: dropped content that is malformed", "bundle", ev.ID)
	case err != nil:
		o.T.Err = errors.Join(o.T.Err, err)
		return
	}
	o.msgs = append(o.msgs, m)
	o.done = append(o.done, ev)
}

// placeArchive writes an entry and puts it into the queue.
func (qu *queue) placeArchive(o *Opening, r *history.Record) {
	if r.Live() {
		qu.joinShare(o, r)
	}
	qu.hist.Put(o.T, r)
	o.T.Add(qu.hist.NameOps(r)...)
	o.T.Add(chat.PutKV{Bucket: history.BucketChat, Key: qu.hist.Key(history.KindArchive, history.Uint64Bytes(r.Order)), Value: r.Msg[:]})
	if r.File != nil {
		qu.files.PinOp(o.T, r)
		o.T.Finally(func(context.Context) { qu.files.CheckFile(r.Msg) })
	}
}

// archiveRecall queues the entry for a recall. A message may have been encrypted several times,
// and the recall lists the newest encryption first. The entry refers to the oldest encryption
// that is stored here.
func (qu *queue) archiveRecall(o *Opening, m *envelope.Opened, r *history.Record, rec content.Recall) error {
	same, err := qu.hist.At(o.T, qu.hist.PlaceKey(m.Epoch, m.Slot, m.Index))
	if err != nil {
		return err
	}
	if same != nil && same.SentMS == r.SentMS {
		return nil // it was opened with a spare key before
	}
	for _, ref := range rec.Messages {
		info, ok := qu.epochs.Ring.Info(ref.Epoch)
		if !ok || int(ref.Slot) >= len(info.Members) || info.Members[ref.Slot].Device != m.Device {
			continue // not the sender's own
		}
		about := &chat.Ref{Epoch: ref.Epoch, Device: m.Device, Index: ref.Index}
		old, err := qu.hist.At(o.T, qu.hist.PlaceKey(ref.Epoch, ref.Slot, ref.Index))
		if err != nil {
			return err
		}
		if r.Arch.About == nil || old != nil {
			r.Arch.About = about
		}
		if old != nil && old.File != nil && !old.File.Done && !old.Gone && !qu.feedsArchive(m.User) {
			// The rest of a recalled file will not arrive, so its entry stops waiting for it.
			old.Arch.Due = qu.Elapsed()
			qu.hist.Change(o.T, old)
		}
	}
	if r.Arch.About != nil {
		qu.placeArchive(o, r)
	}
	return nil
}

// recShare, followed by a conversation and a device, names the record that stores a shareRecord.
const recShare = "share/"

// shareIdle applies to a live-location share without a known end. Such a share counts as ended
// this long after its last position.
const shareIdle = time.Hour

// A shareRecord groups a device's live positions into one share for the archive.
type shareRecord struct {
	Opened chat.Ref `cbor:"1,keyasint"` // the share's first position
	Until  int64    `cbor:"2,keyasint"` // end of the share, in Unix milliseconds
}

// joinShare finds the share that a live position belongs to, or opens one.
func (qu *queue) joinShare(o *Opening, r *history.Record) {
	name := fmt.Sprintf("%s%x/%v", recShare, r.Arch.Conv, r.From)
	until := r.SentMS + shareIdle.Milliseconds()
	if l := chat.LocationView(r.Loc); l != nil && l.Fix != nil && !l.Fix.Until.IsZero() {
		until = l.Fix.Until.UnixMilli()
	}
	share := o.shares[name]
	if share == nil {
		share = new(shareRecord)
		if !qu.recs.Read(name, share) {
			share = nil
		}
	}
	if share != nil && r.SentMS <= share.Until {
		r.Arch.About = &share.Opened
		share = &shareRecord{share.Opened, max(until, share.Until)}
	} else {
		share = &shareRecord{r.Arch.Ref, until}
	}
	if o.shares == nil {
		o.shares = make(map[string]*shareRecord)
	}
	o.shares[name] = share
	qu.recs.Set(o.T, name, *share)
}

// Next returns up to n entries that are ready to archive, oldest first. They stay queued until
// they are passed to Done.
func (qu *queue) Next(n int) ([]chat.ArchiveEntry, error) {
	if n < 1 || n > chat.MaxArchiveBatch {
		return nil, fmt.Errorf("chat: 1 to %d entries at a time: %w", chat.MaxArchiveBatch, chat.ErrInvalid)
	}
	var out []chat.ArchiveEntry
	noted := roomsNoted{}
	err := qu.eachQueued(func(r *history.Record) bool {
		if !qu.awaitsFile(r) && !qu.remarks.Awaits(r) {
			e := qu.archiveEntry(r)
			e.Room = qu.roomEntry(noted, r)
			qu.remarks.Describe(&e, r)
			out = append(out, e)
		}
		return len(out) < n
	})
	return out, err
}

// eachQueued calls a function for up to maxArchiveScan queued rows, oldest first. It stops when
// the function returns false.
func (qu *queue) eachQueued(do func(r *history.Record) bool) error {
	left := maxArchiveScan
	for p, err := range qu.Cfg.Store.List(history.BucketChat, qu.hist.Key(history.KindArchive)) {
		if err != nil {
			return fmt.Errorf("chat: read archive queue: %w", err)
		}
		if len(p.Value) != len(chat.MessageID{}) {
			return history.ErrShape
		}
		r, err := qu.hist.Get(chat.MessageID(p.Value))
		switch {
		case errors.Is(err, chat.ErrNotFound), errors.Is(err, history.ErrUnreadable):
			// The row's key never became durable, so the row's bundle is delivered again.
			continue
		case err != nil:
			return err
		case r.Arch == nil || r.Gone:
			continue
		}
		left--
		if left < 0 || !do(r) {
			return nil
		}
	}
	return nil
}

// awaitsFile tells whether an entry waits for its file.
func (qu *queue) awaitsFile(r *history.Record) bool {
	return r.File != nil && !r.File.Done && !r.File.Bad && qu.Elapsed() < r.Arch.Due
}

func (qu *queue) archiveEntry(r *history.Record) chat.ArchiveEntry {
	a := r.Arch
	e := chat.ArchiveEntry{
		ID: r.Msg, Ref: a.Ref, Conversation: a.Conv, From: qu.people.Person(a.From), To: qu.people.Partner(identity.Conversation{Kind: a.Kind, ID: a.To}), Type: r.Type, Text: r.Text, About: a.About,
		Sent: time.UnixMilli(r.SentMS), Received: time.UnixMilli(r.GotMS), Age: time.Duration(a.AgeMS) * time.Millisecond, Clock: a.Clock,
		TTL: time.Duration(r.TTL) * time.Second, Burn: time.Duration(r.Burn) * time.Second, Bundle: r.Sealed.ID, Hops: r.Hops,
		OldKey: r.OldKey, LateKey: a.LateKey,
	}
	if a.Kind != identity.Direct {
		e.Group = identity.Conversation{Kind: a.Kind, ID: a.To}
	}
	if r.File != nil {
		f, _ := qu.files.FileView(r)
		e.File = &f
	}
	if r.Call != nil {
		e.Call = chat.CallView(r.Call)
	}
	if r.Item != nil {
		e.Item = &chat.Item{Space: r.Item.Space, Key: r.Item.Key, Body: r.Item.Body}
		e.Type = chat.TypeItem
		if r.File != nil { // a saved entry is archived as an item, or as its file
			e.Type = chat.TypeFile
		}
	}
	if r.Loc != nil {
		e.Location = chat.LocationView(r.Loc)
	}
	return e
}

// Done removes archived entries from the queue, erases their content, and stores the archive's
// new head.
func (qu *queue) Done(ctx context.Context, ids []chat.MessageID, head chat.ArchiveHead) error {
	if len(ids) > chat.MaxArchiveBatch {
		return fmt.Errorf("chat: at most %d entries at a time: %w", chat.MaxArchiveBatch, chat.ErrInvalid)
	}
	t := qu.hist.Begin()
	for _, id := range ids {
		r, err := qu.hist.Get(id)
		if errors.Is(err, chat.ErrNotFound) || errors.Is(err, history.ErrUnreadable) {
			continue
		}
		if err != nil {
			return err
		}
		if r.Arch == nil {
			return fmt.Errorf("chat: not an entry of the archive: %w", chat.ErrInvalid)
		}
		qu.archiveDone(t, r)
	}
	head.At = qu.Cfg.Clock.Now()
	qu.recs.Set(t, recArchived, head)
	return qu.hist.Commit(context.WithoutCancel(ctx), t)
}

func (qu *queue) archiveDone(t *history.Tx, r *history.Record) {
	t.Add(chat.DeleteKV{Bucket: history.BucketChat, Key: qu.hist.Key(history.KindArchive, binary.BigEndian.AppendUint64(nil, r.Order))})
	if r.Gone {
		return
	}
	if r.Arch.Room != nil {
		qu.recs.Set(t, roomNotedName(r), *r.Arch.Room)
		r.Arch.Room = nil
	}
	t.Add(chat.DeleteKV{Bucket: history.BucketChat, Key: qu.hist.ExpiryKey(r)})
	// The row stays without its content for the maximum lifetime, so that duplicates are
	// recognised for as long as they can arrive.
	r.Ends, r.Run = qu.Elapsed()+int64(qu.Cfg.MaxTTL/time.Second), qu.naps.Began()
	qu.lifetimes.eraseContent(t, r, chat.StateDelivered)
	t.Add(qu.hist.ExpiryOp(r))
}

// State summarises the queue.
func (qu *queue) State() (chat.ArchiveState, error) {
	st := chat.ArchiveState{Reader: qu.arch.Archives()}
	qu.recs.Read(recArchived, &st.Head)
	err := qu.eachQueued(func(r *history.Record) bool {
		st.Waiting++
		if qu.awaitsFile(r) {
			st.Files++
		}
		if got := time.UnixMilli(r.GotMS); st.Oldest.IsZero() || got.Before(st.Oldest) {
			st.Oldest = got
		}
		return true
	})
	return st, err
}
