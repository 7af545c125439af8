package broadcast

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"outrider/field-tests/halfduplex"
)

// A column is stations in a row, each of which hears so many others on either side.
type column struct {
	radio
	reach int
}

// airtime is that of a frame on all hops between the ends.
func (c column) airtime(size int) time.Duration {
	hops := (c.nodes - 2 + c.reach) / c.reach
	return time.Duration(hops) * halfduplex.Airtime(size, c.bps, c.keying)
}

func (c column) settle(t *testing.T, seed uint64) (w *world, first, last *station) {
	w = newWorld(t, c.radio, seed)
	w.apart = func(a, b int) bool { return max(a-b, b-a) > c.reach }
	w.run(2 * time.Minute)
	return w, w.all[0], w.all[c.nodes-1]
}

// against has the last station write a FLASH after each pause, until it has the backlog of the first.
// It returns the delays of those FLASH, and how long the backlog has taken.
func (w *world) against(backlog []Key, pause time.Duration) (delays []time.Duration, took time.Duration) {
	first, last, start := w.all[0], w.all[len(w.all)-1], w.now
	written := map[Key]Time{}
	for w.run(pause); slices.ContainsFunc(backlog, func(k Key) bool { return !last.has(k) }); w.run(pause) {
		if w.now-start > time.Hour {
			w.t.Fatal("the backlog has not arrived")
		}
		written[last.writeFlash(270)] = w.now
	}
	for _, key := range backlog {
		took = max(took, last.got[key]-start)
	}
	for key, at := range written {
		w.await(time.Hour, key)
		delays = append(delays, first.got[key]-at)
	}
	return delays, took
}

func TestFlashOfAHiddenNodeOvertakesABacklog(t *testing.T) {
	const backlogAirtime = 45 * sec
	backlogs := map[string]func(s *station, bytes int) []Key{
		"file": (*station).share,
		"keys and a text": func(s *station, bytes int) []Key {
			return append(s.writeMany(bytes/3000, Mail, 3000), s.write(Mail, 300))
		},
	}
	for _, c := range []column{
		{radio{nodes: 3, bps: 64_000, loss: .02, collisions: true}, 1},
		{radio{nodes: 5, bps: 64_000, loss: .1, collisions: true}, 1},
		{radio{nodes: 6, bps: 38_400, loss: .1, collisions: true}, 3},
		{radio{nodes: 5, bps: 9600, loss: .1, keying: 100 * time.Millisecond, collisions: true}, 2},
	} {
		for name, write := range backlogs {
			t.Run(fmt.Sprintf("%d nodes at %d/%s", c.nodes, c.bps, name), func(t *testing.T) {
				var delays []time.Duration
				var slowest time.Duration
				for seed := range uint64(3) {
					w, first, _ := c.settle(t, seed)
					backlog := write(first, int(backlogAirtime/c.airtime(1200))*1200)
					d, took := w.against(backlog, max(20*c.airtime(500), 10*sec))
					delays = append(delays, d...)
					slowest = max(slowest, took)
				}
				slices.Sort(delays)
				median := delays[len(delays)/2]
				t.Logf("FLASH: median %v, p95 %v of %d; backlog %v", median, p95(delays), len(delays), slowest)
				if most := sec + 10*c.airtime(500); median > most {
					t.Errorf("want a median of %v at most", most)
				}
				if most := 10*sec + 30*c.airtime(500); p95(delays) > most {
					t.Errorf("want a p95 of %v at most", most)
				}
				if most := 8 * backlogAirtime; slowest > most {
					t.Errorf("want the backlog within %v", most)
				}
			})
		}
	}
}

func TestWhoLeavesGaps(t *testing.T) {
	for name, c := range map[string]struct {
		reach, station int
		loaded         bool
		grade          grade // of the last station's frames in the middle
		loadPerGap     int
	}{
		"an end of a loaded column":   {1, 0, true, good, loadPerGapFrame},
		"the middle loses frames":     {1, 0, true, fair, loadPerWideGapFrame},
		"the middle states no grades": {1, 0, true, unknown, loadPerGapFrame},
		"an end of an idle column":    {1, 0, false, fair, 0},
		"the node that hears all":     {1, 1, true, good, 0},
		"all hear each other":         {2, 0, true, fair, 0},
	} {
		w, first, last := column{radio{nodes: 3, bps: 64_000}, c.reach}.settle(t, 1)
		first.near.get(w.all[1].cfg.Self).hears[last.cfg.Self] = listing{w.now, c.grade}
		s := w.all[c.station]
		if c.loaded {
			s.meter.usedFor(w.now, OverheadUse, loadWindow/2)
		}
		s.planGaps(w.now)
		if gaps := s.spacer.afterSilence > 0; gaps != (c.loadPerGap > 0) || s.spacer.loadPerGap != c.loadPerGap {
			t.Errorf("%s: gaps %t, of a frame for %d points; want %d", name, gaps, s.spacer.loadPerGap, c.loadPerGap)
		}
	}
}

// waitingInGap returns the end of a column, just after a frame of its own and before the longest gap.
func waitingInGap(t *testing.T) (*world, *station) {
	w, s, _ := column{radio{nodes: 3, bps: 64_000}, 1}.settle(t, 1)
	w.talkers(3)
	s.meter.usedFor(w.now, OverheadUse, loadWindow/2)
	s.in.jitter = 1023
	s.spacer.ownEnded = w.now
	s.spacer.routineTurn = w.now
	return w, s
}

func TestWhatWaitsForAGap(t *testing.T) {
	repeated := func(w *world, s *station) {
		s.out.find(s.writeFlash(300)).sent = 1
	}
	for name, c := range map[string]struct {
		begin func(*world, *station)
		waits bool
	}{
		"a new FLASH":  {func(_ *world, s *station) { s.writeFlash(300) }, false},
		"a new text":   {func(_ *world, s *station) { s.write(Mail, 300) }, false},
		"long mail":    {func(_ *world, s *station) { s.write(Mail, 3000) }, true},
		"a repetition": {repeated, true},
		"speech beside a repetition": {func(w *world, s *station) {
			repeated(w, s)
			s.Say(w.now, Message{Data: make([]byte, speechBytes), Speech: true})
		}, false},
		"long mail in time slots": {func(w *world, s *station) {
			s.meter.slots = slots{bursts: minBursts, until: w.now + time.Minute}
			s.write(Mail, 3000)
		}, false},
	} {
		w, s := waitingInGap(t)
		s.beacon = never
		c.begin(w, s)
		if frame, _ := s.Poll(w.now + s.timing().frame); (frame == nil) != c.waits {
			t.Errorf("%s: waits %t, want %t", name, frame == nil, c.waits)
		}
	}
}

func TestRoutineTrafficGetsATurnWithoutSilence(t *testing.T) {
	w, s := waitingInGap(t)
	s.write(Large, 9000)
	frame := s.timing().frame
	for frames := time.Duration(1); frames <= longestDeferral; frames++ {
		now := w.now + frames*frame
		s.meter.arrived = now
		s.planGaps(now)
		if due := s.dataDue(now) <= now; due != (frames == longestDeferral) {
			t.Errorf("after %d frames: due %t", frames, due)
		}
	}
}

func TestATextTakesNoLongMailPastAGap(t *testing.T) {
	w, s := waitingInGap(t)
	s.write(Mail, 3000)
	text := s.write(Mail, 300)
	frame, _ := s.Poll(w.now + s.timing().frame)
	_, records, _ := parse(frame)
	isText := func(r record) bool { return r.kind == kindWhole && r.key == text }
	isLongMail := func(r record) bool { return r.kind == kindSymbols }
	if !slices.ContainsFunc(records, isText) || slices.ContainsFunc(records, isLongMail) {
		t.Errorf("the frame has %d bytes, want the text alone", len(frame))
	}
}

// The node in the middle of a column does not hear the multicast of one end, or the other way round.
func TestBetweenHiddenNodesOnlyTheLastRepetitionIsRedundant(t *testing.T) {
	for name, c := range map[string]struct {
		reach, author, deaf int
		loaded              bool
		redundant           int
	}{
		"an end of a loaded column":     {1, 0, 1, true, 1},
		"the middle of a loaded column": {1, 1, 0, true, 1},
		"an idle column":                {1, 0, 1, false, repetitions},
		"all hear each other":           {2, 0, 1, true, repetitions},
	} {
		w, _, _ := column{radio{nodes: 3, bps: 64_000}, c.reach}.settle(t, 1)
		s, apart := w.all[c.author], w.apart
		w.apart = func(from, to int) bool { return to == c.deaf || apart(from, to) }
		s.writeFlash(flashSize)
		for range 15 {
			if c.loaded {
				s.meter.usedFor(w.now, OverheadUse, loadWindow/2-min(s.meter.decayed(w.now, s.meter.recent), loadWindow/2))
			}
			w.run(time.Second)
		}
		if f := s.confirms.open[0]; !f.over() {
			t.Fatalf("%s: only %d attempts were made", name, f.attempts)
		}
		if got := len(w.redundant); got != c.redundant {
			t.Errorf("%s: %d redundant frames, want %d", name, got, c.redundant)
		}
	}
}
