package broadcast

import (
	"slices"
	"testing"

	"outrider/mesh/sim/air"
)

// writeMany writes n items of one class and size.
func (s *station) writeMany(n int, class Class, size int) (keys []Key) {
	for range n {
		keys = append(keys, s.write(class, size))
	}
	return keys
}

// The room keys take 45 s of the channel, and the device's certificates and prekeys 1 s.
func TestNewDeviceDoesNotWaitForRoomKeys(t *testing.T) {
	for seed := range uint64(20) {
		w := newWorld(t, radio{nodes: 3, bps: 32_000}, seed)
		w.run(60 * sec)
		s := w.all[0]
		s.writeMany(100, []Class{Mail, Urgent}[seed%2], 1800)
		s.writeMany(40, Receipt, 230)
		device := append(s.writeMany(3, Control, 400), s.writeMany(2, Control, 1550)...)
		w.await(7*sec, device...)
	}
}

// The room keys take 85 s of the channel without their repairs, and the certificates 2 s.
func TestLostCertificatesAreRepairedBesideRoomKeys(t *testing.T) {
	for _, r := range []radio{{nodes: 8, bps: 9600, loss: .1}, {nodes: 3, bps: 9600, loss: .2}, {nodes: 2, bps: 9600, loss: .2}} {
		for seed := range uint64(10) {
			w := newWorld(t, r, seed)
			w.run(600 * sec)
			w.all[0].writeMany(30, Mail, 1700)
			w.all[1].writeMany(30, Mail, 1700)
			w.run(20 * sec)
			w.await(60*sec, w.all[r.nodes-1].writeMany(4, Control, 350)...)
		}
	}
}

func TestAFewPrekeysAreRequestedAgainFromAHolderOfMail(t *testing.T) {
	for sending, ready := range map[Class]int{Mail: maxEager, Control: 0} {
		s := settledUnit(t, 0, 1).all[0]
		now, holder := s.w.now, s.near.all[0]
		holder.busy[sending] = now + 600*sec
		got := 0
		for key := range Key(2 * maxEager) {
			w := s.want(now, holder, key, Control)
			w.asked(now, s.timing())
			if w.readyAt(&s.near) <= now+s.timing().rtt {
				got++
			}
		}
		if got != ready {
			t.Errorf("the holder sends class %d: %d requests follow after a round trip, want %d", sending, got, ready)
		}
	}
}

func TestAShortUrgentQueueStaysAheadOfCertificates(t *testing.T) {
	key := &job{Item: Item{Class: Urgent, Queue: Urgent, Size: 1800}}
	certificate := &job{Item: Item{Class: Control, Queue: Control, Size: 400}}
	for keys, first := range map[int]*job{5: key, 6: certificate} {
		jobs := append(slices.Repeat([]*job{key}, keys), certificate)
		if got := shortControlFirst(jobs)[0]; got != first {
			t.Errorf("behind %d urgent keys, class %d is first, want %d", keys, got.Class, first.Class)
		}
	}
}

// The roster takes 40 s of the channel, and the room keys 9 s.
func TestRoomKeysDoNotWaitForARoster(t *testing.T) {
	for seed := range uint64(10) {
		w := newWorld(t, radio{nodes: 3, bps: 32_000}, seed)
		w.run(60 * sec)
		s := w.all[0]
		s.writeMany(100, Control, 1550)
		w.await(18*sec, s.writeMany(20, Mail, 1800)...)
	}
}

// The neighbour's room keys fill the channel for 20 minutes. The certificates and prekeys have about 25 frames.
func TestNewDeviceGetsTurnsOnAFastPacketRadio(t *testing.T) {
	for seed := range uint64(3) {
		w := newBand(t, band{nodes: 3, lora: air.ShortFast, duty: 1000}, seed)
		w.run(300 * minute) // the guard against busy loops expects a mostly idle radio
		w.all[0].writeMany(10, Mail, 1800)
		w.every(3*sec, 20*minute, func() { w.all[0].write(Mail, 1800) })
		w.run(minute)
		s := w.all[1]
		w.await(8*minute, append(s.writeMany(3, Control, 400), s.writeMany(2, Control, 1550)...)...)
	}
}
