package delivery

import (
	"cmp"
	"context"
	"math"
	"slices"
	"time"

	"outrider/mesh/envelope/prekey"
	"outrider/mesh/identity"
	"outrider/node/chat/epochs"
	"outrider/node/chat/history"
	"outrider/node/chat/internal/chat"
	"outrider/node/chat/internal/repair"
	"outrider/node/chat/rooms"
)

// A device that has lost data, by a restore or by damage, says so with the numbers of its prekeys.
// Every author then rechecks all unexpired messages with it, also the confirmed ones. The network
// keeps a device's prekeys, so this request reaches an author however long that was away.

// A recheckCount spaces the rechecks of one device, each of which can cost all its mail again.
type recheckCount struct {
	begun int
	last  time.Duration // by Clock.Elapsed
}

// findRestored schedules the rechecks that are new or unfinished, and deletes the records of
// devices that are gone.
func (qs *queries) findRestored(ctx context.Context) error {
	if !qs.devicesChanged {
		return nil
	}
	known := map[string]bool{}
	for _, u := range epochs.Directory(qs.Cfg, qs.User) {
		for _, d := range qs.Cfg.Roster.Devices(u.ID) {
			known[recRepair+d.ID.String()] = true
			if err := qs.noteRestore(ctx, d); err != nil {
				return err
			}
		}
	}
	for name := range qs.recs.Records(recRepair) {
		if known[name] {
			continue
		}
		if err := qs.recs.PutRecord(name, nil); err != nil {
			return err
		}
	}
	qs.devicesChanged = false
	return nil
}

func (qs *queries) noteRestore(ctx context.Context, d chat.Device) error {
	restore := prekey.RestoredAt(newestNumber(d))
	if restore == 0 || d.ID == qs.Device || !supportsRepair(qs.Cfg, d.User) {
		return nil
	}
	rec := qs.stored(d.ID)
	if restore <= rec.Restore {
		if rec.Before != 0 {
			qs.device(d.ID)
		}
		return nil
	}
	// The direct epoch also carries calls and the keys of rooms, so it may have no message to show
	// that the device has lost it.
	if err := qs.epochs.Renew(identity.With(d.User)); err != nil {
		return err
	}
	if err := qs.store(d.ID, queryRecord{Restore: restore, Before: math.MaxInt64}); err != nil {
		return err
	}
	if rec.Query != nil {
		qs.outbox.PurgeOwn(ctx, *rec.Query)
	}
	earlier := qs.rechecks[d.ID]
	q := qs.device(d.ID)
	q.unchecked = nil
	q.wake(earlier.last + repair.QueryPause.After(earlier.begun))
	return nil
}

// askRecheck sends the open page of a recheck.
func (qs *queries) askRecheck(ctx context.Context, q *queriedDevice, reader chat.Device, rec queryRecord, pause pauseFunc) (err error) {
	concerns := func(r *history.Record) bool {
		isReader := slices.ContainsFunc(r.Devices, func(d history.DeviceRecord) bool { return d.ID == reader.ID })
		switch {
		case !isReader, len(r.Sealings()) == 0, qs.Elapsed() >= r.Ends:
			return false
		case r.State == chat.StateRecalled, burnedAt(r, reader.User):
			return true
		case r.Gone, qs.outbox.awaitsNextPosition(r), qs.outbox.erasedByReader(r, reader):
			return false
		}
		return reader.User == qs.User || slices.Contains(qs.outbox.addressees(r), reader.User)
	}
	if q.unchecked == nil {
		q.unchecked, err = qs.outbox.sentTo(reader.User, concerns, pause)
		if err != nil {
			return err
		}
		qs.rechecks[q.id] = recheckCount{qs.rechecks[q.id].begun + 1, qs.Cfg.Clock.Elapsed()}
	}
	q.unchecked = slices.DeleteFunc(q.unchecked, func(s sentRow) bool { return s.sent >= rec.Before })
	n := repair.Note{Before: rec.Before}
	var rows []*history.Record
	for _, s := range q.unchecked {
		if len(rows) == repair.MaxEntries {
			n.More = true
			break
		}
		if r, err := qs.hist.Get(s.id); err == nil && concerns(r) {
			rows = append(rows, r)
		}
	}
	if len(rows) > 0 {
		q.urgent = q.urgent || slices.ContainsFunc(rows, (*history.Record).Urgent)
		return qs.ask(ctx, q, reader, rec, n, rows)
	}
	q.suspicious = true
	q.wake(0)
	return qs.store(q.id, queryRecord{Restore: rec.Restore})
}

// nextPage returns the Before of the page that follows an answer, or 0 if there is none.
func nextPage(n *repair.Note) int64 {
	if !n.More {
		return 0
	}
	before := n.Before
	for _, e := range n.Entries() {
		before = min(before, e.Sent)
	}
	return before
}

// A sentRow identifies a message that this device has sent.
type sentRow struct {
	id   chat.MessageID
	sent int64 // Record.SentMS
}

// sentTo lists this device's messages that match, newest first. It reads all rows of the
// conversations that a user is in.
func (ob *outbox) sentTo(u identity.UserID, match func(*history.Record) bool, pause pauseFunc) ([]sentRow, error) {
	// These two can have acknowledgements and map objects without being listed as chats.
	shared := map[identity.Conversation]bool{identity.With(u): true, rooms.BuiltIn(ob.Cfg): true}
	for _, c := range ob.hist.Convs {
		if u == ob.User || slices.Contains(ob.people.Others(c.To()), u) {
			shared[c.To()] = true
		}
	}
	var found []sentRow
	for in := range shared {
		for r, err := range ob.hist.Newest(ob.hist.RemarksOf(in), ob.hist.ConvOf(in)) {
			if err != nil {
				return nil, err
			}
			if r.Out && !r.Synced && match(r) {
				found = append(found, sentRow{r.Msg, r.SentMS})
			}
			if err := pause(); err != nil {
				return nil, err
			}
		}
	}
	slices.SortFunc(found, func(a, b sentRow) int { return cmp.Compare(b.sent, a.sent) })
	return found, nil
}
