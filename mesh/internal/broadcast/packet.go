package broadcast

import (
	"slices"
	"time"
)

// Packet configures an engine for a packet radio. Sets, repair and reconciliation are those
// of any channel. But the airtime is known and rationed, and most frames are not signed, so
// that they prove nothing about their sender. Names have 24 bits.
type Packet struct {
	Airtime func(size int) time.Duration // nil: it follows from Rate and Overhead
	Duty    func() int                   // per mille of the time; nil or 0 for no limit
	// KeyOf computes the key of a bundle, which is left out if the bundle fits one frame.
	KeyOf func(body []byte) (Key, bool)
	// Age reads from the note of a bundle how long ago that was made. It may be nil.
	Age func(note []byte) time.Duration
	// Barred has a bit for each class that this node neither sends nor asks for.
	Barred uint8
	// Offered takes a neighbour's offer, and reports whether the item is needed here. It may be nil.
	Offered func(Offer) bool
}

// reconciled has a bit for each class that packet radios keep equal. A lost position is
// replaced by the next, and large bundles are offered instead.
const reconciled uint8 = 1<<Urgent | 1<<Mail | 1<<Control | 1<<Receipt

// alertCopies is how often an author repeats an urgent message that nobody answers. An ordinary one gets one less.
const alertCopies = 3

// anybody is the target of a push for nodes that listen in silence.
const anybody Name = 0

func (e *Engine) barred(class Class) bool {
	return e.cfg.Packet != nil && e.cfg.Packet.Barred&(1<<class) != 0
}

// Met takes a node that has introduced itself on a packet radio.
func (e *Engine) Met(now Time, name Name) {
	if e.near.get(name) == nil {
		e.greetPacket(now, name, header{})
	}
}

// spread passes on an item that is new here.
func (e *Engine) spread(now Time, it Item) {
	targets, t := e.near.names(uncovered), e.timing()
	if len(e.near.all) == 0 && it.Own && it.Class <= Live {
		targets = []Name{anybody}
	}
	if len(targets) == 0 || it.Class == Large || e.barred(it.Class) {
		return
	}
	if it.Class <= Mail {
		e.noteActivity(now, it.Class)
		half := e.activePeriod(now) / 2
		e.beacon = min(e.beacon, now+half+e.within(half))
	}
	j := &job{Item: it, targets: targets, since: now, due: now + e.within(t.window)}
	// Of the nodes that share a faster way, one brings its traffic to the radio.
	gateway := !slices.ContainsFunc(e.near.all, func(n *neighbour) bool { return n.covered && n.name < e.cfg.Self })
	switch from := e.senderOf(it.Key); {
	case from != nil:
		e.relayPacket(now, it, from)
		return
	case it.Own && it.Class <= Mail:
		j.due, j.copies = now+e.within(t.slot/4), min(alertCopies-int(it.Class), 1+2*len(e.near.all))
	case it.Own: // one text makes all its readers write a receipt
		j.due += e.within(2 * t.window)
	case it.Confirm && e.hurries(j): // its author may not know yet that the faster path has failed
		j.copies = 1
	case it.Queue == Urgent, gateway && (it.Class == Live || it.Class == Receipt):
	case it.Class <= Mail:
		e.notices.add(notice{kind: kindHave, class: it.Class, key: it.Key, left: 2, due: j.due + t.slot})
		return
	default:
		return
	}
	e.out.push(j)
}

// spreadPurge passes on the purge key of an item that was on the air. Only a reader's is in a
// hurry, as the author's delivery receipt. The others wait for company.
func (e *Engine) spreadPurge(now Time, it Item, secret Secret) {
	if e.out.history.get(it.Key) == nil && e.in.arrivals.get(it.Key) == nil || len(e.near.names(uncovered)) == 0 || e.barred(it.Class) {
		return
	}
	n, t := notice{kind: kindPurge, class: max(it.Class, Mail), key: it.Key, secret: secret, left: 2, due: never}, e.timing()
	from, source := e.senderOf(^it.Key), e.senderOf(it.Key)
	if from != nil {
		if targets := e.elected(from, it.Key); len(targets) > 0 {
			n.target = targets[0]
		}
	}
	switch {
	case from != nil && n.target == 0:
		n.left = 1
	case it.Class <= Mail && source != nil && source != from:
		n.due = max(now, source.busyUntil(Live)) + e.within(t.slot)
	default:
		n.due = now + e.beaconPeriod()/2
	}
	e.notices.add(n)
}
