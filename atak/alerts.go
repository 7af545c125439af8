package atak

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"slices"
	"time"

	"outrider/atak/cot"
	"outrider/atak/object"
)

// The mesh carries an alert once, and its cancellation once. Clients drop an alert that is
// not repeated, so each node does that for its own.
const (
	repeatEvery = 3 * time.Second
	alertHolds  = 15 * time.Second
	alertMoves  = 100.0       // metres: further from where it was raised, an alert goes again,
	alertRests  = time.Minute // but not more often than this
)

// An alert is one that stands.
type alert struct {
	Item
	told int // of how many people the user was told that they have it, plus one
}

// alertChanged tells whether an alert that a client repeats is worth carrying again.
func alertChanged(was, e *cot.Event, age time.Duration) bool {
	const metresPerDegree = 111_000
	north, east := e.Point.Lat-was.Point.Lat, (e.Point.Lon-was.Point.Lon)*math.Cos(e.Point.Lat*math.Pi/180)
	return e.Type != was.Type || age >= alertRests && math.Hypot(north, east)*metresPerDegree > alertMoves
}

// raised is an alert as of now. It names the person who raised it, whatever their device says.
func (s *Server) raised(it Item, e cot.Event) cot.Event {
	e.Time = s.cfg.Now().UTC().Truncate(time.Millisecond)
	e.Start, e.Stale, e.Detail = e.Time, e.Time.Add(alertHolds), slices.Clone(e.Detail)
	if !it.Mine || e.Find("link") == nil {
		e.Detail = append(slices.DeleteFunc(e.Detail, func(d cot.Element) bool { return d.Name == "link" }), raiser(it))
	}
	if e.Find("contact") == nil {
		e.Detail = append(e.Detail, cot.E("contact", "callsign", it.Author.Name+"-Alert"))
	}
	if words := e.Find("emergency"); words != nil {
		words.Text = cmp.Or(words.Text, it.Author.Name)
	}
	return e
}

func raiser(it Item) cot.Element {
	return cot.E("link", "uid", uidOf(it.Author.ID), "type", usualType, "relation", "p-p")
}

func (s *Server) cancelled(it Item) cot.Event {
	words := cot.E("emergency", "cancel", "true")
	words.Text = it.Author.Name
	return s.event(it.Key, object.Cancel, "h-e", alertHolds, raiser(it), words)
}

// noteAlert follows what is shown under a uid, and reports whether it is an alert that the
// clients have. The caller holds board.mu.
func (d *desk) noteAlert(it Item) (known bool) {
	a := d.board.alerts[it.Key]
	if !it.Personal || it.Deleted {
		delete(d.board.alerts, it.Key)
		return false
	}
	if known = a != nil && a.Version == it.Version && a.In == it.In; !known {
		a = new(alert)
		d.board.alerts[it.Key] = a
	}
	if !known || len(it.Reached) >= len(a.Reached) {
		a.Item = it
	}
	if a.told <= 1 { // many more are summed up with the repetitions
		d.confirm(a)
	}
	return known
}

// confirm tells the user how far their alert has come, if that is news.
func (d *desk) confirm(a *alert) {
	if a.told <= len(a.Reached) {
		a.told = len(a.Reached) + 1
		a.tell(d.all()...)
	}
}

func (a *alert) tell(to ...*client) {
	const named = 10
	n := len(a.Reached)
	text := fmt.Sprintf("Your alert has reached %d of %d: %s.", n, a.Readers, namesOf(a.Reached[:min(n, named)]))
	switch {
	case !a.Mine || a.Readers == 0 && !a.Failed: // another node of the user has sent it
		return
	case a.Failed && n == 0:
		text = "NOBODY WAS ALERTED YET: your alert cannot leave this node. It goes as soon as it can. Use your voice."
	case n == 0:
		text = "Your alert is on its way. NOBODY HAS IT YET: you will be told who has."
	case n > named:
		text = fmt.Sprintf("Your alert has reached %d of %d.", n, a.Readers)
	}
	for _, c := range to {
		c.tellAs(fmt.Sprintf("alert-%d-%d", a.Version, n), text)
	}
}

// remind tells a device that has come how far the user's alerts are.
func (d *desk) remind(c *client) {
	d.board.mu.Lock()
	defer d.board.mu.Unlock()
	for _, a := range d.board.alerts {
		a.tell(c)
	}
}

// repeatAlerts keeps the alerts on the clients' maps, and cancels those whose time is over.
func (d *desk) repeatAlerts() {
	b, now := &d.board, d.srv.cfg.Now()
	b.mu.Lock()
	defer b.mu.Unlock()
	if time.Since(b.repeated) < repeatEvery {
		return
	}
	b.repeated = time.Now()
	for uid, a := range b.alerts {
		if !now.Before(a.Expires) {
			a.Body, a.Deleted = nil, true
			delete(b.alerts, uid)
		}
		d.confirm(a)
		if e, ok := d.srv.objectEvent(a.Item); ok {
			for _, c := range d.all() {
				c.showObject(uid, e)
			}
		}
	}
}

// cancel ends an alert of the user. One that is not known here may have been raised at
// another node, and still be under way.
func (d *desk) cancel(ctx context.Context, c *client, e cot.Event) {
	items, err := d.user.Items(ctx, object.Space, e.UID)
	others := slices.ContainsFunc(items, func(it Item) bool { return it.Personal && !it.Mine && !it.Deleted })
	items = slices.DeleteFunc(items, func(it Item) bool { return !it.Personal || !it.Mine })
	switch {
	case err != nil || len(items) > 0:
	case others:
		err = &Forbidden{"only who has raised an alert cancels it"}
	default:
		items = []Item{{}}
	}
	done := false
	for _, it := range items {
		if it.Deleted {
			continue
		}
		_, failed := d.user.DeleteItem(ctx, ItemDraft{To: it.In, Space: object.Space, Key: e.UID, Personal: true, Flash: true, TTL: object.AlertLife})
		err, done = cmp.Or(err, failed), true
	}
	if err != nil {
		c.refuse(&e, reasonOf(err), "THE ALERT IS NOT CANCELLED: "+err.Error()+".")
	} else if done {
		c.tell("Your alert is cancelled. That reaches the others as the alert did.")
	}
}
