package gossip

import (
	"crypto/sha256"
	"encoding/binary"
	"net/netip"
	"time"

	"github.com/hashicorp/memberlist"

	"outrider/mesh/identity"
)

// This file detects when two nodes' member lists differ, which happens when gossip is lost.
//
// memberlist repairs that by exchanging the full lists with a random member every minute: 40 KB
// each time for a hundred members. Here, each probe acknowledgement instead carries an 8-byte
// digest of its sender's list. Lists are exchanged only after two consecutive mismatches. If
// that does not help, as between nodes that admit different members, the exchanges back off.
//
// Earlier releases send no digest, and start exchanges themselves.

// views tracks how other nodes' digests compare with this node's. Gossip.mu guards it.
type views struct {
	own        uint64        // the hash of this node's own entry; see the function mark
	mismatches int           // consecutive mismatches
	pause      time.Duration // minimum time until the next exchange
	exchanged  time.Time     // time of the last exchange
}

// minMismatches is the number of consecutive mismatches that triggers an exchange. One is not
// enough, because a change takes a moment to reach every node.
const minMismatches = 2

// maxPause is the longest pause between exchanges, as a multiple of SyncInterval.
const maxPause = 64

// mark returns a hash of one member's entry: its ID, address and metadata.
func mark(id identity.NodeID, at netip.AddrPort, meta []byte) uint64 {
	sum := sha256.Sum256(signedPart(id, at, meta))
	return binary.BigEndian.Uint64(sum[:])
}

// view returns an order-independent digest of the live members' entries. The caller holds g.mu.
func (g *Gossip) view() uint64 {
	v := g.views.own
	for _, m := range g.members {
		if m.live {
			v += m.mark
		}
	}
	return v
}

// AckPayload implements memberlist.PingDelegate.
func (d *delegate) AckPayload() []byte {
	d.g.mu.Lock()
	defer d.g.mu.Unlock()
	return binary.BigEndian.AppendUint64(nil, d.g.view())
}

// NotifyPingComplete implements memberlist.PingDelegate.
func (d *delegate) NotifyPingComplete(n *memberlist.Node, _ time.Duration, payload []byte) {
	if len(payload) != 8 {
		return // an earlier release
	}
	if d.g.differs(binary.BigEndian.Uint64(payload), time.Now()) {
		select {
		case d.g.sync <- n.Name + "/" + n.Address():
		default:
		}
	}
}

// differs compares a member's digest with this node's, and reports whether to exchange lists
// with that member now.
func (g *Gossip) differs(theirs uint64, now time.Time) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	v := &g.views
	if theirs == g.view() {
		v.mismatches, v.pause = 0, 0
		return false
	}
	v.mismatches++
	if v.mismatches < minMismatches || now.Sub(v.exchanged) < v.pause {
		return false
	}
	v.mismatches, v.exchanged = 0, now
	v.pause = min(max(2*v.pause, g.c.Profile.SyncInterval), maxPause*g.c.Profile.SyncInterval)
	return true
}
