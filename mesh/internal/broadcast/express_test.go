package broadcast

import (
	"testing"
	"time"
)

// The node has been told of a queue, and has sent as many texts beside the pacing as it may.
func TestTextsLeaveFlashItsWayPastThePacing(t *testing.T) {
	w := settledUnit(t, 0, 1)
	s := w.all[0]
	for range 20 {
		s.write(Mail, 600)
	}
	s.pacer.congested(w.now, longestDrain, 0)
	w.run(time.Second)
	if ready := s.expressReady(Mail); ready <= w.now {
		t.Fatal("the texts have not used up their part")
	}
	for i := range 3 {
		key := s.writeFlash(flashSize)
		w.run(2 * s.timing().frame)
		if !s.out.hasSent(key) {
			t.Errorf("FLASH %d waits behind the texts", i+1)
		}
	}
}
