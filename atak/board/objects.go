package board

import (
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
)

// An Item is the version of an object that counts in one conversation.
type Item struct {
	In               ConversationID
	Everybody        bool   // all people of the network are in that
	Key              string // the uid
	Body             []byte
	Deleted          bool // also when its time is over
	Personal, Mine   bool // only alerts are personal
	Version          uint64
	Author           Person
	Changed, Expires time.Time

	// Of what this node has sent: for how many it is, who has it, and whether it is stuck here.
	Readers int
	Reached []string
	Failed  bool
	AtNode  []string // beside Reached: who has an alert only on their node

	FetchID string // of a received alert that no client has confirmed
}

// A Draft is a new version of an object; without a body its deletion.
type Draft struct {
	To            ConversationID
	UID           string
	Body          []byte
	Alert, Urgent bool
	TTL           time.Duration
}

// Objects carries objects between the screens of a session and its items. Events are queued
// under mu, so that none overtakes a newer one.
type Objects struct {
	Config

	mu       sync.Mutex
	origins  map[string]origin          // by uid
	news     map[Screen]map[string]bool // uids that have changed while a screen is given all
	alerts   map[string]*alert
	repeated time.Time
	waiting  map[placing]waiter // the newest of what moves faster than the mesh is told
}

// NewObjects makes those of a session.
func NewObjects(c Config) *Objects {
	return &Objects{Config: c, origins: map[string]origin{}, news: map[Screen]map[string]bool{}, alerts: map[string]*alert{}, waiting: map[placing]waiter{}}
}

// An origin is the client that has said something: it does not get that back.
type origin struct {
	client Screen
	body   [sha256.Size]byte
}

// A waiter is an event that goes when it is due.
type waiter struct {
	cot.Event
	from Screen
	due  time.Time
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
func (o *Objects) shelved(ctx context.Context, uid string) (out [][]Item, err error) {
	items, err := o.Desk.Items(ctx, uid)
	at := map[string]int{}
	for _, it := range items {
		if !it.Personal && !o.Desk.Hears(ctx, it.In) {
			continue
		}
		if _, known := at[it.Key]; !known {
			at[it.Key], out = len(out), append(out, nil)
		}
		out[at[it.Key]] = append(out[at[it.Key]], it)
	}
	return out, err
}

// Events returns what stands on the user's map.
func (o *Objects) Events(ctx context.Context) (out []cot.Event, err error) {
	all, err := o.shelved(ctx, "")
	for _, items := range all {
		if it, e := pick(items); e != nil {
			out = append(out, o.Dress(it, *e))
		}
	}
	return out, err
}

// Dress makes an object what a client gets: marked as having been here.
func (v Voice) Dress(it Item, e cot.Event) cot.Event {
	if it.Personal {
		e = v.raised(it, e)
	}
	e.Detail = slices.Clone(e.Detail)
	if e.Find("_flow-tags_") == nil {
		e.Detail = append(e.Detail, cot.E("_flow-tags_"))
	}
	tags := e.Find("_flow-tags_")
	tags.Attrs = slices.Clone(tags.Attrs)
	tags.Set(v.Tag, v.Now().UTC().Format(time.RFC3339))
	return e
}

// Object is what a client gets of an item: the object, the alert, or what ends them.
func (v Voice) Object(it Item) (cot.Event, bool) {
	switch _, e := pick([]Item{it}); {
	case e != nil:
		return v.Dress(it, *e), true
	case !it.Deleted || object.Reserved(it.Key):
	case it.Personal:
		return v.cancelled(it), true
	default:
		return v.TakeOff(it.Key, "none"), true
	}
	return cot.Event{}, false
}

// showObject queues an event of an object, unless it would move or remove the device itself.
func showObject(c Screen, uid string, e cot.Event) {
	if c.Device() != uid {
		c.Show(e)
	}
}

// A Screen may remember which version of an object its client has stored.
type storingScreen interface {
	// ShowStored is Show, unless the client has that version. Without an event it has made it.
	ShowStored(uid, version string, e *cot.Event)
}

// A Screen may find out that its client has got an event.
type confirmingScreen interface {
	// ShowConfirmed is Show, and confirms an Item.FetchID once the event is there.
	ShowConfirmed(id string, e cot.Event)
}

// showItem is showObject, but sends only once what clients keep across their restarts.
func showItem(c Screen, it Item, e cot.Event, isOrigin bool) {
	s, stores := c.(storingScreen)
	confirming, confirms := c.(confirmingScreen)
	switch {
	case c.Device() == it.Key:
	case stores && (it.Deleted || !it.Personal && e.Find("archive") != nil):
		version := fmt.Sprintf("%.6x", sha256.Sum256(fmt.Appendf(nil, "%d %t %s", it.Version, it.Deleted, it.Body)))
		if isOrigin {
			s.ShowStored(it.Key, version, nil)
		} else {
			s.ShowStored(it.Key, version, &e)
		}
	case confirms && it.FetchID != "":
		confirming.ShowConfirmed(it.FetchID, e)
	case !isOrigin:
		c.Show(e)
	}
}

// Changed shows the clients what stands under a uid now.
func (o *Objects) Changed(ctx context.Context, changed Item) {
	all, err := o.shelved(ctx, changed.Key)
	if err != nil {
		o.Log.Warn("atak: read an object", "err", err)
		return
	}
	items := slices.Concat(all...)
	if changed.Deleted { // one that has ended is not listed
		items = append(items, changed)
	}
	it, _ := pick(items)
	e, ok := o.Object(it)
	if !ok {
		return
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	for _, uids := range o.news {
		uids[it.Key] = true
	}
	if known := o.noteAlert(it); known {
		return
	}
	from := o.origins[it.Key]
	if !it.Mine || from.body != sha256.Sum256(it.Body) {
		delete(o.origins, it.Key)
		from.client = nil
	}
	for _, c := range o.Desk.Screens() {
		showItem(c, it, e, c == from.client)
	}
}

// Furnish gives a client all objects, alerts first, and takes off what was deleted while it
// was away.
func (o *Objects) Furnish(ctx context.Context, c Screen) {
	news := map[string]bool{}
	o.mu.Lock()
	if o.news[c] != nil {
		o.mu.Unlock()
		return // it is being given them
	}
	o.news[c] = news
	o.mu.Unlock()
	defer func() {
		o.mu.Lock()
		defer o.mu.Unlock()
		delete(o.news, c)
	}()
	all, err := o.shelved(ctx, "")
	if err != nil {
		o.Log.Warn("atak: read objects", "err", err)
	}
	for _, alerts := range []bool{true, false} {
		for _, items := range all {
			if slices.ContainsFunc(items, func(it Item) bool { return it.Personal }) != alerts {
				continue
			}
			it, _ := pick(items)
			e, ok := o.Object(it)
			c.Pace(ctx)
			o.mu.Lock()
			if ok && !news[it.Key] {
				o.noteAlert(it)
				showItem(c, it, e, false)
			}
			o.mu.Unlock()
		}
	}
}

// Relay carries an event that no client of the user has made, or its deletion; to nobody
// is to everybody. Each uid goes once in the interval of positions at most.
func (o *Objects) Relay(ctx context.Context, to ConversationID, e cot.Event) error {
	switch {
	case e.Type == Deletion:
		return o.Erase(ctx, nil, e.Find("link").Attr("uid"), []ConversationID{to})
	case e.Type == object.Cancel:
		return o.cancelIn(ctx, to, e.UID)
	}
	return o.Put(ctx, nil, to, e, !object.IsCall(e.Type))
}

// Put makes an item of an event, unless that says nothing new. One that moves waits for its turn.
func (o *Objects) Put(ctx context.Context, from Screen, to ConversationID, e cot.Event, moves bool) error {
	body, err := object.Pack(e)
	if err != nil {
		return err
	}
	if len(body) > object.MaxBody {
		return ErrTooLarge
	}
	draft := Draft{To: to, UID: e.UID, Body: body, Alert: object.IsAlert(e.Type), Urgent: object.IsCall(e.Type), TTL: object.Life(&e)}
	items, err := o.Desk.Items(ctx, e.UID)
	if err != nil {
		return err
	}
	old, was := pick(slices.DeleteFunc(items, func(it Item) bool { return !it.Mine || !it.isIn(to) }))
	age := o.Now().Sub(old.Changed)
	o.mu.Lock()
	delete(o.waiting, placing{e.UID, to})
	switch {
	case was == nil || old.Failed && !draft.Alert:
	case draft.Alert && !alertChanged(was, &e, age), object.Same(*was, e) && (age < twiceTime || moves && age < was.Span()/2):
		body = nil
	case moves && age < o.Interval && len(o.waiting) < maxWaiting:
		o.waiting[placing{e.UID, to}], body = waiter{e, from, old.Changed.Add(o.Interval)}, nil
	}
	if body != nil {
		o.noteOrigin(e.UID, from, body)
	}
	o.mu.Unlock()
	if body != nil {
		err = o.Desk.Put(ctx, draft)
	}
	return err
}

func (it Item) isIn(c ConversationID) bool { return it.In == c || c == "" && it.Everybody }

// Tick does what is due: it repeats alerts, and carries what has waited for its turn.
func (o *Objects) Tick(ctx context.Context) {
	o.repeatAlerts()
	o.mu.Lock()
	waiting := maps.Clone(o.waiting)
	o.mu.Unlock()
	for at, w := range waiting {
		if o.Now().Before(w.due) {
			continue
		}
		if err := o.Put(ctx, w.from, at.to, w.Event, true); err != nil {
			o.Desk.Lost(w.from, &w.Event, err)
		}
	}
}

// Erase deletes an object for some, or with none wherever it stands. What nobody was given
// needs no word.
func (o *Objects) Erase(ctx context.Context, from Screen, uid string, to []ConversationID) error {
	if uid == "" {
		return fmt.Errorf("%w: it names nothing to delete", object.ErrInvalid)
	}
	items, err := o.Desk.Items(ctx, uid)
	for _, it := range items {
		_, e := pick([]Item{it})
		if e == nil || it.Personal || to != nil && !slices.ContainsFunc(to, it.isIn) {
			continue
		}
		o.mu.Lock()
		maps.DeleteFunc(o.waiting, func(at placing, _ waiter) bool { return at.uid == uid })
		o.noteOrigin(uid, from, nil)
		o.mu.Unlock()
		failed := o.Desk.Put(ctx, Draft{To: it.In, UID: uid, TTL: object.Life(e)})
		err = errors.Join(err, failed)
	}
	return err
}

// ErrTooLarge refuses an object that no item holds.
var ErrTooLarge = fmt.Errorf("it has more than %d KiB; send it in a data package", object.MaxBody>>10)

// noteOrigin remembers who has said something. Forgetting costs an echo at most. The caller holds mu.
func (o *Objects) noteOrigin(uid string, from Screen, body []byte) {
	if len(o.origins) >= maxWaiting {
		clear(o.origins)
	}
	o.origins[uid] = origin{from, sha256.Sum256(body)}
}
