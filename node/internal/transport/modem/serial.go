package modem

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"math/rand/v2"
	"time"
)

const (
	serialTail   = 20 * time.Millisecond // the transmitter stays on after the last byte
	serialWindow = 8                     // slots to choose from after each transmission
)

func checkSerial(c Config) error {
	switch {
	case c.KeyRTS && (c.Cable || !isPath(c.Device)):
		return errors.New("RTS keying needs a radio on a local serial port")
	case c.region().ListenFirst && !c.Cable:
		return fmt.Errorf("region %s requires carrier sense, which a serial port does not offer: use region licensed if the radio does it by itself", c.Region)
	}
	return nil
}

// A serial drives a transparent radio or a cable. A frame is the payload and its
// CRC-16/X-25, low byte first, in COBS between two zeros. Arriving bytes are the only
// sign of a carrier.
type serial struct {
	*device
	cable    bool
	keyUp    time.Duration
	bps      int
	in       splitter
	deferred time.Time // since when the channel has been busy
}

func newSerial(c Config, d *device) *serial {
	d.overhead, d.burst = 5, 512
	return &serial{device: d, cable: c.Cable, keyUp: c.KeyUp, bps: min(c.Baud, c.AirBps)}
}

func (s *serial) start(now time.Time) {
	s.in = splitter{}
	s.up = true
	s.problem = nil
	s.deferred = now
	s.backOff(now)
}

func (s *serial) tick(now time.Time) (time.Time, error) { return now.Add(time.Hour), nil }

func (s *serial) input(now time.Time, b []byte) error {
	for _, raw := range s.in.split(b, 0) {
		frame := decodeCOBS(raw)
		if n := len(frame) - 2; n > 0 && n <= maxFrame && binary.LittleEndian.Uint16(frame[n:]) == crc16(frame[:n]) {
			s.frames = append(s.frames, frame[:n])
			s.noise = 0
		} else {
			s.damaged++
		}
	}
	if now.Sub(s.busyUntil) > time.Second {
		s.deferred = now
	}
	if len(s.in.partial) > 0 {
		now = now.Add(lineTime(s.frameSize+s.overhead, s.bps))
	}
	s.backOff(now)
	return nil
}

// backOff waits a random number of slots from when the channel is free. In one slot the
// first bytes of a station that chose an earlier one arrive.
func (s *serial) backOff(free time.Time) {
	if !s.cable {
		slot := s.keyUp + lineTime(4, s.bps) + serialTail
		s.busyUntil = earlier(free.Add(serialTail+slot*rand.N[time.Duration](serialWindow)), s.deferred.Add(maxDeferral+s.airtime(s.frameSize)))
	}
}

func (s *serial) transmit(now time.Time, p packet) {
	frame := binary.LittleEndian.AppendUint16(bytes.Clone(p.data), crc16(p.data))
	s.out = append(appendCOBS(append(s.out, 0), frame), 0)
	s.deferred = now.Add(s.airtime(len(s.out)))
	s.backOff(s.deferred)
}

func (s *serial) airtime(size int) time.Duration {
	d := s.keyUp + lineTime(size+s.overhead+(size+2)/254, s.bps)
	if !s.cable {
		d += serialTail
	}
	return d
}

func appendCOBS(out, data []byte) []byte {
	for run := range bytes.SplitSeq(data, []byte{0}) {
		for ; len(run) >= 254; run = run[254:] {
			out = append(append(out, 255), run[:254]...)
		}
		out = append(append(out, byte(len(run)+1)), run...)
	}
	return out
}

// decodeCOBS returns nil for invalid input.
func decodeCOBS(b []byte) (data []byte) {
	for len(b) > 0 {
		n := int(b[0])
		if n == 0 || n > len(b) {
			return nil
		}
		data = append(data, b[1:n]...)
		b = b[n:]
		if n < 255 && len(b) > 0 {
			data = append(data, 0)
		}
	}
	return data
}

// crc16 tells line noise from forgery, which the link's own MAC cannot.
func crc16(b []byte) uint16 {
	crc := uint16(0xFFFF)
	for _, c := range b {
		crc ^= uint16(c)
		for range 8 {
			crc = crc>>1 ^ 0x8408*(crc&1)
		}
	}
	return ^crc
}
