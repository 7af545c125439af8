package cascade_test

import (
	"slices"
	"sync"
	"testing"
	"time"

	"outrider/media/cascade"
	"outrider/mesh/cla"
	"outrider/mesh/identity"
)

// An ether is a broadcast channel without loss or delay.
type ether struct {
	w     *world
	hears func(a, b int) bool // nil if all hear each other
	ports map[int]*etherPort
	queue chan func()

	mu               sync.Mutex
	messages, states int // transmissions so far
}

type etherPort struct {
	*ether
	node    int
	handler cla.SharedHandler
}

func sharedStatus(streams int) cla.SharedStatus {
	return cla.SharedStatus{RateBps: 64_000, Streams: streams, Repair: 400 * ms}
}

func (w *world) ether(streams int, hears func(a, b int) bool, nodes ...int) *ether {
	e := &ether{w: w, hears: hears, ports: map[int]*etherPort{}, queue: make(chan func(), 4096)}
	for _, i := range nodes {
		p := &etherPort{ether: e, node: i}
		p.handler = w.nodes[i].AttachShared(p)
		p.handler.Status(sharedStatus(streams))
		e.ports[i] = p
	}
	go func() {
		for {
			select {
			case do := <-e.queue:
				do()
			case <-w.t.Context().Done():
				return
			}
		}
	}()
	return e
}

func (p *etherPort) transmit(count *int, to identity.NodeID, receive func(h cla.SharedHandler, from identity.NodeID)) {
	p.mu.Lock()
	defer p.mu.Unlock()
	*count++
	p.queue <- func() {
		for i, o := range p.ports {
			if i != p.node && (p.hears == nil || p.hears(p.node, i)) && (to == identity.NodeID{} || to == p.w.nodes[i].Self()) {
				receive(o.handler, p.w.nodes[p.node].Self())
			}
		}
	}
}

func (p *etherPort) Announce(state []byte) {
	p.transmit(&p.states, identity.NodeID{}, func(h cla.SharedHandler, from identity.NodeID) { h.State(from, state) })
}

func (p *etherPort) Send(to identity.NodeID, message []byte, _ bool) {
	p.transmit(&p.messages, to, func(h cla.SharedHandler, from identity.NodeID) { h.Message(from, message) })
}

// take returns the transmissions since the last call.
func (e *ether) take() (messages, states int) {
	e.mu.Lock()
	defer e.mu.Unlock()
	messages, states = e.messages, e.states
	e.messages, e.states = 0, 0
	return messages, states
}

// A subscriber counts the frames of one member.
type subscriber struct {
	*cascade.Member
	frames chan frame
}

func (w *world) subscribe(join func(*cascade.Bus, cascade.Topic, cascade.Handler) (*cascade.Member, error), t cascade.Topic, nodes ...int) (all []subscriber) {
	for _, i := range nodes {
		frames := make(chan frame, 100)
		m, err := join(w.nodes[i], t, cascade.Handler{Frame: func(f frame) { frames <- f }})
		if err != nil {
			w.t.Fatal(err)
		}
		all = append(all, subscriber{m, frames})
	}
	pass(5 * time.Second)
	return all
}

func (w *world) share(nodes ...int) []subscriber {
	return w.subscribe((*cascade.Bus).JoinShared, topic, nodes...)
}

// allHear has each subscriber send one frame for all and one for the next subscriber.
func (w *world) allHear(all []subscriber, nodes ...int) {
	w.t.Helper()
	for i, from := range all {
		next := (i + 1) % len(all)
		for _, f := range []frame{{Class: cascade.Voice}, {Class: cascade.Control, To: w.nodes[nodes[next]].Self()}} {
			f.Data = []byte{1}
			if err := from.Send(f); err != nil {
				w.t.Fatal(err)
			}
			pass(time.Second)
			for k, to := range all {
				want := 0
				if k == next || k != i && f.Class == cascade.Voice {
					want = 1
				}
				if len(to.frames) != want {
					w.t.Fatalf("node %d has %d frames of class %d from node %d, want %d", nodes[k], len(to.frames), f.Class, nodes[i], want)
				}
				if want == 1 && (<-to.frames).Origin != w.nodes[nodes[i]].Self() {
					w.t.Errorf("a frame of node %d has another origin at node %d", nodes[i], nodes[k])
				}
			}
		}
	}
}

func TestASharedFrameIsOnTheAirOnce(t *testing.T) {
	inWorld(t, 6, func(t *testing.T, w *world) {
		nodes := []int{0, 1, 2, 3, 4, 5}
		e := w.ether(200, nil, nodes...)
		w.allHear(w.share(nodes...), nodes...)
		if messages, states := e.take(); messages != 2*len(nodes) || states != len(nodes) {
			t.Errorf("%d messages and %d states were sent, want %d and %d", messages, states, 2*len(nodes), len(nodes))
		}
	})
}

func TestARelayServesHiddenNodesOnce(t *testing.T) {
	inWorld(t, 5, func(t *testing.T, w *world) {
		e := w.ether(300, func(a, b int) bool { return a == 2 || b == 2 || a < 2 == (b < 2) }, 0, 1, 2, 3, 4)
		status := sharedStatus(300)
		for _, b := range w.nodes {
			status.Relayed = append(status.Relayed, b.Self())
		}
		e.ports[2].handler.Status(status)
		all := w.share(0, 1, 3, 4)
		w.allHear(all, 0, 1, 3, 4)
		if messages, _ := e.take(); messages != 4*2+2+2*2 {
			t.Errorf("%d messages were sent, want each twice that has to cross the relay: 14", messages)
		}
	})
}

// Node 0 reaches 3 through 1, and 4 through 2. Node 2 loses a frame, and overhears 1 before the repair.
func TestARelayForwardsWhatItHasOverheard(t *testing.T) {
	inWorld(t, 5, func(t *testing.T, w *world) {
		e := w.ether(300, func(a, b int) bool { return max(a, b) < 3 || max(a, b) == min(a, b)+2 }, 0, 1, 2, 3, 4)
		status := sharedStatus(300)
		for _, b := range w.nodes {
			status.Relayed = append(status.Relayed, b.Self())
		}
		e.ports[1].handler.Status(status)
		e.ports[2].handler.Status(status)
		all := w.share(0, 1, 2, 3, 4)
		e.queue <- func() { e.ports[2].handler = repairing{e.ports[2].handler, w.nodes[0].Self()} }
		if err := all[0].Send(frame{Class: cascade.Control, Data: []byte{1}}); err != nil {
			t.Fatal(err)
		}
		pass(time.Second)
		for i := 1; i < len(all); i++ {
			if got := len(all[i].frames); got != 1 {
				t.Errorf("node %d has %d frames, want 1", i, got)
			}
		}
	})
}

// repairing delays the messages of one neighbour, as their repair would.
type repairing struct {
	cla.SharedHandler
	lossy identity.NodeID
}

func (r repairing) Message(from identity.NodeID, message []byte) {
	if from != r.lossy {
		r.SharedHandler.Message(from, message)
		return
	}
	time.AfterFunc(400*ms, func() { r.SharedHandler.Message(from, message) })
}

func TestTalkCrossesOnlyChannelsThatLeadToListeners(t *testing.T) {
	inWorld(t, 7, func(t *testing.T, w *world) {
		w.ether(500, nil, 0, 1, 2)
		w.ether(500, nil, 3, 4, 5)
		command := w.ether(150, nil, 0, 3)
		w.chain(lan, 3, 6)
		platoon := w.share(0, 1)
		command.take()
		platoon = append(platoon, w.share(2)...)
		w.allHear(platoon, 0, 1, 2)
		if messages, states := command.take(); messages+states > 0 {
			t.Errorf("a join and talk in a platoon put %d messages and %d states on the command net, want none", messages, states)
		}
		// An earlier release joins as any topic, over a link.
		company := slices.Concat(platoon, w.share(5), w.subscribe((*cascade.Bus).Join, topic, 6))
		w.allHear(company, 0, 1, 2, 5, 6)
	})
}

func TestAChannelThatIsUnfitCarriesNoFrames(t *testing.T) {
	inWorld(t, 2, func(t *testing.T, w *world) {
		e := w.ether(70, nil, 0, 1)
		speaker := w.share(0, 1)[0]
		err := speaker.Send(frame{Class: cascade.Voice, Data: []byte{1}})
		messages, _ := e.take()
		if ways := speaker.Reach(); err != nil || messages > 0 || len(ways) != 1 || ways[0].Voice() {
			t.Errorf("error %v, %d messages, ways %+v; want none, none and one without voice", err, messages, ways)
		}
	})
}

func TestASecondGroupSpeaksOnlyIfItFits(t *testing.T) {
	for streams, want := range map[int]bool{150: false, 250: true} {
		inWorld(t, 3, func(t *testing.T, w *world) {
			w.ether(streams, nil, 0, 1, 2)
			first := w.share(0, 1)
			second := w.subscribe((*cascade.Bus).JoinShared, cascade.TopicOf("other", nil), 1, 2)
			if err := first[0].Send(frame{Class: cascade.Voice, Data: []byte{1}}); err != nil {
				t.Fatal(err)
			}
			pass(300 * ms)
			if got := second[1].HasRoom(); got != want || !first[1].HasRoom() {
				t.Errorf("with %d %% the other group has room = %t, want %t; its own has room = %t", streams, got, want, first[1].HasRoom())
			}
			pass(2 * time.Second)
			if !second[1].HasRoom() {
				t.Error("no room after the speech has ended")
			}
		})
	}
}

func TestACallTakesItsLinkAndTalkStaysOnTheMedium(t *testing.T) {
	inWorld(t, 3, func(t *testing.T, w *world) {
		e := w.ether(300, nil, 0, 1, 2)
		talk := w.share(0, 1, 2)
		w.chain(shape{Rate: 64_000, Delay: 20 * ms}, 0, 1)
		call := w.subscribe((*cascade.Bus).Join, cascade.TopicOf("call", nil), 0, 1)
		e.take()
		w.allHear(call, 0, 1)
		if messages, _ := e.take(); messages > 0 {
			t.Errorf("the call put %d messages on the medium, want none", messages)
		}
		w.allHear(talk, 0, 1, 2)
		if messages, _ := e.take(); messages != 6 {
			t.Errorf("talk put %d messages on the medium, want all 6", messages)
		}
	})
}

func FuzzMedium(f *testing.F) {
	state := slices.Concat([]byte{1}, topic[:], []byte{48, 1, 0, 7, 9}, make([]byte, 31), []byte{1, 1, 1, 0, 0}, topic[:])
	head := slices.Concat(topic[:], []byte{0, 0, 0, 1, 0, 0, 1})
	f.Add(state, slices.Concat([]byte{2}, head, []byte("speech")))
	f.Add(state, slices.Concat([]byte{0xd0}, head, []byte{1, 2, 3, 4, 9, 0, 0, 0, 0, 0, 0, 0, 1, 1, 2, 3, 4, 1, 1, 2, 3, 4, 5}))
	f.Fuzz(func(t *testing.T, state, message []byte) {
		inWorld(t, 2, func(t *testing.T, w *world) {
			e := w.ether(200, nil, 0, 1)
			all := w.share(0, 1)
			stranger, h := identity.NodeID{7}, e.ports[0].handler
			h.State(stranger, state)
			pass(time.Second)
			h.Message(stranger, message)
			h.State(stranger, nil)
			pass(time.Second)
			for _, s := range all {
				for len(s.frames) > 0 {
					<-s.frames
				}
			}
			w.allHear(all, 0, 1)
		})
	})
}
