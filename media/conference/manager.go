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

// tick is the interval of the periodic checks in Run.
const tick = 500 * time.Millisecond

// Config configures a Manager. Its functions must not block or call the manager.
type Config struct {
	Bus       *cascade.Bus
	Forwarder Forwarder
	Policy    func(identity.UserID) Policy
	Seated    func(user identity.UserID, id media.CallID, in bool) // tells the user's other browsers of a join or leave
	Now       func() time.Time                                     // the node's clock
	Log       *slog.Logger
}

// A Manager runs the conferences of one node. It is safe for concurrent use.
type Manager struct {
	cfg Config

	mu             sync.Mutex
	meetings       map[media.CallID]*meeting
	localSeats     map[identity.UserID]localSeat // each user's newest seat, kept for a while after it ends
	pendingRecords []pendingRecord
	wake           chan struct{} // wakes Run, which sleeps while there are no meetings
}

// A localSeat is a seat (one participant's session) on this node, together with its conference.
type localSeat struct {
	*meeting
	*claim
}

// New returns a manager. Timeouts and heartbeats need Run.
func New(cfg Config) *Manager {
	return &Manager{cfg: cfg, meetings: map[media.CallID]*meeting{}, localSeats: map[identity.UserID]localSeat{}, wake: make(chan struct{}, 1)}
}

// locked runs step under the lock. After unlocking, it posts the chat records that step has queued.
func (d *Manager) locked(step func(now time.Time) error) error {
	d.mu.Lock()
	err := step(time.Now())
	records := d.pendingRecords
	d.pendingRecords = nil
	d.mu.Unlock()
	for _, c := range records {
		if _, err := c.user.Keep(context.Background(), c.in, c.record); err != nil {
			d.cfg.Log.Warn("calls: cannot save the record of a conference", "err", err)
		}
	}
	return err
}

// Run performs the periodic work of all conferences until ctx ends, and then closes them.
func (d *Manager) Run(ctx context.Context) error {
	var next <-chan time.Time
	for {
		select {
		case <-d.wake:
		case <-next:
		case <-ctx.Done():
		}
		stop := ctx.Err() != nil
		_ = d.locked(func(now time.Time) error {
			for id, m := range d.meetings {
				if stop || !m.maintain(now) {
					m.fulfilEndDuty()
					delete(d.meetings, id)
					d.cfg.Forwarder.End(id)
					m.bus.Leave()
				}
			}
			for user, p := range d.localSeats {
				if p.page.over != "" && now.Sub(p.page.lastPoll) > media.LostTime {
					delete(d.localSeats, user)
				}
			}
			next = nil
			if len(d.meetings)+len(d.localSeats) > 0 {
				next = time.After(tick)
			}
			return nil
		})
		if stop {
			return nil
		}
	}
}

// open returns the meeting that a record identifies. If this node is not in it yet, open creates it
// and joins its topic.
func (d *Manager) open(now time.Time, u User, r Record) (*meeting, error) {
	id := r.Meeting.ID()
	if m := d.meetings[id]; m != nil {
		if len(m.pages) == 0 {
			m.verifier = u
		}
		return m, nil
	}
	if len(d.meetings) >= MaxMeetings {
		return nil, media.ErrFull
	}
	var boot [4]byte
	rand.Read(boot[:])
	m := &meeting{
		Meeting: r.Meeting, manager: d, id: id, key: r.Meeting.derive("nodes"), began: r.Began, since: time.Now().Add(r.Began.Sub(d.cfg.Now())), video: r.Video, verifier: u, boot: binary.BigEndian.Uint32(boot[:]),
		pages: map[identity.UserID]*claim{}, orders: map[identity.UserID]order{}, nodes: map[identity.NodeID]*remoteNode{}, everSeated: map[identity.UserID]bool{},
		log: log{entries: map[logKey]entry{}}, closeAt: now.Add(linger),
	}
	ifOpen := func(step func(now time.Time)) {
		_ = d.locked(func(now time.Time) error {
			if d.meetings[id] == m {
				step(now)
			}
			return nil
		})
	}
	var err error
	m.bus, err = d.cfg.Bus.Join(cascade.TopicOf("seats", id[:]), cascade.Handler{
		Frame: func(f cascade.Frame) { ifOpen(func(now time.Time) { m.handleFrame(now, f) }) },
		Reach: func(ways []cascade.Way) { ifOpen(func(now time.Time) { m.handleReach(now, ways) }) },
	})
	if err != nil {
		return nil, fmt.Errorf("%w: %w", media.ErrFull, err)
	}
	d.meetings[id] = m
	select {
	case d.wake <- struct{}{}:
	default:
	}
	return m, nil
}

// Start begins a conference in a room, or by inviting the other user of a direct chat. It returns
// the ID of the start record, which lets its recipients join.
func (d *Manager) Start(ctx context.Context, u User, in identity.Conversation, broadcast, video bool) (message [16]byte, err error) {
	r := Record{Record: media.Record{Began: d.cfg.Now()}, Meeting: Meeting{Host: u.ID(), Broadcast: broadcast}, Video: video}
	rand.Read(r.Meeting.Secret[:])
	if in.Kind != identity.Direct {
		r.Meeting.Room = in
	}
	r.Call = r.Meeting.ID()
	var m *meeting
	err = d.locked(func(now time.Time) error {
		if d.hasSeat(u.ID()) {
			return media.ErrBusy
		}
		m, err = d.open(now, u, r)
		if err == nil {
			m.closeAt = now.Add(media.SetupTime)
		}
		return err
	})
	if err != nil {
		return message, err
	}
	message, err = d.invite(ctx, u, m, in, r)
	_ = d.locked(func(now time.Time) error {
		m.endDuty = (&endRecordDuty{user: u})
		if err != nil {
			m.closeAt = now
		}
		return nil
	})
	return message, err
}

// invite posts a record in a conversation. If the conference has no room, the record includes a
// pass: the host's signed invitation. invite remembers that the conversation needs an end
// record.
func (d *Manager) invite(ctx context.Context, u User, m *meeting, in identity.Conversation, r Record) (message [16]byte, err error) {
	if in == identity.With(u.ID()) {
		return message, fmt.Errorf("conference: a call is with somebody else: %w", media.ErrInvalid)
	}
	if m.Room.IsZero() {
		r.Pass, err = u.Vouch(passStatement(m.id, in.User()))
		if err != nil {
			return message, err
		}
	}
	if message, err = u.Keep(ctx, in, r); err != nil {
		return message, err
	}
	return message, d.locked(func(time.Time) error {
		if !slices.Contains(m.invited, in) {
			m.invited = append(m.invited, in)
		}
		return nil
	})
}

// Invite invites one more user to a conference that has no room. Only the host may invite.
func (d *Manager) Invite(ctx context.Context, at Seat, guest identity.UserID) error {
	var p localSeat
	err := d.withSeat(at, func(_ time.Time, here localSeat) error {
		p = here
		switch {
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

// Joined is the result of Join: the values that a browser needs to take part.
type Joined struct {
	Seat    Number
	Context [32]byte // input to the browsers' key derivation
	Speaks  bool
	Policy  Policy
}

// Join creates a seat for the browser with the given public key. It replaces any other seat of the
// user in that conference.
func (d *Manager) Join(u User, r Record, key []byte, flags Flags) (j Joined, err error) {
	if len(key) != media.KeySize {
		return j, fmt.Errorf("conference: a key has %d bytes: %w", media.KeySize, media.ErrInvalid)
	}
	if r.Status != media.StatusStarting || r.Meeting.ID() != r.Call {
		return j, media.ErrNotFound
	}
	err = d.locked(func(now time.Time) error {
		user := u.ID()
		if d.hasSeat(user) && d.localSeats[user].id != r.Call {
			return media.ErrBusy
		}
		m, err := d.open(now, u, r)
		if err != nil {
			return err
		}
		m.refreshRoom()
		if !m.isMember(user) { // the user may just have been added: bypass the rate limit
			m.roomReadAt = time.Time{}
			m.refreshRoom()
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
		c.Proof, err = u.Vouch(c.statement(m.id, c.node))
		if err != nil {
			return err
		}
		m.validate(c)
		switch why := m.exclusionReason(c); {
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
		m.pages[user], d.localSeats[user] = c, localSeat{m, c}
		m.log.put(user, entry{Seat: &c.seat})
		m.review(now)
		d.cfg.Seated(user, m.id, c.page.over == "")
		j = Joined{Seat: c.number, Context: m.derive("pages"), Speaks: c.Speaks, Policy: c.policy}
		return nil
	})
	return j, err
}

func (d *Manager) hasSeat(user identity.UserID) bool {
	p, ok := d.localSeats[user]
	return ok && p.page.over == ""
}

// In reports whether a user has a seat on this node.
func (d *Manager) In(user identity.UserID) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.hasSeat(user)
}

// Running returns the number of conferences that this node takes part in.
func (d *Manager) Running() int {
	d.mu.Lock()
	defer d.mu.Unlock()
	return len(d.meetings)
}

// Quit ends the seat of a user whose keys are about to be locked.
func (d *Manager) Quit(user identity.UserID) {
	_ = d.locked(func(now time.Time) error {
		if p := d.localSeats[user]; d.hasSeat(user) {
			p.unseat(now, p.claim, OverLeft)
			p.review(now)
		}
		return nil
	})
}
