package broadcast

import "testing"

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
