package exercise

import (
	"bytes"
	"cmp"
	"context"
	"math/rand/v2"
	"net/netip"
	"slices"
	"sync"
	"time"

	"outrider/field-tests/halfduplex"
)

const (
	udpOverhead  = 42
	ipv6Overhead = 20              // more than that
	defaultQueue = 2 * time.Second // of airtime in one radio
	inboxLength  = 1024            // datagrams; they include those on their way over a satellite
	latency      = 20 * time.Millisecond
)

// Addr is a node's address on the channel.
func Addr(node int) netip.Addr { return netip.AddrFrom4([4]byte{10, 77, 1, byte(node + 1)}) }

// An Addressing is how the nodes of a channel are numbered.
type Addressing uint8

// On a routed channel each node has a subnet of its own, so no broadcast passes.
const (
	Flat Addressing = iota
	RoutedIPv4
	RoutedIPv6
)

func (a Addressing) String() string { return [...]string{"flat", "routed IPv4", "routed IPv6"}[a] }

// Prefix returns the address and subnet of a node on one of several nets. Node 0 of net 0 has
// Addr(0), except on IPv6.
func (a Addressing) Prefix(net, node int) netip.Prefix {
	switch a {
	case RoutedIPv4:
		return netip.PrefixFrom(netip.AddrFrom4([4]byte{10, byte(77 + net), byte(node + 1), 1}), 24)
	case RoutedIPv6:
		return netip.PrefixFrom(netip.AddrFrom16([16]byte{0xfd, byte(0x77 + net), 7: byte(node + 1), 15: 1}), 64)
	}
	return netip.PrefixFrom(netip.AddrFrom4([4]byte{10, byte(77 + net), 1, byte(node + 1)}), 24)
}

// A Channel is a Radio in memory, for real or virtual time.
type Channel struct {
	mu     sync.Mutex
	radio  Radio
	seed   uint64
	rand   *rand.Rand
	ports  []*Port
	medium *halfduplex.Channel[datagram]
	blocks func(from, to int, dst netip.Addr) bool // may be nil
}

// A Port is one node's radio.
type Port struct {
	channel *Channel
	node    int
	addr    netip.Prefix
	hears   []bool
	inbox   chan datagram
	arrives time.Time // the last datagram: none overtakes another

	burst     []reception   // its frames that arrive at the end of its next slot
	streams   []*Stream     // from this node, in turn
	streaming time.Duration // the airtime of their segments in the radio
}

type datagram struct {
	data     []byte
	from, to netip.AddrPort
	at       time.Time
	segment  *segment // replaces the data if the datagram belongs to a Stream
}

type reception struct {
	node int
	datagram
}

func (d datagram) toAll() bool {
	addr := d.to.Addr()
	return addr.IsMulticast() || addr.Is4() && addr.As4()[3] == 255
}

// NewChannel returns a channel on which nobody hears anybody yet.
func NewChannel(nodes int, seed uint64) *Channel {
	c := &Channel{seed: seed, rand: rand.New(rand.NewPCG(seed, 1))}
	for i := range nodes {
		c.ports = append(c.ports, &Port{channel: c, node: i, addr: netip.PrefixFrom(Addr(i), 24), hears: make([]bool, nodes), inbox: make(chan datagram, inboxLength)})
	}
	c.medium = halfduplex.New(halfduplex.Config[datagram]{
		Rand: c.rand, After: c.later, Airtime: c.airtime, Began: c.began, Accepts: c.accepts, Receive: c.receive,
		InRange: func(from, to int) bool { return c.ports[to].hears[from] },
		Conditions: func() halfduplex.Conditions {
			return halfduplex.Conditions{Radios: nodes, Loss: c.radio.Loss, QueueLimit: c.queueLimit(), Collisions: c.radio.Collisions}
		},
	})
	return c
}

// Tune changes the radio and who hears whom.
func (c *Channel) Tune(r Radio, hears func(a, b int) bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.radio = r
	for a, p := range c.ports {
		for b := range p.hears {
			p.hears[b] = a != b && hears(a, b)
		}
	}
}

// Number gives the nodes the addresses of a net, before any of them is opened. Multicast and subnet
// broadcast reach only the sender's subnet. Unicast reaches every node in range, and is not forwarded.
func (c *Channel) Number(a Addressing, net int) {
	for _, p := range c.ports {
		p.addr = a.Prefix(net, p.node)
	}
}

// Prefix returns a node's address with the length of its subnet.
func (c *Channel) Prefix(node int) netip.Prefix { return c.ports[node].addr }

// Routes reports whether an address is on this channel.
func (c *Channel) Routes(host netip.Addr) bool {
	return slices.ContainsFunc(c.ports, func(p *Port) bool { return p.addr.Addr() == host })
}

// Block has the channel drop the datagrams for which blocks is true, as a filter in a radio
// does. Nil passes all.
func (c *Channel) Block(blocks func(from, to int, dst netip.Addr) bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.blocks = blocks
}

// Counters returns the time of all transmissions, and how many receptions collisions spoilt.
func (c *Channel) Counters() (air time.Duration, collisions int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.medium.Used(), c.medium.Collisions()
}

// HasHeard reports whether any datagram has ever reached a node.
func (c *Channel) HasHeard(node int) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return !c.ports[node].arrives.IsZero()
}

// Open returns a node's radio, without what it heard while the node was off.
func (c *Channel) Open(node int) *Port {
	p := c.ports[node]
	for len(p.inbox) > 0 {
		<-p.inbox
	}
	return p
}

func (c *Channel) queueLimit() time.Duration { return cmp.Or(c.radio.Queue, defaultQueue) }

func (c *Channel) began(_ int, d datagram, airtime time.Duration) {
	if d.segment != nil {
		c.later(airtime, d.segment.sent)
	}
}

func (c *Channel) airtime(_ int, d datagram) time.Duration {
	size := len(d.data) + udpOverhead
	if d.segment != nil {
		size = d.segment.size + segmentOverhead
	}
	if d.to.Addr().Is6() {
		size += ipv6Overhead
	}
	return halfduplex.Airtime(size, c.radio.Bps, c.radio.Keying)
}

func (c *Channel) later(d time.Duration, do func()) {
	time.AfterFunc(d, func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		do()
	})
}

// Send queues a datagram, or drops it if the radio's queue is full.
func (p *Port) Send(b []byte, to netip.AddrPort) error {
	c := p.channel
	c.mu.Lock()
	defer c.mu.Unlock()
	d := datagram{data: bytes.Clone(b), from: netip.AddrPortFrom(p.addr.Addr(), to.Port()), to: to}
	inSubnet := func(o *Port) bool { return o != p && p.addr.Contains(o.addr.Addr()) }
	if d.toAll() && !slices.ContainsFunc(c.ports, inSubnet) { // the router does not put it on the air
		return nil
	}
	c.medium.Send(p.node, d)
	return nil
}

func (c *Channel) accepts(from, to int, d datagram) bool {
	dst, own := d.to.Addr(), c.ports[to].addr.Addr()
	addressed := dst == own || d.toAll() && c.ports[from].addr.Contains(own)
	blocked := func() bool { return c.blocks != nil && c.blocks(from, to, dst) }
	return addressed && !blocked() && !c.radio.faded(c.seed, from, to, time.Now())
}

func (c *Channel) receive(from, to int, d datagram) {
	switch {
	case c.radio.Bps == 0:
		c.arrive(to, d, 0)
	case c.radio.Cycle() == 0:
		jitter := time.Duration(c.rand.Int64N(int64(latency / 4)))
		c.arrive(to, d, latency+c.radio.Delay+jitter)
	default:
		c.holdForSlot(c.ports[from], reception{to, d})
	}
}

// holdForSlot delivers a frame at the end of its sender's next slot, together with all before it.
func (c *Channel) holdForSlot(from *Port, r reception) {
	from.burst = append(from.burst, r)
	if len(from.burst) > 1 {
		return
	}
	c.later(c.radio.untilSlotEnds(from.node, time.Now()), func() {
		for _, r := range from.burst {
			c.arrive(r.node, r.datagram, latency+c.radio.Delay)
		}
		from.burst = nil
	})
}

// arrive hands a datagram to a node after a delay.
func (c *Channel) arrive(node int, d datagram, delay time.Duration) {
	to := c.ports[node]
	d.at = time.Now().Add(delay)
	if d.segment != nil {
		d.segment.arrive(d.at)
		return
	}
	if d.at.Before(to.arrives) {
		d.at = to.arrives
	}
	to.arrives = d.at
	select {
	case to.inbox <- d:
	default: // the node is off
	}
}

// Recv returns the next datagram.
func (p *Port) Recv(ctx context.Context) ([]byte, netip.AddrPort, time.Time, error) {
	select {
	case d := <-p.inbox:
		pause(ctx, time.Until(d.at))
		return bytes.Clone(d.data), d.from, d.at, ctx.Err()
	case <-ctx.Done():
		return nil, netip.AddrPort{}, time.Time{}, ctx.Err()
	}
}

// Close leaves the radio on.
func (*Port) Close() error { return nil }
