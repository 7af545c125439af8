package broadcast

import (
	"cmp"
	"slices"
	"time"

	"outrider/mesh/airtime"
)

// A node that is alone on an IP channel has airtime to spare. While urgent mail waits there, it
// searches: it sends its beacons more often, so that a passing node hears it sooner. A contact
// begins at the edge of range, where the four frames from a digest to a delivery seldom all arrive.
// So the search goes on until a neighbour has the mail, and meanwhile repeats the newest messages.

const (
	searchShare    = airtime.Search // per cent of the channel for the beacons of a node that searches; less among several neighbours
	minSearchPause = 500 * time.Millisecond
	// meetingTime is how long a search goes on beside a new neighbour that lacks the mail.
	meetingTime = 15 * time.Second
	// searchReview is how long an answer of Config.MailWaits is used, unless urgent mail is added.
	searchReview = 10 * time.Second
	// searchAlarms is how many messages are repeated. Reconciliation brings the others.
	searchAlarms = 2
)

// A search is the state of that. The zero value is ready.
type search struct {
	wanted bool // urgent mail waits
	review Time // when to ask that again
	alone  Time // when the last beacon of a search went to nobody; 0 if none has
	repeat Time // earliest time of the next repetition
}

// searches reports whether urgent mail waits, and there is nobody to take it but new neighbours.
func (e *Engine) searches(now Time) bool {
	ends := func(n *neighbour) bool {
		met := e.search.alone > 0 && now-e.search.alone < meetingTime
		return !n.silent(now) && (!met || n.digest[Urgent] == e.sets[Urgent].digest)
	}
	if e.cfg.MailWaits == nil || slices.ContainsFunc(e.near.all, ends) || e.meter.loadPercent(now) >= loadedFrom {
		return false
	}
	if now >= e.search.review {
		e.search.wanted = e.holdsUrgentMessage() && e.cfg.MailWaits()
		e.search.review = now + searchReview
	}
	return e.search.wanted
}

func (e *Engine) holdsUrgentMessage() bool {
	for _, it := range e.sets[Urgent].items {
		if it.Confirm {
			return true
		}
	}
	return false
}

func (e *Engine) inRange(now Time) []Name {
	return e.near.names(func(n *neighbour) bool { return !n.silent(now) })
}

func (e *Engine) searchPause(now Time) time.Duration {
	sharers := time.Duration(max(len(e.inRange(now)), 1))
	return min(max(e.meter.air(50)*sharers*100/searchShare, minSearchPause), e.interval(now))
}

// scheduleBeacon follows a digest. Frames state Engine.interval during a search too, so that its end
// does not look like silence.
func (e *Engine) scheduleBeacon(now Time) {
	pause := e.interval(now)
	if e.searches(now) {
		pause = e.searchPause(now)
		if len(e.inRange(now)) == 0 && now >= e.startup.until { // a start has repetitions of its own
			e.search.alone = now
		}
	}
	e.beacon = now + pause - e.within(pause/4)
}

// repeatForNewcomers pushes this node's newest urgent messages to the neighbours that a search has
// found, again and again until one of them confirms.
func (e *Engine) repeatForNewcomers(now Time) {
	if len(e.near.all) == 0 || now < e.search.repeat || !e.searches(now) {
		return
	}
	targets := e.inRange(now)
	if len(targets) == 0 {
		return
	}
	e.search.repeat = now + e.searchPause(now)*3/2 // with every second beacon
	var alarms []Item
	for key, holders := range e.custody.holders[Urgent] {
		it, _ := e.item(key)
		taken := slices.ContainsFunc(holders, func(h Name) bool { return slices.Contains(targets, h) })
		if it.alarming() && it.Size <= expressSize && !taken {
			alarms = append(alarms, it)
		}
	}
	slices.SortFunc(alarms, func(a, b Item) int { return cmp.Or(cmp.Compare(b.Order, a.Order), cmp.Compare(a.Key, b.Key)) })
	for _, it := range alarms[:min(len(alarms), searchAlarms)] {
		if e.out.find(it.Key) != nil {
			continue
		}
		series := e.confirms.find(it.Key)
		e.push(now, it, slices.Clone(targets), 0)
		if series != nil && series.due != never { // a repetition must not postpone its questions
			series.waiting = slices.Clone(targets)
			e.confirms.add(series)
		}
		if j := e.out.find(it.Key); j != nil { // the losses of a new link are not measured yet
			j.copies = blindCopies
		}
	}
}
