package rtsp

import (
	"net/netip"
	"sync/atomic"
	"time"
)

// packetOverhead is the bytes of RTP, interleaving, TCP and IP around a payload.
const packetOverhead = 12 + 4 + 32 + 20

// A meter measures a stream. Only count may be called without the server's lock.
type meter struct {
	bytes atomic.Int64
	since time.Time
	rate  int64 // bit/s, averaged so that one key frame closes nothing
}

func (m *meter) count(payload int) { m.bytes.Add(int64(payload + packetOverhead)) }

func (m *meter) sample(now time.Time) {
	took := max(now.Sub(m.since), reviewPeriod)
	m.rate += (m.bytes.Swap(0)*8000/took.Milliseconds() - m.rate) / 3
	m.since = now
}

// excess returns the clients that must go so that messages keep their room. Older streams come
// first. Together they get MaxRate, half of a measured interface, and nothing of a slow radio.
func (cfg Config) excess(clients []*client) (out []*client) {
	var total int64
	byInterface := map[netip.Addr]int64{}
	for _, c := range clients {
		var rate int64
		if c.relay != nil {
			rate = c.relay.meter.rate
		}
		thin, capacity := cfg.pathTo(c)
		if thin || total+rate > cfg.MaxRate || capacity > 0 && byInterface[c.local]+rate > capacity/2 {
			out = append(out, c)
			continue
		}
		total += rate
		if capacity > 0 {
			byInterface[c.local] += rate
		}
	}
	return out
}

func (cfg Config) pathTo(c *client) (thin bool, rate int64) {
	if thin, rate = cfg.Path(c.remote); thin || rate > 0 || c.local == c.remote || !c.local.Is4() {
		return thin, rate
	}
	// A client behind a router is in none of our subnets. Path leaves out our own addresses,
	// so ask for the one next to that which the client has dialled.
	next := c.local.As4()
	next[3] ^= 1
	return cfg.Path(netip.AddrFrom4(next))
}
