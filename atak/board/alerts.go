package board

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"outrider/atak/cot"
	"outrider/atak/object"
)

// The mesh carries an alert once, and its cancellation once. Clients drop an alert that is not
// repeated, so each node repeats it to its own clients.
const (
	repeatEvery       = 3 * time.Second
	alertStaleTime    = 15 * time.Second
	alertResendMetres = 100.0       // an alert that has moved this far is sent through the mesh again,
	alertResendTime   = time.Minute // but not more often than this
)

// An alert is an active emergency alert.
type alert struct {
	Item
	told int // Item.progress as last reported to the user, plus one; 0 if nothing was reported
}

// progress returns a number that rises with each node and each phone that gets an alert.
func (it Item) progress() int { return 2*len(it.Reached) + len(it.AtNode) }

// alertChanged reports whether an alert that a client repeats has changed enough to be sent again.
func alertChanged(previous, e *cot.Event, age time.Duration) bool {
	const metresPerDegree = 111_000
	north, east := e.Point.Lat-previous.Point.Lat, (e.Point.Lon-previous.Point.Lon)*math.Cos(e.Point.Lat*math.Pi/180)
	return e.Type != previous.Type || age >= alertResendTime && math.Hypot(north, east)*metresPerDegree > alertResendMetres
}

// raised returns an alert's event with its timestamps renewed, so that clients treat the alert
// as active. The event's link element names the user who raised the alert. In another user's
// alert, it replaces any link element that their device supplied.
func (v Voice) raised(it Item, e cot.Event) cot.Event {
	e.Time = v.Now().UTC().Truncate(time.Millisecond)
	e.Start = e.Time
	e.Stale = e.Time.Add(alertStaleTime)
	e.Detail = slices.Clone(e.Detail)
	if !it.Mine || e.Find("link") == nil {
		e.Detail = append(slices.DeleteFunc(e.Detail, func(d cot.Element) bool { return d.Name == "link" }), authorLink(it))
	}
	if e.Find("contact") == nil {
		e.Detail = append(e.Detail, cot.E("contact", "callsign", it.Author.Name+"-Alert"))
	}
	if words := e.Find("emergency"); words != nil {
		words.Text = cmp.Or(words.Text, it.Author.Name)
	}
	if it.AgeNote != "" {
		if e.Find("remarks") == nil {
			e.Detail = append(e.Detail, cot.E("remarks"))
		}
		remarks := e.Find("remarks")
		remarks.Text = strings.TrimSpace("[" + it.AgeNote + "] " + remarks.Text)
	}
	return e
}

func authorLink(it Item) cot.Element {
	return cot.E("link", "uid", uidOf(it.Author.ID), "type", UsualType, "relation", "p-p")
}

func (v Voice) cancelled(it Item) cot.Event {
	words := cot.E("emergency", "cancel", "true")
	words.Text = it.Author.Name
	return v.Event(it.Key, object.Cancel, "h-e", alertStaleTime, authorLink(it), words)
}

// noteAlert updates the table of active alerts with the current item of a uid. It reports
// whether the item is an alert that the clients already have. The caller holds mu.
func (o *Objects) noteAlert(it Item) (known bool) {
	a := o.alerts[it.Key]
	if !it.Personal || it.Deleted {
		delete(o.alerts, it.Key)
		return false
	}
	known = a != nil && a.Version == it.Version && a.In == it.In
	if len(o.alerts) == 0 {
		o.repeated = time.Now()
		o.wake()
	}
	if !known && (a == nil || !isSameCall(a.Item, it)) {
		a = new(alert)
		o.alerts[it.Key] = a
	}
	if !known || it.progress() >= a.progress() {
		a.Item = it
	}
	if a.told <= 1 { // report the first state and the first progress at once; repeatAlerts reports the rest in batches
		o.confirm(a)
	}
	return known
}

// isSameCall reports whether two versions of an alert differ at most in place and details. The user
// is then told only of recipients beyond those that an earlier version has reached.
func isSameCall(a, b Item) bool {
	_, before := pick([]Item{a})
	_, after := pick([]Item{b})
	return a.In == b.In && before != nil && after != nil && before.Type == after.Type
}

// confirm tells the user whom their alert has reached, if that has changed.
func (o *Objects) confirm(a *alert) {
	if a.told <= a.progress() {
		a.told = a.progress() + 1
		a.tell(o.Desk.Screens()...)
	}
}

// tell shows on the given clients whom the user's alert has reached.
func (a *alert) tell(to ...Screen) {
	const named = 10
	n := len(a.Reached)
	text := fmt.Sprintf("Your alert has reached %d of %d: %s.", n, a.Readers, strings.Join(a.Reached[:min(n, named)], ", "))
	switch {
	case !a.Mine || a.Readers == 0 && !a.Failed: // the user sent it from another node
		return
	case a.Failed && a.progress() == 0:
		text = "NOBODY WAS ALERTED YET: your alert cannot leave this node. It goes as soon as it can. Use your voice."
	case n == 0:
		text = "Your alert is on its way. NOBODY HAS IT YET: you will be told who has."
	case n > named:
		text = fmt.Sprintf("Your alert has reached %d of %d.", n, a.Readers)
	}
	if len(a.AtNode) > named {
		text += fmt.Sprintf(" Only at their node: %d people.", len(a.AtNode))
	} else if len(a.AtNode) > 0 {
		text += " Only at their node: " + strings.Join(a.AtNode, ", ") + "."
	}
	for _, c := range to {
		c.Tell(fmt.Sprintf("alert-%d-%d", a.Version, a.progress()), text)
	}
}

// Remind tells a newly connected device whom the user's alerts have reached.
func (o *Objects) Remind(c Screen) {
	o.mu.Lock()
	defer o.mu.Unlock()
	for _, a := range o.alerts {
		a.tell(c)
	}
}

// NextRepeat returns when Tick has to repeat the alerts, or the zero time if none is active.
func (o *Objects) NextRepeat() time.Time {
	o.mu.Lock()
	defer o.mu.Unlock()
	if len(o.alerts) == 0 {
		return time.Time{}
	}
	return o.repeated.Add(repeatEvery)
}

// refreshExpiries reads the alerts again that are over at now. Their lifetime is elapsed time, so
// their dates have moved if the clock was set.
func (o *Objects) refreshExpiries(ctx context.Context, now time.Time) {
	o.mu.Lock()
	over := maps.Clone(o.alerts)
	maps.DeleteFunc(over, func(_ string, a *alert) bool { return now.Before(a.Expires) })
	o.mu.Unlock()
	for uid, a := range over {
		items, _ := o.Desk.Items(ctx, uid) // after an error, the known date applies
		it, _ := pick(items)
		o.mu.Lock()
		if it.Personal && !it.Deleted && it.Version == a.Version {
			a.Item = it
		}
		o.mu.Unlock()
	}
}

// repeatAlerts resends the active alerts to the clients, and cancels those that have expired.
func (o *Objects) repeatAlerts(ctx context.Context) {
	now := o.Now()
	o.refreshExpiries(ctx, now)
	o.mu.Lock()
	defer o.mu.Unlock()
	if time.Since(o.repeated) < repeatEvery {
		return
	}
	o.repeated = time.Now()
	for uid, a := range o.alerts {
		if !now.Before(a.Expires) {
			a.Body, a.Deleted = nil, true
			delete(o.alerts, uid)
		}
		o.confirm(a)
		if e, ok := o.Object(a.Item); ok {
			for _, c := range o.Desk.Screens() {
				showObject(c, uid, e)
			}
		}
	}
}

// Follow moves the emergencies that one of the user's devices has raised to its position, because
// ATAK sends an emergency only once. The stored object moves, so every screen shows the same place.
// An emergency moves at most once per pause. An alert about a place, such as a geofence's, stays.
func (o *Objects) Follow(ctx context.Context, position cot.Event, pause time.Duration) (err error) {
	if position.Point.Lat == 0 && position.Point.Lon == 0 { // no fix
		return nil
	}
	for _, uid := range o.ownAlerts() {
		copies, failed := o.Desk.Items(ctx, uid) // one for each conversation
		err = errors.Join(err, failed)
		for _, it := range copies {
			if it.Mine && o.Now().Sub(it.Changed) >= pause {
				err = errors.Join(err, o.move(ctx, it, &position))
			}
		}
	}
	return err
}

func (o *Objects) move(ctx context.Context, it Item, position *cot.Event) error {
	_, old := pick([]Item{it})
	if old == nil || !strings.HasPrefix(old.Type, "b-a-o-") || old.Find("link").Attr("uid") != position.UID {
		return nil
	}
	moved := *old
	moved.Point = position.Point
	if !alertChanged(old, &moved, o.Now().Sub(it.Changed)) {
		return nil
	}
	body, err := object.Pack(moved)
	if err != nil {
		return err
	}
	// IfVersion keeps the move from undoing a cancellation.
	return o.Desk.Put(ctx, Draft{To: it.In, UID: it.Key, Body: body, Alert: true, Urgent: true, TTL: object.AlertLife, IfVersion: it.Version})
}

func (o *Objects) ownAlerts() (uids []string) {
	o.mu.Lock()
	defer o.mu.Unlock()
	for _, a := range o.alerts {
		if a.Mine {
			uids = append(uids, a.Key)
		}
	}
	return uids
}

// ErrOthers is returned for an attempt to cancel another user's alert.
var ErrOthers = errors.New("only the user who raised an alert can cancel it")

// Cancel ends one of the user's alerts. The result is false if the alert was cancelled already.
// An unknown alert is cancelled too, because it may have been raised at another node and still
// be in transit.
func (o *Objects) Cancel(ctx context.Context, uid string) (done bool, err error) {
	items, err := o.Desk.Items(ctx, uid)
	others := slices.ContainsFunc(items, func(it Item) bool { return it.Personal && !it.Mine && !it.Deleted })
	items = slices.DeleteFunc(items, func(it Item) bool { return !it.Personal || !it.Mine })
	switch {
	case err != nil || len(items) > 0:
	case others:
		return false, ErrOthers
	default:
		items = []Item{{}}
	}
	for _, it := range items {
		if !it.Deleted {
			done, err = true, cmp.Or(o.cancelIn(ctx, it.In, uid), err)
		}
	}
	return done, err
}

func (o *Objects) cancelIn(ctx context.Context, in ConversationID, uid string) error {
	return o.Desk.Put(ctx, Draft{To: in, UID: uid, Alert: true, TTL: object.AlertLife})
}
