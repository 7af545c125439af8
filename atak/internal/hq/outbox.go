package hq

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"outrider/atak/stream"
)

const (
	maxAttempts = 3 // while the contact stays online; some clients send no receipts
	textRetry   = 30 * time.Second
	fileRetry   = 5 * time.Minute
	sendBurst   = 20 // events per second and direction; goatak drops what exceeds a client's queue of 50
)

// An outgoing is a member's message that its contact has not confirmed.
type outgoing struct {
	Message         // without its text, which is read again for each attempt
	to       string // callsign
	key      string // its id at the server
	attempts int
	tried    time.Time
	transfer transfer
	uploaded *share
	// inherited: an earlier run may have sent it, or a version before an edit may have left.
	inherited bool
	recalled  bool // its author is still to be told that the recall may be too late
	// uploadBegan is set by the upload's goroutine. The server may keep a file whose upload has failed.
	uploadBegan atomic.Bool
}

// mayHaveLeft reports whether the server may have this message or an earlier version of it.
func (o *outgoing) mayHaveLeft() bool {
	return o.inherited || o.uploadBegan.Load() || !o.tried.IsZero()
}

// fate stops a message's upload, and says how far the message has got. Its author must not take
// one that has left end-to-end encryption for unsent.
func (o *outgoing) fate() string {
	o.transfer.stop() // or an upload could begin after the answer
	switch {
	case !o.tried.IsZero():
		return "was sent to the server, but is unconfirmed and will not be repeated"
	case o.mayHaveLeft():
		return "may have reached the server, but is unconfirmed and will not be repeated"
	}
	return "was not forwarded"
}

// due reports whether to send the message to its contact. It is repeated if either side has
// reconnected, or if the contact is heard again and still has not answered.
func (o *outgoing) due(c *contact) bool {
	retry := textRetry
	if o.File {
		retry = fileRetry
	}
	return c.online() && (o.tried.Before(c.since) || c.heard.Sub(o.tried) > retry)
}

// An outbox forwards members' messages. The queue is the gateway user's history: only the
// messages that need no further attempt are recorded.
type outbox struct {
	host     Host
	members  *members
	contacts *contacts
	files    *fileServer
	uploads  *worker
	listings *listings
	losses   *stream.Losses
	settled  table[string] // message ids, by key

	pending  map[string]*outgoing // by message id
	overflow bool                 // the history has messages that did not fit
	scanned  bool                 // all that was in the history at the start has been queued
}

// scan finds the waiting messages in the history, and forgets those that have left it.
func (ob *outbox) scan(ctx context.Context) error {
	ob.overflow = false
	gone := ob.settled.all()
	err := ob.host.History(ctx, func(m Message) {
		delete(gone, digest(m.Version))
		ob.add(m)
	})
	if err == nil {
		ob.scanned = ob.scanned || !ob.overflow
		ob.settled.delete(slices.Collect(maps.Keys(gone))...)
	}
	return err
}

// add queues a message that is addressed to a contact, and reports whether it is new.
func (ob *outbox) add(m Message) bool {
	to, _, addressed := SplitAddress(m.Text)
	key := digest(m.Version)
	_, settled := ob.settled.get(key)
	old := ob.pending[m.ID]
	switch {
	case m.Text == "" && m.Failed == "":
		if old != nil && !old.expiresWithin(time.Minute) { // it was recalled; step reports an expiry
			old.transfer.stop()
			old.recalled = true
		}
		return false
	case m.Out || m.Partial || settled || old != nil && old.key == key:
		return false
	case m.OfEmergency && old == nil:
		return false
	case !addressed && old == nil && (ob.members.byUID[m.Peer] == nil || m.Read): // for the gateway user in person
		return false
	case old == nil && len(ob.pending) >= maxPending:
		ob.overflow = true
		return false
	}
	ob.drop(m.ID)
	m.Text = ""
	fromEarlierRun := addressed && !ob.scanned
	editedAfterLeaving := m.Edited // an earlier version that is not pending was settled, or belongs to an earlier run
	if old != nil {
		editedAfterLeaving = old.mayHaveLeft()
	}
	ob.pending[m.ID] = &outgoing{Message: m, to: to, key: key, inherited: fromEarlierRun || editedAfterLeaving}
	return true
}

func (ob *outbox) drop(id string) {
	if o := ob.pending[id]; o != nil {
		o.transfer.stop()
		delete(ob.pending, id)
	}
}

func (ob *outbox) settle(o *outgoing) {
	ob.settled.set(o.key, o.ID)
	ob.drop(o.ID)
}

// fail tells a message's author why there will be no further attempt.
func (ob *outbox) fail(ctx context.Context, o *outgoing, reason stream.Reason, why string) {
	kind, what := stream.Chat, "Your message of "
	if o.File {
		kind, what = stream.File, "Your file of "
	}
	text := what + o.Sent.Add(ob.host.ClockAhead()).UTC().Format("15:04:05") + " UTC to " + cmp.Or(o.to, "the TAK server") + " " + why + "."
	_, err := ob.host.SendText(ctx, o.Peer, text, "hq-"+digest(o.key, text))
	if _, refused := errors.AsType[Refusal](err); err == nil || refused {
		ob.losses.Add(kind, reason, 1)
		ob.settle(o)
	}
}

// step sends the messages that are due, the most urgent first.
func (ob *outbox) step(ctx context.Context) {
	queue := slices.SortedFunc(maps.Values(ob.pending), func(a, b *outgoing) int { return cmp.Or(b.Urgency-a.Urgency, a.Sent.Compare(b.Sent)) })
	sent := 0
	for _, o := range queue {
		from, to := ob.members.reachable(o.Peer), ob.contacts.find(o.to)
		switch {
		case o.recalled && !o.mayHaveLeft():
			ob.drop(o.ID)
		case o.recalled:
			ob.fail(ctx, o, stream.Failed, o.fate()+": your recall does not erase it there")
		case ob.members.byUID[o.Peer] == nil:
			ob.fail(ctx, o, stream.Forbidden, o.fate()+": no policy at this gateway allows it; ask an admin for the option tak-gateway")
		case o.Failed != "":
			ob.fail(ctx, o, stream.Forbidden, o.fate()+": "+o.Failed)
		case o.to == "":
			ob.fail(ctx, o, stream.NoReceiver, o.fate()+": begin the text or the file's name with [CALLSIGN], or send a report with --contact CALLSIGN")
		case to == nil:
			ob.fail(ctx, o, stream.NoReceiver, o.fate()+": this gateway has not seen that callsign at the server")
		case o.expiresWithin(0):
			ob.expire(ctx, o)
		case from == nil || !o.due(to) || sent >= sendBurst:
		case o.attempts >= maxAttempts:
			ob.fail(ctx, o, stream.Failed, "was sent three times, but their device has not confirmed it")
		case o.File && o.uploaded == nil:
			ob.upload(ctx, o)
		default:
			ob.send(ctx, o, from, to)
			sent++
		}
	}
}

func (m Message) expiresWithin(d time.Duration) bool {
	return !m.Expires.IsZero() && time.Until(m.Expires) < d
}

// expire gives up a message once the history has erased it. The clock alone may be wrong.
func (ob *outbox) expire(ctx context.Context, o *outgoing) {
	m, err := ob.host.Message(ctx, o.ID)
	if errors.Is(err, ErrGone) || err == nil && m.Text == "" {
		ob.fail(ctx, o, stream.Failed, o.fate()+": it has expired")
	} else {
		o.Expires = time.Now().Add(textRetry)
	}
}

// current reads a message again, so that nothing leaves after a recall. It returns the text
// without its address.
func (ob *outbox) current(ctx context.Context, o *outgoing) (text string, ok bool) {
	m, err := ob.host.Message(ctx, o.ID)
	_, text, ok = SplitAddress(m.Text)
	o.Failed = m.Failed
	if errors.Is(err, ErrGone) || err == nil && (o.Failed != "" || !ok || m.Version != o.Version) {
		ob.add(m)
		return "", false
	}
	return text, err == nil
}

func (ob *outbox) send(ctx context.Context, o *outgoing, from *member, to *contact) {
	text, ok := ob.current(ctx, o)
	if !ok {
		return
	}
	e := chatEvent(from.party(), to.party, o.key, o.Note+text, o.Sent)
	if o.File {
		e = offerEvent(from.party(), to.party, o.key, *o.uploaded)
	}
	if !ob.members.send(from, e) {
		return
	}
	if o.tried.Before(to.since) {
		o.attempts = 0
	}
	o.attempts++
	o.tried = time.Now()
}

func (ob *outbox) upload(ctx context.Context, o *outgoing) {
	if !ob.uploads.canStart(&o.transfer) {
		return
	}
	name, ok := ob.current(ctx, o)
	if allowed, _ := ob.host.Allows(o.Peer); !ok || !allowed {
		return
	}
	var file share
	ob.uploads.start(ctx, &o.transfer, func(ctx context.Context) error {
		p, err := ob.host.Package(ctx, o.ID, name)
		if err != nil {
			return err
		}
		defer p.Close()
		o.uploadBegan.Store(true)
		if ctx.Err() != nil { // the loop has given up, and may have reported the file as unsent
			return ctx.Err()
		}
		ob.listings.expect(o, p)
		file, err = ob.files.upload(ctx, p, o.Peer)
		return err
	}, func(refusal Refusal) {
		o.uploaded, o.Failed = &file, string(refusal)
	})
}

// confirm passes a contact's receipt to the message's author, and reports whether the message is known.
func (ob *outbox) confirm(ctx context.Context, r receipt) bool {
	id, known := ob.settled.get(r.id)
	var waiting *outgoing
	for _, o := range ob.pending {
		if o.key == r.id {
			waiting = o
			id, known = o.ID, true
		}
	}
	if !known {
		return false
	}
	if r.kind == typeAck { // the download has failed, and the offer will be repeated
		return true
	}
	m, err := ob.host.Message(ctx, id)
	if err == nil && digest(m.Version) == r.id {
		err = ob.host.Confirm(ctx, id, r.kind == typeRead)
	}
	if err == nil && waiting != nil {
		ob.settle(waiting)
	}
	return true
}
