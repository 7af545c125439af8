// Package cascade forwards live frames between nodes: voice, video and their control
// messages. Frames are end-to-end encrypted, and are neither stored nor decrypted
// here.
//
// A node joins a topic and sends frames to the other nodes that have joined it.
// Frames cross nodes that have not. FORMAT.md says what neighbours tell each
// other, DESIGN.md why.
package cascade

import (
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"time"

	"outrider/mesh/identity"
)

// A Topic names a call or a net. Every node of the network sees it, and may
// join it.
type Topic [8]byte

// TopicOf makes a topic of what its nodes have in common. The purpose keeps
// two uses of one id apart.
func TopicOf(purpose string, id []byte) Topic {
	sum := sha256.Sum256(append(append(binary.AppendUvarint([]byte("outrider/v1/topic\x00"), uint64(len(purpose))), purpose...), id...))
	return Topic(sum[:8])
}

// A Class says how a frame is treated. Where a link is too thin for all, the
// later classes are dropped first.
type Class uint8

const (
	// Control is repeated on each link until it is acknowledged. It arrives
	// once at most, and in order unless its way has changed. A node that joins
	// or comes into reach gets what was sent in the last Replay, and no more:
	// tell it the state anew when Handler.Reach names it.
	Control Class = iota
	// Alert is voice that goes before other voice.
	Alert
	// Voice goes to every node of the topic. It is sent once, and dropped
	// when it is stale.
	Voice
	// VideoLow and VideoHigh go only to nodes that Want the stream.
	VideoLow
	VideoHigh
)

func (c Class) video() bool { return c >= VideoLow }

// Limits.
const (
	MaxMedia   = 1300 // bytes in a frame of voice or video
	MaxControl = 8192 // bytes in a frame of control
	MaxTopics  = 64   // that one node is in
	MaxHops    = 12   // links between two nodes of a topic

	// Replay is how long a frame of control is kept for those who lack it.
	Replay = 5 * time.Second
	// VoiceRate is the least Way.Rate that carries one voice.
	VoiceRate = 14_000
)

// What Join, Send and Want refuse.
var (
	ErrSize    = errors.New("cascade: a frame has 1 to 1,300 bytes, one of control up to 8,192")
	ErrClass   = errors.New("cascade: no such class")
	ErrTopics  = errors.New("cascade: this node is in 64 calls and channels already: leave one")
	ErrStreams = errors.New("cascade: too many streams at once: try again in a minute")
	ErrBusy    = errors.New("cascade: too much control at once: try again in a few seconds")
	ErrLeft    = errors.New("cascade: the topic was left")
)

// A Frame is what is sent and heard.
type Frame struct {
	Class Class
	// Stream is the sender's to choose. Class and number together name a
	// stream, so the two layers of a camera may have one number. The first frame
	// of a stream costs some 30 bytes more on each link: keep numbers for long.
	Stream uint32
	// To is the one node that the frame is for. Zero: all of the topic.
	To identity.NodeID
	// Data is the caller's again when Send returns. A handler may keep it, and
	// must not change it.
	Data []byte

	// Origin is the node that sent the frame, by the word of the nodes on the
	// way. It proves nothing against an admitted node that lies. Send ignores it.
	Origin identity.NodeID
	// Seq counts the frames with one Origin, Class, Stream and To, from any
	// number on. A gap is a loss. No frame comes twice. Send ignores it.
	Seq uint16
}

// A Way is how another node of a topic is reached now.
type Way struct {
	Node identity.NodeID
	Hops int
	Rate int           // bit/s of the thinnest link, an estimate
	RTT  time.Duration // there and back
}

// Voice says whether the way can carry a voice.
func (w Way) Voice() bool { return w.Rate >= VoiceRate }

// A Handler hears what happens in a topic. Its functions may be nil. They are
// called one at a time by a goroutine of the membership, and may call any
// method. Frames that wait for a slow handler are dropped beyond 1,024.
type Handler struct {
	// Frame gets the frames of other nodes, never those sent on this one.
	Frame func(Frame)
	// Reach gets all other nodes of the topic that can be reached, ordered by
	// id, whenever a node comes or goes or its way changes much. A link that
	// fails in silence is noticed once something is sent over it.
	Reach func([]Way)
}
