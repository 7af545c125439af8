package delivery

import (
	"cmp"
	"context"
	"math/rand/v2"
	"slices"
	"time"

	"outrider/mesh/bundle"
	"outrider/mesh/envelope"
	"outrider/mesh/envelope/content"
	"outrider/mesh/envelope/prekey"
	"outrider/mesh/identity"
	"outrider/node/chat/epochs"
	"outrider/node/chat/history"
	"outrider/node/chat/internal/chat"
	"outrider/node/chat/internal/repair"
	"outrider/node/internal/base/paths"
)

const (
	// sampleInterval is how often one of many silent readers is asked. If it lacks a room's key,
	// it gets the next one. The other authors then hear its receipts, and ask it too.
	sampleInterval = time.Hour
	// stalledAttempts is the number of queries without progress after which the mesh is no longer
	// trusted to deliver an absent bundle.
	stalledAttempts = 4
	// pollInterval is how often a device is looked at while there is nothing to ask it.
	pollInterval = time.Minute
)

// recRepair, followed by a device's ID, names the record of a queryRecord.
const recRepair = "repair/"

// A queryRecord is the stored state of the comparison with one reader's device.
type queryRecord struct {
	Query   *history.SealedRecord `cbor:"1,keyasint,omitempty"` // the unanswered query
	Urgent  bool                  `cbor:"2,keyasint,omitempty"` // Query is PRIORITY
	Restore uint32                `cbor:"3,keyasint,omitempty"` // the device's latest restore that was noticed
	Before  int64                 `cbor:"4,keyasint,omitempty"` // messages sent before this are still to be rechecked
}

// A queriedDevice is a device that owes receipts or a recheck. Times are by Clock.Elapsed.
type queriedDevice struct {
	id         identity.DeviceID
	next       time.Duration // nothing is done before this
	keyDue     time.Duration // from when the key that it has reported missing may be replaced; 0 if there is none
	polling    bool          // next is not worth a wake-up of its own
	attempts   int           // queries since the last progress
	sealed     time.Duration // when the oldest overdue message was encrypted
	urgent     bool          // one of these messages is IMMEDIATE or FLASH
	suspicious bool          // its silence is reason enough to ask
	hurried    bool          // the user has asked for a retry
	unchecked  []sentRow     // the rest of a recheck, newest first; nil until listed
}

// queries decides when to ask which reader's device about which messages. A device has one
// unanswered query at a time, which the mesh carries like any bundle. It owns the recRepair records.
type queries struct {
	history.Owner
	hist        *history.History
	recs        *history.Records
	people      *epochs.People
	epochs      *epochs.Epochs
	undelivered *undelivered
	outbox      *outbox
	notes       *repairNotes
	ledger      *paths.Ledger

	devices        map[identity.DeviceID]*queriedDevice
	heard          map[identity.DeviceID]time.Duration // when a message of each device was last opened
	rechecks       map[identity.DeviceID]recheckCount
	lastReceipt    time.Duration // when a receipt or tally of any device was last opened
	nextSample     time.Duration
	devicesChanged bool // findRestored is due
	wasIsolated    bool // some timers are stopped until the node has a contact

	barred          map[chat.MessageID][]identity.DeviceID // readers who owe a receipt, but may not get the message now
	nextBarredCheck time.Duration
}

func (qs *queries) device(id identity.DeviceID) *queriedDevice {
	if qs.devices[id] == nil {
		qs.devices[id] = &queriedDevice{id: id, sealed: chat.Never}
	}
	return qs.devices[id]
}

func (qs *queries) stored(id identity.DeviceID) (rec queryRecord) {
	qs.recs.Read(recRepair+id.String(), &rec)
	return rec
}

func (qs *queries) store(id identity.DeviceID, rec queryRecord) error {
	if qs.hist.Closed() {
		return chat.ErrLocked
	}
	if rec.Query == nil && rec.Restore == 0 {
		return qs.recs.PutRecord(recRepair+id.String(), nil)
	}
	value, err := identity.Marshal(rec)
	if err != nil {
		return err
	}
	return qs.recs.PutRecord(recRepair+id.String(), value)
}

// hear takes note of an authentic message, whose sender is logged in and within reach.
func (qs *queries) hear(m *envelope.Opened) {
	now := qs.Cfg.Clock.Elapsed()
	qs.heard[m.Device] = now
	if t := m.Inner.Type; t == content.TypeReceipt || t == content.TypeRead || t == content.TypeTally {
		qs.lastReceipt = now
	}
}

// hurry asks the devices that have not confirmed r at the next review.
func (qs *queries) hurry(r *history.Record) {
	if !qs.outbox.awaitsReceipts(r) {
		return
	}
	delete(qs.undelivered.timers.byMessage, r.Msg)
	for _, q := range qs.noteOverdue(r) {
		q.hurried = true
		q.polling = false
	}
}

func (qs *queries) stalled(id identity.DeviceID) bool {
	return qs.devices[id] != nil && qs.devices[id].attempts >= stalledAttempts
}

func (qs *queries) deadline() time.Duration {
	if qs.devicesChanged {
		return 0
	}
	next := chat.Never
	if len(qs.undelivered.timers.byMessage) > 0 {
		next = qs.undelivered.timers.next
	}
	for _, q := range qs.devices {
		if !q.polling {
			next = min(next, q.next)
		}
	}
	return next
}

// review sends the queries that are due.
func (qs *queries) review(ctx context.Context, pause pauseFunc) error {
	if err := qs.findRestored(ctx); err != nil {
		return err
	}
	if err := qs.findOverdue(ctx, pause); err != nil {
		return err
	}
	if err := qs.findEntitledAgain(pause); err != nil {
		return err
	}
	var owed overdueIndex
	var failed error
	for _, q := range qs.dueDevices() {
		if err := pause(); err != nil {
			return err
		}
		failed = cmp.Or(qs.reviewDevice(ctx, q, &owed, pause), failed)
	}
	return failed
}

// dueDevices lists the devices to look at, those heard last first, since they are likely to answer.
func (qs *queries) dueDevices() (due []*queriedDevice) {
	now := qs.Cfg.Clock.Elapsed()
	for _, q := range qs.devices {
		if q.next <= now {
			due = append(due, q)
		}
	}
	slices.SortFunc(due, func(a, b *queriedDevice) int { return cmp.Compare(qs.heard[b.id], qs.heard[a.id]) })
	return due
}

func (qs *queries) reviewDevice(ctx context.Context, q *queriedDevice, owed *overdueIndex, pause pauseFunc) error {
	now := qs.Cfg.Clock.Elapsed()
	q.next = now + pollInterval
	q.polling = true
	rec := qs.stored(q.id)
	moreUrgent := q.urgent && !rec.Urgent
	if rec.Query != nil && !q.hurried && !moreUrgent {
		if !qs.Cfg.Agent.Explain(ctx, rec.Query.ID).Held {
			// The query has expired or was lost, or its answer is still on the way.
			q.wake(now + repair.QueryPause.After(q.attempts))
			rec.Query = nil
			return qs.store(q.id, rec)
		}
		// A query from before a downtime of unknown length is replaced, since other nodes may have expired it.
		if !qs.Cfg.Agent.Unaged(rec.Query.ID) {
			return nil
		}
	}
	active := qs.heard[q.id] > q.sealed
	sample := !q.suspicious && !active && !q.urgent && !q.hurried && rec.Before == 0
	if sample && now < max(qs.nextSample, q.sealed+sampleInterval) {
		return nil
	}
	// A device that cannot be asked is kept, since it may be renewed or upgraded.
	reader, valid := qs.notes.peer(q.id)
	if !valid || !supportsRepair(qs.Cfg, reader.User) {
		return nil
	}
	path := qs.Cfg.PathToUsers(reader.User)
	wait := qs.ledger.QueryWait(now, qs.Device, path, q.urgent)
	if rec.Before != 0 {
		wait = qs.ledger.PageWait(now, path)
	}
	// The queries while a key was too young to be replaced may have used up the airtime for hours.
	keyIsDue := q.keyDue != 0 && now >= q.keyDue
	charged := !q.hurried && !keyIsDue
	if wait > 0 && charged {
		q.wake(now + min(wait, pollInterval)) // the path may get faster
		return nil
	}
	if keyIsDue {
		q.keyDue = 0
	}
	if rec.Before != 0 {
		return qs.askRecheck(ctx, q, reader, rec, pause)
	}
	rows, err := qs.overdueRows(q.id, owed, pause)
	if err != nil {
		return err
	}
	if len(rows) == 0 {
		delete(qs.devices, q.id)
		return nil
	}
	if sample {
		qs.nextSample = now + sampleInterval
	}
	if charged {
		qs.ledger.QuerySent(qs.Device, path, q.urgent)
	}
	q.urgent = slices.ContainsFunc(rows, (*history.Record).Urgent)
	return qs.ask(ctx, q, reader, rec, repair.Note{}, rows)
}

func (q *queriedDevice) wake(at time.Duration) {
	q.next = at
	q.polling = false
}

// An overdueIndex lists, for each device, up to repair.MaxEntries messages whose receipts are
// overdue. It is nil until a review first needs it.
type overdueIndex map[identity.DeviceID][]chat.MessageID

// indexOverdue reads all undelivered messages. Beyond the limit it prefers urgent ones and otherwise
// chooses at random, so that messages that stay unconfirmed cannot hide the others.
func (qs *queries) indexOverdue(pause pauseFunc) (overdueIndex, error) {
	index := overdueIndex{}
	for id := range qs.undelivered.Ids {
		if _, early := qs.undelivered.timers.byMessage[id]; early {
			continue
		}
		if err := pause(); err != nil {
			return nil, err
		}
		r, err := qs.hist.Get(id)
		if err != nil || !qs.outbox.awaitsReceipts(r) {
			continue // unreadable rows are reported elsewhere
		}
		for _, d := range qs.owing(r) {
			if len(index[d]) < repair.MaxEntries {
				index[d] = append(index[d], id)
			} else if r.Urgent() {
				index[d][rand.N(repair.MaxEntries)] = id
			}
		}
	}
	return index, nil
}

func (qs *queries) overdueRows(device identity.DeviceID, index *overdueIndex, pause pauseFunc) (rows []*history.Record, err error) {
	if *index == nil {
		*index, err = qs.indexOverdue(pause)
		if err != nil {
			return nil, err
		}
	}
	for _, id := range (*index)[device] {
		if r, err := qs.hist.Get(id); err == nil && qs.outbox.awaitsReceipts(r) {
			rows = append(rows, r)
		}
	}
	return rows, nil
}

// ask adds rows to a query and sends it, in place of the unanswered one. A query is never more
// urgent than a wrap, which it must not overtake.
func (qs *queries) ask(ctx context.Context, q *queriedDevice, reader chat.Device, rec queryRecord, n repair.Note, rows []*history.Record) error {
	n.Restore = prekey.RestoredAt(newestNumber(reader))
	var life time.Duration
	for _, r := range rows {
		n.Add(qs.entryOf(r, reader))
		life = max(life, r.Left(qs.Elapsed()))
	}
	precedence := bundle.Routine
	rec.Urgent = q.urgent
	if rec.Urgent {
		precedence = bundle.Priority
	}
	sent, err := qs.notes.send(ctx, reader, n, precedence, min(life, epochs.ReceiptLife))
	if err != nil {
		return err
	}
	if rec.Query != nil {
		qs.outbox.PurgeOwn(ctx, *rec.Query)
	}
	rec.Query = &sent
	q.attempts++
	q.hurried = false
	return qs.store(q.id, rec)
}

// entryOf describes a message for a query to reader.
func (qs *queries) entryOf(r *history.Record, reader chat.Device) (repair.Chain, repair.Entry) {
	last := r.Sealings()[0]
	c := repair.Chain{Epoch: last.Epoch, Slot: last.Slot, Costly: qs.outbox.inNewestLargeEpoch(r)}
	if r.To() != identity.With(reader.User) {
		c.Kind, c.In = r.Kind, r.In
	}
	e := repair.Entry{Sent: r.SentMS, Index: last.Index}
	switch {
	case r.State == chat.StateRecalled, burnedAt(r, reader.User):
		e.Flags = repair.Erased
	case r.Remark(), r.Live():
		e.Flags = repair.Hidden
	}
	return c, e
}

// accepts reports whether an answer is still of use: its device was not restored since the query,
// and a page of a recheck is the one that is open.
func (qs *queries) accepts(reader chat.Device, n *repair.Note) bool {
	if rec := qs.stored(reader.ID); n.Recheck() {
		return n.Restore == rec.Restore && n.Before == rec.Before
	}
	return n.Restore >= prekey.RestoredAt(newestNumber(reader))
}

// answered schedules the next query to a device whose answer was applied.
func (qs *queries) answered(reader chat.Device, n *repair.Note, result repairResult) error {
	q, rec := qs.device(reader.ID), qs.stored(reader.ID)
	if rec.Before != 0 && !n.Recheck() {
		return nil // the query of the recheck is still open
	}
	rec.Query = nil
	rec.Before = nextPage(n)
	q.suspicious = true
	wait := repair.QueryPause.After(q.attempts)
	switch {
	case rec.Before != 0:
		qs.ledger.PageAnswered(qs.Cfg.Clock.Elapsed(), qs.Cfg.PathToUsers(reader.User))
		q.attempts = 0
		wait = 0
	case n.Recheck(), result.resent > 0, result.confirmed == repair.MaxEntries:
		qs.ledger.RefundQuery(qs.Device, qs.Cfg.PathToUsers(reader.User))
		q.attempts = 0
		wait = 0
	case result.confirmed > 0:
		q.attempts = 0
		wait = pathTo(qs.Cfg, 2, reader.User).Patience(q.urgent) // the other receipts may be on their way
	}
	q.keyDue = 0
	if result.keyWait > 0 {
		q.keyDue = qs.Cfg.Clock.Elapsed() + result.keyWait
		wait = min(wait, result.keyWait)
	}
	q.wake(qs.Cfg.Clock.Elapsed() + wait)
	return qs.store(reader.ID, rec)
}
