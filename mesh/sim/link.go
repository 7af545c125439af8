package sim

import (
	"time"

	"outrider/mesh"
	"outrider/mesh/cla"
)

// A Medium is what a link runs over.
type Medium struct {
	Class cla.Class
	Rate  int64         // bytes a second, each way
	Delay time.Duration // of a frame besides the time it is on the air
}

// frameOverhead is what a frame costs on the air besides its own bytes: the
// headers of IP, TCP and the session below.
const frameOverhead = 40

// air is for how long a frame occupies the medium.
func (m Medium) air(bytes int) time.Duration {
	return time.Duration(int64(bytes+frameOverhead) * int64(time.Second) / m.Rate)
}

// A Link is a contact of two nodes, while it lasts.
type Link struct {
	Ends   [2]*End
	Medium Medium
	Ended  bool

	contact int // of a trace
}

// An End is one node's side of a link, with what it is sending.
type End struct {
	Link *Link
	Node *Node
	Peer *End
	ID   mesh.LinkID

	boot   int // of the node, when the link began
	radio  *radio
	queue  fifo[mesh.Send]
	flying fifo[[]byte] // frames on their way to this end, in order
	land   func()       // hear and take, bound once
	taker  func([]byte)
	opened bool
	down   bool // the node knows that the link has ended
}

// Connect makes a link between two nodes that are on.
func (w *World) Connect(a, b *Node, m Medium) *Link {
	l := &Link{Medium: m}
	w.Count.Links++
	for i, n := range []*Node{a, b} {
		e := &End{Link: l, Node: n, ID: mesh.LinkID(len(n.ends)), boot: n.Boots, radio: n.radio}
		if e.radio == nil {
			e.radio = newRadio(w)
		}
		e.land, e.taker = e.hear, e.take
		l.Ends[i], n.ends = e, append(n.ends, e)
	}
	l.Ends[0].Peer, l.Ends[1].Peer = l.Ends[1], l.Ends[0]
	for i, e := range l.Ends {
		w.After(time.Duration(i)*m.Delay, e.open)
	}
	return l
}

// On reports whether the node still is as it was when the link began.
func (e *End) On() bool { return e.Node.Machine != nil && e.Node.Boots == e.boot }

func (e *End) open() {
	if e.Link.Ended || e.down || !e.On() {
		return
	}
	e.opened = true
	cursor, err := e.Node.Store.Value(mesh.CursorKey(e.Peer.Node.ID))
	e.Node.must(err)
	e.Node.Step(mesh.PeerUp{
		Link: e.ID, Peer: e.Peer.Node.ID, Cursor: cursor,
		Info: cla.Info{Class: e.Link.Medium.Class, RateBps: uint64(e.Link.Medium.Rate) * 8},
	})
}

// Cut ends a link with all that is on its way. The two nodes learn of it after
// these times.
func (l *Link) Cut(first, second time.Duration) {
	if l.Ended {
		return
	}
	l.Ended = true
	for i, late := range [2]time.Duration{first, second} {
		e := l.Ends[i]
		e.queue = fifo[mesh.Send]{}
		if late == 0 {
			e.close()
			continue
		}
		e.Node.World.After(late, e.close)
	}
}

func (e *End) close() {
	if e.down {
		return
	}
	e.down = true
	if !e.On() {
		return
	}
	e.Node.ends[e.ID] = nil
	if e.opened {
		e.Node.Step(mesh.PeerDown{Link: e.ID})
	}
}

// send lets a frame wait for the radio.
func (e *End) send(o mesh.Send) {
	if e.Link.Ended {
		return
	}
	if hook := e.Node.World.Hooks.Deciding; hook != nil {
		hook(e, o)
	}
	e.queue.push(o)
	if e.queue.len() == 1 {
		e.radio.add(e)
	}
}

// transmit completes the next frame and puts it on the air. It returns for how
// long the air is taken.
func (e *End) transmit() time.Duration {
	w := e.Node.World
	o := e.queue.pop()
	frame, err := e.Node.fill(o)
	if err != nil {
		w.After(0, func() {
			if e.On() {
				e.Node.Step(mesh.Unsent{Link: e.ID, Head: mesh.UnsentHead(o), Gone: true})
			}
		})
		return 0
	}
	if w.Hooks.Alter != nil {
		frame = w.Hooks.Alter(e, o, frame)
	}
	w.Count.Frames++
	w.Count.Bytes += int64(len(frame))
	if w.Hooks.Sent != nil {
		w.Hooks.Sent(e, o, frame)
	}
	air := e.Link.Medium.air(len(frame))
	e.Peer.flying.push(frame)
	w.After(air+e.Link.Medium.Delay, e.Peer.land)
	return air
}

// hear takes the next frame that arrives.
func (e *End) hear() {
	frame := e.flying.pop()
	if e.Link.Ended || e.down || !e.opened {
		return
	}
	if hook := e.Node.World.Hooks.Heard; hook != nil {
		hook(e, frame, e.taker)
		return
	}
	e.take(frame)
}

func (e *End) take(frame []byte) {
	if e.down || !e.On() || len(frame) == 0 {
		return
	}
	f, err := mesh.ParseFrame(frame)
	if err != nil {
		e.Node.Step(mesh.Malformed{Link: e.ID, Type: frame[0]})
		return
	}
	if hook := e.Node.World.Hooks.Parsed; hook != nil {
		hook(e, f)
	}
	e.Node.Step(mesh.Received{Link: e.ID, Frame: f, Token: e.Node.Keep(mesh.Body(f))})
}

// A radio sends one frame at a time, of each link with something to send in
// turn.
type radio struct {
	w     *World
	ring  fifo[*End]
	free  time.Duration // when the last frame has left
	armed bool
	turn  func()
}

func newRadio(w *World) *radio {
	r := &radio{w: w}
	r.turn = func() {
		r.armed = false
		r.next()
	}
	return r
}

func (r *radio) add(e *End) {
	r.ring.push(e)
	r.next()
}

// next sends as long as the air is free, and comes back when it will be.
func (r *radio) next() {
	for !r.armed && r.ring.len() > 0 {
		if r.w.now < r.free {
			r.armed = true
			r.w.After(r.free-r.w.now, r.turn)
			return
		}
		e := r.ring.pop()
		if e.Link.Ended || e.queue.len() == 0 || !e.On() {
			continue
		}
		r.free = r.w.now + e.transmit()
		if e.queue.len() > 0 {
			r.ring.push(e)
		}
	}
}
