package conference

import (
	"context"
	"fmt"
	"slices"
	"time"

	"outrider/media"
	"outrider/mesh/identity"
)

// A Seat names a page of this node in what it asks for.
type Seat struct {
	Call   media.CallID
	User   identity.UserID
	Number Number
}

// A page is what a seat of this node was told, and has yet to be.
type page struct {
	user   User
	asked  time.Time
	news   chan struct{} // closed when there may be some
	n      uint64
	shown  map[Number]Person
	boxes  []Box
	policy Policy
	thin   bool
	over   string
}

func newPage(now time.Time, u User) *page {
	return &page{user: u, asked: now, news: make(chan struct{})}
}

func (p *page) wake() {
	close(p.news)
	p.news = make(chan struct{})
}

// at runs a step for a seat that stands.
func (d *Manager) at(s Seat, step func(time.Time, place) error) error {
	return d.do(func(now time.Time) error {
		p := d.places[s.User]
		if !d.in(s.User) || p.id != s.Call || p.number != s.Number {
			return media.ErrNotFound
		}
		return step(now, p)
	})
}

// News waits until something has changed since the news numbered after, PollTime at most.
// Any other number than the last gets the whole at once. Boxes are handed out once.
func (d *Manager) News(ctx context.Context, s Seat, after uint64) (News, error) {
	limit := time.NewTimer(PollTime)
	defer limit.Stop()
	for first, patient := true, true; ; first = false {
		var news News
		var more <-chan struct{}
		err := d.do(func(now time.Time) error {
			p, ok := d.places[s.User]
			switch {
			case !ok || p.id != s.Call:
				return media.ErrNotFound
			case p.number != s.Number:
				news.Over = OverMoved
			case p.page.over != "":
				news.Over = p.page.over
			default:
				if first {
					p.page.asked = now
				}
				if news, ok = p.news(after, patient); !ok {
					more = p.page.news
				}
			}
			return nil
		})
		if more == nil {
			return news, err
		}
		select {
		case <-more:
		case <-limit.C:
			patient = false
		case <-ctx.Done():
			return News{}, ctx.Err()
		}
	}
}

// news makes a page's next news; false if there are none and it may wait.
func (p place) news(after uint64, patient bool) (News, bool) {
	g := p.page
	n := News{Whole: after == 0 || after != g.n, Boxes: g.boxes, Listeners: p.listeners, Policy: p.policy, Thin: p.manager.cfg.Forwarder.Thin(p.id, p.user)}
	for number, person := range p.people {
		if (p.Speaks || person.Speaks || number == p.number) && (n.Whole || g.shown[number] != person) {
			n.People = append(n.People, person)
		}
	}
	for number, person := range g.shown {
		if _, ok := p.people[number]; !ok && !n.Whole && (p.Speaks || person.Speaks) {
			n.Gone = append(n.Gone, number)
		}
	}
	if patient && !n.Whole && len(n.People)+len(n.Gone)+len(n.Boxes) == 0 && n.Policy == g.policy && n.Thin == g.thin {
		return News{}, false
	}
	g.n++
	n.N, g.shown, g.boxes, g.policy, g.thin = g.n, p.people, nil, n.Policy, n.Thin // people is replaced, never changed
	return n, true
}

// Post carries a page's boxes to other pages. Those for seats that are gone are dropped.
func (d *Manager) Post(s Seat, boxes []Box) error {
	if len(boxes) > maxSeats || slices.ContainsFunc(boxes, func(b Box) bool { return !boxFits(b.Data) }) {
		return fmt.Errorf("conference: at most %d encrypted keys of 1 to %d bytes at a time: %w", maxSeats, MaxBox, media.ErrInvalid)
	}
	return d.at(s, func(_ time.Time, p place) error {
		p.carry(s.Number, boxes)
		return nil
	})
}

// Set says what a page does now, and whether nobody looks at its pictures.
func (d *Manager) Set(s Seat, flags Flags, hidden bool) error {
	return d.at(s, func(now time.Time, p place) error {
		d.cfg.Forwarder.Hide(p.id, p.user, hidden)
		if p.Flags != flags {
			p.Flags = flags
			p.log.put(p.user, entry{Seat: &p.seat})
			p.review(now)
		}
		return nil
	})
}

// Order is a moderator's word about somebody, or with End about nobody.
func (d *Manager) Order(s Seat, verb Verb, about identity.UserID) error {
	return d.at(s, func(now time.Time, p place) (err error) {
		switch {
		case verb < Hush || verb > End || (verb == End) != about.IsZero() || verb != End && !p.met[about]:
			return fmt.Errorf("conference: a moderator command must name a participant, and end must name none: %w", media.ErrInvalid)
		case !p.moderates(p.user):
			return ErrModerator
		case verb == Remove && p.moderates(about):
			return fmt.Errorf("conference: a moderator cannot be removed: %w", media.ErrInvalid)
		}
		o := order{Verb: verb, At: max(d.cfg.Now().UnixMilli(), p.orders[about].At+1)}
		if o.Proof, err = p.page.user.Vouch(o.statement(p.id, about)); err != nil || !o.beats(p.orders[about]) {
			return err
		}
		p.orders[about] = o
		p.log.put(about, entry{Order: &o})
		if verb == End {
			p.owing = nil
			p.finish(p.page.user)
		}
		p.review(now)
		return nil
	})
}

// Leave gives a seat up.
func (d *Manager) Leave(s Seat) error {
	return d.at(s, func(now time.Time, p place) error {
		p.unseat(now, p.claim, OverLeft)
		p.review(now)
		return nil
	})
}

// Media connects a seat's page with the forwarder, in place of its earlier connection.
func (d *Manager) Media(ctx context.Context, s Seat, o media.Offer) (media.Answer, error) {
	var rights Rights
	if err := d.at(s, func(_ time.Time, p place) error {
		rights = p.rightsOf(p.claim)
		return nil
	}); err != nil {
		return media.Answer{}, err
	}
	answer, err := d.cfg.Forwarder.Enter(ctx, s.Call, s.User, o, rights)
	if err != nil {
		return answer, err
	}
	return answer, d.do(func(time.Time) error { // much may have changed meanwhile
		switch m := d.meetings[s.Call]; {
		case m == nil:
			d.cfg.Forwarder.End(s.Call)
		case m.pages[s.User] == nil:
			d.cfg.Forwarder.Leave(s.Call, s.User)
		default:
			d.cfg.Forwarder.Restrict(s.Call, s.User, m.rightsOf(m.pages[s.User]))
			return nil
		}
		return media.ErrNotFound
	})
}
