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

// An Item is the current version of a map object or emergency alert in one conversation. Items
// are shared through the mesh with the conversation's members.
type Item struct {
	In               ConversationID
	Everybody        bool   // In is the room of all users of the network
	Key              string // the uid
	Body             []byte
	Deleted          bool // also set once it has expired
	Personal, Mine   bool // Personal: it is an alert, which only its author can change. Mine: this session's user is the author.
	Version          uint64
	Author           Person
	Changed, Expires time.Time

	// Delivery state of an item that this node sent: the number of recipients, the names of those
	// whom it has reached, and whether it cannot leave the node.
	Readers int
	Reached []string
	Failed  bool
	AtNode  []string // for an alert: recipients whose node has it, but whose phone has not confirmed it; they are not in Reached

	FetchID string // the ID by which a client confirms a received alert; empty once any client has confirmed it

	Skew    time.Duration // converts a time in Body from the clock of the author's node to this node's
	AgeNote string        // a warning that it may be old, or empty
}

// A Draft is a new version of an object. A Draft without a Body deletes the object.
type Draft struct {
	To            ConversationID
	UID           string
	Body          []byte
	Alert, Urgent bool
	TTL           time.Duration
	IfVersion     uint64 // if not 0, the draft may replace only this version
}

// Objects synchronises map objects between one user's TAK clients and that user's Items. Events
// are queued for the clients under mu, so that an older one never follows a newer one.
type Objects struct {
	Config
	// AsPerson, if not nil, is offered each object first. It returns true if it has shown the object
	// as a person's track. See People.Moved for newcomer.
	AsPerson func(ctx context.Context, author PersonID, e cot.Event, newcomer Screen) bool
	// Locate is not called.
	//
	// Deprecated: [Objects.Follow] moves an emergency at its sender.
	Locate func(of PersonID, device string) (Position, bool)

	mu       sync.Mutex
	origins  map[string]origin          // the client that sent each object, by uid
	news     map[Screen]map[string]bool // uids that changed while Furnish was running for a client
	alerts   map[string]*alert          // active alerts, by uid
	repeated time.Time                  // when the alerts were last repeated
	waiting  map[objectKey]pendingEvent // the newest state of objects that move more often than Interval
}

// NewObjects returns the Objects for a session.
func NewObjects(c Config) *Objects {
	return &Objects{Config: c, origins: map[string]origin{}, news: map[Screen]map[string]bool{}, alerts: map[string]*alert{}, waiting: map[objectKey]pendingEvent{}}
}

// An origin records which client sent an object's body, so that it is not echoed to that client.
type origin struct {
	client Screen
	body   [sha256.Size]byte
}

// A pendingEvent is an event that the rate limit has delayed until due.
type pendingEvent struct {
	cot.Event
	from Screen
	due  time.Time
}

// An objectKey identifies an object in one conversation.
type objectKey struct {
	uid string
	to  ConversationID
}

const (
	duplicateTime = 10 * time.Second // an identical event within this time is a duplicate, not a deliberate resend
	maxWaiting    = 2000             // objects that the rate limit may delay at once
)

// pick chooses which of the items of one uid to show, and returns that item and its decoded
// event. If no item has a valid event, the event is nil and the item is the latest deletion, or
// zero.
func pick(items []Item) (best Item, event *cot.Event) {
	for _, it := range items {
		e, err := object.Unpack(it.Key, it.Body)
		valid := err == nil && it.Personal == object.IsAlert(e.Type)
		later := object.Compare(it.Personal, it.Version, best.Personal, best.Version) >= 0
		switch {
		case valid && (event == nil || later):
			best, event = it, new(e.Redated(it.Skew, it.Changed))
		case it.Deleted && event == nil && later:
			best = it
		}
	}
	return best, event
}

// itemsByUID returns the items of one uid, or of all if uid is empty, grouped by uid and oldest
// first. It omits the items of conversations that the user has switched off in the TAK client,
// but never omits alerts.
func (o *Objects) itemsByUID(ctx context.Context, uid string) (out [][]Item, err error) {
	items, err := o.Desk.Items(ctx, uid)
	at := map[string]int{}
	for _, it := range items {
		if !it.Personal && !o.Desk.Hears(ctx, it.In) {
			continue
		}
		if _, known := at[it.Key]; !known {
			at[it.Key] = len(out)
			out = append(out, nil)
		}
		out[at[it.Key]] = append(out[at[it.Key]], it)
	}
	return out, err
}

// Events returns all objects on the user's map.
func (o *Objects) Events(ctx context.Context) (out []cot.Event, err error) {
	all, err := o.itemsByUID(ctx, "")
	for _, items := range all {
		if it, e := pick(items); e != nil {
			out = append(out, o.Dress(it, *e))
		}
	}
	return out, err
}

// Dress prepares an object's event for clients. It adds this node's flow tag, a marker by which
// the node recognises the event if it loops back. It also renews an alert's timestamps, so that
// clients treat the alert as active.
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

// Object converts an item to the event that clients get: the object or alert, or its deletion or
// cancellation.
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

// showObject queues an object's event for a client, unless the object has the uid of that
// client's own device. The client would apply such an event to its own marker, and move or
// remove that.
func showObject(c Screen, uid string, e cot.Event) {
	if c.Device() != uid {
		c.Show(e)
	}
}

// A storingScreen is a Screen that remembers which version of an object its client has stored.
type storingScreen interface {
	// ShowStored is like Show, but skips a version that the client has. A nil event only records
	// the version, for the client that created it.
	ShowStored(uid, version string, e *cot.Event)
}

// A confirmingScreen is a Screen that can detect that its client has received an event.
type confirmingScreen interface {
	// ShowConfirmed is like Show, and confirms id, an Item.FetchID, once the event has arrived.
	ShowConfirmed(id string, e cot.Event)
}

// showItem is like showObject, but a client that keeps an object across restarts is sent each
// version only once. isOrigin means that this client sent the object, and needs no copy.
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

// objectOrPerson is like Object, but returns false for an event that AsPerson has shown.
func (o *Objects) objectOrPerson(ctx context.Context, it Item, newcomer Screen) (cot.Event, bool) {
	e, ok := o.Object(it)
	if ok && o.AsPerson != nil {
		ok = !o.AsPerson(ctx, it.Author.ID, e, newcomer)
	}
	return e, ok
}

// Changed sends the clients the current state of the object whose item has changed.
func (o *Objects) Changed(ctx context.Context, changed Item) {
	all, err := o.itemsByUID(ctx, changed.Key)
	if err != nil {
		o.Log.Warn("atak: read an object", "err", err)
		return
	}
	items := slices.Concat(all...)
	if changed.Deleted { // an expired item is not listed
		items = append(items, changed)
	}
	it, _ := pick(items)
	e, ok := o.objectOrPerson(ctx, it, nil)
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

// Furnish sends a client all objects, alerts first. It also sends the deletions of objects,
// which the client may have missed while it was disconnected.
func (o *Objects) Furnish(ctx context.Context, c Screen) {
	news := map[string]bool{}
	o.mu.Lock()
	if o.news[c] != nil {
		o.mu.Unlock()
		return // already running for this client
	}
	o.news[c] = news
	o.mu.Unlock()
	defer func() {
		o.mu.Lock()
		defer o.mu.Unlock()
		delete(o.news, c)
	}()
	all, err := o.itemsByUID(ctx, "")
	if err != nil {
		o.Log.Warn("atak: read objects", "err", err)
	}
	for _, alerts := range []bool{true, false} {
		for _, items := range all {
			if slices.ContainsFunc(items, func(it Item) bool { return it.Personal }) != alerts {
				continue
			}
			it, _ := pick(items)
			e, ok := o.objectOrPerson(ctx, it, c)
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

// Relay sends an event or deletion that came from a feed rather than from one of the user's
// clients. An empty conversation id means everybody. Each uid, except a call for help, is sent
// at most once per Interval.
func (o *Objects) Relay(ctx context.Context, to ConversationID, e cot.Event) error {
	switch {
	case e.Type == Deletion:
		return o.Erase(ctx, nil, e.Find("link").Attr("uid"), []ConversationID{to})
	case e.Type == object.Cancel:
		return o.cancelIn(ctx, to, e.UID)
	}
	return o.Put(ctx, nil, to, e, !object.IsCall(e.Type))
}

// Put stores an event as an item, unless it is a duplicate. If isMoving is true, the event is
// delayed until Interval has passed since the previous version.
func (o *Objects) Put(ctx context.Context, from Screen, to ConversationID, e cot.Event, isMoving bool) error {
	if from != nil {
		e = object.WithoutSource(e)
	}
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
	old, oldEvent := pick(slices.DeleteFunc(items, func(it Item) bool { return !it.Mine || !it.isIn(to) }))
	age := o.Now().Sub(old.Changed)
	// A feed may relabel its alert, such as when it is unconfirmed, and keep it from expiring.
	renewAfter := object.AlertLife / 2
	if object.IsImported(&e) {
		renewAfter = object.RenewInterval
	}
	amended := draft.Alert && from == nil && oldEvent != nil && (oldEvent.Callsign() != e.Callsign() || age > renewAfter)
	o.mu.Lock()
	delete(o.waiting, objectKey{e.UID, to})
	switch {
	case oldEvent == nil, old.Failed && !draft.Alert, amended:
	case draft.Alert && !alertChanged(oldEvent, &e, age), object.Same(*oldEvent, e) && (age < duplicateTime || isMoving && age < oldEvent.Span()/2):
		body = nil
	case isMoving && age < o.Interval && len(o.waiting) < maxWaiting:
		o.waiting[objectKey{e.UID, to}] = pendingEvent{e, from, old.Changed.Add(o.Interval)}
		o.wake()
		body = nil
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

// Busy reports whether there are delayed events.
func (o *Objects) Busy() bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return len(o.waiting) > 0
}

// Tick repeats alerts and sends delayed events that are due. Call it at NextRepeat, and periodically while Busy.
func (o *Objects) Tick(ctx context.Context) {
	o.repeatAlerts(ctx)
	o.mu.Lock()
	waiting := maps.Clone(o.waiting)
	o.mu.Unlock()
	for at, w := range waiting {
		if left := w.due.Sub(o.Now()); left > 0 && left <= o.Interval { // more is left only if the clock was set back
			continue
		}
		if err := o.Put(ctx, w.from, at.to, w.Event, true); err != nil {
			o.Desk.Lost(w.from, &w.Event, err)
		}
	}
}

// Erase deletes an object in the given conversations, or in all conversations if the list is
// nil. It sends nothing for an object that was never shared.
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
		maps.DeleteFunc(o.waiting, func(at objectKey, _ pendingEvent) bool { return at.uid == uid })
		o.noteOrigin(uid, from, nil)
		o.mu.Unlock()
		failed := o.Desk.Put(ctx, Draft{To: it.In, UID: uid, TTL: object.Life(e)})
		err = errors.Join(err, failed)
	}
	return err
}

// ErrTooLarge is returned for an object that does not fit in an item.
var ErrTooLarge = fmt.Errorf("it has more than %d KiB; send it in a data package", object.MaxBody>>10)

// noteOrigin records which client sent an object. A forgotten entry costs at most one echo. The
// caller holds mu.
func (o *Objects) noteOrigin(uid string, from Screen, body []byte) {
	if len(o.origins) >= maxWaiting {
		clear(o.origins)
	}
	o.origins[uid] = origin{from, sha256.Sum256(body)}
}
