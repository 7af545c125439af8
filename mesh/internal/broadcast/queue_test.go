package broadcast

import (
	"testing"
	"time"
)

// hearLate has a station hear frames of another that have waited in its radio, and announce no more.
func (s *station) hearLate(from *station, wait time.Duration) {
	w := s.w
	for range 8 {
		frame := from.finish(w.now-wait, newBuilder(from.frameSize()), 0)
		if err := s.Receive(w.now, w.now, from.cfg.Self, frame); err != nil {
			w.t.Fatal(err)
		}
	}
}

func TestAQueueInTheRadiosIsABacklogForAWhile(t *testing.T) {
	for wait, want := range map[time.Duration]bool{600 * time.Millisecond: false, 5 * sec: true} {
		w := settledUnit(t, 0, 1)
		s := w.all[0]
		s.hearLate(w.all[1], wait)
		position := s.want(w.now, s.near.all[0], 1, Live)
		if backlog, putOff := s.backlogged(w.now), position.ready > w.now; backlog != want || putOff != want {
			t.Errorf("after waits of %v: backlog %t and the request for a position put off %t, want %t", wait, backlog, putOff, want)
		}
		w.run(20 * sec)
		if s.backlogged(w.now) {
			t.Errorf("20 s after waits of %v: a backlog, want none", wait)
		}
	}
}

func TestASenderOfShortMessagesLearnsOfItsQueue(t *testing.T) {
	w := settledUnit(t, 0, 1)
	sender := w.all[0]
	const wait = 20 * sec
	w.all[1].hearLate(sender, wait)
	w.all[1].poll()
	w.run(wait)
	if !sender.backlogged(w.now) || sender.pacer.share >= maxShare {
		t.Errorf("backlog %t at a share of %d, want a backlog and less than %d", sender.backlogged(w.now), sender.pacer.share, maxShare)
	}
}

func TestLateAnswersBehindAQueueCauseNoCheck(t *testing.T) {
	for wait, want := range map[time.Duration]bool{0: true, 5 * sec: false} {
		w := settledUnit(t, 0, 1)
		s := w.all[0]
		w.deaf = func(from, _ int) bool { return from == s.index }
		w.apart = func(_, b int) bool { return b == s.index }
		checked := false
		w.sending = func(o *station, _ Time) { checked = checked || o == s && o.redundant.Check }
		s.writeFlash(flashSize)
		for range 60 {
			s.hearLate(w.all[1], wait)
			s.poll()
			w.run(sec)
		}
		if checked != want || len(w.redundant) == 0 {
			t.Errorf("waits of %v: check %t in %d repetitions, want %t in some", wait, checked, len(w.redundant), want)
		}
	}
}

// A full frame takes 15 s with its five copies. The other nodes' frames may all have gone before this node's last.
func TestFlashDoesNotWaitForAnEstimatedQueueOfLongCopies(t *testing.T) {
	for copies, waits := range map[int]bool{0: true, 5: false} {
		s := settledUnit(t, 0, 1).all[0]
		s.meter.adopt(50)
		s.meter.copies = copies
		now, frame := s.w.now, s.timing().frame
		s.pacer.sent(now, frame, 4)
		for range 4 {
			s.pacer.heard(now, frame, time.Hour)
		}
		s.writeFlash(flashSize)
		sendable := max(s.RadioFree(), s.dataDue(now))
		if got := sendable > now+2*frame; got != waits {
			t.Errorf("%d copies: FLASH goes after %v; want a wait for the others' frames: %t", copies, sendable-now, waits)
		}
	}
}
