package exercise

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync/atomic"
	"time"

	"outrider/node/api/wire"
)

const (
	positionEvery = 30 * time.Second
	rebooted      = 2
)

type object = map[string]any

// garrison founds the room, lets everybody write once, and switches the unit off.
func (r *run) garrison() error {
	first := r.members[0]
	if err := errors.Join(r.field.Tune(Radio{}, func(int, int) bool { return true }), first.start(r.ctx)); err != nil {
		return err
	}
	var names []string
	for _, m := range r.unit()[1:] {
		names = append(names, Name(m.node))
		if err := r.enrol(m); err != nil {
			return err
		}
	}
	if err := each(r.unit()[1:], func(m *member) error { return errors.Join(m.start(r.ctx), first.meet(r.ctx, m, meetPatience)) }); err != nil {
		return err
	}
	var room struct{ In string }
	if err := first.do(r.ctx, "POST", "rooms", object{"title": "Platoon", "members": names}, &room); err != nil {
		return err
	}
	r.room = room.In
	for _, m := range r.unit() {
		text := "here is " + Name(m.node)
		if err := m.insist(r.ctx, "messages", object{"in": r.room, "text": text}, nil); err != nil {
			return err
		}
		for _, o := range r.unit() {
			if o != m && !until(r.ctx, 2*time.Minute, func() bool { return !o.arrival(text).IsZero() }) {
				return fmt.Errorf("%s lacks a text of %s", Name(o.node), Name(m.node))
			}
		}
	}
	return each(r.unit(), func(m *member) error {
		m.read(r.ctx)
		pause(r.ctx, r.Idle/5)
		if r.StayOn {
			return nil
		}
		return m.stop(false)
	})
}

func (r *run) enrol(m *member) error {
	var invitation struct{ Link, Password string }
	admin, _ := r.field.Passwords()
	if err := r.members[0].do(r.ctx, "POST", "network/users", object{"name": Name(m.node), "admin_password": admin, "addrs": []string{Addr(0).String() + ":7410"}}, &invitation); err != nil {
		return err
	}
	return r.field.Join(r.ctx, m.node, invitation.Link, invitation.Password)
}

func (r *run) powerOn() error {
	if err := r.change("power"); err != nil {
		return err
	}
	if r.Narrate != nil {
		r.Narrate("squad", "all switch on together, on the radio alone, with default mesh settings")
	}
	defer pause(r.ctx, r.Idle)
	if r.StayOn {
		return r.write("first", r.members[0])
	}
	return each(r.unit(), func(m *member) error {
		if err := m.start(r.ctx); err != nil || m.node > 0 {
			return err
		}
		return r.write("first", m)
	})
}

func (r *run) work() {
	r.mark("work")
	for _, m := range r.unit() {
		r.after(time.Duration(r.draw(int(positionEvery/time.Millisecond)))*time.Millisecond, func() error { return r.patrol(m) })
	}
	var unwritten atomic.Int32
	writeAt := func(at time.Duration, kind string) {
		unwritten.Add(1)
		r.after(at, func() error {
			defer unwritten.Add(-1)
			return r.write(kind, r.anybody())
		})
	}
	for at := r.Work / 72; at < r.Work; at += cmp.Or(r.TextEvery, time.Duration(20_000+r.draw(10_000))*time.Millisecond) {
		writeAt(at, "text")
	}
	for at := cmp.Or(r.FlashEvery/3, r.Work/9); at < r.Work; at += cmp.Or(r.FlashEvery, time.Minute) {
		writeAt(at, "flash")
	}
	if r.Events {
		r.after(r.Work*34/100, r.photo)
		r.after(r.Work*42/100, r.policy)
		r.after(r.Work*50/100, func() error { return r.change("split") })
		r.after(r.Work*54/100, r.remove)
		r.after(r.Work*56/100, r.newcomer)
		r.after(r.Work*75/100, func() error { return r.change("merge") })
		r.after(r.Work*83/100, r.powerCut)
	}
	pause(r.ctx, r.Work)
	until(r.ctx, 10*time.Minute, func() bool { return unwritten.Load() == 0 }) // a busy machine writes late
}

func (r *run) anybody() *member {
	for {
		if m := r.stayers()[r.draw(len(r.stayers()))]; m.client() != nil || r.ctx.Err() != nil {
			return m
		}
	}
}

func (r *run) change(what string) error {
	r.mark(what)
	return r.field.Tune(r.Radio, r.hears)
}

// hears has the newcomer stand beside the first node.
func (r *run) hears(a, b int) bool {
	_, open := r.path(a, b, time.Now())
	a, b = a%r.Nodes, b%r.Nodes
	return open && (r.Range == 0 || max(a-b, b-a) <= r.Range)
}

// path returns from when on something sent at a time could travel between two nodes.
func (r *run) path(a, b int, at time.Time) (from time.Time, open bool) {
	away := func(n int) bool { return n%r.Nodes >= r.Nodes-max(1, r.Nodes*3/8) }
	for _, gap := range []struct {
		hit        bool
		begin, end time.Time
	}{{away(a) != away(b), r.when("split"), r.when("merge")}, {a == rebooted || b == rebooted, r.when("off"), r.when("on")}} {
		switch {
		case !gap.hit || gap.begin.IsZero() || at.Before(gap.begin):
		case gap.end.IsZero():
			return at, false
		case gap.end.After(at):
			at = gap.end
		}
	}
	return at, true
}

// text draws a text of 80 bytes that begins with a word.
func (r *run) text(first string) string {
	words := strings.Fields("move hold north bridge ford two vehicles at grid ammo water ready section report")
	text := first
	for len(text) < 80 {
		text += " " + words[r.draw(len(words))]
	}
	return text[:79] + "."
}

func (r *run) write(kind string, by *member) error {
	precedence := "routine"
	if kind == "flash" || kind == "first" && r.Alarm {
		precedence = "flash"
	}
	m := message{kind: kind, key: r.text(kind), by: by, at: time.Now()}
	if err := by.do(r.ctx, "POST", "messages", object{"in": r.room, "text": m.key, "precedence": precedence}, &m); err != nil {
		return err
	}
	r.note(m)
	r.narrateMessage(m, precedence)
	return nil
}

func (r *run) photo() error {
	data := make([]byte, 200_000)
	rand.NewChaCha8([32]byte{}).Read(data)
	m := message{kind: "photo", key: "photo.jpg", by: r.members[1], at: time.Now()}
	answer, err := m.by.client().Send(r.ctx, wire.Request{Method: "POST", Path: "/v1/files?name=photo.jpg&in=" + r.room, Type: "image/jpeg", Body: bytes.NewReader(data), Size: int64(len(data))})
	if err != nil {
		return err
	}
	defer answer.Body.Close()
	err = json.NewDecoder(answer.Body).Decode(&m)
	r.note(m)
	return err
}

func (r *run) policy() error {
	admin, _ := r.field.Passwords()
	return r.members[0].do(r.ctx, "POST", "configs", object{"group": "default", "push": true, "settings": object{"max-file": "5MB"}, "admin_password": admin}, nil)
}

func (r *run) remove() error {
	if err := r.members[0].do(r.ctx, "POST", "rooms/"+r.room+"/remove", object{"members": []string{Name(r.Nodes - 1)}}, nil); err != nil {
		return err
	}
	r.mark("removed")
	return r.write("text", r.members[0])
}

func (r *run) newcomer() error {
	first, m := r.members[0], r.members[r.Nodes]
	if err := r.enrol(m); err != nil {
		return err
	}
	r.mark("join")
	return errors.Join(m.start(r.ctx), first.meet(r.ctx, m, meetPatience),
		first.insist(r.ctx, "rooms/"+r.room+"/add", object{"members": []string{Name(m.node)}}, nil), r.write("text", first))
}

func (r *run) powerCut() error {
	m := r.members[rebooted]
	if err := errors.Join(r.change("off"), m.stop(true)); err != nil || !pause(r.ctx, 15*time.Second) {
		return err
	}
	return errors.Join(m.start(r.ctx), r.change("on"))
}

// patrol reports a member's position, reads the room, and samples the age of the others' positions.
func (r *run) patrol(m *member) error {
	var device tracker = &phone{member: m, room: r.room}
	if r.TAK {
		device = &takDevice{member: m}
	}
	defer device.close()
	start := r.when("work")
	for first := true; first || pause(r.ctx, 5*time.Second) && r.when("rest").IsZero(); first = false {
		m.read(r.ctx)
		seen, err := device.exchange(r.ctx, 48+time.Since(start).Seconds()/1e5) // the latitude tells the time
		if err != nil && (m.node != rebooted || r.when("off").IsZero()) && m.node < len(r.stayers()) {
			return fmt.Errorf("position of %s: %w", Name(m.node), err)
		}
		if err != nil || m.node >= len(r.stayers()) || time.Since(start) < positionEvery+10*time.Second || !r.when("drain").IsZero() {
			continue
		}
		for _, o := range r.stayers() {
			if _, open := r.path(m.node, o.node, time.Now()); open && o != m {
				r.mu.Lock()
				r.ages = append(r.ages, min(time.Since(start)-time.Duration((seen[Name(o.node)]-48)*1e5*float64(time.Second)), Never))
				r.mu.Unlock()
			}
		}
	}
	return nil
}
