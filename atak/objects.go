package atak

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"outrider/atak/cot"
	"outrider/atak/object"
	"outrider/atak/stream"
)

// A board is what a desk knows of the map beyond the node's items. Events are queued under
// mu, so that none overtakes a newer one.
type board struct {
	mu       sync.Mutex
	origins  *memory[origin]             // by uid
	news     map[*client]map[string]bool // uids that have changed while a client is given all
	alerts   map[string]*alert
	repeated time.Time
	waiting  map[placing]waiter // the newest of what moves faster than the mesh is told
}

// An origin is the client that has said something: it does not get that back.
type origin struct {
	client *client
	body   [sha256.Size]byte
}

// A waiter is an event that goes when it is due.
type waiter struct {
	cot.Event
	due time.Time
}

// A placing is an object in one conversation.
type placing struct {
	uid string
	to  ConversationID
}

const (
	twiceTime  = 10 * time.Second // within which the same again is no new act of a person
	maxWaiting = 2000             // objects that wait for their turn
)

// pick returns what is shown of the items of one uid. Without an event it is a deleted one.
func pick(items []Item) (best Item, event *cot.Event) {
	for _, it := range items {
		e, err := object.Unpack(it.Key, it.Body)
		stands := err == nil && it.Personal == object.IsAlert(e.Type)
		later := object.Compare(it.Personal, it.Version, best.Personal, best.Version) >= 0
		switch {
		case stands && (event == nil || later):
			best, event = it, &e
		case it.Deleted && event == nil && later:
			best = it
		}
	}
	return best, event
}

// shelved lists the objects, or those of a uid, by uid and the oldest first. It leaves out
// the channels that are off, but for alerts.
func (d *desk) shelved(ctx context.Context, uid string) (out [][]Item, err error) {
	items, err := d.user.Items(ctx, object.Space, uid)
	at := map[string]int{}
	for _, it := range items {
		if it.Space != object.Space || !it.Personal && !d.roll.hears(ctx, it.In) {
			continue
		}
		if _, known := at[it.Key]; !known {
			at[it.Key], out = len(out), append(out, nil)
		}
		out[at[it.Key]] = append(out[at[it.Key]], it)
	}
	return out, err
}

// objects returns what stands on the user's map.
func (d *desk) objects(ctx context.Context) (out []cot.Event, err error) {
	all, err := d.shelved(ctx, "")
	for _, items := range all {
		if it, e := pick(items); e != nil {
			out = append(out, d.srv.dress(it, *e))
		}
	}
	return out, err
}

// dress makes an object what a client gets: marked as having been here.
func (s *Server) dress(it Item, e cot.Event) cot.Event {
	if it.Personal {
		e = s.raised(it, e)
	}
	e.Detail = slices.Clone(e.Detail)
	if e.Find("_flow-tags_") == nil {
		e.Detail = append(e.Detail, cot.E("_flow-tags_"))
	}
	tags := e.Find("_flow-tags_")
	tags.Attrs = slices.Clone(tags.Attrs)
	tags.Set(s.tag, s.cfg.Now().UTC().Format(time.RFC3339))
	return e
}

// objectEvent is what a client gets of an item: the object, the alert, or what ends them.
func (s *Server) objectEvent(it Item) (cot.Event, bool) {
	switch _, e := pick([]Item{it}); {
	case it.Space != object.Space:
	case e != nil:
		return s.dress(it, *e), true
	case !it.Deleted || object.Reserved(it.Key):
	case it.Personal:
		return s.cancelled(it), true
	default:
		return s.takeOff(it.Key, "none"), true
	}
	return cot.Event{}, false
}

// showObject queues an event of an object, unless it would move or remove the device itself.
func (c *client) showObject(uid string, e cot.Event) {
	if own, _, _ := c.identity(); own != uid {
		c.show(e)
	}
}

// objectChanged shows the clients what stands under a uid now.
func (d *desk) objectChanged(ctx context.Context, changed Item) {
	all, err := d.shelved(ctx, changed.Key)
	if err != nil {
		d.srv.log.Warn("atak: read an object", "err", err)
		return
	}
	items := slices.Concat(all...)
	if changed.Deleted { // one that has ended is not listed
		items = append(items, changed)
	}
	it, _ := pick(items)
	e, ok := d.srv.objectEvent(it)
	if !ok {
		return
	}
	b := &d.board
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, uids := range b.news {
		uids[it.Key] = true
	}
	if known := d.noteAlert(it); known {
		return
	}
	from, _ := b.origins.get(MessageID(it.Key))
	if !it.Mine || from.body != sha256.Sum256(it.Body) {
		b.origins.change(MessageID(it.Key), func(_ origin, known bool) (origin, bool) { return origin{}, known })
		from.client = nil
	}
	for _, c := range d.all() {
		if c != from.client {
			c.showObject(it.Key, e)
		}
	}
}

// furnish gives a client all objects, alerts first, and takes off what was deleted while it
// was away.
func (d *desk) furnish(ctx context.Context, c *client) {
	b, news := &d.board, map[string]bool{}
	b.mu.Lock()
	if b.news[c] != nil {
		b.mu.Unlock()
		return // it is being given them
	}
	b.news[c] = news
	b.mu.Unlock()
	defer func() {
		b.mu.Lock()
		defer b.mu.Unlock()
		delete(b.news, c)
	}()
	all, err := d.shelved(ctx, "")
	if err != nil {
		d.srv.log.Warn("atak: read objects", "err", err)
	}
	for _, alerts := range []bool{true, false} {
		for _, items := range all {
			if slices.ContainsFunc(items, func(it Item) bool { return it.Personal }) != alerts {
				continue
			}
			it, _ := pick(items)
			e, ok := d.srv.objectEvent(it)
			c.pace(ctx)
			b.mu.Lock()
			if ok && !news[it.Key] {
				d.noteAlert(it)
				c.showObject(it.Key, e)
			}
			b.mu.Unlock()
		}
	}
}

// placed carries an object of a client, or its deletion.
func (d *desk) placed(ctx context.Context, c *client, e cot.Event) {
	to, err := d.receivers(ctx, e)
	if err == nil && e.Type == deletion {
		err = d.erase(ctx, c, e.Find("link").Attr("uid"), to)
	} else if err == nil {
		err = d.putAll(ctx, c, e, to)
	}
	switch {
	case err == nil:
	case isCall(e.Type):
		c.refuse(&e, reasonOf(err), "NOBODY WAS ALERTED"+toWhom(err)+": "+err.Error()+". Write to somebody, or use your voice.")
	case object.Moves(&e):
		d.srv.lose(stream.KindOf(e.Type), reasonOf(err))
		c.tellOnce("tracks", "Tracks of your device are not sent: "+err.Error())
	case e.Type == deletion:
		c.refuse(&e, reasonOf(err), "It is deleted on your device only: "+err.Error())
	default:
		c.refuse(&e, reasonOf(err), cmp.Or(e.Callsign(), "It")+" was not sent"+toWhom(err)+": "+err.Error())
	}
}

// receivers are whom an object goes to; one without a conversation is everybody. An alert
// is for everybody whatever channels are on.
func (d *desk) receivers(ctx context.Context, e cot.Event) ([]Person, error) {
	to, err := d.dests(ctx, e)
	switch {
	case err != nil || to != nil:
		return to, err
	case e.Type == deletion:
		return nil, nil
	case object.IsAlert(e.Type) || d.roll.hears(ctx, ""):
		return []Person{{}}, nil
	}
	if to, err = d.roll.tuned(ctx); err == nil && len(to) == 0 {
		err = errChannelsOff
	}
	return to, err
}

// A partly is an error for some of several receivers.
type partly struct {
	error
	missed []Person
}

func (p *partly) Unwrap() error { return p.error }

func toWhom(err error) string {
	if p, is := errors.AsType[*partly](err); is {
		return " (" + namesOf(p.missed) + "; the others get it)"
	}
	return ""
}

func (d *desk) putAll(ctx context.Context, c *client, e cot.Event, to []Person) error {
	var failed partly
	for _, p := range to {
		if err := d.put(ctx, c, p.In, e, object.Moves(&e)); err != nil {
			failed = partly{err, append(failed.missed, p)}
		}
	}
	if n := len(failed.missed); n > 0 && n < len(to) {
		return &failed
	}
	return failed.error
}

// relay carries an event that no client of the user has made, or its deletion; to nobody
// is to everybody. Each uid goes once in the interval of positions at most.
func (d *desk) relay(ctx context.Context, to ConversationID, e cot.Event) error {
	switch {
	case e.Type == deletion:
		return d.erase(ctx, nil, e.Find("link").Attr("uid"), []Person{{In: to}})
	case e.Type == object.Cancel:
		_, err := d.user.DeleteItem(ctx, ItemDraft{To: to, Space: object.Space, Key: e.UID, Personal: true, Flash: true, TTL: object.AlertLife})
		return err
	}
	return d.put(ctx, nil, to, e, !isCall(e.Type))
}

// put makes an item of an event, unless that says nothing new. One that moves waits for its turn.
func (d *desk) put(ctx context.Context, from *client, to ConversationID, e cot.Event, moves bool) error {
	body, err := object.Pack(e)
	if err != nil {
		return err
	}
	if len(body) > object.MaxBody {
		return errLargeObject
	}
	draft := ItemDraft{To: to, Space: object.Space, Key: e.UID, Body: body, Personal: object.IsAlert(e.Type), Urgent: isCall(e.Type), TTL: object.Life(&e)}
	draft.Flash = draft.Personal
	items, err := d.user.Items(ctx, object.Space, e.UID)
	if err != nil {
		return err
	}
	old, was := pick(slices.DeleteFunc(items, func(it Item) bool { return !it.Mine || !it.isIn(to) }))
	age := d.srv.cfg.Now().Sub(old.Changed)
	b := &d.board
	b.mu.Lock()
	delete(b.waiting, placing{e.UID, to})
	switch {
	case was == nil || old.Failed && !draft.Personal:
	case draft.Personal && !alertChanged(was, &e, age), object.Same(*was, e) && (age < twiceTime || moves && age < was.Span()/2):
		body = nil
	case moves && age < d.srv.cfg.Interval && len(b.waiting) < maxWaiting:
		b.waiting[placing{e.UID, to}], body = waiter{e, old.Changed.Add(d.srv.cfg.Interval)}, nil
	}
	if body != nil {
		b.origins.change(MessageID(e.UID), func(origin, bool) (origin, bool) { return origin{from, sha256.Sum256(body)}, true })
	}
	b.mu.Unlock()
	if body != nil {
		_, err = d.user.PutItem(ctx, draft)
	}
	return err
}

func (it Item) isIn(c ConversationID) bool { return it.In == c || c == "" && it.Everybody }

// putWaiting offers again what has waited for its turn.
func (d *desk) putWaiting(ctx context.Context) {
	d.board.mu.Lock()
	waiting := maps.Clone(d.board.waiting)
	d.board.mu.Unlock()
	for at, w := range waiting {
		if d.srv.cfg.Now().Before(w.due) {
			continue
		}
		e := w.Event
		from, _ := d.board.origins.get(MessageID(e.UID))
		if err := d.put(ctx, from.client, at.to, e, true); err != nil {
			d.srv.lose(stream.KindOf(e.Type), reasonOf(err))
			if from.client != nil {
				from.client.tellOnce("tracks", "Tracks of your device are not sent: "+err.Error())
			}
		}
	}
}

// erase deletes an object for some, or with none wherever it stands. What nobody was given
// needs no word.
func (d *desk) erase(ctx context.Context, from *client, uid string, to []Person) error {
	if uid == "" {
		return fmt.Errorf("%w: it names nothing to delete", object.ErrInvalid)
	}
	items, err := d.user.Items(ctx, object.Space, uid)
	for _, it := range items {
		_, e := pick([]Item{it})
		if e == nil || it.Personal || to != nil && !slices.ContainsFunc(to, func(p Person) bool { return it.isIn(p.In) }) {
			continue
		}
		d.board.mu.Lock()
		maps.DeleteFunc(d.board.waiting, func(at placing, _ waiter) bool { return at.uid == uid })
		d.board.origins.change(MessageID(uid), func(origin, bool) (origin, bool) { return origin{from, sha256.Sum256(nil)}, true })
		d.board.mu.Unlock()
		_, failed := d.user.DeleteItem(ctx, ItemDraft{To: it.In, Space: object.Space, Key: uid, TTL: object.Life(e)})
		err = errors.Join(err, failed)
	}
	return err
}

var errLargeObject = fmt.Errorf("it has more than %d KiB; send it in a data package", object.MaxBody>>10)

// reasonOf says under which reason a refusal is counted.
func reasonOf(err error) stream.Reason {
	_, rule := errors.AsType[*Forbidden](err)
	_, address := errors.AsType[misaddressed](err)
	switch {
	case rule:
		return stream.Forbidden
	case address || errors.Is(err, ErrNotFound):
		return stream.NoReceiver
	case errors.Is(err, errLargeObject):
		return stream.TooLarge
	case errors.Is(err, object.ErrInvalid):
		return stream.Malformed
	case errors.Is(err, ErrFull):
		return stream.Full
	}
	return stream.Failed
}
