package atak

import (
	"cmp"
	"context"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"outrider/atak/cot"
	"outrider/atak/internal/cursor"
	"outrider/mesh/memory"
)

const (
	maxBacklog = 2048             // messages in memory per client; further ones are read from the history later
	sendWindow = 64               // messages in the client's queue, where an urgent one cannot overtake them
	rescanTime = 24 * time.Hour   // between scans of the history, which also prune the cursor
	retryTime  = 5 * time.Second  // after a failed scan
	restTime   = 30 * time.Second // longest sleep of a delivery that has nothing to do
	received   = "y"              // the cursor's value for an item that the device has and that never changes
)

// A historyLister is a User that can list its whole history. Without it, devices get only unread messages.
type historyLister interface {
	// History visits all messages except positions, newest first within each conversation.
	History(ctx context.Context, visit func(Message)) error
}

func visitHistory(ctx context.Context, u User, visit func(Message)) error {
	if h, ok := u.(historyLister); ok {
		return h.History(ctx, visit)
	}
	list, err := u.Unread(ctx, math.MaxInt32)
	for _, m := range slices.Backward(list) {
		visit(m)
	}
	return err
}

// A recipient is the part of a client that a delivery uses.
type recipient interface {
	// key returns the device's key in the registry, or "" while the device is unknown.
	key() string
	hush()
	notice(id, text string) cot.Event
	chatEvent(context.Context, Message) cot.Event
	receiptEvents(m Message, s sent, has func(key string) bool) []keyedEvent
	localEvent(cot.Event) cot.Event
	sendThen(e cot.Event, written func())
	pace(context.Context)
}

// A keyedEvent is an event with its cursor key, which ensures that a device gets it once.
type keyedEvent struct {
	key string
	cot.Event
}

// A delivery sends one client the texts, files and receipts that its cursor lacks.
type delivery struct {
	to       recipient
	user     User
	registry *registry
	cursor   *cursor.Tracker
	offers   *offers
	now      func() time.Time

	inbox   *mailbox
	local   atomic.Bool // another device of the user has sent something
	window  chan struct{}
	maxText int // limit on the bytes of text in backlog

	// Only run uses these.
	device   string    // the device for which the history was scanned
	backlog  []Message // in the order of sending
	more     bool      // the history has messages that did not fit in backlog
	nextScan time.Time
	waiting  map[MessageID]Message // files just sent, whose sender may have to be told that they wait
}

// rank returns the sort key for a backlog: urgent messages first, then direct messages, receipts
// and group messages.
func (m Message) rank() int {
	switch {
	case m.Out:
		return 2
	case m.Urgency > 0:
		return -m.Urgency
	case m.Group.In == "":
		return 1
	}
	return 3
}

// cursorKey returns the key of an incoming message in a cursor, or "" if there is nothing to send.
func (m Message) cursorKey() string {
	switch {
	case m.Out:
	case m.Withheld != "" && m.Kind == Place:
		return "withheld/" + string(m.Peer.ID)
	case m.Withheld != "":
		return "withheld/" + string(m.ID)
	case m.Kind == Text && m.Text != "":
		return string(m.versionID())
	case m.Kind == Package && m.File.Complete:
		return string(m.ID)
	}
	return ""
}

// setBaseline records the messages that the user had read before their first device connected. They
// are not sent to any device.
func (r *registry) setBaseline(ctx context.Context, u User, now time.Time) error {
	if r.store.Get(devicesTable, baselineTable) != "" {
		return nil
	}
	read := map[string]string{}
	err := visitHistory(ctx, u, func(m Message) {
		if key := m.cursorKey(); key != "" && !m.isNews(now) && !m.editedLately(now) {
			read[key] = received
		}
	})
	if err == nil && r.store.Get(devicesTable, baselineTable) == "" {
		r.check(r.store.SetAll(baselineTable, read))
		r.check(r.store.Set(devicesTable, baselineTable, received))
	}
	return err
}

func (d *delivery) has(key string) bool { return d.cursor.Get(key) == received }

// isPending reports whether the device still lacks a message, or a receipt for an outgoing one.
func (d *delivery) isPending(m Message) bool {
	if m.Out {
		return len(d.receipts(m)) > 0
	}
	key := m.cursorKey()
	return key != "" && !d.has(key) && !d.offers.knows(key) && d.registry.store.Get(baselineTable, key) == ""
}

func (d *delivery) receipts(m Message) []keyedEvent {
	delete(d.waiting, m.ID)
	s, ok := d.registry.sent(d.user, d.to.key(), m)
	if !ok {
		return nil
	}
	if s.File && !m.Delivered && m.Failed == "" && s.isRecent(d.now()) {
		d.waiting[m.ID] = m
	}
	return d.to.receiptEvents(m, s, d.has)
}

func (d *delivery) run(ctx context.Context) {
	var files sync.WaitGroup
	defer files.Wait()
	files.Go(func() { d.offers.run(ctx) })
	tick := time.NewTicker(time.Second)
	defer tick.Stop()
	for ctx.Err() == nil {
		if d.step(ctx) {
			continue
		}
		if len(d.backlog) == 0 && len(d.waiting) == 0 && !d.cursor.InFlight() {
			d.rest(ctx, tick)
			continue
		}
		select {
		case <-d.inbox.ready:
		case <-tick.C:
			d.cursor.Poll()
			d.reportFetched(ctx)
			for _, m := range d.waiting {
				d.add(m)
			}
		case <-ctx.Done():
		}
	}
}

// rest waits for a message, a write to the client or the next scan, and skips the ticks until then.
func (d *delivery) rest(ctx context.Context, tick *time.Ticker) {
	select {
	case <-d.inbox.ready:
	case <-d.cursor.Wrote():
	case <-time.After(min(restTime, time.Until(d.nextScan))):
	case <-ctx.Done():
	}
	select {
	case <-tick.C:
	default:
	}
}

// A fetchReporter is a User that can tell authors that their messages and alerts have reached a device.
type fetchReporter interface {
	// Fetched takes values of Message.ID and Item.FetchID.
	Fetched(ctx context.Context, ids []string) error
}

func (d *delivery) reportFetched(ctx context.Context) {
	ids := d.cursor.Arrived()
	if u, ok := d.user.(fetchReporter); ok && len(ids) > 0 {
		if err := u.Fetched(ctx, ids); err != nil {
			d.registry.log.Debug("atak: confirm what a device has", "err", err)
		}
	}
}

// step sends the most important message, and reports whether there was one.
func (d *delivery) step(ctx context.Context) bool {
	device := d.to.key()
	if d.inbox.incomplete.Swap(false) || device != d.device || d.more && len(d.backlog) == 0 || !time.Now().Before(d.nextScan) {
		d.scan(ctx, device)
	}
	for _, m := range d.inbox.take() {
		d.add(m)
	}
	if device == "" {
		if len(d.backlog) > 0 {
			d.to.hush()
		}
		return false
	}
	if d.local.Swap(false) {
		for _, e := range d.registry.localEvents(device) {
			d.send(ctx, e.key, d.to.localEvent(e.Event))
		}
	}
	if len(d.backlog) == 0 {
		d.backlog = nil
		return false
	}
	m := d.backlog[0]
	d.backlog = d.backlog[1:]
	switch {
	case m.Out:
		for _, e := range d.receipts(m) {
			d.send(ctx, e.key, e.Event)
		}
	case m.Withheld != "":
		d.send(ctx, m.cursorKey(), d.to.notice("about-"+string(m.ID), m.Peer.Name+": "+m.Withheld+". It opens when a newer policy allows it."))
	case m.Kind == Text:
		d.send(ctx, m.cursorKey(), d.to.chatEvent(ctx, m), d.cursor.Expect(string(m.ID)))
	default:
		d.offers.add(m)
	}
	return true
}

// add updates the backlog with a message's newest state. A recalled message is removed.
func (d *delivery) add(m Message) {
	old := slices.IndexFunc(d.backlog, func(o Message) bool { return o.ID == m.ID })
	switch owed := d.isPending(m); {
	case old >= 0 && owed:
		d.backlog[old] = m
	case old >= 0:
		d.backlog = slices.Delete(d.backlog, old, old+1)
	case owed:
		at, _ := slices.BinarySearchFunc(d.backlog, m.rank()+1, func(o Message, rank int) int { return o.rank() - rank })
		d.backlog = slices.Insert(d.backlog, at, m)
		d.trim()
	}
}

// maxBacklogText is how many bytes of text are kept in memory for one client.
func maxBacklogText() int {
	if memory.Small() {
		return 1 << 20
	}
	return math.MaxInt
}

func (d *delivery) trim() {
	n := 0
	for text := 0; n < min(len(d.backlog), maxBacklog) && text < d.maxText; n++ {
		text += len(d.backlog[n].Text)
	}
	if n < len(d.backlog) {
		d.backlog, d.more = slices.Delete(d.backlog, n, len(d.backlog)), true
	}
}

// scan fills the backlog from the history.
func (d *delivery) scan(ctx context.Context, device string) {
	d.device = device
	notices := slices.DeleteFunc(d.backlog, func(m Message) bool { return m.Withheld == "" }) // a scan would not find the notices of withheld positions
	d.backlog = nil
	d.more = false
	d.nextScan = time.Now().Add(rescanTime)
	d.local.Store(true)
	var older []Message
	text := 0 // bytes in older
	merge := func() {
		text = 0
		slices.Reverse(older)
		d.backlog = append(older, d.backlog...)
		older = nil
		slices.SortStableFunc(d.backlog, func(a, b Message) int { return cmp.Or(a.rank()-b.rank(), a.Sent.Compare(b.Sent)) })
		d.trim()
	}
	err := d.registry.setBaseline(ctx, d.user, d.now())
	if err == nil {
		err = visitHistory(ctx, d.user, func(m Message) {
			if d.isPending(m) {
				text += len(m.Text)
				older = append(older, m)
				if len(older) == maxBacklog || text > d.maxText/4 {
					merge()
				}
			}
		})
	}
	merge()
	for _, m := range notices {
		if !slices.ContainsFunc(d.backlog, func(o Message) bool { return o.ID == m.ID }) {
			d.add(m)
		}
	}
	if err != nil {
		d.nextScan = time.Now().Add(retryTime)
		d.registry.log.Debug("atak: read the history", "err", err)
	} else if device != "" {
		d.registry.store.Prune(cursorTable+device, sentTable+device, baselineTable)
		d.registry.ids.Prune()
	}
}

// send queues an event unless the cursor has its key. The functions in then run when the event has
// been written.
func (d *delivery) send(ctx context.Context, key string, e cot.Event, then ...func()) {
	if d.has(key) {
		return
	}
	d.to.pace(ctx)
	select {
	case d.window <- struct{}{}:
		written := d.cursor.Queue(key, received)
		d.to.sendThen(e, func() {
			written()
			for _, do := range then {
				do()
			}
			<-d.window
		})
	case <-ctx.Done():
	}
}
