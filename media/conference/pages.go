package conference

import (
	"context"
	"fmt"
	"slices"
	"time"

	"outrider/media"
	"outrider/mesh/identity"
)

// A Seat identifies a participant's session on this node in calls of the Manager.
type Seat struct {
	Call   media.CallID
	User   identity.UserID
	Number Number
}

// A page is the long-poll state of a local browser: what it has been sent, and what is queued for
// it.
type page struct {
	user     User
	lastPoll time.Time
	news     chan struct{}     // closed when there may be news
	n        uint64            // the last News.N
	shown    map[Number]Person // the participant list as last sent
	boxes    []Box             // encrypted keys from other browsers, not sent yet
	policy   Policy            // as last sent
	thin     bool              // whether video is withheld on a slow link, as last sent
	over     string            // why the seat ended, or empty
}

func newPage(now time.Time, u User) *page {
	return &page{user: u, lastPoll: now, news: make(chan struct{})}
}

func (p *page) wake() {
	close(p.news)
	p.news = make(chan struct{})
}

// withSeat runs step under the lock. It returns media.ErrNotFound if s is not an active seat.
func (d *Manager) withSeat(s Seat, step func(time.Time, localSeat) error) error {
	return d.locked(func(now time.Time) error {
		p := d.localSeats[s.User]
		if !d.hasSeat(s.User) || p.id != s.Call || p.number != s.Number {
			return media.ErrNotFound
		}
		return step(now, p)
	})
}

// News waits, for at most PollTime, until something has changed since the browser's previous
// News. lastN is the N of that News. If lastN is not the latest N, the complete state is
// returned immediately. Each box is returned only once.
func (d *Manager) News(ctx context.Context, s Seat, lastN uint64) (News, error) {
	limit := time.NewTimer(PollTime)
	defer limit.Stop()
	for first, mayWait := true, true; ; first = false {
		var news News
		var more <-chan struct{}
		err := d.locked(func(now time.Time) error {
			p, ok := d.localSeats[s.User]
			switch {
			case !ok || p.id != s.Call:
				return media.ErrNotFound
			case p.number != s.Number:
				news.Over = OverMoved
			case p.page.over != "":
				news.Over = p.page.over
			default:
				if first {
					p.page.lastPoll = now
				}
				if news, ok = p.news(lastN, mayWait); !ok {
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
			mayWait = false
		case <-ctx.Done():
			return News{}, ctx.Err()
		}
	}
}

// news builds the browser's next News. It returns false if nothing has changed and mayWait is set.
func (p localSeat) news(lastN uint64, mayWait bool) (News, bool) {
	g := p.page
	n := News{Whole: lastN == 0 || lastN != g.n, Boxes: g.boxes, Listeners: p.listeners, Policy: p.policy, Thin: p.manager.cfg.Forwarder.Thin(p.id, p.user)}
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
	if mayWait && !n.Whole && len(n.People)+len(n.Gone)+len(n.Boxes) == 0 && n.Policy == g.policy && n.Thin == g.thin {
		return News{}, false
	}
	g.n++
	n.N = g.n
	g.shown = p.people // safe to share: the map is replaced, never modified
	g.boxes = nil
	g.policy, g.thin = n.Policy, n.Thin
	return n, true
}

// Post sends a browser's boxes to other browsers. Boxes for seats that no longer exist are dropped.
func (d *Manager) Post(s Seat, boxes []Box) error {
	if len(boxes) > maxSeats || slices.ContainsFunc(boxes, func(b Box) bool { return !boxFits(b.Data) }) {
		return fmt.Errorf("conference: at most %d encrypted keys of 1 to %d bytes at a time: %w", maxSeats, MaxBox, media.ErrInvalid)
	}
	return d.withSeat(s, func(_ time.Time, p localSeat) error {
		p.routeBoxes(s.Number, boxes)
		return nil
	})
}

// Set updates a participant's flags. If hidden is set, the browser currently displays no video.
func (d *Manager) Set(s Seat, flags Flags, hidden bool) error {
	return d.withSeat(s, func(now time.Time, p localSeat) error {
		d.cfg.Forwarder.Hide(p.id, p.user, hidden)
		if p.Flags != flags {
			p.Flags = flags
			p.log.put(p.user, entry{Seat: &p.seat})
			p.review(now)
		}
		return nil
	})
}

// Order signs and applies a moderation command about the participant target. For End, target
// must be zero.
func (d *Manager) Order(s Seat, verb Verb, target identity.UserID) error {
	return d.withSeat(s, func(now time.Time, p localSeat) (err error) {
		switch {
		case verb < Hush || verb > End || (verb == End) != target.IsZero() || verb != End && !p.everSeated[target]:
			return fmt.Errorf("conference: a moderator command must name a participant, and end must name none: %w", media.ErrInvalid)
		case !p.moderates(p.user):
			return ErrModerator
		case verb == Remove && p.moderates(target):
			return fmt.Errorf("conference: a moderator cannot be removed: %w", media.ErrInvalid)
		}
		o := order{Verb: verb, At: max(d.cfg.Now().UnixMilli(), p.orders[target].At+1)}
		o.Proof, err = p.page.user.Vouch(o.statement(p.id, target))
		if err != nil || !o.supersedes(p.orders[target]) {
			return err
		}
		p.orders[target] = o
		p.log.put(target, entry{Order: &o})
		if verb == End {
			p.endDuty = nil
			p.queueEndRecords(p.page.user)
		}
		p.review(now)
		return nil
	})
}

// Leave ends a seat.
func (d *Manager) Leave(s Seat) error {
	return d.withSeat(s, func(now time.Time, p localSeat) error {
		p.unseat(now, p.claim, OverLeft)
		p.review(now)
		return nil
	})
}

// Media connects a seat's browser to the forwarder, replacing its earlier connection.
func (d *Manager) Media(ctx context.Context, s Seat, o media.Offer) (media.Answer, error) {
	var rights Rights
	if err := d.withSeat(s, func(_ time.Time, p localSeat) error {
		rights = p.rightsOf(p.claim)
		return nil
	}); err != nil {
		return media.Answer{}, err
	}
	answer, err := d.cfg.Forwarder.Enter(ctx, s.Call, s.User, o, rights)
	if err != nil {
		return answer, err
	}
	return answer, d.locked(func(time.Time) error { // the seat may have changed while Enter blocked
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
