package conference

import (
	"context"
	"crypto/rand"
	"encoding/binary"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"outrider/media"
	"outrider/media/cascade"
	"outrider/mesh/identity"
)

const tick = 500 * time.Millisecond

// Config is what a manager is made of. Its functions must not wait, nor call the manager.
type Config struct {
	Bus       *cascade.Bus
	Forwarder Forwarder
	Policy    func(identity.UserID) Policy
	Seated    func(user identity.UserID, id media.CallID, in bool) // tells the user's other screens
	Now       func() time.Time                                     // by the node's clock
	Log       *slog.Logger
}

// A Manager has the conferences of one node.
type Manager struct {
	cfg Config

	mu       sync.Mutex
	meetings map[media.CallID]*meeting
	places   map[identity.UserID]place // the newest seat of each user, also when it is over
	chores   []chore
	opened   chan struct{} // a manager without meetings sleeps until then
}

type place struct {
	*meeting
	*claim
}

// New returns a manager. It does nothing by itself without Run.
func New(cfg Config) *Manager {
	return &Manager{cfg: cfg, meetings: map[media.CallID]*meeting{}, places: map[identity.UserID]place{}, opened: make(chan struct{}, 1)}
}

// do runs one step, and then writes the records that come of it.
func (d *Manager) do(step func(now time.Time) error) error {
	d.mu.Lock()
	err := step(time.Now())
	chores := d.chores
	d.chores = nil
	d.mu.Unlock()
	for _, c := range chores {
		if _, err := c.user.Keep(context.Background(), c.in, c.record); err != nil {
			d.cfg.Log.Warn("calls: cannot save the record of a conference", "err", err)
		}
	}
	return err
}

// Run looks after the conferences until ctx ends.
func (d *Manager) Run(ctx context.Context) error {
	var next <-chan time.Time
	for {
		select {
		case <-d.opened:
		case <-next:
		case <-ctx.Done():
		}
		stop := ctx.Err() != nil
		_ = d.do(func(now time.Time) error {
			for id, m := range d.meetings {
				if stop || !m.look(now) {
					m.settle()
					delete(d.meetings, id)
					d.cfg.Forwarder.End(id)
					m.bus.Leave()
				}
			}
			for user, p := range d.places {
				if p.page.over != "" && now.Sub(p.page.asked) > media.LostTime {
					delete(d.places, user)
				}
			}
			if next = nil; len(d.meetings)+len(d.places) > 0 {
				next = time.After(tick)
			}
			return nil
		})
		if stop {
			return nil
		}
	}
}

// open returns the meeting that a record names, and enters it if this node is not in it.
func (d *Manager) open(now time.Time, u User, r Record) (*meeting, error) {
	id := r.Meeting.ID()
	if m := d.meetings[id]; m != nil {
		if len(m.pages) == 0 {
			m.witness = u
		}
		return m, nil
	}
	if len(d.meetings) >= MaxMeetings {
		return nil, media.ErrFull
	}
	var boot [4]byte
	rand.Read(boot[:])
	m := &meeting{
		Meeting: r.Meeting, manager: d, id: id, key: r.Meeting.derive("nodes"), began: r.Began, video: r.Video, witness: u, boot: binary.BigEndian.Uint32(boot[:]),
		pages: map[identity.UserID]*claim{}, orders: map[identity.UserID]order{}, nodes: map[identity.NodeID]*far{}, met: map[identity.UserID]bool{},
		log: log{entries: map[logKey]entry{}}, until: now.Add(linger),
	}
	while := func(step func(now time.Time)) {
		_ = d.do(func(now time.Time) error {
			if d.meetings[id] == m {
				step(now)
			}
			return nil
		})
	}
	var err error
	m.bus, err = d.cfg.Bus.Join(cascade.TopicOf("seats", id[:]), cascade.Handler{
		Frame: func(f cascade.Frame) { while(func(now time.Time) { m.heard(now, f) }) },
		Reach: func(ways []cascade.Way) { while(func(now time.Time) { m.reached(now, ways) }) },
	})
	if err != nil {
		return nil, fmt.Errorf("%w: %w", media.ErrFull, err)
	}
	d.meetings[id] = m
	select {
	case d.opened <- struct{}{}:
	default:
	}
	return m, nil
}

// Start begins a conference in a room, or by inviting one person, and returns the message that lets its readers join.
func (d *Manager) Start(ctx context.Context, u User, in identity.Conversation, broadcast, video bool) (message [16]byte, err error) {
	r := Record{Record: media.Record{Began: d.cfg.Now()}, Meeting: Meeting{Host: u.ID(), Broadcast: broadcast}, Video: video}
	rand.Read(r.Meeting.Secret[:])
	if in.Kind != identity.Direct {
		r.Meeting.Room = in
	}
	r.Call = r.Meeting.ID()
	var m *meeting
	err = d.do(func(now time.Time) error {
		if d.in(u.ID()) {
			return media.ErrBusy
		}
		m, err = d.open(now, u, r)
		if err == nil {
			m.until = now.Add(media.SetupTime)
		}
		return err
	})
	if err != nil {
		return message, err
	}
	message, err = d.invite(ctx, u, m, in, r)
	_ = d.do(func(now time.Time) error {
		if m.owing = (&debt{user: u}); err != nil {
			m.until = now
		}
		return nil
	})
	return message, err
}

func (d *Manager) invite(ctx context.Context, u User, m *meeting, in identity.Conversation, r Record) (message [16]byte, err error) {
	if in == identity.With(u.ID()) {
		return message, fmt.Errorf("conference: a call is with somebody else: %w", media.ErrInvalid)
	}
	if m.Room.IsZero() {
		if r.Pass, err = u.Vouch(passStatement(m.id, in.User())); err != nil {
			return message, err
		}
	}
	if message, err = u.Keep(ctx, in, r); err != nil {
		return message, err
	}
	return message, d.do(func(time.Time) error {
		if !slices.Contains(m.invited, in) {
			m.invited = append(m.invited, in)
		}
		return nil
	})
}

// Invite lets one more person join a conference that has no room. Only its host does.
func (d *Manager) Invite(ctx context.Context, at Seat, guest identity.UserID) error {
	var p place
	err := d.at(at, func(_ time.Time, here place) error {
		switch p = here; {
		case !p.Room.IsZero():
			return fmt.Errorf("conference: it is for the members of its room; add them there: %w", media.ErrInvalid)
		case p.user != p.Host:
			return ErrModerator
		case p.orders[guest].Verb == Remove:
			return ErrOutside
		case len(p.invited) >= maxSeats:
			return ErrFull
		}
		return nil
	})
	if err == nil {
		_, err = d.invite(ctx, p.page.user, p.meeting, identity.With(guest), Record{Record: media.Record{Call: p.id, Began: p.began}, Meeting: p.Meeting, Video: p.video, Invite: true})
	}
	return err
}

// Joined is what a page needs to begin.
type Joined struct {
	Seat    Number
	Context [32]byte // for the pages' keys
	Speaks  bool
	Policy  Policy
}

// Join gives the page with a public key a seat, in place of any other of its user in that conference.
func (d *Manager) Join(u User, r Record, key []byte, flags Flags) (j Joined, err error) {
	if len(key) != media.KeySize {
		return j, fmt.Errorf("conference: a key has %d bytes: %w", media.KeySize, media.ErrInvalid)
	}
	if r.Status != media.StatusStarting || r.Meeting.ID() != r.Call {
		return j, media.ErrNotFound
	}
	err = d.do(func(now time.Time) error {
		user := u.ID()
		if d.in(user) && d.places[user].id != r.Call {
			return media.ErrBusy
		}
		m, err := d.open(now, u, r)
		if err != nil {
			return err
		}
		if m.learnRoom(); !m.member(user) {
			m.learnt = time.Time{}
			m.learnRoom()
		}
		c := &claim{user: user, node: d.cfg.Bus.Self(), number: numberOf(key), page: newPage(now, u)}
		c.seat = seat{Key: slices.Clone(key), At: max(0, d.cfg.Now().UnixMilli()), Speaks: !m.Broadcast || m.moderates(user), Flags: flags}
		if user != m.Host {
			c.Pass = r.Pass
		}
		others := 0
		for _, s := range m.seated {
			if s.user == user {
				c.At = max(c.At, s.At+1)
			} else if s.Speaks == c.Speaks {
				others++
			}
		}
		if c.Proof, err = u.Vouch(c.statement(m.id, c.node)); err != nil {
			return err
		}
		m.judge(c)
		switch why := m.barred(c); {
		case why == OverEnded:
			return media.ErrNotFound
		case why != "":
			return ErrOutside
		case c.Speaks && others >= MaxSpeakers || others >= MaxListeners:
			return ErrFull
		}
		if old := m.pages[user]; old != nil {
			m.unseat(now, old, OverMoved)
		}
		m.pages[user], d.places[user] = c, place{m, c}
		m.log.put(user, entry{Seat: &c.seat})
		m.review(now)
		d.cfg.Seated(user, m.id, c.page.over == "")
		j = Joined{Seat: c.number, Context: m.derive("pages"), Speaks: c.Speaks, Policy: c.policy}
		return nil
	})
	return j, err
}

func (d *Manager) in(user identity.UserID) bool {
	p, ok := d.places[user]
	return ok && p.page.over == ""
}

// In tells whether a user has a seat on this node.
func (d *Manager) In(user identity.UserID) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.in(user)
}

// Running is how many conferences this node is in.
func (d *Manager) Running() int {
	d.mu.Lock()
	defer d.mu.Unlock()
	return len(d.meetings)
}

// Quit ends the seat of a user whose keys are about to be locked.
func (d *Manager) Quit(user identity.UserID) {
	_ = d.do(func(now time.Time) error {
		if p := d.places[user]; d.in(user) {
			p.unseat(now, p.claim, OverLeft)
			p.review(now)
		}
		return nil
	})
}
