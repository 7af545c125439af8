package broadcast

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"
)

// An ear is a Listener that keeps what it hears.
type ear struct {
	w        *world
	states   map[Name][]byte
	messages [][]byte
	at       []Time
}

func (e *ear) State(from Name, state []byte) { e.states[from] = state }

func (e *ear) Message(_ Name, data []byte) {
	e.messages, e.at = append(e.messages, data), append(e.at, e.w.now)
}

// talkers gives the first stations a listener and a state, and lets all meet.
func (w *world) talkers(n int) (ears []*ear) {
	for _, s := range w.all[:n] {
		ears = append(ears, &ear{w: w, states: map[Name][]byte{}})
		s.cfg.Listener = ears[s.index]
	}
	w.run(2 * time.Minute)
	for _, s := range w.all[:n] {
		s.announce([]byte{byte(s.index)})
	}
	w.run(2 * time.Minute)
	return ears
}

func (s *station) announce(state []byte) {
	s.Announce(s.w.now, state)
	s.poll()
}

func (s *station) say(m Message) {
	s.Say(s.w.now, m)
	s.poll()
}

// speak sends packets that begin with their time, and returns their number.
func (s *station) speak(d time.Duration) (packets int) {
	for ; time.Duration(packets)*speechInterval < d; packets++ {
		data := append(binary.BigEndian.AppendUint64(nil, uint64(s.w.now)), make([]byte, speechBytes-26)...)
		data = binary.BigEndian.AppendUint32(append(data, data[:8]...), uint32(s.cfg.Self)) // as unique as ciphertext
		s.say(Message{Data: data, Speech: true})
		s.w.run(speechInterval)
	}
	return packets
}

// delays fails if speech has come twice or out of order.
func (e *ear) delays() (all []time.Duration) {
	last := Time(-1)
	for i, m := range e.messages {
		spoken := Time(binary.BigEndian.Uint64(m))
		if spoken <= last {
			e.w.t.Errorf("the packet of %v follows that of %v", spoken, last)
		}
		all, last = append(all, e.at[i]-spoken), spoken
	}
	return all
}

func TestSpeechReachesAllOnChannelsThatAreFitForIt(t *testing.T) {
	for seed := range uint64(30) {
		r := rand.New(rand.NewPCG(seed, 2))
		shape := radio{nodes: 2 + r.IntN(12), bps: 16_000 << r.IntN(5), loss: float64(r.IntN(4)) / 20}
		if seed == 0 {
			shape = radio{nodes: 13, bps: 32_000, loss: .05}
		}
		w := newWorld(t, shape, seed)
		ears := w.talkers(shape.nodes)
		if status, _ := w.all[0].TalkStatus(w.now); status.Streams < 100 {
			if shape.bps >= 64_000 || seed == 0 {
				t.Errorf("%+v counts as unfit for speech", shape)
			}
			continue
		}
		start, air := w.now, w.air
		packets := w.all[0].speak(time.Minute)
		share := int((w.air - air) * 100 / (w.now - start))
		w.run(10 * sec)
		var delays []time.Duration
		for _, e := range ears[1:] {
			delays = append(delays, e.delays()...)
		}
		slices.Sort(delays)
		want := packets * (shape.nodes - 1)
		if len(delays) < want*99/100 {
			t.Fatalf("%+v: %d packets arrive, want %d", shape, len(delays), want)
		}
		p95 := delays[len(delays)*95/100]
		t.Logf("%+v: p95 %v, airtime %d %%, %d of %d", shape, p95, share, len(delays), want)
		if p95 > 2*sec || share > maxShare {
			t.Errorf("%+v: p95 %v at %d %% airtime, want 2 s and %d %% at most", shape, p95, share, maxShare)
		}
	}
}

func TestSilentTalkersCostAlmostNothing(t *testing.T) {
	idle := func(talkers int) time.Duration {
		w := newWorld(t, radio{nodes: 13, bps: 32_000, loss: .05}, 1)
		w.talkers(talkers)
		before := w.air
		w.run(time.Hour)
		return w.air - before
	}
	if open, closed := idle(13), idle(0); open > closed+time.Hour/500 {
		t.Errorf("an hour takes %v of airtime with talk open, want about the %v without", open, closed)
	}
}

func TestStatesConvergeAndEndWithTheContact(t *testing.T) {
	w := newWorld(t, radio{nodes: 6, bps: 64_000, loss: .3}, 1)
	ears := w.talkers(6)
	large := bytes.Repeat([]byte{7}, 3000)
	w.all[0].announce(large)
	w.all[1].announce(nil)
	w.all[2].announce(nil) // it asks for no repair, yet needs the others' states
	w.run(5 * time.Minute)
	for i, e := range ears[2:] {
		if first, second := e.states[w.all[0].cfg.Self], e.states[w.all[1].cfg.Self]; !bytes.Equal(first, large) || len(second) > 0 {
			t.Errorf("station %d has states of %d and %d bytes, want %d and 0", i+2, len(first), len(second), len(large))
		}
	}
	w.apart = func(a, b int) bool { return a == 0 || b == 0 }
	w.run(10 * time.Minute)
	if got := ears[3].states[w.all[0].cfg.Self]; len(got) > 0 {
		t.Errorf("a state of %d bytes outlasts the contact", len(got))
	}
}

func TestMessagesForOneArriveThereOnly(t *testing.T) {
	w := newWorld(t, radio{nodes: 13, bps: 32_000, loss: .1}, 1)
	ears := w.talkers(13)
	for _, s := range w.all[1:] {
		s.say(Message{To: w.all[0].cfg.Self, Data: fmt.Appendf(nil, "%150d", s.index)})
	}
	w.run(staleAfter)
	slices.SortFunc(ears[0].messages, bytes.Compare)
	if got := len(slices.CompactFunc(ears[0].messages, bytes.Equal)); got != 12 || len(ears[1].messages) > 0 {
		t.Errorf("the addressee has %d messages and another node %d, want 12 and 0", got, len(ears[1].messages))
	}
}

func TestASpeakerWhoseShareIsUsedUpStillEndsAndAcknowledges(t *testing.T) {
	w := newWorld(t, radio{nodes: 13, bps: 32_000}, 1)
	ears, speaker := w.talkers(13), w.all[0]
	speaker.talk.control.Charge(w.now, time.Minute)
	packets := speaker.speak(3 * sec)
	speaker.say(Message{Data: []byte("end")})
	w.run(sec)
	if got := ears[1].messages; len(got) != packets+1 {
		t.Fatalf("%d messages have come, want %d packets and the end", len(got), packets)
	}
	w.all[1].say(Message{To: speaker.cfg.Self, Data: []byte("heard")})
	w.run(staleAfter)
	if got := len(ears[0].messages); got != 1 {
		t.Errorf("a message for the speaker was sent %d times, want once", got)
	}
}

func TestSpeechIsBehindFlashAndAheadOfFiles(t *testing.T) {
	for sender := range 2 {
		w := newWorld(t, radio{nodes: 4, bps: 32_000, loss: .05}, 1)
		ears := w.talkers(4)
		file := w.all[sender].share(100_000)
		w.run(5 * sec)
		var flash Key
		w.after(10*sec, func() { flash = w.all[sender].write(Urgent, 300) })
		flashAt := w.now + 10*sec
		w.all[0].speak(30 * sec)
		delays := slices.Sorted(slices.Values(ears[2].delays()))
		if p95 := delays[len(delays)*95/100]; p95 > 1500*time.Millisecond {
			t.Errorf("speech beside a file of station %d is %v late (p95), want 1.5 s at most", sender, p95)
		}
		if at, ok := w.all[2].got[flash]; !ok || at-flashAt > 1500*time.Millisecond {
			t.Errorf("a FLASH of station %d takes %v (arrived: %t), want 1.5 s at most", sender, at-flashAt, ok)
		}
		w.await(time.Minute, file...)
	}
}

func TestFilesPauseForSpeechButAreNotStarved(t *testing.T) {
	for seed := range uint64(8) {
		w := newWorld(t, radio{nodes: 4, bps: 32_000, loss: .05}, seed)
		w.talkers(4)
		sender, speaker := w.all[seed%2], w.all[0]
		sender.share(200_000)
		w.run(5 * sec)
		speaker.speak(2 * sec)
		before := sender.meter.airtime[File]
		speaker.speak(15 * sec)
		if got := sender.meter.airtime[File] - before; got != 0 {
			t.Errorf("seed %d: the file takes %v during a transmission, want none", seed, got)
		}
		speaker.speak(30 * sec)
		if sender.meter.airtime[File] == before {
			t.Errorf("seed %d: the file takes no airtime during unbroken talk, want its minimum", seed)
		}
	}
}

func TestSpeechThatWaitsTooLongIsDroppedAndReported(t *testing.T) {
	w := newWorld(t, radio{nodes: 2, bps: 32_000}, 1)
	ears, s := w.talkers(2), w.all[0]
	for range 20 {
		s.write(Urgent, 4000)
	}
	s.speak(3 * sec)
	if status, _ := s.TalkStatus(w.now); !status.Blocked {
		t.Error("speech behind 20 s of urgent messages is not reported as blocked")
	}
	w.run(time.Minute)
	if status, _ := s.TalkStatus(w.now); status.Blocked || slices.ContainsFunc(ears[1].delays(), func(d time.Duration) bool { return d > 3*sec }) {
		t.Errorf("afterwards blocked = %t with delays %v, want false and no late speech", status.Blocked, ears[1].delays())
	}
}

func TestCallsCountForAllNodes(t *testing.T) {
	w := newWorld(t, radio{nodes: 4, bps: 256_000}, 1)
	w.talkers(4)
	w.all[2].share(4_000_000)
	var air time.Duration
	for second := range 40 {
		if second == 10 {
			air = w.air
		}
		for i, s := range w.all[:2] {
			s.Linked(w.now, w.all[1-i].cfg.Self, 100, 16_000)
			s.poll()
		}
		w.run(sec)
	}
	calls, files := w.all[2].CallShare(w.now), int((w.air-air)*100/(30*sec))
	if calls < 45 || calls > 55 || files < 10 || calls+files > 80 {
		t.Errorf("a third node sees calls at %d %% and sends at %d %%, want about 50 %% and 20 %%", calls, files)
	}
	w.run(callExpiry + callReport)
	if got := w.all[2].CallShare(w.now); got != 0 {
		t.Errorf("calls = %d %% after their end, want 0", got)
	}
}

func TestOneRelayOfTalkServesAllThatItCan(t *testing.T) {
	const nodes, middle = 5, 2
	for seed := range uint64(8) {
		w := newWorld(t, radio{nodes: nodes, bps: 64_000}, seed)
		place := rand.New(rand.NewPCG(seed, 1)).Perm(nodes) // so the order of names differs
		w.apart = func(a, b int) bool { return max(place[a]-place[b], place[b]-place[a]) > 2 }
		w.talkers(nodes)
		for i, s := range w.all {
			want := 0
			if place[i] == middle {
				want = nodes - 1
			}
			if from, _ := s.Relayed(w.now); len(from) != want {
				t.Errorf("seed %d: the station at place %d relays for %d neighbours, want %d", seed, place[i], len(from), want)
			}
		}
	}
}

func TestRelaysAreElectedAmongNodesThatKnowTalk(t *testing.T) {
	w := newWorld(t, radio{nodes: 3, bps: 64_000, chain: true}, 1)
	w.talkers(3)
	for i, want := range []int{0, 2, 0} {
		if from, older := w.all[i].Relayed(w.now); len(from) != want || older {
			t.Errorf("station %d relays for %d neighbours (through an older one: %t), want %d", i, len(from), older, want)
		}
	}
	w = newWorld(t, radio{nodes: 3, bps: 64_000, chain: true}, 1)
	w.talkers(1)
	if _, older := w.all[0].Relayed(w.now); !older {
		t.Error("a relay of an earlier release is not noticed")
	}
}

func TestARecordingOfTalkIsNotDelivered(t *testing.T) {
	w := newWorld(t, radio{nodes: 1, bps: 64_000}, 1)
	e, s := w.talkers(1)[0], w.all[0]
	for seq := range uint16(3) {
		if err := s.Receive(w.now, w.now, 2, frameOf(seq, talkSamples(s.cfg.Self, seq)[:2]...)); err != nil {
			t.Fatal(err)
		}
	}
	if len(e.messages) > 0 {
		t.Errorf("%d messages of an unconfirmed sender are delivered", len(e.messages))
	}
}

func talkSamples(self Name, seq uint16) []record {
	return []record{
		{kind: kindTalk, seq: seq, marks: markFirst | markLast | markSpeech, data: []byte("speech")},
		{kind: kindHead, seq: seq + 1, size: 9, version: 1},
		{kind: kindTalk, seq: seq + 3, marks: markFirst | markLast | markState, data: []byte("..state")},
		{kind: kindMissing, to: self, marks: markState, data: []byte{0xff}},
		{kind: kindDirect, to: self, data: []byte("direct")},
		{kind: kindGot, to: self, seq: 1},
		{kind: kindCalls, size: 100},
	}
}

// FuzzTalk has a confirmed neighbour send two frames. Talk with another must go on.
func FuzzTalk(f *testing.F) {
	self := newWorld(f, radio{nodes: 2, bps: 64000}, 1).all[0].cfg.Self
	for _, seq := range []uint16{1, 70, 0x7fff, 0x8000, 0xffff} {
		f.Add(frameOf(2, talkSamples(self, 0)...), frameOf(3, talkSamples(self, seq)...))
	}
	f.Fuzz(func(t *testing.T, first, second []byte) {
		w := newWorld(t, radio{nodes: 2, bps: 64000}, 1)
		ears, s := w.talkers(2), w.all[0]
		for _, frame := range [][]byte{frameOf(1, record{kind: kindNeighbours, words: []uint32{uint32(self)}}), first, second} {
			_ = s.Receive(w.now, w.now, 2, frame) // it may be malformed
			s.poll()
		}
		if n := s.near.get(2); len(n.stream.held) > streamWindow {
			t.Fatalf("%d pieces are held, want %d at most", len(n.stream.held), streamWindow)
		}
		w.run(time.Minute)
		s.say(Message{Data: []byte("still here")})
		w.run(staleAfter)
		if len(ears[1].messages) != 1 {
			t.Fatalf("%d messages arrive afterwards, want 1", len(ears[1].messages))
		}
	})
}
