package broadcast

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
	"time"
)

// fade gives each direction of each link its own chance of delivering a frame.
func (w *world) fade(delivery func(from, to int) float64) {
	r := rand.New(rand.NewPCG(w.rand.Uint64(), 1))
	w.deaf = func(from, to int) bool { return r.Float64() >= delivery(from, to) }
}

// byDistance is the delivery in a column, from the chances for one gap, two and so on.
func byDistance(chances ...float64) func(from, to int) float64 {
	return func(from, to int) float64 {
		if gaps := max(from-to, to-from); gaps <= len(chances) {
			return chances[gaps-1]
		}
		return 0
	}
}

// percentOfTime samples a condition each second for ten minutes.
func (w *world) percentOfTime(holds func() bool) float64 {
	const samples = 600
	count := 0
	for range samples {
		w.run(sec)
		if holds() {
			count++
		}
	}
	return 100 * float64(count) / samples
}

func (s *station) relaysTalkOf(o *station) bool {
	from, _ := s.Relayed(s.w.now)
	return slices.Contains(from, o.cfg.Self)
}

func TestALuckyFrameDoesNotReplaceARelay(t *testing.T) {
	oneWay := func(from, to int) float64 {
		if from == 2 && to == 0 {
			return .1
		}
		return .96
	}
	for name, delivery := range map[string]func(from, to int) float64{
		"never": byDistance(.96), "rarely": byDistance(.96, .05), "often": byDistance(.96, .3), "one way": oneWay, "weak hops": byDistance(.85, .05),
	} {
		for seed := range uint64(3) {
			w := newWorld(t, radio{nodes: 3, bps: 1_000_000}, seed)
			w.talkers(3)
			w.fade(delivery)
			w.run(2 * time.Minute)
			got := w.percentOfTime(func() bool { return w.all[1].relaysTalkOf(w.all[0]) && w.all[1].relaysTalkOf(w.all[2]) })
			if got < 99 {
				t.Errorf("%s, seed %d: the middle node relays for both ends %.1f %% of the time, want 99 %%", name, seed, got)
			}
		}
	}
}

// Stations 1 and 2 both hear 0 and 3, but the links of the one with the lower name are weak.
func TestTheRelayWithTheBetterLinksIsElected(t *testing.T) {
	w := newWorld(t, radio{nodes: 4, bps: 1_000_000}, 1)
	weak, strong := w.all[1], w.all[2]
	if strong.cfg.Self < weak.cfg.Self {
		weak, strong = strong, weak
	}
	w.talkers(4)
	w.fade(func(from, to int) float64 {
		switch {
		case max(from-to, to-from) == 3:
			return 0
		case from == weak.index && to == 3:
			return .3
		}
		return 1
	})
	w.run(3 * time.Minute)
	if got := w.percentOfTime(func() bool { return strong.relaysTalkOf(w.all[0]) }); got < 99 {
		t.Errorf("the better relay is elected %.1f %% of the time, want 99 %%", got)
	}
}

// pushes reports whether a station passes on an item of another unasked.
func (s *station) pushes(from *station) bool {
	it := s.w.invent(Key(s.w.rand.Uint64()), Mail, 300)
	s.relay(s.w.now, it, s.near.get(from.cfg.Self))
	defer s.Remove(s.w.now, it.Key)
	return s.out.find(it.Key) != nil
}

// overSeeds sums up a share of time, which in a single run depends on a few lucky frames.
func overSeeds(measure func(seed uint64) float64) (least, mean, most float64) {
	const seeds = 10
	least = 100
	for seed := range uint64(seeds) {
		got := measure(seed)
		least, most = min(least, got), max(most, got)
		mean += got / seeds
	}
	return least, mean, most
}

func TestALinkThatBeganAsBadMustProveItself(t *testing.T) {
	d := newDeliveryRatio(100, startFrames)
	for i, want := range []grade{poor, poor, poor, poor, poor, good} {
		d.received(uint16(101+i), 2*sec)
		if d.grade != want {
			t.Errorf("grade after %d more frames = %d, want %d", i+1, d.grade, want)
		}
	}
}

func TestItemsAreRelayedOnlyInTheWeakDirection(t *testing.T) {
	relayed := func(from int) (least, mean, most float64) {
		return overSeeds(func(seed uint64) float64 {
			w := newWorld(t, radio{nodes: 3, bps: 1_000_000}, seed)
			w.fade(func(from, to int) float64 {
				if from == 0 && to == 2 {
					return .15
				}
				return 1
			})
			w.run(2 * time.Minute)
			return w.percentOfTime(func() bool { return w.all[1].pushes(w.all[from]) })
		})
	}
	if least, mean, _ := relayed(0); mean < 95 || least < 75 {
		t.Errorf("items are relayed beside the weak direction %.1f %% of the time, and %.1f %% at least; want 95 and 75 %%", mean, least)
	}
	if _, _, got := relayed(2); got > 5 {
		t.Errorf("items are relayed beside the good direction %.1f %% of the time, want 5 %% at most", got)
	}
}

// pushesUnderLoad is pushes for a station that alone sees a full channel.
func (s *station) pushesUnderLoad(from *station) bool {
	if s.meter.loadPercent(s.w.now) < 2*loadedFrom {
		s.meter.usedFor(s.w.now, OverheadUse, loadWindow/4)
	}
	return s.pushes(from)
}

func TestALuckyFrameDoesNotReplaceARelayUnderLoad(t *testing.T) {
	least, mean, _ := overSeeds(func(seed uint64) float64 {
		w := newWorld(t, radio{nodes: 3, bps: 1_000_000}, seed)
		w.fade(byDistance(1, .15))
		w.run(3 * time.Minute)
		return w.percentOfTime(func() bool { return w.all[1].pushesUnderLoad(w.all[0]) })
	})
	if mean < 95 || least < 75 {
		t.Errorf("items are relayed %.1f %% of the time, and %.1f %% at least; want 95 and 75 %%", mean, least)
	}
}

// The better relay has the higher name, so it would defer to the other if its load hid the grades.
func TestRelaysThatDisagreeOnTheLoadDoNotDeferToEachOther(t *testing.T) {
	w := newWorld(t, radio{nodes: 4, bps: 1_000_000}, 1)
	weak, strong := w.all[1], w.all[2]
	if strong.cfg.Self < weak.cfg.Self {
		weak, strong = strong, weak
	}
	w.fade(func(from, to int) float64 {
		switch {
		case max(from-to, to-from) == 3:
			return 0
		case from == weak.index && to == 3:
			return .3
		}
		return 1
	})
	w.run(3 * time.Minute)
	if got := w.percentOfTime(func() bool { return strong.pushesUnderLoad(w.all[0]) || weak.pushes(w.all[0]) }); got < 99 {
		t.Errorf("one of them relays %.1f %% of the time, want 99 %%", got)
	}
}

func TestALinkThatRecoversNeedsNoRelay(t *testing.T) {
	w := newWorld(t, radio{nodes: 3, bps: 1_000_000}, 1)
	w.talkers(3)
	w.fade(byDistance(1, .3))
	w.run(2 * time.Minute)
	if !w.all[1].relaysTalkOf(w.all[0]) {
		t.Fatal("a weak link has no relay")
	}
	w.deaf = nil
	w.run(2 * time.Minute)
	if weak := w.all[0].WeakLinks(); w.all[1].relaysTalkOf(w.all[0]) || len(weak) > 0 {
		t.Errorf("after two minutes without loss the weak links are %v, want none and no relay", weak)
	}
}

func TestGradesCostNothingOnACleanChannel(t *testing.T) {
	w := newWorld(t, radio{nodes: 8, bps: 64_000}, 1)
	w.work(false, &outcome{})
	if got := w.bytes[kindGrades]; got != 0 {
		t.Errorf("GRADES take %d bytes, want 0", got)
	}
}

// A neighbourhood is the table of a node with the name 5, which hears all others well.
type neighbourhood map[Name]map[Name]grade // what each neighbour lists

func (lists neighbourhood) table() *neighbours {
	t := &neighbours{metric: metric{self: 5}}
	for name, list := range lists {
		n := t.add(0, name)
		n.confirmed = true
		n.grades = !slices.Contains(slices.Collect(maps.Values(list)), unknown)
		for heard, g := range list {
			n.hears[heard] = listing{grade: g}
		}
	}
	return t
}

func TestTheWiderOfTwoRelaysRepeatsTalk(t *testing.T) {
	crowded := map[Name]grade{1: good, 2: good}
	for name := range Name(crowd) {
		crowded[100+name] = bad
	}
	for name, c := range map[string]struct {
		other Name
		list  map[Name]grade
		want  bool
	}{
		"it is narrower":              {3, map[Name]grade{1: good, 2: good}, true},
		"it is as wide":               {3, map[Name]grade{1: good, 2: good, 5: good}, false},
		"it is wider":                 {7, map[Name]grade{1: good, 2: good, 5: good, 9: fair}, false},
		"it has heard a stray frame":  {7, map[Name]grade{1: good, 2: good, 5: good, 9: bad}, true},
		"it is in a crowd":            {7, crowded, false},
		"it is of an earlier release": {3, map[Name]grade{1: unknown, 2: unknown}, false},
	} {
		near := neighbourhood{1: {c.other: good, 5: good}, 2: {c.other: good, 5: good}, c.other: c.list}.table()
		near.widest = true
		near.tell(0)
		near.fill(0, newBuilder(smallestFullFrame), 0)
		if got := near.relays(0, near.get(1), near.get(2)); got != c.want {
			t.Errorf("%s: this node relays = %t, want %t", name, got, c.want)
		}
	}
}

func TestARelayOfTalkKeepsItsRoomThroughADip(t *testing.T) {
	w := newWorld(t, radio{nodes: 3, bps: 64_000, chain: true}, 1)
	w.talkers(3)
	relay, now := w.all[1], w.now
	full := relay.meter.rate
	for i, step := range []struct {
		rate int64
		span time.Duration
		room bool // at its end
	}{
		{full, sec, true},
		{full / 3, 2 * sec, true},
		{full, sec, true},
		{full / 3, 2 * sec, true},
		{full / 3, sec, false},
		{full, sec, true},
		{full / 10, sec, false},
		{full / 3, sec, false},
	} {
		relay.meter.rate = step.rate
		now += step.span
		got, until := relay.TalkStatus(now)
		if (got.Streams >= 200) != step.room || (got.Streams >= 100) != (step.rate >= full/3) {
			t.Errorf("step %d: streams = %d %% at %d B/s, want room for relayed speech = %t", i, got.Streams, step.rate, step.room)
		}
		if dip := step.room && step.rate < full; dip && until != now+sec {
			t.Errorf("step %d: the status holds for %v, want 1s", i, until-now)
		}
	}
}

func TestARelayOfAnEarlierReleaseIsReliedOnOnlyWhereItRelays(t *testing.T) {
	earlier := map[Name]grade{1: unknown, 2: unknown}
	for name, c := range map[string]struct {
		lists neighbourhood
		want  bool
	}{
		"it has the lower name":   {neighbourhood{1: {3: good, 5: good}, 2: {3: good, 5: good}, 3: earlier}, false},
		"it has the higher name":  {neighbourhood{1: {7: good, 5: fair}, 2: {7: good, 5: fair}, 7: earlier}, true},
		"it counts on a bad link": {neighbourhood{1: {3: good, 5: good}, 2: {3: good, 5: good, 1: bad}, 3: earlier}, true},
		"the receiver is earlier": {neighbourhood{1: {2: poor, 5: good}, 2: {1: unknown}}, true},
		"both ends are earlier":   {neighbourhood{1: {2: unknown}, 2: {1: unknown}}, false},
	} {
		near := c.lists.table()
		from, to := near.get(1), near.get(2)
		if got := slices.Contains(near.beyond(from), to.name) && near.relays(0, from, to); got != c.want {
			t.Errorf("%s: this node relays = %t, want %t", name, got, c.want)
		}
	}
}

// FuzzGrades has a neighbour state any grades for any list. Each link must keep a cost.
func FuzzGrades(f *testing.F) {
	f.Add([]byte{0x1b}, []byte{1, 0, 0, 0, 7, 0, 0, 0, 8})
	f.Add([]byte{}, []byte{0x80, 0, 0, 0, 7})
	f.Add([]byte{0xff, 0xff, 0xff}, []byte{0x7f})
	f.Fuzz(func(t *testing.T, grades, list []byte) {
		s := newWorld(t, radio{nodes: 1, bps: 64_000}, 1).all[0]
		frame := frameOf(1, record{kind: kindGrades, data: grades})
		frame[0] |= flagGrades
		frame = append(append(frame, byte(kindNeighbours)<<3, byte(len(list))), list...)
		if s.Receive(0, 0, 2, frame) != nil {
			return
		}
		for name, l := range s.near.get(2).hears {
			if l.grade > bad {
				t.Errorf("%d has the grade %d, want %d at most", name, l.grade, bad)
			}
		}
		s.WeakLinks()
	})
}

// A repeater is a Listener that relays the speech of one station, as the layer above would.
type repeater struct {
	Listener
	by, of *station
}

func (r repeater) Message(from Name, data []byte) {
	if from == r.of.cfg.Self {
		r.by.w.after(0, func() { r.by.say(Message{Data: append([]byte("head"), data...), Speech: true}) })
	}
}

func (s *station) repeat(of *station) { s.cfg.Listener = repeater{s.cfg.Listener, s, of} }

// weakPair has stations that hear each other well, except that 0 and 1 get only a share of each other's frames.
func weakPair(t *testing.T, nodes int, delivery float64) (*world, []*ear) {
	w := newWorld(t, radio{nodes: nodes, bps: 1_000_000}, 1)
	ears := w.talkers(nodes)
	w.fade(func(from, to int) float64 {
		if from+to == 1 {
			return delivery
		}
		return 1
	})
	w.run(2 * time.Minute)
	return w, ears
}

func TestSpeechIsNotRepairedOverALinkThatARelayBypasses(t *testing.T) {
	requests := func(nodes int) int {
		w, _ := weakPair(t, nodes, .3)
		for _, relay := range w.all[2:] {
			relay.repeat(w.all[0])
		}
		before := w.bytes[kindMissing]
		w.all[0].speak(time.Minute)
		return w.bytes[kindMissing] - before
	}
	if alone, relayed := requests(2), requests(3); relayed*10 >= alone {
		t.Errorf("requests take %d bytes beside a relay, want less than a tenth of the %d without one", relayed, alone)
	}
}

// steadyWeakPair is a weakPair beside a third station. It gets two frames of each five, so that its contact never ends.
func steadyWeakPair(t *testing.T) (*world, []*ear) {
	w := newWorld(t, radio{nodes: 3, bps: 1_000_000}, 1)
	ears := w.talkers(3)
	var frames [2]int
	w.deaf = func(from, to int) bool {
		if from+to != 1 {
			return false
		}
		frames[from]++
		return frames[from]*2%5 >= 2
	}
	w.run(5 * time.Minute)
	return w, ears
}

// Station 2 could relay, but does not. That happens if it weighs the links otherwise than the listener.
func TestSpeechIsRepairedUnlessARelayDeliversIt(t *testing.T) {
	arrivals := func(w *world, listener *ear) (packets, sent int) {
		listener.messages = nil
		sent = w.all[0].speak(time.Minute)
		w.run(5 * sec)
		for _, m := range listener.messages {
			if Name(binary.BigEndian.Uint32(m[len(m)-4:])) == w.all[0].cfg.Self {
				packets++
			}
		}
		return packets, sent
	}
	for name, prepare := range map[string]func(w *world){
		"the relay is idle": func(*world) {},
		"the relay has stopped": func(w *world) {
			idle := w.all[2].cfg.Listener
			w.all[2].repeat(w.all[0])
			w.all[0].speak(10 * sec)
			w.all[2].cfg.Listener = idle
		},
		"the relay has turned to another speaker": func(w *world) {
			idle := w.all[2].cfg.Listener
			w.all[2].repeat(w.all[0])
			w.all[0].speak(10 * sec)
			w.all[2].cfg.Listener = idle
			for at := range 200 {
				w.after(time.Duration(at)*speechInterval, func() {
					w.all[2].say(Message{Data: fmt.Appendf(nil, "%*d", speechBytes/2, at), Speech: true})
				})
			}
		},
	} {
		w, ears := steadyWeakPair(t)
		prepare(w)
		if got, sent := arrivals(w, ears[1]); got < sent*95/100 {
			t.Errorf("%s: %d of %d packets arrive, want 95 %%", name, got, sent)
		}
	}
}

func TestALongStateCrossesAWeakLinkBesideARelay(t *testing.T) {
	w, ears := steadyWeakPair(t)
	state := bytes.Repeat([]byte{7}, MaxTalk)
	w.all[0].announce(state)
	w.run(30 * sec)
	if got := len(ears[1].states[w.all[0].cfg.Self]); got != len(state) {
		t.Errorf("the neighbour has a state of %d bytes, want %d", got, len(state))
	}
}

func TestASilentNeighbourGetsARelayBeforeItsContactEnds(t *testing.T) {
	w := newWorld(t, radio{nodes: 3, bps: 1_000_000}, 1)
	w.talkers(3)
	w.fade(byDistance(1))
	w.run(12 * sec)
	if w.all[0].near.get(w.all[2].cfg.Self) == nil {
		t.Fatal("the contact has ended already")
	}
	if !w.all[1].relaysTalkOf(w.all[0]) {
		t.Error("no relay is elected after 12 s of silence")
	}
}

func TestARelayStaysElectedThroughAShortFade(t *testing.T) {
	w := newWorld(t, radio{nodes: 3, bps: 1_000_000, chain: true}, 1)
	w.talkers(3)
	fadeEnd := w.now + 8*sec
	w.deaf = func(from, to int) bool { return from == 0 && w.now < fadeEnd }
	if got := w.percentOfTime(func() bool { return w.all[1].relaysTalkOf(w.all[0]) }); got < 100 {
		t.Errorf("the only relay is elected %.1f %% of the time, want always", got)
	}
}

func TestLossesThatSpeechAvoidsStillCountForMessages(t *testing.T) {
	w, _ := steadyWeakPair(t)
	w.run(time.Hour)
	if got := w.all[1].meter.lossPercent(); got < parityFromLoss {
		t.Errorf("the loss is %d %%, want at least the %d %% from which a FLASH gets parity", got, parityFromLoss)
	}
}

func TestTheStatedRateFollowsAFastChannel(t *testing.T) {
	s := newWorld(t, radio{nodes: 1, bps: 1_000_000}, 1).all[0]
	for i, rate := range []int64{125_000, 500_000, 200_000} {
		s.meter.adopt(rate)
		if got, _ := s.TalkStatus(Time(i) * 2 * capacitySpan); got.Streams != maxStreams || got.Rate != rate {
			t.Errorf("the status has %d streams at %d B/s, want %d at %d", got.Streams, got.Rate, maxStreams, rate)
		}
	}
}

func TestRoutesOfTalkIgnoreADipOfTheRateAndFollowAFall(t *testing.T) {
	const fast, slow = 125_000, 8_000
	for fall := 60 * sec; fall < 60*sec+capacitySpan; fall += sec {
		s := newWorld(t, radio{nodes: 1, bps: 1_000_000}, 1).all[0]
		s.meter.adopt(fast)
		for now := Time(0); now < fall; now += sec {
			s.TalkStatus(now)
		}
		s.meter.adopt(slow)
		for since := Time(0); since < 3*capacitySpan; since += sec {
			got, _ := s.TalkStatus(fall + since)
			avoidsFairLinks := s.speechMetric().squared
			switch {
			case got.Streams == maxStreams:
				t.Fatalf("%v after a fall, %d streams still fit, want fewer at once", since, got.Streams)
			case since < capacitySpan && (got.Rate != fast || !avoidsFairLinks):
				t.Fatalf("%v after a fall, routes count on %d B/s and avoid fair links: %t; want %d and true", since, got.Rate, avoidsFairLinks, fast)
			case since >= 2*capacitySpan && (got.Rate != slow || avoidsFairLinks):
				t.Fatalf("%v after a fall, routes count on %d B/s and avoid fair links: %t; want %d and false", since, got.Rate, avoidsFairLinks, slow)
			}
		}
	}
}

func TestRoutesOfTalkFollowASteepFallAtOnce(t *testing.T) {
	const fast, slow = 125_000, 1_000
	s := newWorld(t, radio{nodes: 1, bps: 1_000_000}, 1).all[0]
	s.meter.adopt(fast)
	s.TalkStatus(0)
	s.meter.adopt(slow)
	if got, _ := s.TalkStatus(sec); got.Rate != slow || s.speechMetric().squared {
		t.Errorf("routes count on %d B/s and avoid fair links: %t; want %d and false", got.Rate, s.speechMetric().squared, slow)
	}
}

func TestAnIntervalOfZeroCountsAsTheShortest(t *testing.T) {
	s := newWorld(t, radio{nodes: 1, bps: 64_000}, 1).all[0]
	frame := frameOf(1)
	header{seq: 1}.put(frame)
	if err := s.Receive(0, 0, 2, frame); err != nil {
		t.Fatal(err)
	}
	s.Poll(sec)
	if got := s.near.get(2).delivery.grade; got != good {
		t.Errorf("a second after its frame the neighbour has the grade %d, want %d", got, good)
	}
}

func TestAFullTableIsListedInTheSmallestFrame(t *testing.T) {
	near := &neighbours{}
	for name := range Name(maxNeighbours) {
		near.add(0, name+1).delivery.grade = poor
	}
	for size := MinFrame; size < smallestFullFrame; size++ {
		b := newBuilder(size)
		near.fill(0, b, 0)
		_, records, err := parse(b.buf)
		if err != nil || len(records) != 2 {
			t.Fatalf("a frame of %d bytes has %d records and the error %v, want GRADES and NEIGHBOURS", size, len(records), err)
		}
	}
}

// Both directions lose three of five frames, and nothing is sent but beacons.
func TestAnIdleWeakLinkKeepsItsTalkers(t *testing.T) {
	for seed := range uint64(4) {
		w := newWorld(t, radio{nodes: 2, bps: 1_000_000}, seed)
		ears := w.talkers(2)
		w.fade(byDistance(.4))
		w.run(idleAfter)
		bothListen := func() bool {
			return len(ears[0].states[w.all[1].cfg.Self]) > 0 && len(ears[1].states[w.all[0].cfg.Self]) > 0
		}
		if got := w.percentOfTime(bothListen); got < 99 {
			t.Errorf("seed %d: each knows that the other listens %.1f %% of the time, want 99 %%", seed, got)
		}
	}
}
