package mesh

import (
	"context"
	"net/netip"
	"time"

	"outrider/mesh/blob"
	"outrider/mesh/identity"
)

// A Medium is a shared channel: one frame reaches every node in range. Frames may be
// lost, duplicated or forged.
type Medium interface {
	// Send hands a frame to the radio. It does not wait for the transmission.
	Send(frame []byte) error
	// Recv returns the next frame, which the caller keeps, and the time of its arrival.
	// The rate is measured from these times, so a kernel timestamp is best.
	Recv(ctx context.Context) (frame []byte, at time.Time, err error)
}

// A Fallback is the part of a Medium that has several methods to reach a node, as IP has
// multicast, subnet broadcast and unicast. A channel uses it for urgent messages that a
// neighbour has not confirmed. All methods but RecvFrom must not block.
type Fallback interface {
	// RecvFrom is called in place of Medium.Recv, and also returns the frame's source.
	RecvFrom(ctx context.Context) (frame []byte, from netip.Addr, at time.Time, err error)
	// Heard says that a frame from that source was signed by a node.
	Heard(peer identity.NodeID, from netip.Addr)
	// SendRedundant sends a frame by every method that may reach some nodes. It returns the
	// number of copies.
	SendRedundant(frame []byte, to []identity.NodeID) (copies int)
	// Check has the medium find out which methods reach some nodes, and use those from then on.
	Check(nodes []identity.NodeID)
	// Missing lists the nodes that are not in contact, but may still be in reach.
	Missing() []identity.NodeID
}

// ChannelTrust decides who takes part in a channel. The methods other than Keys are
// those that links use: see p2p.Admission and p2p.Secrets.
type ChannelTrust interface {
	// Keys returns the gossip keys of all network secrets, the newest first.
	Keys() [][]byte
	Hello() []byte
	Admit(peer identity.NodeID, hello []byte) (until time.Time, err error)
	Held() []byte
	Give(peer identity.NodeID, held []byte) ([]byte, error)
	Take(peer identity.NodeID, given []byte) error
}

// ChannelConfig describes one broadcast channel to Shell.ServeChannel.
type ChannelConfig struct {
	Name      string // of the interface, for status
	Medium    Medium
	FrameSize int    // largest frame that the medium carries, at least 200 bytes
	Overhead  int    // bytes that the medium adds to each frame: 42 for UDP over Ethernet
	RateBps   uint64 // first estimate in bit/s; 0 assumes 9,600
	Key       identity.PrivateKey
	Trust     ChannelTrust
	// Contact is called when two-way contact with an admitted node begins and ends. It
	// must not block, and may be nil.
	Contact func(peer identity.NodeID, up bool)

	// Gate returns how long a frame of so many bytes must wait, 0 if it may be sent now.
	// Meanwhile the channel keeps its queue and goes on receiving. It asks again after that
	// time, and after Shell.WakeChannels. Gate must not block or count the frame as sent. It
	// may be nil.
	Gate func(size int, urgent bool) time.Duration
	// Fallback is nil if the medium has only one method of sending.
	Fallback Fallback
	// Packet selects the small frames of a packet radio. It is nil for an IP channel.
	Packet *PacketRadio
}

// A PacketRadio describes a modem with frames of a few hundred bytes. Its functions are
// called on the channel's goroutine, and each may be nil.
type PacketRadio struct {
	// Airtime is the channel time of a frame, with all that the modem adds. Without it, the
	// time follows from RateBps and Overhead.
	Airtime func(size int) time.Duration
	// DutyPerMille is the share of time in which this node may send, 0 for no limit. The gate
	// enforces it. The channel uses it to keep most of that time for messages.
	DutyPerMille func() int
	// SendUrgent, if set, replaces Medium.Send for the frames that ChannelConfig.Gate calls urgent.
	SendUrgent func(frame []byte) error
	// Kinds lists what this node sends, by the names of ChannelStatus.Airtime. Nil allows all.
	Kinds []string
	// Files lists the files that their senders have confirmed for this radio. Call
	// Shell.WakeChannels after a change.
	Files func() []blob.Root
	// Known returns the certificate chains of nodes that were admitted on other links. They
	// are judged again, and need not be sent over the air.
	Known func() map[identity.NodeID][]byte
	// State is what Save was last given. It spares the neighbours' introductions after a
	// restart, and holds no secret. A missing, old or damaged state only costs airtime.
	State []byte
	Save  func(state []byte)
}

// ChannelStatus is what a node has measured on a broadcast channel.
type ChannelStatus struct {
	Name        string
	RateBps     uint64
	LoadPercent int           // share of about the last 30 s taken by frames sent or heard
	LossPercent int           // of the neighbours' frames
	QueueDelay  time.Duration // how long frames wait in the radios
	// Airtime is the channel time of all frames sent or heard, by kind: urgent, messages,
	// positions, keys, receipts, files, overhead; and speech and calls once there were any.
	Airtime      map[string]time.Duration
	Backlog      int           // bundles and file blocks that wait to be sent or received
	BacklogBytes int64         // their size, as far as it is known
	BacklogAge   time.Duration // of the oldest
	Tx, Rx       uint64        // bytes
	Rejected     uint64        // frames that were malformed, forged, replayed or over a rate limit
	Neighbours   []identity.NodeID

	LoadByKind map[string]int // LoadPercent divided among the kinds of Airtime
	MessageAge time.Duration  // of the oldest short message in the backlog

	Packet  bool           // it is a packet radio
	Held    bool           // the gate has been closed for longer than a few frames take
	Waiting map[string]int // bundles and file blocks that wait to be sent, by the kinds of Airtime
	// Wait is how long an ordinary text that is written now will probably take over a packet radio,
	// because this node or its relays have spent their duty cycle, or the Gate names a wait of over a
	// minute. Otherwise it is 0.
	// FLASH and IMMEDIATE have a reserve, and do not wait.
	Wait time.Duration

	// Keying is the airtime of each frame that does not depend on its size, on an IP channel.
	// RateBps includes it for full frames.
	Keying time.Duration

	// SpeechPercent is how many streams of push-to-talk for all neighbours fit, in per cent. Below
	// 100 the channel is unfit for speech. It is 0 on a packet radio.
	SpeechPercent int
	TalkOpen      bool // a push-to-talk channel is open at or behind this node or a neighbour
	CallPercent   int  // of the airtime that calls take now
}
