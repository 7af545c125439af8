package air

import (
	"slices"
	"sort"
	"time"
)

// A Radio describes a station's hardware. Only Airtime is required.
type Radio struct {
	Airtime func(size int) time.Duration
	// Slot is how long a frame lasts before this radio notices it.
	Slot time.Duration
	// Window returns the contention window: the radio waits a random number of slots below
	// it, and again while it senses a carrier. If nil, the radio transmits without listening.
	Window func() int
	// Carrier is called one slot into a frame, and Receive at the end of an intact one.
	Carrier func(Frame)
	Receive func(f Frame, dB int)
}

// A Packet waits in a station's queue.
type Packet struct {
	Data []byte
	Size int // on the air
	// Defer slots are added to each wait, and Window, if not 0, replaces the radio's.
	Defer, Window int
}

// A Station is a half-duplex radio with a transmit queue.
type Station struct {
	ID int // counts from 0 in the order of joining

	channel    *Channel
	radio      Radio
	queue      []Packet
	active     bool // contending or transmitting
	arriving   []*reception
	sent, busy periods
}

// Join adds a station.
func (c *Channel) Join(r Radio) *Station {
	s := &Station{ID: len(c.stations), channel: c, radio: r}
	c.stations = append(c.stations, s)
	return s
}

// Send queues a packet. The caller enforces its device's limits.
func (s *Station) Send(p Packet) {
	s.queue = append(s.queue, p)
	if !s.active {
		s.contend()
	}
}

// Cancel removes the queued packets that match.
func (s *Station) Cancel(match func(Packet) bool) { s.queue = slices.DeleteFunc(s.queue, match) }

// Queued returns the number of packets whose transmission has not begun.
func (s *Station) Queued() int { return len(s.queue) }

// Idle reports whether nothing is queued or being transmitted.
func (s *Station) Idle() bool { return !s.active }

// Used returns the station's airtime in the last hour.
func (s *Station) Used() time.Duration {
	return s.sent.within(s.channel.now-time.Hour, s.sent.end())
}

// Load returns the percentage of the last minute in which the station sent or heard a carrier.
func (s *Station) Load() int {
	return int(100 * s.busy.within(s.channel.now-time.Minute, s.channel.now) / time.Minute)
}

func (s *Station) contend() {
	s.active = len(s.queue) > 0
	if !s.active {
		return
	}
	if s.radio.Window == nil {
		s.transmit()
		return
	}
	p := s.queue[0]
	if p.Window == 0 {
		p.Window = s.radio.Window()
	}
	s.channel.After(s.radio.Slot*time.Duration(p.Defer+s.channel.rand.IntN(p.Window)), func() {
		if wait := s.carrier(); wait > 0 || len(s.queue) == 0 {
			s.channel.After(wait, s.contend)
		} else {
			s.transmit()
		}
	})
}

// carrier returns how long the frames that the station has noticed go on.
func (s *Station) carrier() (wait time.Duration) {
	for _, r := range s.arriving {
		if r.start+s.radio.Slot <= s.channel.now {
			wait = max(wait, r.end-s.channel.now)
		}
	}
	return wait
}

func (s *Station) transmit() {
	p, now := s.queue[0], s.channel.now
	s.queue = s.queue[1:]
	f := Frame{From: s.ID, Start: now, End: now + s.radio.Airtime(p.Size), Size: p.Size, Data: p.Data}
	for _, r := range s.arriving {
		r.collided = r.collided || r.end > now
	}
	s.sent.add(f)
	s.busy.add(f)
	s.channel.propagate(f)
	s.channel.After(f.End-now, s.contend)
}

func (s *Station) beginReception(f Frame, level int) *reception {
	r := &reception{start: f.Start, end: f.End, level: level, collided: s.sent.end() > f.Start}
	s.arriving = slices.DeleteFunc(s.arriving, func(old *reception) bool { return old.end <= f.Start })
	for _, other := range s.arriving {
		r.collided = r.collided || level < other.level+captureDB
		other.collided = other.collided || other.level < level+captureDB
	}
	s.arriving = append(s.arriving, r)
	s.busy.add(f)
	if s.radio.Carrier != nil && !r.collided {
		s.channel.After(s.radio.Slot, func() { s.radio.Carrier(f) })
	}
	return r
}

// periods are disjoint and in order. Each has the total length of those before it.
type periods []period

type period struct{ start, end, before time.Duration }

func (p periods) end() time.Duration {
	if len(p) == 0 {
		return 0
	}
	return p[len(p)-1].end
}

func (p *periods) add(f Frame) {
	if last := p.end(); f.End > last {
		*p = append(*p, period{max(f.Start, last), f.End, p.until(last)})
	}
}

func (p periods) until(t time.Duration) time.Duration {
	i := sort.Search(len(p), func(i int) bool { return p[i].start > t }) - 1
	if i < 0 {
		return 0
	}
	return p[i].before + min(t, p[i].end) - p[i].start
}

func (p periods) within(from, to time.Duration) time.Duration { return p.until(to) - p.until(from) }
