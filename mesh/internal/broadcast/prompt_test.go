package broadcast

import (
	"slices"
	"testing"
	"time"
)

// commandNet is four bridge nodes at 9.6 kb/s that have met.
func commandNet(t *testing.T, seed uint64) *world {
	w := newWorld(t, radio{nodes: 4, bps: 9600, loss: .1, keying: 100 * time.Millisecond}, seed)
	for range 12 { // the losses are measured on traffic
		for _, s := range w.all {
			s.write(Mail, 200)
		}
		w.run(15 * time.Second)
	}
	return w
}

// untilAllReceipts has six nodes behind each bridge confirm a message, and returns when the first
// station has all their receipts.
func untilAllReceipts(w *world) time.Duration {
	const receiptSize = 400
	begin := w.now
	var receipts []Key
	w.run(2 * time.Second)
	for range 6 {
		w.run(500 * time.Millisecond)
		for _, s := range w.all {
			receipts = append(receipts, s.write(Receipt, receiptSize))
		}
	}
	for slices.ContainsFunc(receipts, func(key Key) bool { return !w.all[0].has(key) }) && w.now-begin < time.Hour {
		w.run(100 * time.Millisecond)
	}
	return w.now - begin
}

func TestReceiptsOfAFlashArePrompt(t *testing.T) {
	var delays []time.Duration
	for seed := range uint64(100) {
		w := commandNet(t, seed)
		w.all[0].writeFlash(flashSize)
		delays = append(delays, untilAllReceipts(w))
	}
	slices.Sort(delays)
	t.Logf("last receipt: median %v, p90 %v, slowest %v", delays[50], delays[90], delays[99])
	if delays[50] > 25*time.Second || delays[90] > 40*time.Second {
		t.Error("want a median of at most 25 s, and 40 s at the 90th percentile")
	}
}

func TestAnUrgentItemOfSeveralFramesSurvivesOneLoss(t *testing.T) {
	w := commandNet(t, 1)
	w.loss = 0
	w.run(time.Second)
	s, before, lost := w.all[0], w.bytes[kindWant], false
	sent := w.bytes[kindSymbols]
	w.deaf = func(from, to int) bool {
		first := !lost && from == 0 && to == 1 && w.bytes[kindSymbols] > sent
		lost = lost || first
		return first
	}
	w.await(time.Minute, s.write(Urgent, 1200))
	if asked := w.bytes[kindWant] - before; !lost || asked != 0 {
		t.Errorf("after a loss (%v), %d bytes of requests, want none", lost, asked)
	}
}

func TestReceiptsWaitAgainLongAfterAFlash(t *testing.T) {
	w := settledUnit(t, 0, 1)
	w.all[0].writeFlash(flashSize)
	w.run(time.Second)
	if took := w.await(time.Minute, w.all[1].write(Receipt, 100)); took > time.Second {
		t.Errorf("the receipt of a FLASH takes %v, want at most a second", took)
	}
	w.run(2 * time.Minute)
	s := w.all[1]
	if j := s.out.find(s.write(Receipt, 100)); j.due <= w.now {
		t.Error("a later receipt does not wait for another frame")
	}
}

func TestBulkGivesWayToTheRepairOfAnUrgentItem(t *testing.T) {
	w := settledUnit(t, 0, 1)
	s := w.all[0]
	s.write(Large, 30_000)
	w.run(2 * time.Second)
	usual := s.dataDue(w.now)
	asker := s.near.all[0]
	asker.heard, asker.fetching = w.now, 1<<Urgent
	if got := s.dataDue(w.now); got <= usual {
		t.Errorf("the next frame is due in %v, want later than the usual %v", got-w.now, usual-w.now)
	}
}
