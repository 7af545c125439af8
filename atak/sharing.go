package atak

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"outrider/atak/cot"
	"outrider/atak/internal/alias"
	"outrider/atak/stream"
	"outrider/offline/typed"
)

// An ownPosition is the newest position of one of the user's devices. Its place among
// them is the number of its track.
type ownPosition struct {
	device string // uid
	at     Position
	to     []Person // nil: those of the settings
	dirty  bool
	sentAt time.Time
	count  int // of positions sent
}

// uidEvery is how many positions on a slow radio share one with the device's uid, which costs 64 bytes.
const uidEvery = 8

// located notes a device's own position. A device that speaks for several is only itself:
// what another says of where it is goes by that one's own settings, or not at all.
func (d *desk) located(ctx context.Context, c *client, e cot.Event) {
	if uid, _, _ := c.identity(); uid != e.UID {
		d.srv.note(func(st *Stats) { st.Ignored++ })
		d.srv.lose(stream.Position, stream.NotCarried)
		c.repeat("Your device speaks for several; only its own position is carried.")
		return
	}
	to, err := d.dests(ctx, e)
	if err != nil {
		d.srv.lose(stream.Position, reasonOf(err))
		c.repeat("Your position was not sent: " + err.Error())
		return
	}
	p := positionOf(e)
	if typed.SameName(p.Callsign, d.self.Name) {
		p.Callsign = "" // the name says it
	}
	d.registry.located(e.UID, cmp.Or(p.Callsign, d.self.Name), p)
	d.showOwn(ctx, e.UID, d.all()...)
	var here []string
	for _, c := range d.all() {
		uid, _, _ := c.identity()
		here = append(here, uid)
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	n := slices.IndexFunc(d.own, func(o ownPosition) bool { return o.device == e.UID })
	if n < 0 { // a device that has gone hands its track on, so they are as few as the clients
		if n = slices.IndexFunc(d.own, func(o ownPosition) bool { return !slices.Contains(here, o.device) }); n < 0 {
			n, d.own = len(d.own), append(d.own, ownPosition{})
		}
		d.own[n] = ownPosition{device: e.UID, sentAt: d.own[n].sentAt}
	}
	own := &d.own[n]
	if now := d.srv.cfg.Now(); p.Time.After(now) || p.Time.Before(own.at.Time) {
		p.Time = now // the later event is the newer one, whatever the device's clock says
	}
	if !own.at.Time.IsZero() && p.Team != own.at.Team {
		own.sentAt = time.Time{} // it decides who gets a team's chat
	}
	if p.Track = n; alias.Valid(e.UID) {
		p.UID = e.UID
	}
	own.at, own.to, own.dirty = p, to, true
	signal(d.kick)
}

// interval is the least time between two positions of a device. A User with the method
// PositionInterval can make it longer than the settings do.
func (d *desk) interval() time.Duration { return max(d.srv.cfg.Interval, d.radioInterval()) }

// radioInterval is 0 unless the node is on a slow radio channel.
func (d *desk) radioInterval() time.Duration {
	if paced, ok := d.user.(interface{ PositionInterval() time.Duration }); ok {
		return paced.PositionInterval()
	}
	return 0
}

// share sends the newest position of each device whose last one is old enough. What was
// overtaken meanwhile is never sent.
func (d *desk) share(ctx context.Context, interval time.Duration) {
	var due []ownPosition
	d.mu.Lock()
	for i := range d.own {
		if own := &d.own[i]; own.dirty && time.Since(own.sentAt) >= interval {
			own.dirty, own.sentAt = false, time.Now()
			due = append(due, *own)
			own.count++
		}
	}
	d.mu.Unlock()
	for _, own := range due {
		if interval > d.srv.cfg.Interval { // or it would be stale before the next one is sent
			own.at.Span = min(max(own.at.Span, 2*interval), maxSpan)
		}
		if own.count%uidEvery != 0 && d.radioInterval() > 0 {
			own.at.UID = ""
		}
		d.sendPosition(ctx, own.at, own.to)
	}
}

func (d *desk) sendPosition(ctx context.Context, at Position, to []Person) {
	if to == nil {
		var err error
		if to, err = d.audience(ctx); err != nil {
			d.srv.log.Warn("atak: find who gets positions", "err", err)
			return
		}
	}
	failed := 0
	for _, p := range to {
		err := d.user.SendPosition(ctx, p.In, at)
		if err == nil {
			continue
		}
		d.srv.lose(stream.Position, reasonOf(err))
		text := "Your position does not reach everybody: " + err.Error()
		if rule, is := errors.AsType[*Forbidden](err); is {
			text = "Your position is not sent: " + rule.Rule + "."
		} else {
			failed++
			d.srv.log.Debug("atak: send a position", "err", err)
		}
		for _, c := range d.all() {
			c.repeat(text)
		}
	}
	if failed > 0 {
		d.srv.log.Warn("atak: a position could not be sent to everybody", "failed", failed)
	}
}

// audience is who gets positions by the settings and the user's channels: groups, and
// people a message can be sealed to now, for a position that waits for keys is of no use.
func (d *desk) audience(ctx context.Context) ([]Person, error) {
	people, err := d.contacts(ctx)
	if err != nil {
		return nil, err
	}
	with := d.srv.cfg.ShareWith
	out, err := d.roll.named(ctx, with)
	if err != nil {
		return nil, err
	}
	out = slices.DeleteFunc(out, func(g Person) bool { return !d.roll.hears(ctx, g.In) })
	if !d.roll.hears(ctx, "") {
		if slices.Contains(with, "*") {
			return d.roll.tuned(ctx)
		}
		return out, nil
	}
	people = slices.DeleteFunc(people, func(p Person) bool {
		return !p.Keys || !slices.ContainsFunc(with, func(s string) bool { return s == "*" || typed.SameName(s, p.Name) || s == string(p.ID) })
	})
	if len(people) > MaxRecipients && slices.Contains(with, "*") { // one message then serves all
		all, err := d.user.Everybody(ctx)
		return []Person{{In: all}}, err
	}
	return append(out, people...), nil
}
