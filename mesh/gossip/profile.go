package gossip

import (
	"time"

	"github.com/hashicorp/memberlist"

	"outrider/mesh/cla"
)

// A Profile adapts membership to the slowest medium it runs over.
type Profile struct {
	// Off leaves memberlist out: under 64 kb/s its probes fill the channel.
	// The book's peers are then all there is to report.
	Off bool
	// New says of this node that it has met nobody of its network yet.
	New bool

	ProbeInterval, ProbeTimeout    time.Duration
	IndirectChecks                 int
	SuspicionMult, SuspicionMaxMul int
	AwarenessMax                   int
	GossipInterval                 time.Duration
	GossipNodes                    int
	RetransmitMult                 int
	GossipToTheDeadTime            time.Duration
	PacketBytes                    int
	StreamTimeout                  time.Duration

	RejoinInterval time.Duration // between turns, each for one silent peer; with many members around each has fewer
	RejoinMax      time.Duration // ceiling of the back-off for one peer
	// SyncInterval is the least time between two exchanges of lists with members
	// who see others than we do (view.go).
	SyncInterval time.Duration

	// PushPullInterval is that of memberlist's own periodic exchange of lists; 0 is none.
	//
	// Deprecated: use SyncInterval, which costs nothing while the lists agree.
	PushPullInterval time.Duration
}

// ProfileOf returns the profile for a class of links. The one for cla.Radio
// is meant for 64 to 200 kb/s; below that set Off.
func ProfileOf(c cla.Class) Profile {
	switch c {
	case cla.Radio:
		return Profile{
			ProbeInterval: time.Minute, ProbeTimeout: 15 * time.Second, IndirectChecks: 1,
			SuspicionMult: 3, SuspicionMaxMul: 2, AwarenessMax: 3,
			GossipInterval: 5 * time.Second, GossipNodes: 2, RetransmitMult: 3,
			GossipToTheDeadTime: 10 * time.Minute, PacketBytes: 512, StreamTimeout: time.Minute,
			RejoinInterval: 200 * time.Second, RejoinMax: 15 * time.Minute, SyncInterval: 10 * time.Minute,
		}
	case cla.WiFi:
		return Profile{
			ProbeInterval: 10 * time.Second, ProbeTimeout: 3 * time.Second, IndirectChecks: 2,
			SuspicionMult: 5, SuspicionMaxMul: 3, AwarenessMax: 4,
			GossipInterval: 2 * time.Second, GossipNodes: 3, RetransmitMult: 4,
			GossipToTheDeadTime: 5 * time.Minute, PacketBytes: 1200, StreamTimeout: 30 * time.Second,
			RejoinInterval: 30 * time.Second, RejoinMax: 2 * time.Minute, SyncInterval: time.Minute,
		}
	default:
		return Profile{
			// Links notice within seconds who has gone. Here it only keeps the list short.
			ProbeInterval: 30 * time.Second, ProbeTimeout: time.Second, IndirectChecks: 3,
			SuspicionMult: 1, SuspicionMaxMul: 1, AwarenessMax: 2,
			GossipInterval: 500 * time.Millisecond, GossipNodes: 3, RetransmitMult: 4,
			GossipToTheDeadTime: 5 * time.Minute, PacketBytes: 1400, StreamTimeout: 10 * time.Second,
			RejoinInterval: 15 * time.Second, RejoinMax: time.Minute, SyncInterval: 20 * time.Second,
		}
	}
}

// apply sets p in a configuration of memberlist.
func (p Profile) apply(c *memberlist.Config) {
	c.ProbeInterval, c.ProbeTimeout = p.ProbeInterval, p.ProbeTimeout
	c.IndirectChecks = p.IndirectChecks
	c.DisableTcpPings = true
	c.SuspicionMult, c.SuspicionMaxTimeoutMult = p.SuspicionMult, p.SuspicionMaxMul
	c.AwarenessMaxMultiplier = p.AwarenessMax
	c.GossipInterval, c.GossipNodes = p.GossipInterval, p.GossipNodes
	c.RetransmitMult = p.RetransmitMult
	c.PushPullInterval = p.PushPullInterval // 0 in our profiles: see view.go
	c.EnableCompression = false             // keys and signatures have nothing to give
	c.GossipToTheDeadTime = p.GossipToTheDeadTime
	c.UDPBufferSize = p.PacketBytes
	c.TCPTimeout = p.StreamTimeout
	// A node that returns with another address is no name conflict.
	c.DeadNodeReclaimTime = time.Nanosecond
}
