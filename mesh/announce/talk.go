package announce

import (
	"bytes"
	"math/rand/v2"
	"slices"
	"time"

	"outrider/mesh/identity"
)

// What we chose.
const (
	slowest   = 2 * time.Minute // a node speaks at least so often on average: those around may all be on other wires
	heardIn   = 2 * time.Minute // how long who was heard is answered
	lookTime  = time.Second     // between looks at how many are around
	numbersIn = 3 * time.Minute // how long our own numbers are believed when they come back
	maxSent   = 64              // of them
	maxHeard  = 64              // nodes that are answered
	maxPast   = 1024            // packets that do not count twice
)

// After something has changed, a node announces itself after these pauses; then
// the profile's pace begins.
var eager = []time.Duration{0, time.Second, time.Second, 2 * time.Second, 2 * time.Second, 4 * time.Second, 4 * time.Second}

// A talker decides when this node announces itself and what it says, and whom
// it believes. It does no I/O and reads no clock.
//
// When it speaks depends on nothing that it has heard: whoever plays back a
// recording sees no more than silence would show.
type talker struct {
	self         identity.NodeID
	mesh, gossip uint16
	pace         time.Duration // between the announcements on a wire, of all neighbours together
	keys         func() [][]byte
	known        func(identity.NodeID) bool // in contact, so no need to find it
	around       func() int                 // how many are

	next   time.Time
	said   time.Time     // when it spoke last
	chance time.Duration // percent of the pause that follows, so that not all speak at once
	looked time.Time     // when around was asked last
	step   int           // in eager
	alone  bool

	sent   []sent
	heard  map[identity.NodeID]voice
	past   map[number]struct{}
	oldest []number // of past, in order
	older  bool     // the last announcement was under an older key
}

type sent struct {
	number number
	at     time.Time
}

// A voice is the last that was heard of a node, which may be a recording.
type voice struct {
	number number
	key    []byte
	at     time.Time
}

// A Sighting is a node that is on this wire now.
type sighting struct {
	node         identity.NodeID
	mesh, gossip uint16
}

// begin speaks anew from the start: a wire has come, or everybody has gone.
func (t *talker) begin(now time.Time) {
	t.step = 0
	t.next = now.Add(rand.N(300 * time.Millisecond)) // machines start together when the power comes back
}

// due reports whether it is time to speak, and sets the time after that.
func (t *talker) due(now time.Time) bool {
	if now.Before(t.next) && now.Sub(t.looked) < lookTime {
		return false
	}
	around := t.around()
	t.looked = now
	if alone := around == 0; alone != t.alone {
		if t.alone = alone; alone {
			t.begin(now)
		}
	}
	if t.step > 0 { // who has gone since leaves more for the others to say
		t.next = t.said.Add(t.pause(around))
	}
	if now.Before(t.next) {
		return false
	}
	t.step++
	t.said, t.chance = now, 75+rand.N(time.Duration(50))
	if t.step >= len(eager) { // those who started together drift apart
		t.chance = rand.N(time.Duration(200))
	}
	t.next = now.Add(t.pause(around))
	return true
}

// pause is the time until the next announcement. All who are around share the pace.
func (t *talker) pause(around int) time.Duration {
	pause := min(t.pace*time.Duration(1+around), max(slowest, t.pace))
	if t.step < len(eager) {
		pause = min(pause, eager[t.step])
	}
	return pause * t.chance / 100
}

// say makes an announcement for one wire.
func (t *talker) say(now time.Time, key []byte) ([]byte, error) {
	packet, err := seal(key, text{node: t.self, mesh: t.mesh, gossip: t.gossip, echoes: t.echoes(now, key)})
	if err != nil {
		return nil, err
	}
	t.sent = append(t.sent, sent{numberOf(packet), now})
	if len(t.sent) > maxSent {
		t.sent = slices.Delete(t.sent, 0, len(t.sent)-maxSent)
	}
	return packet, nil
}

// key chooses the key for what is said next: the newest, and every second time
// an older one while somebody calls who has no newer.
func (t *talker) key(now time.Time) []byte {
	keys := t.keys()
	if t.older = !t.older; !t.older {
		return keys[0]
	}
	var calls [][]byte
	for id, v := range t.heard {
		if !t.known(id) && now.Sub(v.at) < heardIn && !bytes.Equal(v.key, keys[0]) {
			calls = append(calls, v.key)
		}
	}
	if len(calls) == 0 {
		return keys[0]
	}
	return calls[rand.N(len(calls))]
}

// echoes repeats the numbers of those who are not found yet and open key, so
// that they know that this is no recording. With more of them than room, chance
// decides, and the next announcement tells others.
func (t *talker) echoes(now time.Time, key []byte) (out [maxEchoes]number) {
	var all []number
	for id, v := range t.heard {
		if now.Sub(v.at) >= heardIn {
			delete(t.heard, id)
			continue
		}
		if !t.known(id) && bytes.Equal(v.key, key) {
			all = append(all, v.number)
		}
	}
	rand.Shuffle(len(all), func(i, j int) { all[i], all[j] = all[j], all[i] })
	copy(out[:], all)
	return out
}

// hear takes a packet in. It reports a sighting only of a node that has heard
// us lately, which no recording has. A sighting of this node itself is of a clone.
func (t *talker) hear(now time.Time, packet []byte) (s sighting, ok bool) {
	keys := t.keys()
	said, key, ok := open(keys, packet)
	own := func(s sent) bool { return s.number == numberOf(packet) }
	if !ok || slices.ContainsFunc(t.sent, own) || t.again(numberOf(packet)) {
		return s, false
	}
	if _, there := t.heard[said.node]; there || len(t.heard) < maxHeard {
		t.heard[said.node] = voice{numberOf(packet), keys[key], now}
	}
	return sighting{said.node, said.mesh, said.gossip}, t.answers(now, said.echoes)
}

// answers reports whether one of the echoes is a number of ours.
func (t *talker) answers(now time.Time, echoes [maxEchoes]number) bool {
	return slices.ContainsFunc(t.sent, func(s sent) bool {
		return now.Sub(s.at) < numbersIn && slices.Contains(echoes[:], s.number)
	})
}

// again notes a packet and reports whether it came before. Only members get
// this far, so that strangers cannot make it forget.
func (t *talker) again(n number) bool {
	if _, ok := t.past[n]; ok {
		return true
	}
	if len(t.oldest) >= maxPast {
		delete(t.past, t.oldest[0])
		t.oldest = t.oldest[1:]
	}
	t.past[n] = struct{}{}
	t.oldest = append(t.oldest, n)
	return false
}

func newTalker(c Config) *talker {
	return &talker{
		self: c.Self, mesh: c.MeshPort, gossip: c.GossipPort, pace: c.Pace, keys: c.Keys, known: c.Known, around: c.Around,
		heard: map[identity.NodeID]voice{}, past: map[number]struct{}{},
	}
}
