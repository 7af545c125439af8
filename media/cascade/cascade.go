// Package cascade is a publish/subscribe bus that forwards live frames between nodes: voice, video
// and their control messages. Frames are end-to-end encrypted, and are neither stored nor decrypted
// here.
//
// Start with [New], and give the [Bus] to the mesh as its cla.Live, so that links are attached to
// it. [Bus.Join] subscribes the node to a [Topic] and returns a [Member], which sends frames to the
// other subscribed nodes. Nodes that are not subscribed relay them.
//
// [Bus.JoinShared] does the same for push-to-talk, whose frames also travel on broadcast channels.
//
// FORMAT.md specifies the protocol between neighbours, and DESIGN.md gives the reasons.
package cascade

import (
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"time"

	"outrider/mesh/identity"
)

// A Topic identifies a call or a push-to-talk channel. Every node of the network can see it and may
// join it.
type Topic [8]byte

// TopicOf derives a topic from an ID that its nodes share. Different purposes give different topics
// for the same ID.
func TopicOf(purpose string, id []byte) Topic {
	sum := sha256.Sum256(append(append(binary.AppendUvarint([]byte("outrider/v1/topic\x00"), uint64(len(purpose))), purpose...), id...))
	return Topic(sum[:8])
}

// A Class is a frame's priority and delivery service. When a link is too slow for all frames, the
// classes with higher values are dropped first.
type Class uint8

const (
	// Control frames are retransmitted on each link until they are acknowledged. Each arrives at
	// most once, and in order unless the route has changed. A node that joins or becomes reachable
	// receives only those sent within the last Replay, so send the current state again when
	// Handler.Reach first lists that node.
	Control Class = iota
	// Alert is voice that has priority over other voice.
	Alert
	// Voice goes to every node of the topic. It is sent once, and dropped
	// when it is stale.
	Voice
	// VideoLow and VideoHigh go only to nodes that requested the stream with Member.Want.
	VideoLow
	VideoHigh
)

func (c Class) video() bool { return c >= VideoLow }

// Limits.
const (
	MaxMedia   = 1300 // bytes in a frame of voice or video
	MaxControl = 8192 // bytes in a control frame
	MaxTopics  = 64   // topics that one node may join
	MaxHops    = 12   // links between two nodes of a topic

	// Replay is how long a control frame is kept for nodes that have not received it.
	Replay = 5 * time.Second
	// VoiceRate is the lowest Way.Rate, in bit/s, that carries one voice stream.
	VoiceRate = 14_000
)

// Errors returned by Join, Send and Want.
var (
	ErrSize    = errors.New("cascade: a frame has 1 to 1,300 bytes, one of control up to 8,192")
	ErrClass   = errors.New("cascade: no such class")
	ErrTopics  = errors.New("cascade: this node is in 64 calls and channels already: leave one")
	ErrStreams = errors.New("cascade: too many streams at once: try again in a minute")
	ErrBusy    = errors.New("cascade: too much control at once: try again in a few seconds")
	ErrLeft    = errors.New("cascade: the topic was left")
)

// A Frame is one unit of voice, video or control data, as sent and received by a Member.
type Frame struct {
	Class Class
	// Stream is a number chosen by the sender. Class and Stream together identify a stream, so the
	// two layers of a camera may share a number. The first frame of a stream costs about 30 extra
	// bytes on each link, so reuse stream numbers.
	Stream uint32
	// To is the frame's only destination. Zero means all nodes of the topic.
	To identity.NodeID
	// Data is the payload. The caller of Send may reuse it when Send returns. A handler may keep
	// it, but must not modify it.
	Data []byte

	// Origin is the node that sent the frame, as reported by the relays. An admitted node can forge
	// it. Send ignores it.
	Origin identity.NodeID
	// Seq numbers the frames that share Origin, Class, Stream and To, starting at a random value. A
	// gap means loss. No frame is delivered twice. Send ignores it.
	Seq uint16
}

// A Way describes the current route to another node of a topic.
type Way struct {
	Node identity.NodeID
	Hops int
	Rate int           // estimated bit/s of the slowest link
	RTT  time.Duration // round-trip time
}

// Voice reports whether the route is fast enough for one voice stream.
func (w Way) Voice() bool { return w.Rate >= VoiceRate }

// A Handler receives the events of a topic. Either function may be nil. They are called one at a
// time from the Member's goroutine, and may call any method. If the handler is slow, frames are
// dropped once 1,024 are queued for it.
type Handler struct {
	// Frame receives the frames of other nodes, never those that this node sent.
	Frame func(Frame)
	// Reach receives all other reachable nodes of the topic, ordered by ID, whenever a node appears
	// or disappears or its route changes significantly. A link that fails silently is noticed only
	// when something is sent over it.
	Reach func([]Way)
}
