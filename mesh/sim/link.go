package sim

import (
	"time"

	"outrider/mesh"
	"outrider/mesh/cla"
)

// A Medium describes a simulated link's carrier.
type Medium struct {
	Class cla.Class
	Rate  int64         // bytes a second, each way
	Delay time.Duration // latency of a frame, in addition to its transmission time
}

// frameOverhead is the bytes that IP, TCP and the session layer add to each frame.
const frameOverhead = 40

// air returns how long a frame occupies the medium.
func (m Medium) air(bytes int) time.Duration {
	return time.Duration(int64(bytes+frameOverhead) * int64(time.Second) / m.Rate)
}

// A Link is a simulated connection between two nodes.
type Link struct {
	Ends   [2]*End
	Medium Medium
	Ended  bool

	contact int // index of its contact in the trace
}

// An End is one node's side of a Link, with its send queue.
type End struct {
	Link *Link
	Node *Node
	Peer *End
	ID   mesh.LinkID

	boot        int // Node.Boots when the link began
	radio       *radio
	queue       fifo[mesh.Send]
	flying      fifo[[]byte] // frames in transit to this end, in order
	deliverFunc func()       // the method End.hear, bound once to avoid allocations
	takeFunc    func([]byte) // the method End.take, bound once likewise
	opened      bool         // the node has been told that the link is up
	down        bool         // the node knows that the link has ended
}

// Connect creates a link between two running nodes.
func (w *World) Connect(a, b *Node, m Medium) *Link {
	l := &Link{Medium: m}
	w.Count.Links++
	for i, n := range []*Node{a, b} {
		e := &End{Link: l, Node: n, ID: mesh.LinkID(len(n.ends)), boot: n.Boots, radio: n.radio}
		if e.radio == nil {
			e.radio = newRadio(w)
		}
		e.deliverFunc, e.takeFunc = e.hear, e.take
		l.Ends[i] = e
		n.ends = append(n.ends, e)
	}
	l.Ends[0].Peer, l.Ends[1].Peer = l.Ends[1], l.Ends[0]
	for i, e := range l.Ends {
		w.After(time.Duration(i)*m.Delay, e.open)
	}
	return l
}

// On reports whether the node is running and has not restarted since the link began.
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

// Cut ends a link and drops the frames in transit. Each of its two nodes notices after its own
// delay, given in the order of Ends.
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

// send queues a frame for the radio.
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

// transmit loads the next frame's data and sends the frame. It returns how long the medium is busy.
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
	w.After(air+e.Link.Medium.Delay, e.Peer.deliverFunc)
	return air
}

// hear receives the next frame in transit.
func (e *End) hear() {
	frame := e.flying.pop()
	if e.Link.Ended || e.down || !e.opened {
		return
	}
	if hook := e.Node.World.Hooks.Heard; hook != nil {
		hook(e, frame, e.takeFunc)
		return
	}
	e.take(frame)
}

// take parses a frame and passes it to the agent.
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

// A radio sends one frame at a time, serving its links in round-robin order.
type radio struct {
	w      *World
	ring   fifo[*End]    // the links that have frames queued
	free   time.Duration // when the current frame ends
	armed  bool          // a call of the function in the next field is scheduled
	resume func()
}

func newRadio(w *World) *radio {
	r := &radio{w: w}
	r.resume = func() {
		r.armed = false
		r.next()
	}
	return r
}

func (r *radio) add(e *End) {
	r.ring.push(e)
	r.next()
}

// next sends while the medium is free, and schedules itself for when it is free again.
func (r *radio) next() {
	for !r.armed && r.ring.len() > 0 {
		if r.w.now < r.free {
			r.armed = true
			r.w.After(r.free-r.w.now, r.resume)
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
