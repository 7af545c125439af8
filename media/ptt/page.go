package ptt

import (
	"slices"
	"time"

	"golang.org/x/time/rate"

	"outrider/mesh/identity"
)

// A Page is one browser's place on a net. Its methods may be called at any time.
type Page struct {
	Listener
	station *Station
	net     *net
	voucher voucher
	notary  Notary
	events  chan *Event
	err     error // why it is out

	members []Member                 // as its user knows them
	speaks  map[identity.UserID]bool // of each who is not barred
	people  *Event                   // the last of that type
	holder  ID                       // the spurt that it takes for the floor's
	given   map[*spurt]int           // how many packets it has; one more once it has the end
	boxes   *rate.Limiter
	presses *rate.Limiter
}

// Events are for the browser, in their order. They end when the page is out.
func (p *Page) Events() <-chan *Event { return p.events }

// Err says why the events have ended.
func (p *Page) Err() error {
	p.station.mu.Lock()
	defer p.station.mu.Unlock()
	return p.err
}

// Leave takes the page off the net.
func (p *Page) Leave(why error) { p.do(func() { p.fail(why) }) }

// See takes the members as the page's user knows them now.
func (p *Page) See(members []Member) {
	p.do(func() {
		if !p.see(members) {
			p.fail(ErrOutside)
			return
		}
		if n := p.net; p.hasFloor() && !p.speaks[p.User] {
			n.oust()
		}
		p.net.review()
	})
}

// Hand sends boxes to other pages.
func (p *Page) Hand(boxes []Box) {
	p.do(func() {
		if len(boxes) > MaxInNet*4 || !boxesFit(boxes) {
			p.fail(ErrInvalid)
			return
		}
		if !p.boxes.AllowN(time.Now(), len(boxes)) {
			return // whoever lacks one asks
		}
		rest := p.net.handOut(p.Listener, boxes)
		for id, o := range p.net.nodes {
			theirs := slices.DeleteFunc(slices.Clone(rest), func(b Box) bool { return !p.knows(o.pages[b.To].User) })
			for part := range slices.Chunk(theirs, boxesInWord) {
				p.net.say(id, word{Kind: kindBoxes, Page: p.Page, Boxes: part})
			}
		}
	})
}

func (p *Page) do(change func()) {
	p.net.step(func() {
		if p.err == nil {
			change()
		}
	})
}

func (p *Page) see(members []Member) (inside bool) {
	p.members, p.speaks = members, make(map[identity.UserID]bool, len(members))
	for _, m := range members {
		if !m.Barred {
			p.speaks[m.User] = m.Speaks
		}
	}
	return p.knows(p.User)
}

func (p *Page) knows(u identity.UserID) bool {
	_, known := p.speaks[u]
	return known
}

func (p *Page) hasFloor() bool { return p.net.own != nil && p.net.own.page == p.Page }

func (p *Page) tell(e *Event) {
	if p.err != nil {
		return
	}
	select {
	case p.events <- e:
	default:
		p.fail(ErrSlow)
	}
}

// fail ends the events. The net removes the page when it settles.
func (p *Page) fail(why error) {
	if p.err == nil {
		p.err = why
		close(p.events)
	}
}
