package radio

import (
	"net/netip"
	"time"

	"outrider/mesh/cla"
)

const (
	maxPeers = 512
	recently = 30 * time.Second
)

// A peer is one session of another node on an interface.
type peer struct {
	header                    // of its latest packet
	replays  cla.ReplayWindow // packets are reordered: unicast overtakes multicast
	addr     netip.Addr
	meshPort uint16
	key      []byte
	current  bool // key is our newest
	heard    time.Time
	beacon   time.Time // when its latest beacon was heard
	owed     bool      // it waits for an echo
	told     bool      // a neighbour has told it a verdict
	misses   int       // requests since it was last heard
	asked    time.Time

	pairSeq   uint32    // of the first beacon of its latest pair
	pairBegan time.Time // when that arrived
}

// peers are indexed by session. Ended sessions stay, so that their packets cannot be replayed.
type peers map[uint32]*peer

// accept returns the sender of a packet, or nil for a replay.
func (ps peers) accept(h header, from netip.Addr, now time.Time) *peer {
	p := ps[h.Session]
	if p == nil {
		if len(ps) >= maxPeers {
			delete(ps, ps.best(func(*peer) bool { return true }, func(a, b *peer) bool { return a.heard.Before(b.heard) }).Session)
		}
		p = &peer{header: h, addr: from}
		ps[h.Session] = p
	}
	if p.addr != from || !p.replays.Fresh(h.Seq) {
		return nil
	}
	p.replays.Record(h.Seq)
	if h.Seq > p.Seq {
		p.header = h
	}
	p.heard, p.misses = now, 0
	return p
}

func (ps peers) best(fits func(*peer) bool, better func(a, b *peer) bool) (best *peer) {
	for _, p := range ps {
		if fits(p) && (best == nil || better(p, best)) {
			best = p
		}
	}
	return best
}

func (ps peers) count(fits func(*peer) bool) (n int) {
	for _, p := range ps {
		if fits(p) {
			n++
		}
	}
	return n
}

func (ps peers) latest(fits func(*peer) bool) *peer {
	return ps.best(fits, func(a, b *peer) bool { return a.heard.After(b.heard) })
}

// ask chooses whom to send a request. Neighbours take turns, so that one slow node
// does not decide for a LAN. Holders of an older secret, who may be revoked, go last.
func (ps peers) ask(now time.Time, fits func(*peer) bool) *peer {
	doubt := func(p *peer) int {
		if p.current {
			return p.misses / 2
		}
		return p.misses/2 + 2
	}
	p := ps.best(fits, func(a, b *peer) bool {
		switch {
		case doubt(a) != doubt(b):
			return doubt(a) < doubt(b)
		case !a.asked.Equal(b.asked):
			return a.asked.Before(b.asked)
		}
		return a.heard.After(b.heard)
	})
	if p != nil {
		p.asked = now
		p.misses++
	}
	return p
}
