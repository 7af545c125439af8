package cascade_test

import (
	"testing"
	"time"

	"outrider/media/cascade"
	"outrider/mesh/cla"
	"outrider/mesh/identity"
)

// column has four nodes that hear two to each side. The links that skip a node are weak.
func (w *world) column() *ether {
	e := w.ether(300, func(a, b int) bool { return max(a-b, b-a) <= 2 }, 0, 1, 2, 3)
	for i, p := range e.ports {
		status := sharedStatus(300)
		status.WeakLinks = map[identity.NodeID]int{w.nodes[(i+2)%4].Self(): 4}
		for _, b := range w.nodes {
			status.Relayed = append(status.Relayed, b.Self())
		}
		p.handler.Status(status)
	}
	return e
}

// fading loses the messages of one neighbour, but not its state.
type fading struct {
	cla.SharedHandler
	weak identity.NodeID
}

func (f fading) Message(from identity.NodeID, message []byte) {
	if from != f.weak {
		f.SharedHandler.Message(from, message)
	}
}

func TestSpeechTakesGoodLinksBesideWeakOnes(t *testing.T) {
	inWorld(t, 4, func(t *testing.T, w *world) {
		e := w.column()
		all := w.share(0, 1, 2, 3)
		e.queue <- func() {
			for i, p := range e.ports {
				p.handler = fading{p.handler, w.nodes[(i+2)%4].Self()}
			}
		}
		w.allHear(all, 0, 1, 2, 3)
	})
}

// Node 2 hears the speaker by luck, before the copy that names it as the relay for node 3.
func TestARelayForwardsSpeechThatItHasOverheard(t *testing.T) {
	inWorld(t, 4, func(t *testing.T, w *world) {
		e := w.column()
		all := w.share(0, 1, 2, 3)
		e.queue <- func() { e.ports[3].handler = fading{e.ports[3].handler, w.nodes[1].Self()} }
		for sent := 1; sent <= 2; sent++ {
			if err := all[0].Send(frame{Class: cascade.Voice, Data: []byte{1}}); err != nil {
				t.Fatal(err)
			}
			pass(8 * time.Second)
			if got := len(all[3].frames); got != sent {
				t.Fatalf("the last node has %d frames, want %d", got, sent)
			}
		}
	})
}

// Node 2 overhears several frames before the first copy names it as the relay for node 3.
func TestARelayForwardsEachOverheardFrameOnce(t *testing.T) {
	inWorld(t, 4, func(t *testing.T, w *world) {
		const frames, transmitters = 3, 3
		e := w.column()
		all := w.share(0, 1, 2, 3)
		sent := make(chan struct{})
		e.queue <- func() {
			e.ports[3].handler = fading{e.ports[3].handler, w.nodes[1].Self()}
			<-sent
		}
		e.take()
		for range frames {
			if err := all[0].Send(frame{Class: cascade.Voice, Data: []byte{1}}); err != nil {
				t.Fatal(err)
			}
		}
		close(sent)
		pass(time.Second)
		if got := len(all[3].frames); got != frames {
			t.Errorf("the last node has %d frames, want %d", got, frames)
		}
		if got, _ := e.take(); got != frames*transmitters {
			t.Errorf("%d messages were sent, want %d", got, frames*transmitters)
		}
	})
}
