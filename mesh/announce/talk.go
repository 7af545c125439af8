package announce

import (
	"bytes"
	"maps"
	"math/rand/v2"
	"slices"
	"time"

	"outrider/mesh/identity"
)

// Timing and memory limits. They are not part of the protocol.
const (
	maxPause   = 2 * time.Minute // longest average pause; the known peers may all be on other LANs
	echoFor    = 2 * time.Minute // how long a received announcement is echoed
	lookTime   = time.Second     // interval between checks of the number of known peers
	numberLife = 3 * time.Minute // how long an echo of this node's own number is accepted
	maxSent    = 512             // own numbers remembered
	maxHeard   = 64              // nodes whose announcements are echoed
	maxPast    = 1024            // packets remembered to detect replays
)

// fastPauses are the pauses between the first announcements after a change. Later announcements
// follow the configured pace.
var fastPauses = []time.Duration{0, time.Second, time.Second, 2 * time.Second, 2 * time.Second, 4 * time.Second, 4 * time.Second}

// A talker holds the protocol logic: when to announce, what to send, and which announcements
// prove that their sender is present. It does no I/O and reads no clock.
//
// The timing of its regular announcements does not depend on received packets. Answers do: see answer.go.
type talker struct {
	self         identity.NodeID
	mesh, gossip uint16        // this node's ports
	pace         time.Duration // see Config.Pace
	keys         func() [][]byte
	known        func(identity.NodeID) bool    // see Config.Known
	around       func() int                    // see Config.Around
	missed       func() []identity.NodeID      // see Config.Missed
	clock        func(now time.Time) time.Time // converts now to the time of Config.Clock

	next     time.Time     // when the next announcement is due
	lastSent time.Time     // when the last was sent
	jitter   time.Duration // random percentage applied to the next pause, to avoid collisions
	looked   time.Time     // when the known peers were last counted
	step     int           // announcements since the last restart; indexes fastPauses
	alone    bool          // no peer was known at the last count

	sent   []stamped // this node's recent announcements
	heard  map[identity.NodeID]lastHeard
	past   map[number]struct{} // numbers of received packets
	oldest []stamped           // the keys of past, oldest first
	older  bool                // alternates; true when an older key may be used

	forgotten time.Time // when the newest packet arrived that past no longer holds

	answers answers
}

// A stamped is the number of a packet, with the time at which it was sent or received.
type stamped struct {
	number number
	at     time.Time
}

// A lastHeard is the latest announcement received from a node. It may be a replay.
type lastHeard struct {
	number number
	key    []byte
	at     time.Time
}

// A sighting is the sender of an announcement.
type sighting struct {
	node         identity.NodeID
	mesh, gossip uint16
	asks         bool // the announcement is no answer and no old recording, so it may be answered
}

// begin restarts the fast announcements, after an interface has appeared or all peers have gone.
func (t *talker) begin(now time.Time) {
	t.step = 0
	t.next = now.Add(rand.N(300 * time.Millisecond)) // machines start simultaneously after a power cut
}

// due reports whether it is time to announce and, if so, schedules the next announcement.
func (t *talker) due(now time.Time) bool {
	if now.Before(t.next) && now.Sub(t.looked) < lookTime-timerSlack {
		return false
	}
	around := t.around()
	t.looked = now
	if alone := around == 0; alone != t.alone {
		t.alone = alone
		if alone {
			t.begin(now)
		}
	}
	if t.step > 0 { // the pause shrinks when peers have left
		t.next = t.lastSent.Add(t.pause(around))
	}
	if now.Before(t.next) {
		return false
	}
	t.step++
	t.lastSent, t.jitter = now, 75+rand.N(time.Duration(50))
	if t.step >= len(fastPauses) { // nodes that started together drift apart
		t.jitter = rand.N(time.Duration(200))
	}
	t.next = now.Add(t.pause(around))
	return true
}

// pause returns the time until the next announcement, given the number of known peers. The pace
// applies to all of them and this node together, so the pause grows with their number.
func (t *talker) pause(around int) time.Duration {
	pause := min(t.pace*time.Duration(1+around), max(maxPause, t.pace))
	if t.step < len(fastPauses) {
		pause = min(pause, fastPauses[t.step])
	}
	return pause * t.jitter / 100
}

// nextPacket builds an announcement that asks for answers, for one interface.
func (t *talker) nextPacket(now time.Time, key []byte) ([]byte, error) {
	return t.seal(now, key, t.echoes(now, key), dateOf(t.clock(now)))
}

// seal builds an announcement, and remembers its number.
func (t *talker) seal(now time.Time, key []byte, echoes [maxEchoes]number, date uint32) ([]byte, error) {
	packet, err := seal(key, announcement{node: t.self, mesh: t.mesh, gossip: t.gossip, echoes: echoes, date: date})
	if err != nil {
		return nil, err
	}
	t.sent = append(t.sent, stamped{numberOf(packet), now})
	if len(t.sent) > maxSent {
		t.sent = slices.Delete(t.sent, 0, len(t.sent)-maxSent)
	}
	return packet, nil
}

// key chooses the key for the next announcement, which is normally the newest. While an unknown
// node announces with an older key, every second announcement uses that older key.
func (t *talker) key(now time.Time) []byte {
	keys := t.keys()
	t.older = !t.older
	if !t.older {
		return keys[0]
	}
	var olderKeys [][]byte
	for id, v := range t.heard {
		if !t.known(id) && now.Sub(v.at) < echoFor && !bytes.Equal(v.key, keys[0]) {
			olderKeys = append(olderKeys, v.key)
		}
	}
	if len(olderKeys) == 0 {
		return keys[0]
	}
	return olderKeys[rand.N(len(olderKeys))]
}

// echoes returns the latest numbers of the unknown nodes that use key. Seeing its number proves
// to such a node that this announcement is no replay. Calls to missed nodes fill the remaining
// places. If there are too many of either, a random subset is chosen each time.
func (t *talker) echoes(now time.Time, key []byte) (out [maxEchoes]number) {
	var all []number
	for id, v := range t.heard {
		if now.Sub(v.at) >= echoFor {
			delete(t.heard, id)
			continue
		}
		if !t.known(id) && bytes.Equal(v.key, key) {
			all = append(all, v.number)
		}
	}
	rand.Shuffle(len(all), func(i, j int) { all[i], all[j] = all[j], all[i] })
	missed := t.missed()
	for _, i := range rand.Perm(len(missed)) {
		all = append(all, callTo(missed[i]))
	}
	copy(out[:], all)
	return out
}

// hear processes a received packet. The sender is present only if the packet echoes a recent
// number of this node, which a replay cannot. If this node's own ID is present, a clone is running.
func (t *talker) hear(now time.Time, iface string, packet []byte) (s sighting, present bool) {
	keys := t.keys()
	said, key, ok := open(keys, packet)
	own := func(s stamped) bool { return s.number == numberOf(packet) }
	if !ok || slices.ContainsFunc(t.sent, own) || t.isReplay(now, numberOf(packet)) {
		return s, false
	}
	latest := lastHeard{number: numberOf(packet), key: keys[key], at: now}
	t.remember(said.node, latest)
	present = t.echoesOwn(now, said.echoes)
	fresh := present || t.isCurrent(now, said.date) // an echo proves it whatever the clocks say
	asks := said.node != t.self && said.date != 0 && fresh
	if asks && t.needsAnswer(said, present) {
		t.planAnswer(now, neighbourOn{iface, said.node}, latest)
	}
	t.overhear(now, said)
	return sighting{said.node, said.mesh, said.gossip, asks}, present
}

// remember records a node's latest announcement. If the table is full, the oldest entry makes room.
func (t *talker) remember(id identity.NodeID, h lastHeard) {
	_, there := t.heard[id]
	if !there && len(t.heard) >= maxHeard {
		oldestFirst := func(a, b identity.NodeID) int { return t.heard[a].at.Compare(t.heard[b].at) }
		delete(t.heard, slices.MinFunc(slices.Collect(maps.Keys(t.heard)), oldestFirst))
	}
	t.heard[id] = h
}

// echoesOwn reports whether one of the echoes is a recent number of this node. A number is too old
// once a packet that may have echoed it is forgotten, because a replay of that would go unnoticed.
func (t *talker) echoesOwn(now time.Time, echoes [maxEchoes]number) bool {
	return slices.ContainsFunc(t.sent, func(s stamped) bool {
		return now.Sub(s.at) < numberLife && s.at.After(t.forgotten) && slices.Contains(echoes[:], s.number)
	})
}

// isReplay records a packet's number and reports whether it was seen before. Only authenticated
// packets get here, so outsiders cannot flush the record.
func (t *talker) isReplay(now time.Time, n number) bool {
	if _, ok := t.past[n]; ok {
		return true
	}
	if len(t.oldest) >= maxPast {
		delete(t.past, t.oldest[0].number)
		t.forgotten = t.oldest[0].at
		t.oldest = t.oldest[1:]
	}
	t.past[n] = struct{}{}
	t.oldest = append(t.oldest, stamped{n, now})
	return false
}

func newTalker(c Config) *talker {
	t := &talker{
		self: c.Self, mesh: c.MeshPort, gossip: c.GossipPort, pace: c.Pace, keys: c.Keys, known: c.Known, around: c.Around,
		heard: map[identity.NodeID]lastHeard{}, past: map[number]struct{}{},
		missed: c.Missed, clock: func(now time.Time) time.Time { return now }, answers: newAnswers(),
	}
	if c.Missed == nil {
		t.missed = func() []identity.NodeID { return nil }
	}
	if c.Clock != nil {
		t.clock = func(time.Time) time.Time { return c.Clock() }
	}
	return t
}
