package hq

import (
	"maps"
	"slices"
	"sync"
	"time"

	"outrider/atak/cot"
	"outrider/atak/internal/uplink"
	"outrider/atak/object"
)

const (
	// confirmTime is how long an alert from the server may go unconfirmed before it is marked.
	confirmTime = time.Minute
	// minRepeats is how many repetitions show that an alert is repeated for as long as it is active.
	// One could be a change of its type.
	minRepeats = 2
	heardLife  = 10 * time.Minute // for which a heard alert may still be on its way into the room
)

// A heardAlert is the last that the server has said about one uid.
type heardAlert struct {
	at       time.Time
	repeats  int
	lost     time.Time // when the connection that brought it ended; zero while that lasts
	ended    bool
	archived time.Time // of a cancellation in the archive, by its sender's clock
}

// confirmed reports whether the alert is known to be active. An alert that is not repeated is active
// for as long as its cancellation would have arrived.
func (h heardAlert) confirmed() bool {
	switch {
	case h.at.IsZero():
		return false
	case h.repeats >= minRepeats:
		return time.Since(h.at) < confirmTime
	}
	return h.lost.IsZero() || time.Since(h.lost) < confirmTime
}

// alertImports keeps the gateway user's copies of the server's alerts true. The feed raises them.
type alertImports struct {
	server  string
	queue   func(cot.Event)
	now     func() time.Time
	started time.Time

	mu    sync.Mutex            // also held while queueing, so that no correction overtakes a later event
	heard map[string]heardAlert // by digest of the uid
	left  bool                  // the feed is being removed, so nothing is confirmed
}

func newAlertImports(c EmergencyConfig) *alertImports {
	return &alertImports{server: c.Server, queue: c.Import, now: c.Now, started: time.Now(), heard: map[string]heardAlert{}}
}

// isBroadcastAlert reports whether an event raises or cancels an alert of the server's own clients, for everybody.
func isBroadcastAlert(e *cot.Event) bool {
	if !object.IsAlert(e.Type) && e.Type != object.Cancel {
		return false
	}
	callsigns, uids, other := e.Dests()
	return !other && len(callsigns)+len(uids) == 0 && !uplink.IsTagged(e) && !object.Reserved(e.UID)
}

// hear records an alert or a cancellation, and names the server in it. isNews is false for a mere repetition.
func (im *alertImports) hear(e cot.Event) (_ cot.Event, isNews bool) {
	if !isBroadcastAlert(&e) {
		return e, false
	}
	im.mu.Lock()
	defer im.mu.Unlock()
	key := digest(e.UID)
	last := im.heard[key]
	next := heardAlert{at: time.Now(), ended: e.Type == object.Cancel}
	if next.ended == last.ended && time.Since(last.at) < confirmTime/2 {
		next.repeats = min(last.repeats+1, minRepeats)
	}
	im.put(key, next)
	if im.left && !next.ended {
		return object.WithMark(e, im.server, true), false
	}
	return withElement(e, cot.E(object.SourceElement, "id", im.server)), next.repeats == 0
}

// hearArchived records a cancellation from an outage, unless the server has said more since.
func (im *alertImports) hearArchived(uid string, cancelled time.Time) {
	im.mu.Lock()
	defer im.mu.Unlock()
	key := digest(uid)
	h := im.heard[key]
	if heardSince := !h.at.IsZero() && h.lost.IsZero(); !heardSince {
		h.archived = cancelled
		im.put(key, h)
	}
}

func (im *alertImports) put(key string, h heardAlert) {
	if _, known := im.heard[key]; known || len(im.heard) < maxPending {
		im.heard[key] = h
	}
}

func (im *alertImports) disconnected() {
	im.mu.Lock()
	defer im.mu.Unlock()
	for key, h := range im.heard {
		if h.lost.IsZero() {
			h.lost = time.Now()
			im.heard[key] = h
		}
	}
}

func (im *alertImports) leave() {
	im.mu.Lock()
	defer im.mu.Unlock()
	im.left = true
}

// lacksMark reports whether a stored alert is from the server, and is not marked as unconfirmed.
func (im *alertImports) lacksMark(a OwnAlert) bool {
	return a.Find(object.SourceElement).Attr("id") == im.server && !object.IsUnconfirmed(&a.Event)
}

// step corrects the stored alerts, and reports whether any from the server is active.
func (im *alertImports) step(own []OwnAlert) bool {
	im.mu.Lock()
	defer im.mu.Unlock()
	stored := map[string]bool{}
	for _, a := range own {
		key, source := digest(a.UID), a.Find(object.SourceElement)
		h, isHeard := im.heard[key]
		ofEarlierRelease := source == nil && isHeard
		if source.Attr("id") == im.server || ofEarlierRelease {
			stored[key] = true
			im.correct(a, h)
		}
	}
	maps.DeleteFunc(im.heard, func(key string, h heardAlert) bool { return !stored[key] && time.Since(h.at) > heardLife })
	return len(stored) > 0
}

func (im *alertImports) correct(a OwnAlert, h heardAlert) {
	marked, confirmed := object.IsUnconfirmed(&a.Event), h.confirmed() && !im.left
	hadTimeToHear := im.left || time.Since(im.started) >= confirmTime
	renewalIsDue := confirmed && a.Age > object.RenewInterval
	closed := marked && !confirmed && a.Done
	switch {
	case h.ended, h.archived.After(a.Start), closed:
		im.queue(cancellation(a.UID, a.Callsign(), im.now()))
	case marked && confirmed:
		im.queue(object.WithMark(a.Event, im.server, false))
	case !marked && !confirmed && hadTimeToHear:
		im.queue(object.WithMark(a.Event, im.server, true))
	case renewalIsDue, marked && a.Age > object.AlertLife/2: // earlier releases let a marked one expire
		a.Stale = a.Stale.Add(a.Age) // an identical version would not be sent
		im.queue(a.Event)
	}
}

// withElement returns an event in which an element replaces all of its name.
func withElement(e cot.Event, el cot.Element) cot.Event {
	e.Detail = append(slices.DeleteFunc(slices.Clone(e.Detail), func(d cot.Element) bool { return d.Name == el.Name }), el)
	return e
}

// cancellation returns the event that ends an alert.
func cancellation(uid, callsign string, now time.Time) cot.Event {
	words := cot.E("emergency", "cancel", "true")
	words.Text = callsign
	return dated(cot.Event{UID: uid, Type: object.Cancel, How: "h-e", Point: cot.NoPoint, Detail: []cot.Element{words}}, now, time.Time{})
}

// dated returns an event with the given time. It is stale neither before until nor before its next repetitions.
func dated(e cot.Event, now, until time.Time) cot.Event {
	e.Time = now.UTC().Truncate(time.Millisecond)
	e.Start = e.Time
	e.Stale = slices.MaxFunc([]time.Time{e.Time.Add(staleRepeats * repeatInterval), until.UTC().Truncate(time.Millisecond)}, time.Time.Compare)
	return e
}
