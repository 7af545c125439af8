package broadcast

import (
	"bytes"
	"cmp"
	"testing"
	"time"

	"outrider/mesh/sim/air"
)

// A band describes a channel of packet radios, with collisions.
type band struct {
	nodes int
	lora  air.LoRa
	duty  int // per mille
	loss  float64
	reach int  // stations stand in a line and hear so many to each side; 0 for all
	deaf  bool // they do not listen before they talk
}

const (
	packetFrame    = 220
	packetOverhead = 35
	textSize       = 153
)

var squad = band{nodes: 8, lora: air.LongFast, duty: 50, loss: .1}

func newBand(t testing.TB, b band, seed uint64) *world {
	w := newWorld(t, radio{nodes: b.nodes, bps: 1000, frame: packetFrame}, seed)
	w.channel = air.New(air.Config{Seed: seed, Loss: b.loss, Level: func(from, to int) (int, bool) {
		return 0, w.inRange(from, to) && max(from-to, to-from) <= cmp.Or(b.reach, b.nodes)
	}})
	airtime := func(size int) time.Duration { return b.lora.Airtime(size + packetOverhead) }
	for _, s := range w.all {
		r := air.Radio{Airtime: airtime, Slot: b.lora.Slot(), Receive: func(f air.Frame, _ int) {
			w.now = w.channel.Now()
			s.hear(w.all[f.From].cfg.Self, f.Data)
		}}
		if !b.deaf {
			r.Window = func() int { return 16 }
		}
		s.modem = w.channel.Join(r)
		c := s.cfg
		c.Self, c.Overhead, c.Packet = c.Self>>8, packetOverhead, &Packet{Airtime: airtime, Duty: func() int { return b.duty }, KeyOf: w.keyOf}
		c.Gate = func(size int, urgent bool) time.Duration {
			budget := time.Hour / 1000 * time.Duration(b.duty)
			if !urgent {
				budget -= budget / 10
			}
			switch {
			case w.now < s.silent:
				return s.silent - w.now
			case !s.modem.Idle():
				return airtime(0)
			case s.modem.Used()+airtime(size) > budget:
				return time.Minute
			}
			return 0
		}
		s.Engine = New(0, c)
		w.after(0, s.poll)
	}
	return w
}

func (w *world) keyOf(body []byte) (Key, bool) {
	key, ok := w.keys[string(body[:min(len(body), 8)])]
	return key, ok && bytes.Equal(body, w.bodies[key])
}

func (s *station) hear(from Name, frame []byte) {
	if err := s.Receive(s.w.now, s.w.now, from, frame); err != nil {
		s.w.t.Fatal(err)
	}
	s.poll()
}

func (s *station) sendPacket(frame []byte) {
	_, records, _ := parsePacket(frame)
	for _, r := range records {
		s.w.bytes[r.kind] += len(r.appendBody(nil))
	}
	s.w.frames++
	s.w.air += s.meter.air(len(frame))
	s.modem.Send(air.Packet{Data: frame, Size: len(frame)})
}

func packetOf(signed bool, records ...record) []byte {
	b := newPacketBuilder(packetFrame)
	if signed {
		b.sign()
	}
	for _, r := range records {
		b.add(r)
	}
	return b.finishPacket(header{})
}

// every repeats something for a while, with random gaps.
func (w *world) every(period, length time.Duration, do func()) {
	for at := Time(0); at < length; at += period {
		w.after(at+time.Duration(w.rand.Int64N(int64(period))), do)
	}
}
