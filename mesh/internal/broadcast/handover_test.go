package broadcast

import (
	"testing"
	"time"
)

func TestOnlyUrgentItemsGoDuringAHandover(t *testing.T) {
	const pause = 20 * time.Second
	w := settledUnit(t, 0, 1)
	for _, s := range w.all {
		s.Handover(w.now + pause)
	}
	begin := w.now
	others := []Key{w.all[0].write(Mail, 200), w.all[1].write(Live, 200), w.all[2].write(Large, 5000)}
	w.await(3*time.Second, w.all[0].writeFlash(flashSize))
	w.await(pause+10*time.Second, others...)
	for _, key := range others {
		if after := w.all[4].got[key] - begin; after < pause {
			t.Errorf("an item that is not urgent arrives after %v, want %v or more", after, pause)
		}
	}
}

func TestPushesContinueUnderANewSecret(t *testing.T) {
	for name, class := range map[string]Class{"queued": Mail, "sent in vain": Urgent} {
		t.Run(name, func(t *testing.T) {
			w := settledUnit(t, 0, 1)
			s := w.all[0]
			item := func(key Key) Item {
				it := w.invent(key, class, 1200)
				it.Own, it.Confirm, it.Order, s.got[key] = true, class == Urgent, 7, w.now
				return it
			}
			s.Add(w.now, item(1))
			if class == Urgent {
				w.deaf = func(int, int) bool { return true }
				s.poll()
				w.run(2 * time.Second)
				w.deaf = nil
			}
			renamed := item(2)
			requests := w.bytes[kindWant]
			s.Reset(w.now, []Item{renamed})
			s.poll()
			w.await(5*time.Second, renamed.Key)
			if w.bytes[kindWant] != requests {
				t.Error("the neighbours had to ask for the item")
			}
		})
	}
}

func TestTheRadioHoldsOneFrameDuringAHandover(t *testing.T) {
	w := settledUnit(t, 0, 1)
	s := w.all[0]
	s.Foreign(w.now, 400, true)
	if free := s.RadioFree(); free > w.now {
		t.Errorf("the radio is free in %v, want at once", free-w.now)
	}
	s.Handover(w.now + time.Minute)
	if free := s.RadioFree(); free <= w.now {
		t.Error("during a hand-over the radio takes a second frame at once")
	}
}
