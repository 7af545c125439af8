package broadcast

import (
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
	for seed := range uint64(10) {
		w := newWorld(t, radio{nodes: 3, bps: 32_000}, seed)
		w.run(60 * sec)
		s := w.all[0]
		s.writeMany(100, Mail, 1800)
		s.writeMany(40, Receipt, 230)
		device := append(s.writeMany(3, Control, 400), s.writeMany(2, Control, 1550)...)
		w.await(7*sec, device...)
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
