package broadcast

import (
	"testing"
	"time"

	"outrider/mesh/sim/air"
)

// urgentJob returns a station on a fast packet radio, with an urgent item for one neighbour, and its other neighbour.
func urgentJob(t *testing.T, size uint32) (*station, *job, *neighbour) {
	w := newBand(t, band{nodes: 3, lora: air.ShortFast, duty: 1000}, 1)
	w.run(30 * time.Minute)
	s := w.all[0]
	j := &job{Item: Item{Key: 1, Class: Urgent, Queue: Urgent, Size: size}, targets: []Name{s.near.all[0].name}}
	s.out.push(j)
	return s, j, s.near.all[1]
}

func TestOnlyANeighbourWithoutAFasterPathEndsRepetitions(t *testing.T) {
	for _, covered := range []bool{false, true} {
		s, j, other := urgentJob(t, textSize)
		j.Own, j.sent, other.covered = true, 1, covered
		s.dispatchPacket(s.w.now, other, &record{kind: kindHave, class: Urgent, keys: []Key{j.Key}})
		if got := s.out.find(j.Key) != nil; got != covered {
			t.Errorf("with covered = %v, still repeated = %v, want the same", covered, got)
		}
	}
}

func TestRepeatedSymbolsOfAnotherHolderCountOnce(t *testing.T) {
	const symbols, heard = 20, 3
	s, j, other := urgentJob(t, symbols*symbolSize)
	for range 4 {
		s.onContent(s.w.now, other, &record{kind: kindSymbols, class: Urgent, key: j.Key, size: int(j.Size), data: make([]byte, heard*symbolSize)})
	}
	if got, want := j.need[0], symbols+packetFrame/symbolSize-heard; got != want {
		t.Errorf("symbols left to send = %d, want %d with parity", got, want)
	}
	if j.due <= s.w.now {
		t.Error("the job is due, want it to wait for the other holder")
	}
}

func TestAnUrgentMessageStaysQueuedIfAFasterPathSeemsToReturn(t *testing.T) {
	s, j, _ := urgentJob(t, textSize)
	j.Confirm = true
	s.Cover(s.w.now, func(Name) bool { return true })
	if s.out.find(j.Key) == nil {
		t.Error("the job is gone, and nothing would queue it again")
	}
}

func TestALostFirstCopyIsRepeatedSoonAfterAFailover(t *testing.T) {
	for seed := range uint64(20) {
		w := newBand(t, band{nodes: 5, lora: air.LongFast, duty: 1000}, seed)
		w.run(30 * time.Minute)
		for _, s := range w.all {
			s.Cover(w.now, func(Name) bool { return true })
		}
		author := w.all[0]
		key, timers := author.writeFlash(textSize), author.timing()
		w.run(5 * time.Second)
		w.apart = func(int, int) bool { return true }
		author.Cover(w.now, func(Name) bool { return false })
		author.poll()
		w.run(3*timers.slot + timers.window + timers.frame) // a beacon may be ahead of a copy
		if j := author.out.find(key); j == nil || j.sent < 2 {
			t.Errorf("seed %d: job %+v, want two copies sent", seed, j)
		}
	}
}
