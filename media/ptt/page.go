package ptt

import (
	"slices"
	"time"

	"golang.org/x/time/rate"

	"outrider/mesh/identity"
)

// A Page is one browser's connection to a channel. Its methods are safe for concurrent use, and may
// be called after it has left.
type Page struct {
	Listener
	station *Station
	net     *net
	voucher voucher // the device's signature of the browser's key
	notary  Notary
	events  chan *Event
	err     error // why the page was disconnected

	members []Member                 // as the page's user knows them
	speaks  map[identity.UserID]bool // for each member who is not barred, whether they may speak
	people  *Event                   // the last "people" event sent
	holder  ID                       // the spurt (one press's speech) last reported as holding the floor, the right to speak
	given   map[*spurt]int           // packets sent of each spurt, plus one once its end was sent
	boxes   *rate.Limiter            // limits the encrypted keys that the browser sends
	presses *rate.Limiter            // limits its requests to speak
}

// Events returns the events for the browser, in order. The channel is closed when the page is
// disconnected.
func (p *Page) Events() <-chan *Event { return p.events }

// Err returns the reason why Events was closed.
func (p *Page) Err() error {
	p.station.mu.Lock()
	defer p.station.mu.Unlock()
	return p.err
}

// Leave disconnects the page. Err then returns the given reason, which must not be nil.
func (p *Page) Leave(why error) { p.do(func() { p.fail(why) }) }

// See updates the group's members as the page's user knows them. It disconnects the page if that
// user is no longer allowed on the channel.
func (p *Page) See(members []Member) {
	p.do(func() {
		if !p.setMembers(members) {
			p.fail(ErrOutside)
			return
		}
		if n := p.net; p.hasFloor() && !p.speaks[p.User] {
			n.revokeFloor()
		}
		p.net.recheckListeners()
	})
}

// Hand sends boxes (encrypted keys) to other browsers.
func (p *Page) Hand(boxes []Box) {
	p.do(func() {
		if len(boxes) > MaxInNet*4 || !boxesFit(boxes) {
			p.fail(ErrInvalid)
			return
		}
		if !p.boxes.AllowN(time.Now(), len(boxes)) {
			return // a browser that lacks a key requests it
		}
		rest := p.net.deliverBoxes(p.Listener, boxes)
		for dest, theirs := range p.addressBoxes(rest) {
			for part := range slices.Chunk(theirs, boxesPerMessage) {
				p.net.sendControl(dest, controlMessage{Kind: kindBoxes, Page: p.Page, Boxes: part})
			}
		}
	})
}

// addressBoxes sorts the boxes for allowed remote browsers by node. Those for several nodes on slow
// routes go to all in one message, which a shared radio carries once. Only its browser opens a box.
func (p *Page) addressBoxes(boxes []Box) map[identity.NodeID][]Box {
	byNode := map[identity.NodeID][]Box{}
	var far []identity.NodeID
	for id, o := range p.net.nodes {
		theirs := slices.DeleteFunc(slices.Clone(boxes), func(b Box) bool { return !p.allows(o.pages[b.To].User) })
		if len(theirs) == 0 {
			continue
		}
		byNode[id] = theirs
		if o.far() {
			far = append(far, id)
		}
	}
	if len(far) < 3 || len(boxes) > boxesPerMessage {
		return byNode
	}
	for _, id := range far {
		byNode[everybody] = append(byNode[everybody], byNode[id]...)
		delete(byNode, id)
	}
	return byNode
}

// do calls the given function under the channel's lock (see net.step), unless the page has been
// disconnected.
func (p *Page) do(change func()) {
	p.net.step(func() {
		if p.err == nil {
			change()
		}
	})
}

// setMembers stores the member list, and reports whether the page's own user is allowed on the
// channel.
func (p *Page) setMembers(members []Member) (allowed bool) {
	p.members, p.speaks = members, make(map[identity.UserID]bool, len(members))
	for _, m := range members {
		if !m.Barred {
			p.speaks[m.User] = m.Speaks
		}
	}
	return p.allows(p.User)
}

// allows reports whether u is allowed on the channel according to this page's member list.
func (p *Page) allows(u identity.UserID) bool {
	_, known := p.speaks[u]
	return known
}

func (p *Page) hasFloor() bool { return p.net.own != nil && p.net.own.page == p.Page }

// emit queues an event for the browser, and disconnects the page if the queue is full.
func (p *Page) emit(e *Event) {
	if p.err != nil {
		return
	}
	select {
	case p.events <- e:
	default:
		p.fail(ErrSlow)
	}
}

// fail closes p.events. The page is removed from the push-to-talk channel before the lock is
// released.
func (p *Page) fail(why error) {
	if p.err == nil {
		p.err = why
		close(p.events)
	}
}
