package broadcast

import (
	"slices"
	"time"
)

// A beacon is the signed frame in which a node on a packet radio states all that has to be
// believed: what it holds, whom it hears, and what it offers.

const (
	beaconSize     = 50 + SignatureSize
	idleFactor     = 4 // by which beacons slow down without messages
	offersInBeacon = 3
	offerSize      = recordOverhead + 12
	maxYields      = 3 // in a row, since the reasons to leave a comparison to others can be forged
)

// An Offer names a large bundle or a confirmed file. Neither is sent unless somebody needs it.
type Offer struct {
	Key   Key
	Class Class
	Hint  uint32 // by which a recipient recognises it
}

type offers struct {
	list  []Offer
	turn  int
	heard recent[bool] // true if there is nobody to pass it on to
}

// Large lists the large bundles, from which the host chooses its offers.
func (e *Engine) Large() []Key { return e.sets[Large].keys(allKeys) }

// SetOffers replaces what this node offers on a packet radio.
func (e *Engine) SetOffers(now Time, list []Offer) {
	o := &e.offers
	list = slices.DeleteFunc(list, func(x Offer) bool { return e.barred(x.Class) })
	for i, x := range list {
		if known := o.heard.get(x.Key); (known == nil || !*known) && !slices.Contains(o.list, x) && len(e.near.names(uncovered)) > 0 {
			o.turn, e.active = i, now
			e.hasten(now)
			break
		}
	}
	o.list = list
}

func (e *Engine) onOffer(now Time, n *neighbour, o Offer) {
	if n.covered || e.barred(o.Class) || e.cfg.Packet.Offered == nil {
		return
	}
	relay := len(e.elected(n, o.Key)) > 0
	*e.offers.heard.use(o.Key) = !relay
	if needed := e.cfg.Packet.Offered(o); o.Class == File {
		if source := e.in.sources.use(o.Key >> PieceBits); e.near.get(*source) == nil {
			*source = n.name
		}
	} else if needed || relay {
		if w := e.want(now, n, o.Key, Large); w != nil {
			w.passive = false
		}
	}
	if o.Class == Large {
		e.carried(n, Large, o.Key)
		e.tellPurged(n, o.Key, Large, e.turnAfter(now, n, Large))
	}
}

// beaconPeriod keeps beacons to 2 % of the channel and a tenth of the duty cycle.
func (e *Engine) beaconPeriod() time.Duration {
	air := e.meter.air(beaconSize)
	return max(air*e.budget.nodes*100/beaconShare, 10*e.budget.paced(air), time.Minute)
}

// activePeriod is the time between beacons while messages pass. Strain lengthens it up to that of
// an idle node, which is the silence that the neighbours allow for, but not after an urgent item.
func (e *Engine) activePeriod(now Time) time.Duration {
	period := e.beaconPeriod()
	if now < e.budget.alerted {
		return period
	}
	return period + e.budget.strain.of((idleFactor-1)*period)
}

// alertBeacons is how many beacons keep the short period after an urgent item. Only they show one
// that all else has failed to deliver.
const alertBeacons = 3

// noteActivity takes a sign that messages of a class are passing.
func (e *Engine) noteActivity(now Time, class Class) {
	e.active = now
	if class == Urgent {
		e.budget.alerted = now + alertBeacons*e.beaconPeriod()
	}
}

// hasten brings the next beacon forward, but not often.
func (e *Engine) hasten(now Time) {
	window := e.Window()
	if e.beacon > now+4*window && e.budget.hastened.Allow(now, e.beaconPeriod(), 3) {
		e.beacon = now + window/2 + e.within(3*window)
	}
}

func (e *Engine) fillBeacon(now Time, b *builder) {
	period := e.beaconPeriod()
	r := record{kind: kindState, classes: reconciled &^ e.cfg.Packet.Barred, archive: e.archive, size: int(min(idleFactor*period/time.Minute+1, maxInterval))}
	for class := range setCount {
		if r.classes&(1<<class) != 0 {
			r.words = append(r.words, e.sets[class].digest)
		}
	}
	b.sign()
	b.add(r)
	b.limit -= offerSize // a long list must leave room for one
	e.near.fill(now, b, 0)
	b.limit += offerSize
	if o := &e.offers; len(e.near.names(uncovered)) > 0 {
		for range min(len(o.list), offersInBeacon) {
			if x := o.list[o.turn%len(o.list)]; b.add(record{kind: kindOffer, class: x.Class, key: x.Key, words: []uint32{x.Hint}}) {
				o.turn++
			}
		}
	}
	e.notices.fill(b, upTo(Kept))
	if now-e.active > 2*period && !e.custody.unconfirmed() {
		period *= idleFactor
	} else {
		period = e.activePeriod(now)
	}
	e.beacon = now + period - e.within(period/4)
}

func (e *Engine) onState(now Time, n *neighbour, h header, r *record) {
	if r.archive && !n.archive {
		e.kept.wake(now)
	}
	n.archive, n.interval = r.archive, e.silenceOf(time.Duration(r.size)*time.Minute)
	words := r.words
	for class := range setCount {
		if r.classes&(1<<class) == 0 {
			continue
		}
		n.digest[class], words = words[0], words[1:]
		if n.digest[class] == e.sets[class].digest {
			n.yields[class] = 0
			e.onDigest(now, n, class, n.digest[class])
		} else if reconciled&(1<<class) != 0 && !n.covered && !e.barred(class) {
			e.onDifference(now, n, class, (h.busy|h.fetching)&(1<<class) != 0)
		}
	}
}

// silenceOf allows for a neighbour that has used up its duty cycle for an hour.
func (e *Engine) silenceOf(interval time.Duration) time.Duration {
	if e.budget.duty < 1000 {
		return max(interval, 15*time.Minute)
	}
	return interval
}

// onDifference plans a comparison, unless transfers that are under way may end the difference.
func (e *Engine) onDifference(now Time, n *neighbour, class Class, moving bool) {
	s, c := &e.sets[class], &e.comparers[class]
	if class == Receipt && e.budget.strain == fullStrain { // what it finds would not be sent
		return
	}
	if !c.worthwhile(now, n.digest[class]^s.digest, s.inFlux(now, e.in.keysOf(class))) {
		return
	}
	if class <= Mail && c.standing(n.digest[class]^s.digest, nil) == nil {
		e.noteActivity(now, class)
		e.beacon = min(e.beacon, now+e.activePeriod(now))
	}
	moving = moving || (e.unsent()|e.in.fetching())&(1<<class) != 0
	n.yields[class]++
	if moving && n.yields[class] <= maxYields {
		return
	}
	at := e.turnAfter(now, n, class)
	c.steps = append(c.steps, step{to: n.name, span: allKeys, sums: fewSums, opening: true, ready: at, due: at, firm: n.yields[class] > maxYields})
	n.yields[class] %= maxYields + 1
}

// unsent has a bit for each class with a change that the neighbours have yet to hear of.
func (e *Engine) unsent() (mask uint8) {
	for _, j := range e.out.jobs {
		if j.sent == 0 {
			mask |= 1 << j.Class
		}
	}
	for _, n := range e.notices.list {
		if n.kind == kindPurge && n.due != never {
			mask |= 1 << n.class
		}
	}
	return mask &^ (1 << Live)
}
