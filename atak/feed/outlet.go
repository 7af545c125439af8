package feed

import (
	"context"
	"slices"
	"sync"
	"time"

	"outrider/atak/cot"
	"outrider/atak/internal/hq"
	"outrider/atak/internal/uplink"
	"outrider/atak/stream"
	"outrider/mesh/wake"
)

const repeatTime = 5 * time.Second // time between repetitions of an alert; clients drop an alert that is not repeated

// An outlet is the export side of a two-way feed, and embeds the import side, the intake. It
// remembers imported events, so that they are not exported again when they come back from the
// group.
type outlet struct {
	*intake
	out    *lane       // rate-limited queue of events to export
	raised wake.Signal // an alert became active
	// emergencies is set for a server feed, and takes the alerts' place if the Group can list them.
	emergencies *hq.Emergencies

	mu     sync.Mutex
	heard  memory[digest, heard]  // imported events, by uid
	quotes memory[digest, string] // the ids of imported chats, by the text under which each was sent to the group
	sent   memory[digest, digest] // the last exported version of each uid
	alerts map[string]job         // active alerts, to be repeated
}

// A heard records the last imported event of one uid.
type heard struct {
	time    time.Time
	final   bool // it is a live position or an alert, so no version of this uid that comes from the group is exported
	deleted bool
	raised  bool // it was an active alert
}

// newOutlet returns an outlet that has no group until open is called.
func (f *Feed) newOutlet() *outlet {
	o := &outlet{intake: f.newIntake(nil), out: newLane(time.Second/time.Duration(f.Rate), f.Rate), alerts: make(map[string]job)}
	o.heard.lifetime = memoryTime
	o.quotes.lifetime = memoryTime
	o.sent.lifetime = memoryTime
	return o
}

// open opens the feed's group as the node's gateway user. onEvent is called with each of the
// group's events that a policy allows to be exported. That can happen before open returns, so
// onEvent must not use o.group or anything that is set later.
func (o *outlet) open(onEvent func(Word)) {
	hear := func(w Word) {
		if w.Clear {
			onEvent(w)
		} else if o.Connection == nil && !o.wasImported(&w.Event) {
			o.Losses.Add(kindOf(&w.Event), stream.Forbidden, 1)
		}
	}
	if !o.Out {
		hear = nil
	}
	o.group = o.Node.Gateway(o.Group, hear)
}

// skewSpread is how far two nodes' conversions of one event may differ.
const skewSpread = 5 * time.Second

// noteImported records an imported event, with the latest date under which it may come back from the group.
func (o *outlet) noteImported(j *job) {
	e, latest := &j.Event, j.Time
	if j.skew > 0 {
		latest = latest.Add(j.skew + skewSpread)
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	if e.Type == chatType {
		o.quotes.set(digestOf(quote(e)), e.Find("__chat").Attr("messageId"))
	} else {
		o.heard.set(digestOf(subjectUID(e)), heard{latest, stream.IsPosition(e) || isAlert(e), e.Type == deletion, isAlert(e) && e.Type != cancelType})
	}
}

// wasImported reports whether an event from the group was imported through this feed.
func (o *outlet) wasImported(e *cot.Event) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	if e.Type == chatType {
		return o.quotes.has(digestOf(textOf(e)))
	}
	h, ok := o.heard.get(digestOf(subjectUID(e)))
	if e.Type == deletion {
		return h.final || h.deleted
	}
	return ok && (h.final || !e.Time.After(h.time))
}

// isRaisedAtServer reports whether the last event that was imported under an alert's uid was an active alert.
func (o *outlet) isRaisedAtServer(e *cot.Event) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	h, _ := o.heard.get(digestOf(subjectUID(e)))
	return h.raised
}

// prepareExport converts an event from the group to a job (a queue entry). It returns false if the event
// was imported through this feed or has been exported already. An alert is also recorded, so
// that it can be repeated.
func (o *outlet) prepareExport(w Word) (job, bool) {
	if o.wasImported(&w.Event) {
		return job{}, false
	}
	j := job{Event: tagged(withoutEndpoint(w.Event)), group: w.Group}
	j.size = len(j.XML())
	thing, version := digestOf(subjectUID(&j.Event)), versionOf(&j.Event)
	o.mu.Lock()
	defer o.mu.Unlock()
	delete(o.alerts, j.UID)
	if isAlert(&j.Event) && j.Type != cancelType && len(o.alerts) < MaxTracks {
		o.alerts[j.UID] = j
		o.raised.Notify()
	}
	last, _ := o.sent.get(thing)
	o.sent.set(thing, version)
	return j, last != version
}

// activeAlerts returns the active alerts, with current times.
func (o *outlet) activeAlerts() (out []job) {
	o.mu.Lock()
	defer o.mu.Unlock()
	for _, j := range o.alerts {
		now := o.now().UTC().Truncate(time.Millisecond)
		j.Time = now
		j.Start = now
		j.Stale = now.Add(3 * repeatTime)
		out = append(out, j)
	}
	return out
}

// repeatAlerts passes the active alerts to send, immediately and then every repeatTime, until ctx
// ends. It sleeps while there are none.
func (o *outlet) repeatAlerts(ctx context.Context, send func([]job)) {
	began := time.Now()
	for ctx.Err() == nil {
		raised := o.raised.Next()
		if alerts := o.activeAlerts(); len(alerts) > 0 {
			send(alerts)
		} else {
			select {
			case <-raised:
			case <-ctx.Done():
			}
		}
		select {
		case <-time.After(repeatTime - time.Since(began)%repeatTime):
		case <-ctx.Done():
		}
	}
}

// queue queues a job for export.
func (o *outlet) queue(j job) {
	out, full := o.out.put(j, !stream.IsPosition(&j.Event))
	for _, lost := range out {
		if full {
			o.Losses.Add(kindOf(&lost.Event), stream.Full, 1)
		} else if stream.IsPosition(&lost.Event) {
			o.Losses.Add(stream.Position, stream.Thinned, 1)
		}
	}
}

// mayExport checks the policy again just before a job is written, because the policy may have
// changed since the job was queued.
func (o *outlet) mayExport(ctx context.Context, j job) bool {
	id, clear, err := o.group.Look(ctx)
	if may := err == nil && clear && o.Out && id == j.group; may {
		return true
	}
	o.Losses.Add(kindOf(&j.Event), stream.Forbidden, 1)
	return false
}

// tagged returns a broadcast: the event with the flow tag, and without its addressees.
func tagged(e cot.Event) cot.Event {
	e = uplink.Tag(e)
	e.Detail = slices.DeleteFunc(e.Detail, func(d cot.Element) bool { return d.Name == "marti" })
	return e
}
