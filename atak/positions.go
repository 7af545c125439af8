package atak

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"outrider/atak/cot"
	"outrider/atak/internal/alias"
	"outrider/atak/stream"
	"outrider/offline/typed"
)

// A positionSender sends the positions of the user's devices, at a limited rate.
type positionSender struct {
	cfg        *Config
	losses     *stream.Losses
	user       User
	self       Person
	groupIndex *groupIndex
	clients    *clientSet
	ready      chan struct{} // signalled by put

	mu  sync.Mutex
	own []ownPosition
}

// An ownPosition is the newest position of one of the user's devices. Its index in
// positionSender.own is its track number.
type ownPosition struct {
	device string // uid
	at     Position
	to     []Person // nil means the recipients in the settings
	dirty  bool     // the position has not been sent yet
	sentAt time.Time
	count  int // positions sent so far
}

// On a slow radio only one position in uidEvery carries the device's uid, which costs 64 bytes.
const uidEvery = 8

// handlePosition queues a device's own position for sending. If the device also reports other
// devices' positions, those are refused: each device's own settings decide whether its position
// is shared.
func (us *userSession) handlePosition(ctx context.Context, c *client, e cot.Event) {
	if uid, _, _ := c.identity(); uid != e.UID {
		us.env.note(func(st *Stats) { st.Ignored++ })
		us.env.lose(stream.Position, stream.NotCarried)
		c.repeat("Your device speaks for several; only its own position is carried.")
		return
	}
	to, err := us.directory.dests(ctx, e)
	if err != nil {
		us.env.lose(stream.Position, reasonOf(err))
		c.repeat("Your position was not sent: " + err.Error())
		return
	}
	p := positionOf(e)
	if typed.SameName(p.Callsign, us.self.Name) {
		p.Callsign = "" // redundant: recipients know the name
	}
	us.registry.notePosition(e.UID, cmp.Or(p.Callsign, us.self.Name), p)
	us.showOwn(ctx, e.UID, us.clients.all()...)
	us.positions.put(e.UID, p, to)
	if err := us.board.Follow(ctx, e, us.positions.interval()); err != nil {
		us.env.log.Debug("atak: move an emergency", "err", err) // the next position tries again
	}
}

// put replaces the position that waits to be sent for a device.
func (ps *positionSender) put(device string, p Position, to []Person) {
	var here []string
	for _, c := range ps.clients.all() {
		uid, _, _ := c.identity()
		here = append(here, uid)
	}
	ps.mu.Lock()
	defer ps.mu.Unlock()
	n := slices.IndexFunc(ps.own, func(o ownPosition) bool { return o.device == device })
	if n < 0 { // reuse a disconnected device's track, so that tracks never outnumber clients
		n = slices.IndexFunc(ps.own, func(o ownPosition) bool { return !slices.Contains(here, o.device) })
		if n < 0 {
			n = len(ps.own)
			ps.own = append(ps.own, ownPosition{})
		}
		ps.own[n] = ownPosition{device: device, sentAt: ps.own[n].sentAt}
	}
	own := &ps.own[n]
	if now := ps.cfg.Now(); p.Time.After(now) || p.Time.Before(own.at.Time) {
		p.Time = now // the later event is the newer one, whatever the device's clock says
	}
	if !own.at.Time.IsZero() && p.Team != own.at.Team {
		own.sentAt = time.Time{} // send at once: the team decides who gets a team's chat
	}
	p.Track = n
	if alias.Valid(device) {
		p.UID = device
	}
	own.at = p
	own.to = to
	own.dirty = true
	signal(ps.ready)
}

// interval returns the minimum time between two positions of a device. A User with the method
// PositionInterval can make it longer than the settings do.
func (ps *positionSender) interval() time.Duration { return max(ps.cfg.Interval, ps.radioInterval()) }

// radioInterval is 0 unless the node is on a slow radio channel.
func (ps *positionSender) radioInterval() time.Duration {
	if paced, ok := ps.user.(interface{ PositionInterval() time.Duration }); ok {
		return paced.PositionInterval()
	}
	return 0
}

func (ps *positionSender) anyUnsent() bool {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	return slices.ContainsFunc(ps.own, func(o ownPosition) bool { return o.dirty })
}

// sendDue sends the newest position of each device whose previous one is at least interval old.
// Positions that were superseded meanwhile are never sent.
func (ps *positionSender) sendDue(ctx context.Context, interval time.Duration) {
	var due []ownPosition
	ps.mu.Lock()
	for i := range ps.own {
		if own := &ps.own[i]; own.dirty && time.Since(own.sentAt) >= interval {
			own.dirty, own.sentAt = false, time.Now()
			due = append(due, *own)
			own.count++
		}
	}
	ps.mu.Unlock()
	for _, own := range due {
		if interval > ps.cfg.Interval { // extend its validity, or the position would be stale before the next one is sent
			own.at.Span = min(max(own.at.Span, 2*interval), maxSpan)
		}
		if own.count%uidEvery != 0 && ps.radioInterval() > 0 {
			own.at.UID = ""
		}
		ps.sendPosition(ctx, own.at, own.to)
	}
}

// sendPosition sends a position to the given recipients or, if that is nil, to those of the settings.
func (ps *positionSender) sendPosition(ctx context.Context, at Position, to []Person) {
	failed := 0
	note := func(err error) {
		if err != nil && !ps.reportLoss(err) {
			failed++
		}
	}
	if to == nil {
		groups, people, err := ps.audience(ctx)
		if err != nil {
			ps.cfg.Log.Warn("atak: find who gets positions", "err", err)
			return
		}
		rest, err := ps.sendOnce(ctx, at, people)
		note(err)
		to = append(groups, rest...)
	}
	for _, p := range to {
		note(ps.user.SendPosition(ctx, p.In, at))
	}
	if failed > 0 {
		ps.cfg.Log.Warn("atak: a position could not be sent to everybody", "failed", failed)
	}
}

// reportLoss tells the clients that a position was not sent, and reports whether a rule forbade it.
func (ps *positionSender) reportLoss(err error) (forbidden bool) {
	ps.losses.Add(stream.Position, reasonOf(err), 1)
	text := "Your position does not reach everybody: " + err.Error()
	rule, forbidden := errors.AsType[*Forbidden](err)
	if forbidden {
		text = "Your position is not sent: " + rule.Rule + "."
	} else {
		ps.cfg.Log.Debug("atak: send a position", "err", err)
	}
	for _, c := range ps.clients.all() {
		c.repeat(text)
	}
	return forbidden
}

// audience returns the groups and the people who get positions, according to the settings and the
// user's channels.
func (ps *positionSender) audience(ctx context.Context) (groups, people []Person, err error) {
	with := ps.cfg.ShareWith
	groups, err = ps.groupIndex.named(ctx, with)
	if err != nil {
		return nil, nil, err
	}
	groups = slices.DeleteFunc(groups, func(g Person) bool { return !ps.groupIndex.hears(ctx, g.In) })
	if !ps.groupIndex.hears(ctx, "") {
		if slices.Contains(with, "*") {
			groups, err = ps.groupIndex.enabledChannels(ctx)
		}
		return groups, nil, err
	}
	people, err = usersOf(ctx, ps.user, ps.self)
	people = slices.DeleteFunc(people, func(p Person) bool {
		return !slices.ContainsFunc(with, func(s string) bool { return s == "*" || typed.SameName(s, p.Name) || s == string(p.ID) })
	})
	return groups, people, err
}

// A positionSharer is a User who can send one position to several people as one message.
type positionSharer interface {
	// SharePosition returns those of the people for whom it has sent the position, possibly none.
	// Nobody else can read it.
	SharePosition(ctx context.Context, people []PersonID, p Position) ([]PersonID, error)
}

var errTooManyCopies = fmt.Errorf("more than %d people each need a copy of their own; name a group in the setting atak.share_with", MaxRecipients)

// sendOnce sends one message to as many of the people as it can, and returns the recipients who
// still need the position. It omits people whose keys are not known yet, because a position that
// waits for keys is useless.
func (ps *positionSender) sendOnce(ctx context.Context, at Position, people []Person) (rest []Person, err error) {
	served := map[PersonID]bool{}
	sharer, shares := ps.user.(positionSharer)
	if shares && len(people) > 1 {
		ids := make([]PersonID, len(people))
		for i, p := range people {
			ids[i] = p.ID
		}
		ids, err = sharer.SharePosition(ctx, ids, at)
		if err != nil {
			return nil, err
		}
		for _, id := range ids {
			served[id] = true
		}
	}
	rest = slices.DeleteFunc(people, func(p Person) bool { return !p.Keys || served[p.ID] })
	switch {
	case len(rest) <= MaxRecipients || !slices.Contains(ps.cfg.ShareWith, "*"):
		return rest, nil
	case shares:
		return nil, errTooManyCopies
	}
	all, err := ps.user.Everybody(ctx)
	if err != nil {
		return nil, err
	}
	return []Person{{In: all}}, nil
}
