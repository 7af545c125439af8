package broadcast

import "testing"

func TestUrgentCopiesFollowTheLossFromTheStart(t *testing.T) {
	for lostEvery, want := range map[int]int{2: 2, 3: 2, 9: 1, 1000: 1} {
		e := Engine{meter: newMeter(1000, 50, 1200)}
		for heard := 1; heard < 4*lossFrames; heard++ {
			lost := 0
			if heard%lostEvery == 0 {
				lost = 1
			}
			e.meter.received(lost, 0)
			if got := e.copies(0, Item{Class: Urgent, Queue: Urgent}, 2); heard >= 8 && got != want {
				t.Fatalf("after %d frames with one lost for every %d heard: %d copies, want %d", heard, lostEvery, got, want)
			}
		}
	}
}
