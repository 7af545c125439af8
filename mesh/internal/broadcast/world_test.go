package broadcast

import (
	"crypto/sha256"
	"encoding/binary"
	"hash"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"outrider/field-tests/halfduplex"
	"outrider/mesh/sim/air"
)

// A radio describes an emulated half-duplex channel, on which senders take turns unless it has collisions.
type radio struct {
	nodes, bps int
	loss       float64
	chain      bool
	collisions bool
	frame      int
	keying     time.Duration
	delay      time.Duration // of each frame, besides the usual 20 ms
}

const testOverhead = 124

type world struct {
	radio
	t       testing.TB
	rand    *rand.Rand
	now     Time
	all     []*station
	apart   func(a, b int) bool
	deaf    func(from, to int) bool       // only redundant frames pass
	sending func(s *station, beacon Time) // sees each frame, and when its sender's beacon was due
	medium  *halfduplex.Channel[queued]
	bodies  map[Key][]byte
	keys    map[string]Key // by the start of the body
	channel *air.Channel   // schedules all events; only packet radios transmit on it

	air, longestWait time.Duration
	bytes            [kinds]int
	frames           int
	flashes          map[Key]bool  // the items with Confirm
	replaces         map[Key][]Key // the earlier positions of a series
	redundant        []Time        // when such frames were sent
	log              hash.Hash
}

// A station is an engine with a host in memory.
type station struct {
	*Engine
	w        *world
	index    int
	alarm    Time
	polls    int
	got      map[Key]Time
	purged   map[Key]bool
	replaced map[Key]bool // by a later position
	carried  map[Key][]Name
	refuses  func(Key) bool
	lies     bool
	modem    *air.Station
	silent   Time // until when
}

type queued struct {
	at        Time
	frame     []byte
	redundant bool
}

func newWorld(t testing.TB, r radio, seed uint64) *world {
	if r.frame == 0 {
		r.frame = 1318
	}
	w := &world{radio: r, t: t, rand: rand.New(rand.NewPCG(seed, 0)), bodies: map[Key][]byte{}, keys: map[string]Key{}, flashes: map[Key]bool{}, log: sha256.New()}
	w.replaces = map[Key][]Key{}
	w.channel = air.New(air.Config{})
	w.medium = w.newMedium()
	for i := range r.nodes {
		s := &station{w: w, index: i, alarm: never, got: map[Key]Time{}, purged: map[Key]bool{}, replaced: map[Key]bool{}, carried: map[Key][]Name{}}
		s.Engine = New(0, Config{Self: Name(w.rand.Uint32() | 1), FrameSize: r.frame, Overhead: testOverhead, Rate: int64(r.bps / 8), Rand: rand.NewPCG(seed, uint64(i+1)), Host: s})
		w.all = append(w.all, s)
		w.after(0, s.poll)
	}
	return w
}

func (w *world) after(d time.Duration, do func()) {
	w.channel.After(d, func() {
		w.now = w.channel.Now()
		do()
	})
}

func (w *world) run(d time.Duration) {
	end := w.now + d
	w.channel.Run(end)
	w.now = end
}

// await returns how long it takes until all stations have some items.
func (w *world) await(most time.Duration, keys ...Key) time.Duration {
	w.t.Helper()
	start := w.now
	for _, s := range w.all {
		for _, key := range keys {
			for !s.has(key) {
				if w.run(100 * time.Millisecond); w.now-start > most {
					w.t.Fatalf("station %d lacks an item after %v, has %d", s.index, most, len(s.got))
				}
			}
		}
	}
	return w.now - start
}

func (w *world) inRange(a, b int) bool {
	return a != b && (!w.chain || max(a-b, b-a) == 1) && (w.apart == nil || !w.apart(a, b))
}

func (w *world) newMedium() *halfduplex.Channel[queued] {
	return halfduplex.New(halfduplex.Config[queued]{
		Rand: w.rand, After: w.after, InRange: w.inRange, Receive: w.receive,
		Conditions: func() halfduplex.Conditions {
			return halfduplex.Conditions{Radios: len(w.all), Loss: w.loss, Collisions: w.collisions}
		},
		Airtime: func(_ int, q queued) time.Duration {
			return halfduplex.Airtime(len(q.frame)+testOverhead, w.bps, w.keying)
		},
		Accepts: func(from, to int, q queued) bool { return q.redundant || w.deaf == nil || !w.deaf(from, to) },
		Began: func(_ int, q queued, airtime time.Duration) {
			w.air += airtime
			w.longestWait = max(w.longestWait, w.now-q.at)
		},
	})
}

func (w *world) receive(from, to int, q queued) {
	w.after(w.delay+20*time.Millisecond+time.Duration(w.rand.Int64N(3e6)), func() {
		if err := w.all[to].Receive(w.now, w.now, w.all[from].cfg.Self, q.frame); err != nil {
			w.t.Fatal(err)
		}
		w.all[to].poll()
	})
}

func (s *station) poll() {
	w := s.w
	for {
		if s.polls++; s.polls > 5000+int(w.now/(5*time.Millisecond)) || s.modem != nil && s.polls > 2000+2*int(w.now/time.Second) {
			w.t.Fatalf("station %d polls in a busy loop at %v", s.index, w.now)
		}
		beacon := s.beacon
		frame, next := s.Poll(w.now)
		if frame == nil {
			if next < s.alarm {
				s.alarm = next
				w.after(next-w.now, func() {
					if s.alarm == next {
						s.alarm = never
						s.poll()
					}
				})
			}
			return
		}
		if len(frame) > w.frame {
			w.t.Fatalf("frame of %d bytes", len(frame))
		}
		if s.modem != nil {
			s.sendPacket(frame)
			continue
		}
		if w.sending != nil {
			w.sending(s, beacon)
		}
		_, records, _ := parse(frame)
		for _, r := range records {
			w.bytes[r.kind] += len(r.appendBody(nil))
		}
		w.frames++
		w.log.Write(frame)
		_, redundant := s.Redundant()
		if redundant {
			w.redundant = append(w.redundant, w.now)
		}
		w.medium.Send(s.index, queued{w.now, frame, redundant})
	}
}

func (s *station) has(key Key) bool {
	_, ok := s.got[key]
	return ok
}

func (w *world) invent(key Key, class Class, size int) Item {
	body := make([]byte, size+8)
	for i := 0; i < size; i += 8 {
		binary.BigEndian.PutUint64(body[i:], w.rand.Uint64())
	}
	w.bodies[key], w.keys[string(body[:8])] = body[:size], key
	return Item{Key: key, Size: uint32(size), Class: class, Queue: class}
}

func (s *station) write(class Class, size int) Key {
	it := s.w.invent(Key(s.w.rand.Uint64()), class, size)
	it.Own, it.Reply, s.got[it.Key] = true, class == Receipt, s.w.now
	s.Add(s.w.now, it)
	s.w.after(0, s.poll)
	return it.Key
}

// stock gives some stations old mail, and returns its keys.
func (w *world) stock(n int, holders ...*station) (keys []Key) {
	for range n {
		it := w.invent(Key(w.rand.Uint64()), Mail, 330)
		keys = append(keys, it.Key)
		for _, s := range holders {
			s.got[it.Key] = 0
			s.hold(w.now, it)
		}
	}
	return keys
}

// share makes a file that all other stations fetch.
func (s *station) share(size int) (keys []Key) {
	for key := Key(s.w.rand.Uint64()) << PieceBits; size > 0; key, size = key+1, size-16384 {
		s.w.invent(key, File, min(size, 16384))
		keys, s.got[key] = append(keys, key), s.w.now
	}
	for _, o := range s.w.all {
		if o != s {
			o.Fetch(s.w.now, File, keys)
			o.poll()
		}
	}
	return keys
}

func (s *station) Wants(key Key, _ Class) bool {
	return !s.has(key) && !s.purged[key] && !s.replaced[key] && (s.refuses == nil || !s.refuses(key))
}

func (s *station) Piece(key Key, _ Name) (Item, bool) {
	return Item{Key: key, Size: 16384, Class: File, Queue: File}, s.has(key)
}

func (s *station) Load(key Key, _ Class) (Content, bool) {
	body := s.w.bodies[key]
	if s.lies {
		body = make([]byte, len(body))
	}
	return Content{Note: []byte{0x83, 0, 1, 0}, Body: body}, s.has(key)
}

func (s *station) Deliver(_ Name, _ bool, key Key, class Class, c Content) bool {
	if want, ok := s.w.bodies[key]; !ok || !slices.Equal(c.Body, want) {
		return false
	}
	s.w.after(10*time.Millisecond, func() { // the disk
		s.got[key] = s.w.now
		s.Add(s.w.now, Item{Key: key, Size: uint32(len(c.Body)), Class: class, Queue: class, Confirm: s.w.flashes[key], Awaited: s.w.flashes[key]})
		for _, old := range s.w.replaces[key] {
			s.replaced[old] = true
			s.Remove(s.w.now, old)
		}
		s.poll()
	})
	return true
}

func (s *station) Purge(key Key, _ Secret) {
	s.w.after(10*time.Millisecond, func() {
		s.purged[key] = true
		s.Purged(s.w.now, key)
		s.poll()
	})
}

func (s *station) Carried(key Key, by Name) {
	if i := slices.IndexFunc(s.w.all, func(o *station) bool { return o.cfg.Self == by }); i >= 0 && !s.w.all[i].has(key) {
		s.w.t.Errorf("station %d is said to have custody of what it lacks", i)
	}
	s.carried[key] = append(s.carried[key], by)
}

func (s *station) PurgeKey(key Key) (Secret, bool) { return Secret{}, s.purged[key] }
func (*station) Relay(Key, bool)                   {}
func (*station) Contact(Name, bool)                {}
