package feed

import (
	"bytes"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"outrider/atak/cot"
	"outrider/atak/stream"
)

// A wire is a LAN in memory, with nodes that bridge one room, the first first.
type wire struct {
	*room
	lans  []*lan
	nodes []*node
	stops []func()

	mu   sync.Mutex
	sent []string // by nodes: the uid, or the text of a chat
	deaf map[*lan]bool
}

func newWire(t *testing.T, settings ...string) *wire {
	w := &wire{room: &room{clear: true}, deaf: map[*lan]bool{}}
	for i, s := range settings {
		f, n := w.feed(t, "multicast://lan?"+s)
		l := f.newLAN(func(to netip.AddrPort, b []byte) error {
			if e, err := cot.ParseXML(b); to != Beacons {
				if err != nil || (to == Chat) != (e.Type == chatType) || bytes.Contains(b, []byte("endpoint")) {
					t.Errorf("to %v: %s, %v", to, b, err)
				}
				w.mu.Lock()
				w.sent = append(w.sent, map[bool]string{true: textOf(&e), false: subjectUID(&e)}[to == Chat])
				w.mu.Unlock()
			}
			w.carry(to, b, byte(i))
			return nil
		})
		l.self = digest(i)
		w.lans, w.nodes = append(w.lans, l), append(w.nodes, n)
	}
	for _, l := range w.lans {
		w.stops = append(w.stops, running(t, l.run))
	}
	w.pass(2 * lookTime)
	return w
}

func (w *wire) carry(to netip.AddrPort, b []byte, host byte) {
	from := &net.UDPAddr{IP: net.IP{192, 0, 2, host}}
	for _, l := range w.lans {
		w.mu.Lock()
		deaf := w.deaf[l]
		w.mu.Unlock()
		if to == Beacons {
			l.beacon(b, from)
		} else if !deaf {
			l.receive(b, from)
		}
	}
}

// phone sends from a host of the LAN.
func (w *wire) phone(host byte, events ...cot.Event) {
	for _, e := range events {
		w.carry(Situation, e.XML(), host)
	}
}

func (w *wire) pass(d time.Duration) { time.Sleep(d); synctest.Wait() }

// left returns what the nodes have sent since the last call, a minute later.
func (w *wire) left() (out []string) {
	w.pass(time.Minute)
	w.mu.Lock()
	defer w.mu.Unlock()
	out, w.sent = w.sent, nil
	slices.Sort(out)
	return out
}

func TestThreeNodesOnOneLANDoubleNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWire(t, "out=false", "out=true", "out=true")
		chat := stream.Say("q", "Quebec", "1", "contact north")
		w.phone(9, phone("q"), marker("m"), chat, chat)
		want(t, "came back to the LAN", w.left(), "[]")
		want(t, "shared", w.lines("share"), "[m q]")
		want(t, "said", w.lines("say"), "[Quebec: contact north]")
		if w.shared[1].Find("contact").Attr("endpoint")+w.shared[0].Find("contact").Attr("endpoint") != "" {
			t.Error("the phone's address went into the mesh")
		}

		text := stream.Say("OUTRIDER-bob", "bob", "2", "understood")
		for _, e := range []cot.Event{text, text, phone("OUTRIDER-bob"), marker("m"), marker("n"), stream.Now("x", deletion, time.Minute, cot.E("link", "uid", "q"))} {
			w.says("OUTRIDER-bob", e) // m has been moved; q has ended in the mesh, and is still on the LAN
		}
		want(t, "left", w.left(), "[OUTRIDER-bob m n understood]")
		want(t, "shared again", w.lines("share"), "[m q]")
		want(t, "said again", w.lines("say"), "[Quebec: contact north]")
	})
}

func TestTheNextNodeTakesWhatTheFirstHasMissed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWire(t, "out=true", "out=true")
		w.mu.Lock()
		w.deaf[w.lans[0]] = true
		w.mu.Unlock()
		w.phone(9, stream.Say("q", "Quebec", "1", "one"))
		w.left()
		w.stops[0]() // and the second does not know yet
		w.phone(9, stream.Say("q", "Quebec", "2", "two"))
		w.says("OUTRIDER-bob", stream.Say("OUTRIDER-bob", "bob", "3", "three"))
		want(t, "left", w.left(), "[three]")
		w.phone(9, phone("q"))
		w.left()
		want(t, "said", w.lines("say"), "[Quebec: one Quebec: two]")
		want(t, "shared", w.lines("share"), "[q]")
	})
}

func TestAPhoneThatIsAlsoAClientIsNotDoubled(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWire(t, "out=true", "out=true")
		w.change(func() { w.nodes[1].devices["p"] = "OUTRIDER-alice" }) // not at the node that speaks
		w.phone(8, phone("p"), marker("hers"), stream.Say("p", "alice", "1", "ok"))
		for i, from := range []string{"OUTRIDER-alice", "OUTRIDER-bob"} { // as her connection has carried it, and as bob says it too
			w.says(from, stream.Say(from, from, string(rune('a'+i)), "ok"))
			w.says(from, phone(from))
		}
		other := phone("q")
		w.phone(9, other, stream.Say("q", "Quebec", "2", "hello"))
		want(t, "left", w.left(), "[OUTRIDER-bob ok]")
		want(t, "carried", append(w.lines("share"), w.lines("say")...), "[q Quebec: hello]")
		quoted, fresh := stream.Say("OUTRIDER-gateway", "gateway", "3", "Quebec: hello"), marker("far")
		has := func(device string, e cot.Event) string { return fmt.Sprint(w.nodes[1].spare(device, &e)) }
		want(t, "what she has heard herself", []string{has("p", quoted), has("p", other), has("p", fresh), has("elsewhere", quoted)}, "[false2 true false false]")
	})
}

func TestNothingLeavesWithoutSettingAndPolicy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWire(t, "out=false")
		w.says("OUTRIDER-bob", marker("m"))
		want(t, "without the setting", w.left(), "[]")

		w = newWire(t, "out=true")
		w.says("OUTRIDER-bob", stream.Now("help", "b-a-o-tbl", time.Minute))
		if n := len(w.left()); n < 12 {
			t.Errorf("an alert left %d times in a minute", n)
		}
		w.says("OUTRIDER-bob", marker("m"))
		w.change(func() { w.clear = false }) // while it waits
		w.says("OUTRIDER-bob", stream.Say("OUTRIDER-bob", "bob", "1", "secret"))
		want(t, "without the policy", w.left(), "[]")
		want(t, "fault", w.lans[0].Fault(), errNotClear.Error())
		want(t, "counted", w.lans[0].Losses.Of(stream.Chat, stream.Forbidden), "1")

		w.says("OUTRIDER-bob", marker("just before"))
		w.change(func() { w.clear = true })
		w.says("OUTRIDER-bob", stream.Now("help", cancelType, time.Minute))
		if slices.Contains(w.left(), "just before") {
			t.Error("what was said before the policy has left")
		}
		w.ears[0](Word{marker("m2"), "another room of that title", "OUTRIDER-bob", true})
		want(t, "after the cancellation, and of another room", w.left(), "[]")
	})
}

func FuzzBeacon(f *testing.F) {
	f.Add(beacon{1, 2, true, []digest{3}, [][2]digest{{4, 5}}}.bytes())
	f.Fuzz(func(t *testing.T, raw []byte) {
		if b, ok := parseBeacon(raw); ok {
			if again, ok := parseBeacon(b.bytes()); !ok || !bytes.Equal(again.bytes(), b.bytes()) || len(b.bytes()) != len(raw) {
				t.Error("it is not read as it is written")
			}
		}
	})
}
