// Package conference tracks the participants of a conference on every node that hosts one of them,
// and relays the encrypted keys that their browsers exchange. It cannot decrypt those keys.
//
// Start with [New] and [Manager.Run]. [Manager.Start] announces a conference, [Manager.Join] adds a
// participant, and that participant's browser then polls [Manager.News]. In this package a "seat"
// is one participant's session, a "page" is the browser that holds a seat, and a "box" is an
// encrypted sender key.
//
// There is no leader. Each node announces its own seats, and validates every seat itself: by the
// device's signature, by room membership or the host's invitation, and by the policy. FORMAT.md
// specifies the messages between nodes, and ../DESIGN.md gives the reasons.
package conference

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"slices"
	"time"

	"outrider/media"
	"outrider/mesh/identity"
)

// Limits. API.md lists them.
const (
	MaxSpeakers  = 100 // in one conference, on all nodes
	MaxListeners = 500 // of one broadcast, on all nodes
	MaxMeetings  = 16  // conferences on one node
	MaxBox       = 64  // bytes of a Box's data
	ProofSize    = 80  // bytes: a device's ID and its signature

	// PollTime is the longest that News waits. A seat whose browser has not called News for
	// media.LostTime is dropped.
	PollTime = 8 * time.Second

	maxSeats          = MaxSpeakers + MaxListeners
	maxNodes          = 128             // other nodes in one conference
	heartbeatInterval = 2 * time.Second // between two heartbeats of a node
	silence           = 7 * time.Second // a node's seats are dropped after this long without a message from it
	linger            = 2 * time.Second // a node stays this long after its last seat ends, so that the others learn of it
)

// Errors that callers can test for, in addition to those of package media.
var (
	ErrFull      = errors.New("conference: the limit of 100 speakers or 500 listeners is reached")
	ErrModerator = errors.New("conference: only its host and the room's moderators do that")
	ErrOutside   = errors.New("conference: not a member of its room, not invited, or removed from it")
)

// A Meeting holds the parameters that identify a conference. Changing any of them yields a
// different ID, and so a different conference.
type Meeting struct {
	Secret    [32]byte // known to the users who may join, and to their nodes
	Host      identity.UserID
	Room      identity.Conversation // zero for a conference by invitation
	Broadcast bool                  // only moderators speak
}

// ID returns the conference's public identifier, which does not reveal the secret.
func (m Meeting) ID() media.CallID {
	sum := m.derive("id")
	return media.CallID(sum[:])
}

// derive hashes the parameters for one purpose: "id" for the call ID, "nodes" for the key of the
// messages between nodes, or "pages" for the context that browsers mix into their keys.
func (m Meeting) derive(purpose string) [32]byte {
	return identity.Hash(identity.LabelConference, []byte(purpose+"\x00"), m.Secret[:], m.Host[:], m.Room.ID[:], []byte{bit(m.Broadcast)})
}

func bit(b bool) byte {
	if b {
		return 1
	}
	return 0
}

// A Record is a chat message about a conference. A record that starts a conference or invites to
// one lets its recipients join.
type Record struct {
	media.Record
	Meeting Meeting // an end record omits the secret
	Video   bool    // the conference began with video
	Invite  bool    // an invitation to a conference that is already running
	Pass    []byte  // the host's signed invitation for the recipient, if there is no room
}

// Flags hold a participant's mute, raised-hand, camera and screen state, as reported by the
// browser.
type Flags uint8

// The flags.
const (
	Muted Flags = 1 << iota
	Hand
	Camera
	Screen
)

// A seat is one participant's session, in the form in which nodes announce it.
type seat struct {
	Key    []byte `cbor:"1,keyasint"`           // the browser's public key
	At     int64  `cbor:"2,keyasint"`           // Unix milliseconds; a user's later seat replaces an earlier one
	Speaks bool   `cbor:"3,keyasint,omitempty"` // false for a listener of a broadcast
	Proof  []byte `cbor:"4,keyasint"`           // the device's signature of the seat's statement
	Pass   []byte `cbor:"5,keyasint,omitempty"` // the host's signed invitation, if there is no room
	Flags  Flags  `cbor:"6,keyasint,omitempty"`
}

// A Number identifies a seat in media frames and boxes. It is derived from the browser's public
// key.
type Number uint32

func numberOf(key []byte) Number {
	sum := sha256.Sum256(key)
	return Number(binary.BigEndian.Uint32(sum[:]))
}

// A Verb is the type of a moderation command.
type Verb uint8

// The verbs.
const (
	Hush   Verb = 1 // mute a participant
	Lift   Verb = 2 // undo Hush
	Remove Verb = 3 // remove a participant permanently
	End    Verb = 4 // end the conference for everyone
)

// An order is a signed moderation command. The log entry that carries it names the user to whom
// it applies. For End that is the zero user.
type order struct {
	Verb  Verb   `cbor:"1,keyasint"`
	At    int64  `cbor:"2,keyasint"`
	Proof []byte `cbor:"3,keyasint"`
}

// supersedes reports whether the order replaces an older order about the same user. Remove and
// End are final. Otherwise the later order wins, and Hush wins a tie, so that all nodes agree.
func (o order) supersedes(old order) bool {
	switch {
	case old.Verb >= Remove || o.Verb >= Remove:
		return old.Verb < Remove
	case o.At != old.At:
		return o.At > old.At
	}
	return o.Verb == Hush && old.Verb != Hush
}

// The following functions build the statements that devices sign.

func (s seat) statement(id media.CallID, node identity.NodeID) []byte {
	return slices.Concat([]byte("seat\x00"), id[:], node[:], s.Key, binary.BigEndian.AppendUint64([]byte{bit(s.Speaks)}, uint64(s.At)))
}

func (o order) statement(id media.CallID, about identity.UserID) []byte {
	return slices.Concat([]byte("order\x00"), id[:], about[:], binary.BigEndian.AppendUint64([]byte{byte(o.Verb)}, uint64(o.At)))
}

func passStatement(id media.CallID, guest identity.UserID) []byte {
	return slices.Concat([]byte("pass\x00"), id[:], guest[:])
}

// A User is a user who is logged in at this node.
type User interface {
	ID() identity.UserID
	// Vouch signs a statement with the user's device key.
	Vouch(statement []byte) (proof []byte, err error)
	// Voucher returns the user whose valid device signed the statement.
	Voucher(statement, proof []byte) (identity.UserID, bool)
	// Owner is like Voucher, but does not verify the signature.
	Owner(proof []byte) (identity.UserID, bool)
	// Room returns the members of a room as the user knows them. The value is true for moderators.
	Room(identity.Conversation) (map[identity.UserID]bool, error)
	// Keep posts a record in a conversation, and returns the message's ID.
	Keep(context.Context, identity.Conversation, Record) ([16]byte, error)
}

// A Policy holds the options of a user's security group that apply to conferences.
type Policy struct {
	NoAudio, NoVideo, TCPOnly bool
	// Guest marks a guest user. A guest is excluded while any participant's policy has NoGuests.
	Guest, NoGuests bool
}

// Rights are the restrictions that the Forwarder enforces on a participant. Mute, NoCamera and
// NoScreen block what the participant sends, and Blind blocks the video sent to them.
type Rights struct{ Mute, NoCamera, NoScreen, Blind, TCPOnly bool }

// A Forwarder is the SFU that carries the encrypted media. Only Enter may block.
type Forwarder interface {
	// Enter connects a participant's browser, replacing any earlier connection.
	Enter(context.Context, media.CallID, identity.UserID, media.Offer, Rights) (media.Answer, error)
	// Restrict sets the rights of a participant on this or another node.
	Restrict(media.CallID, identity.UserID, Rights)
	// Span sets the other nodes with which media is exchanged.
	Span(media.CallID, []identity.NodeID)
	// Leave disconnects a participant.
	Leave(media.CallID, identity.UserID)
	// End releases the conference's media on this node.
	End(media.CallID)
	// Hide sets whether the user's browser currently displays no video.
	Hide(media.CallID, identity.UserID, bool)
	// Thin reports whether video is withheld because the user's link is slow.
	Thin(media.CallID, identity.UserID) bool
}

// A Person is a participant as reported to browsers.
type Person struct {
	Seat      Number
	User      identity.UserID
	Key       [media.KeySize]byte
	Flags     Flags
	Speaks    bool
	Moderator bool
	Hushed    bool // muted by a moderator
	Away      bool // no route to the participant's node is fast enough for voice
}

// A Box is an opaque message from one browser to another: an encrypted sender key or a request for
// one. Seat is the recipient in Post, and the sender in News.
type Box struct {
	Seat Number
	Data []byte
}

// Values of News.Over: the reasons why a seat has ended.
const (
	OverLeft    = "left"
	OverMoved   = "moved" // the user has joined in another window, or on another device
	OverRemoved = "removed"
	OverEnded   = "ended"
	OverPolicy  = "policy"
	OverFull    = "full"
	OverLost    = "lost"
)

// News holds the changes for one browser since its previous call of Manager.News.
type News struct {
	N         uint64   // pass this to the next call of Manager.News
	Whole     bool     // People is the complete list
	People    []Person // participants who are new or have changed
	Gone      []Number // participants who have left
	Boxes     []Box
	Listeners int // number of listeners of a broadcast
	Policy    Policy
	Thin      bool   // video is withheld because the link is slow
	Over      string // why the seat has ended, or empty
}
