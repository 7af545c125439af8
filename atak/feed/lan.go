package feed

import (
	"context"
	"maps"
	"math/rand/v2"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"outrider/atak/cot"
	"outrider/atak/object"
	"outrider/atak/stream"
)

// The multicast groups that TAK clients use without a server, and the group on which nodes
// elect the one that bridges that traffic.
var (
	Situation = netip.MustParseAddrPort("239.2.3.1:6969")
	Chat      = netip.MustParseAddrPort("224.10.10.1:17012")
	Beacons   = netip.MustParseAddrPort("239.2.3.1:7413")
)

const (
	settleTime = 300 * time.Millisecond   // wait so that an event that takes two paths has arrived by both
	holdTime   = 3 * time.Second          // wait for each higher-ranked node to claim an event
	peerTime   = 3*lookTime + time.Second // a node that sends no beacon for this long is forgotten
	deviceTime = 3 * time.Minute          // a device that is silent for longer has left the LAN
	maxPeers   = 16
	maxHeld    = 4 * MaxTracks
	maxSent    = 60 << 10 // bytes of a datagram
)

// A lan bridges a group and the multicast traffic of one LAN.
//
// Several nodes may bridge the same LAN at once. They find each other by datagrams called
// beacons, and rank themselves by the random number in them. The first node forwards
// everything. For each event except positions, it announces a claim, which says that it has
// forwarded that event. The other nodes wait for that claim, and the lower a node ranks, the
// longer it waits. They forward any event that nobody has claimed, so a node's failure loses
// nothing.
//
// A device may be both on the LAN and a client of one of the nodes. Then its events are taken
// only from its own connection, it is not sent events that it has heard on the LAN, and its
// events are not exported back to the LAN.
type lan struct {
	*outlet
	send func(to netip.AddrPort, b []byte) error
	self digest // this node's random number, which decides its rank
	wake chan struct{}

	mu         sync.Mutex
	id         string // the group's id; empty while the node cannot write there
	peers      map[digest]peer
	claimed    memory[digest, struct{}]   // events that other nodes have claimed
	claims     []dated[digest]            // this node's recent claims
	present    memory[digest, struct{}]   // devices on the LAN
	deviceAt   memory[netip.Addr, string] // the device at each address
	clients    map[digest]dated[digest]   // devices on the LAN that are a client of some node, with their user
	ownClients [][2]digest                // the entries of "clients" that are clients of this node
	// chatsOnLAN counts, by user and text, the chats that the devices in "clients" have
	// multicast. Such a device also sends each chat to its node, so the chat comes back from
	// the group. That copy decrements the count and is not exported.
	chatsOnLAN memory[digest, int]
	// events that wait for a decision
	held []held
	// their total size
	heldBytes int
	beaconDue bool // a beacon is due
}

// A peer is another node that bridges the same group and LAN.
type peer struct {
	heard time.Time // when its last beacon arrived
	out   bool      // it also exports to the LAN
}

// A held is an event that waits for the decision whether to forward it.
type held struct {
	job
	fromLAN bool   // it came from the LAN, not from the group
	from    string // the device or the user that sent it
	due     time.Time
	settled bool // the event needs forwarding, and now waits for a higher-ranked node's claim
}

func (f *Feed) newLAN(send func(netip.AddrPort, []byte) error) *lan {
	l := &lan{outlet: f.newOutlet(), send: send, self: digest(rand.Uint64()), wake: make(chan struct{}, 1), peers: make(map[digest]peer), clients: make(map[digest]dated[digest])}
	l.claimed.lifetime = memoryTime
	l.chatsOnLAN.lifetime = memoryTime
	l.present.lifetime = deviceTime
	l.deviceAt.lifetime = deviceTime
	l.open(func(w Word) { l.hold(held{job: job{Event: w.Event, group: w.Group, size: 1 << 10}, from: w.From}) })
	return l
}

// groupDigest hashes a name with the group's id, so that only those who know the id can check
// the hash.
func (l *lan) groupDigest(name string) digest { return digestOf(l.id, name) }

func (l *lan) run(ctx context.Context) {
	var workers sync.WaitGroup
	defer l.group.Close()
	defer workers.Wait()
	defer l.Node.Spare(l.hasHeard)()
	workers.Go(func() { l.outlet.run(ctx) })
	workers.Go(func() { l.out.run(ctx, func(j job) { l.emit(ctx, j) }) })
	workers.Go(func() {
		l.repeatAlerts(ctx, func(alerts []job) {
			l.mu.Lock()
			first := l.rank(false) == 0
			l.mu.Unlock()
			for _, j := range alerts {
				if first {
					l.queue(j)
				}
			}
		})
	})
	workers.Go(func() {
		every(ctx, lookTime, func() {
			id, _ := l.look(ctx, l.group)
			l.mu.Lock()
			defer l.mu.Unlock()
			l.id = id
			l.requestBeacon()
		})
	})
	for {
		var due <-chan time.Time
		if wait, waits := l.step(); waits {
			due = time.After(wait)
		}
		select {
		case <-due:
		case <-l.wake:
		case <-ctx.Done():
			return
		}
	}
}

// requestBeacon makes the loop in run send a beacon soon. The caller holds mu.
func (l *lan) requestBeacon() {
	l.beaconDue = true
	l.wakeLoop()
}

func (l *lan) wakeLoop() {
	select {
	case l.wake <- struct{}{}:
	default:
	}
}

// emit multicasts an event on the LAN, if the policy still allows that, and claims it.
func (l *lan) emit(ctx context.Context, j job) {
	to := Situation
	if j.Type == chatType {
		to = Chat
	}
	switch {
	case !l.mayExport(ctx, j):
	case j.size > maxSent:
		l.Losses.Add(kindOf(&j.Event), stream.TooLarge, 1)
	case l.send(to, j.XML()) != nil: // every client reads XML
		l.Losses.Add(kindOf(&j.Event), stream.Failed, 1)
	default:
		l.mu.Lock()
		defer l.mu.Unlock()
		l.claim(&j.Event, false)
	}
}

// receive handles a client's datagram.
func (l *lan) receive(b []byte, from *net.UDPAddr) {
	j, ok := l.datagram(b, from, nil)
	if !ok {
		return
	}
	j.Event = object.WithoutSource(j.Event)
	// Only a device's report of its own position has an endpoint, the device's address.
	isOwnPosition := stream.IsPosition(&j.Event) && j.Find("contact").Attr("endpoint") != ""
	if !l.admit(&j) {
		return
	}
	l.noteImported(&j)
	l.mu.Lock()
	device, _ := l.deviceAt.get(from.AddrPort().Addr())
	switch {
	case isOwnPosition:
		device = j.UID
		l.deviceAt.set(from.AddrPort().Addr(), device)
	case j.Type == chatType && j.Find("link").Attr("uid") != "":
		device = j.Find("link").Attr("uid")
	}
	if device != "" && !l.present.has(digestOf(device)) {
		l.requestBeacon()
	}
	l.present.set(digestOf(device), struct{}{})
	l.mu.Unlock()
	l.hold(held{job: j, fromLAN: true, from: device})
}

// hold queues an event for a decision after settleTime.
func (l *lan) hold(h held) {
	h.due = time.Now().Add(settleTime)
	l.mu.Lock()
	defer l.mu.Unlock()
	limit := 1
	if !stream.IsPosition(&h.Event) {
		limit = 2 // other events get twice the limit, so that positions cannot crowd them out
	}
	if len(l.held) >= limit*maxHeld || l.heldBytes >= limit*maxBytes {
		l.Losses.Add(kindOf(&h.Event), stream.Full, 1)
		return
	}
	l.held = append(l.held, h)
	l.heldBytes = l.heldBytes + h.size
	if len(l.held) == 1 || l.held[len(l.held)-2].settled {
		l.wakeLoop()
	}
}

// beacon handles another node's beacon.
func (l *lan) beacon(raw []byte, from *net.UDPAddr) {
	b, ok := parseBeacon(raw)
	l.mu.Lock()
	defer l.mu.Unlock()
	if !ok || !l.hears(from) || l.id == "" || b.group != l.groupDigest("") || b.node == l.self {
		return
	}
	if _, known := l.peers[b.node]; !known {
		if len(l.peers) >= maxPeers {
			return
		}
		l.requestBeacon()
	}
	l.peers[b.node] = peer{time.Now(), b.out}
	for _, c := range b.claims {
		l.claimed.set(c, struct{}{})
	}
	l.noteClients(b.devices)
}

// noteClients records pairs of device and user in l.clients. The caller holds mu.
func (l *lan) noteClients(pairs [][2]digest) {
	for _, pair := range pairs {
		if _, known := l.clients[pair[0]]; known || len(l.clients) < maxPeers*maxDevices {
			l.clients[pair[0]] = dated[digest]{pair[1], time.Now()}
		}
	}
}

// rank returns how many nodes rank before this one, for imports if inbound is true, and
// otherwise for exports.
func (l *lan) rank(inbound bool) (n int) {
	for id, p := range l.peers {
		if id < l.self && (inbound || p.out) {
			n++
		}
	}
	return n
}

// step decides on the held events that are due, and sends a beacon if one was requested. It returns
// the time until the next event is due, if any is held.
func (l *lan) step() (wait time.Duration, waits bool) {
	devices := l.Node.Devices()
	l.mu.Lock()
	now := time.Now()
	maps.DeleteFunc(l.peers, func(_ digest, p peer) bool { return now.Sub(p.heard) > peerTime })
	maps.DeleteFunc(l.clients, func(_ digest, user dated[digest]) bool { return now.Sub(user.at) > peerTime })
	l.ownClients = l.ownClients[:0]
	for device, user := range devices {
		if l.present.has(digestOf(device)) && len(l.ownClients) < maxDevices {
			l.ownClients = append(l.ownClients, [2]digest{l.groupDigest(device), l.groupDigest(user)})
		}
	}
	l.noteClients(l.ownClients)
	kept := l.held[:0]
	for _, h := range l.held {
		l.heldBytes -= h.size
		if now.Before(h.due) || l.decide(&h) {
			kept = append(kept, h)
			if !waits || h.due.Sub(now) < wait {
				wait, waits = h.due.Sub(now), true
			}
			l.heldBytes += h.size
		}
	}
	clear(l.held[len(kept):])
	l.held = kept
	beacons := l.beacons()
	l.mu.Unlock()
	for _, b := range beacons {
		_ = l.send(Beacons, b) // on failure, the next beacon follows soon
	}
	return max(wait, settleTime/10), waits
}

// beacons returns the beacons to send now. Recent claims are repeated, because a datagram may be lost.
func (l *lan) beacons() (out [][]byte) {
	if !l.beaconDue || l.id == "" {
		return nil
	}
	l.beaconDue = false
	l.claims = slices.DeleteFunc(l.claims, func(c dated[digest]) bool { return time.Since(c.at) > holdTime })
	l.claims = l.claims[max(0, len(l.claims)-8*maxClaims):]
	for rest := l.claims; len(rest) > 0 || len(out) == 0; {
		b := beacon{group: l.groupDigest(""), node: l.self, out: l.Out, devices: l.ownClients}
		for ; len(rest) > 0 && len(b.claims) < maxClaims; rest = rest[1:] {
			b.claims = append(b.claims, rest[0].value)
		}
		out = append(out, b.bytes())
	}
	return out
}

// decide forwards or drops a held event, or returns true to hold it longer.
func (l *lan) decide(h *held) (longer bool) {
	if !h.settled && !l.needsForwarding(h) {
		return false
	}
	position, rank := stream.IsPosition(&h.Event), l.rank(h.fromLAN)
	switch {
	// Only the first node forwards positions. A claimed event is dropped too, with one exception:
	// the first node ignores claims for alerts, because the same alert may have been raised again.
	case position && rank > 0, l.claimed.has(l.claimOf(&h.Event, h.fromLAN)) && (rank > 0 || !isAlert(&h.Event)):
		return false
	case !h.settled && rank > 0:
		h.settled, h.due = true, h.due.Add(time.Duration(rank)*holdTime)
		return true
	case h.fromLAN:
		l.carry(h.job)
		l.claim(&h.Event, true)
	default:
		l.queue(h.job)
	}
	return false
}

// claimOf returns the digest by which a beacon names an event and its direction.
func (l *lan) claimOf(e *cot.Event, inbound bool) digest {
	return l.groupDigest(strconv.FormatBool(inbound) + strconv.FormatUint(uint64(versionOf(e)), 16))
}

// claim tells the other nodes that this node has forwarded an event.
func (l *lan) claim(e *cot.Event, inbound bool) {
	if !stream.IsPosition(e) && l.id != "" {
		l.claims = append(l.claims, dated[digest]{l.claimOf(e, inbound), time.Now()})
		l.requestBeacon()
	}
}

// needsForwarding reports whether an event's destination, the group or the LAN, still lacks the
// event. If the event came from the LAN and the group lacks it, needsForwarding also shows it
// to this node's clients at once.
func (l *lan) needsForwarding(h *held) bool {
	if h.fromLAN {
		user, client := l.clients[l.groupDigest(h.from)]
		if client && h.Type == chatType {
			key := user.value ^ digestOf(textOf(&h.Event))
			n, _ := l.chatsOnLAN.get(key)
			l.chatsOnLAN.set(key, n+1)
		}
		if !client {
			l.show(h.job)
		}
		return !client
	}
	j, news := l.prepareExport(Word{Event: h.Event, Group: h.group})
	if !news {
		return false
	}
	h.job = j
	user := l.groupDigest(h.from)
	if h.Type == chatType {
		key := user ^ digestOf(textOf(&h.Event))
		n, _ := l.chatsOnLAN.get(key)
		l.chatsOnLAN.set(key, max(0, n-1))
		return n == 0
	}
	if !strings.HasPrefix(h.UID, h.from) {
		return true
	}
	for _, client := range l.clients {
		if client.value == user {
			return false // the LAN has the position from the device itself
		}
	}
	return true
}

// hasHeard reports whether a device has already received an event directly from the LAN. The
// node calls it before sending an event to a client, to avoid duplicates.
//
// For a chat, the result "has" is always false, because the datagram may have been lost.
// Instead, chatID, if not empty, is the id under which the device may have received the chat.
// The device recognises a duplicate by that id.
func (l *lan) hasHeard(device string, e *cot.Event) (has bool, chatID string) {
	l.mu.Lock()
	present := device != "" && l.present.has(digestOf(device))
	l.mu.Unlock()
	switch {
	case !present, isAlert(e): // a duplicate alert is better than a missed one
		return false, ""
	case e.Type != chatType:
		return l.wasImported(e), ""
	case e.Find("__chat").Attr("id") == device: // a direct chat, which is never multicast
		return false, ""
	}
	l.outlet.mu.Lock()
	id, quoted := l.quotes.get(digestOf(withoutAgeNote(textOf(e))))
	l.outlet.mu.Unlock()
	if !quoted && l.Out {
		id = ChatID(e.Find("link").Attr("uid"), e.Time, textOf(e))
	}
	return false, id
}
