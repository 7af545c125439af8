package sim

import (
	"cmp"
	"context"
	"slices"
	"time"

	"outrider/mesh"
	"outrider/mesh/cla"
	"outrider/mesh/sim/trace"
)

// Options configures Play.
type Options struct {
	Rate     int64         // each node's bytes a second
	TTL      time.Duration // lifetime of messages for which the workload gives none
	Seed     uint64
	From     time.Duration // start of the part of the trace to play
	Until    time.Duration // its end; 0 for the end of the trace
	Every    int           // send only one message in this many; 0 and 1 send all
	Rooms    int           // if above 1, nodes form random rooms of this size, and each message goes to its sender's room
	Limits   mesh.Limits
	Progress func(now time.Duration) // called periodically; may be nil
}

// sends reports whether the i-th message of a workload is played.
func (o Options) sends(i int, m trace.Message) bool {
	return m.At >= o.From && m.At < o.Until && i%max(o.Every, 1) == 0
}

const (
	// diskTime is the latency of a node's disk write.
	diskTime = 5 * time.Millisecond
	// redial is how long two nodes in range wait to reconnect after an agent has closed their link.
	redial = 30 * time.Second
)

// MediumOf returns the typical class and delay for a link of rate bytes a second.
func MediumOf(rate int64) Medium {
	m := Medium{Class: cla.Radio, Rate: rate, Delay: 2*time.Millisecond + time.Duration(400*int64(time.Second)/rate)}
	switch {
	case rate >= 1_250_000:
		m.Class = cla.LAN
	case rate >= 25_000:
		m.Class = cla.WiFi
	}
	return m
}

// A player drives a World through a trace.
type player struct {
	*World
	o       Options
	medium  Medium
	trace   *trace.Trace
	events  []contactEvent
	links   []*Link // by contact index
	mail    *Mail
	letters []*Letter
	tally   tally
}

// A contactEvent is the start or the end of a contact.
type contactEvent struct {
	at      time.Duration
	up      bool
	contact int
}

// Play simulates the production agent on every node of a trace, with the given messages. If ctx
// ends early, the report covers the time until then.
func Play(ctx context.Context, t *trace.Trace, load []trace.Message, o Options) *Report {
	first, last := t.Span()
	if len(load) > 0 {
		first = min(first, load[0].At)
	}
	o.From = max(o.From, first)
	if o.Until == 0 {
		o.Until = last
	}
	p := &player{
		World: NewWorld(o.Seed), o: o, medium: MediumOf(o.Rate), trace: t.Window(o.From, o.Until),
	}
	p.now, p.mail = o.From, NewMail(p.World)
	p.Hooks.Sent, p.Hooks.Hangup = p.tally.sent, p.hangup
	for range t.Names {
		p.boot()
	}
	p.planContacts()
	p.planLetters(load)
	for i := 0; p.Next(o.Until); i++ {
		if i%1024 != 0 {
			continue
		}
		if ctx.Err() != nil {
			break
		}
		if o.Progress != nil {
			o.Progress(p.now)
		}
	}
	return p.report()
}

func (p *player) boot() {
	n := p.AddNode()
	n.OneRadio()
	n.WriteTime = func() time.Duration { return diskTime }
	c := n.Config()
	c.Limits = p.o.Limits
	n.Boot(c)
}

// planContacts schedules the contacts' starts and ends, with only the next one on the clock at
// any time.
func (p *player) planContacts() {
	for i, c := range p.trace.Contacts {
		p.events = append(p.events, contactEvent{c.Up, true, i}, contactEvent{c.Down, false, i})
	}
	slices.SortFunc(p.events, func(a, b contactEvent) int {
		if a.at == b.at && a.up != b.up {
			if b.up {
				return -1
			}
			return 1
		}
		return cmp.Or(cmp.Compare(a.at, b.at), cmp.Compare(a.contact, b.contact))
	})
	p.links = make([]*Link, len(p.trace.Contacts))
	var next func()
	next = func() {
		for ; len(p.events) > 0 && p.events[0].at <= p.now; p.events = p.events[1:] {
			p.applyEvent(p.events[0])
		}
		if len(p.events) > 0 {
			p.After(p.events[0].at-p.now, next)
		}
	}
	next()
}

func (p *player) applyEvent(t contactEvent) {
	if !t.up {
		p.links[t.contact].Cut(0, 0)
		p.links[t.contact] = nil
		return
	}
	c := p.trace.Contacts[t.contact]
	l := p.Connect(p.Nodes[c.A], p.Nodes[c.B], p.medium)
	l.contact = t.contact
	p.links[t.contact] = l
}

// hangup reconnects two nodes after the redial delay, if their contact still lasts.
func (p *player) hangup(e *End, _ string) {
	l := e.Link
	p.After(redial, func() {
		if p.links[l.contact] == l {
			p.applyEvent(contactEvent{p.now, true, l.contact})
		}
	})
}

func (p *player) planLetters(load []trace.Message) {
	rooms := p.drawRooms()
	for i, m := range load {
		if !p.o.sends(i, m) {
			continue
		}
		if m.TTL == 0 {
			m.TTL = p.o.TTL
		}
		var each []*Letter
		if rooms == nil {
			each = []*Letter{p.mail.Letter(m)}
		} else {
			each = p.mail.LetterToRoom(m, rooms[m.From])
		}
		p.letters = append(p.letters, each...)
		p.After(m.At-p.now, func() { p.mail.Send(each[0]) })
	}
}

// drawRooms assigns the nodes to random rooms, and returns the members of each node's room, or
// nil without rooms. Leftover nodes join the last room.
func (p *player) drawRooms() [][]int {
	size := p.o.Rooms
	if size < 2 || len(p.Nodes) < 2 {
		return nil
	}
	rooms := make([][]int, len(p.Nodes))
	for rest := p.Rand("rooms", 0).Perm(len(p.Nodes)); len(rest) > 0; rest = rest[size:] {
		if len(rest) < 2*size {
			size = len(rest)
		}
		for _, i := range rest[:size] {
			rooms[i] = rest[:size]
		}
	}
	return rooms
}
