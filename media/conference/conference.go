// Package conference tracks the participants of a conference on every node that hosts
// one of them, and relays the encrypted keys that their browsers exchange. It cannot
// decrypt those keys.
//
// There is no leader. Each node announces its own participants (seats), and validates
// every participant itself: by the device's signature, by room membership or the host's
// invitation, and by the policy. FORMAT.md says what nodes tell each other, ../DESIGN.md
// why.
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
	MaxMeetings  = 16  // on one node
	MaxBox       = 64  // bytes
	ProofSize    = 80  // bytes: a device's id and its signature

	// PollTime is how long News waits at most. A seat whose page has not asked
	// for media.LostTime is given up.
	PollTime = 8 * time.Second

	maxSeats = MaxSpeakers + MaxListeners
	maxNodes = 128             // others in one conference
	beat     = 2 * time.Second // between two signs of life of a node
	silence  = 7 * time.Second // until the seats of a node without one are gone
	linger   = 2 * time.Second // for the others to hear that the last one here has left
)

// Errors that callers tell apart, beside those of package media.
var (
	ErrFull      = errors.New("conference: the limit of 100 speakers or 500 listeners is reached")
	ErrModerator = errors.New("conference: only its host and the room's moderators do that")
	ErrOutside   = errors.New("conference: not a member of its room, not invited, or removed from it")
)

// A Meeting is what names a conference. Whoever changes a part of it names another.
type Meeting struct {
	Secret    [32]byte // known to those who may join, and to their nodes
	Host      identity.UserID
	Room      identity.Conversation // zero: by invitation
	Broadcast bool                  // only moderators speak
}

// ID is the conference's name where no secret belongs.
func (m Meeting) ID() media.CallID {
	sum := m.derive("id")
	return media.CallID(sum[:])
}

// derive makes the id, the key of what nodes tell each other, and what pages mix into theirs.
func (m Meeting) derive(what string) [32]byte {
	return identity.Hash(identity.LabelConference, []byte(what+"\x00"), m.Secret[:], m.Host[:], m.Room.ID[:], []byte{bit(m.Broadcast)})
}

func bit(b bool) byte {
	if b {
		return 1
	}
	return 0
}

// A Record is a message about a conference. One that starts it, or invites to it, lets its readers join.
type Record struct {
	media.Record
	Meeting Meeting // without its secret in an end
	Video   bool    // it began with a camera
	Invite  bool    // to one that runs
	Pass    []byte  // the host's for the reader, where there is no room
}

// Flags are what a page says of itself.
type Flags uint8

// The flags.
const (
	Muted Flags = 1 << iota
	Hand
	Camera
	Screen
)

// A seat is one page in a conference.
type seat struct {
	Key    []byte `cbor:"1,keyasint"`
	At     int64  `cbor:"2,keyasint"` // ms since 1970; of two seats of one user the later counts
	Speaks bool   `cbor:"3,keyasint,omitempty"`
	Proof  []byte `cbor:"4,keyasint"`
	Pass   []byte `cbor:"5,keyasint,omitempty"`
	Flags  Flags  `cbor:"6,keyasint,omitempty"`
}

// A Number names a seat in frames and boxes.
type Number uint32

func numberOf(key []byte) Number {
	sum := sha256.Sum256(key)
	return Number(binary.BigEndian.Uint32(sum[:]))
}

// A Verb is what a moderator orders.
type Verb uint8

// The verbs.
const (
	Hush   Verb = 1 // somebody is not heard
	Lift   Verb = 2 // and may speak again
	Remove Verb = 3 // somebody is out, for good
	End    Verb = 4 // for all
)

// An order is about the user of its entry, who is nobody in an End.
type order struct {
	Verb  Verb   `cbor:"1,keyasint"`
	At    int64  `cbor:"2,keyasint"`
	Proof []byte `cbor:"3,keyasint"`
}

// beats tells which of two orders about one user stands, the same on every node.
func (o order) beats(old order) bool {
	switch {
	case old.Verb >= Remove || o.Verb >= Remove:
		return old.Verb < Remove
	case o.At != old.At:
		return o.At > old.At
	}
	return o.Verb == Hush && old.Verb != Hush
}

// What devices sign.

func (s seat) statement(id media.CallID, node identity.NodeID) []byte {
	return slices.Concat([]byte("seat\x00"), id[:], node[:], s.Key, binary.BigEndian.AppendUint64([]byte{bit(s.Speaks)}, uint64(s.At)))
}

func (o order) statement(id media.CallID, about identity.UserID) []byte {
	return slices.Concat([]byte("order\x00"), id[:], about[:], binary.BigEndian.AppendUint64([]byte{byte(o.Verb)}, uint64(o.At)))
}

func passStatement(id media.CallID, guest identity.UserID) []byte {
	return slices.Concat([]byte("pass\x00"), id[:], guest[:])
}

// A User is somebody of this node who is logged in.
type User interface {
	ID() identity.UserID
	// Vouch signs with the user's device. Voucher tells whose valid device has signed,
	// Owner the same without looking at the signature.
	Vouch(statement []byte) (proof []byte, err error)
	Voucher(statement, proof []byte) (identity.UserID, bool)
	Owner(proof []byte) (identity.UserID, bool)
	// Room returns the members of a room as the user knows it: true for those who moderate.
	Room(identity.Conversation) (map[identity.UserID]bool, error)
	// Keep puts a record into a conversation, and returns the message's id.
	Keep(context.Context, identity.Conversation, Record) ([16]byte, error)
}

// A Policy is what somebody's security group rules.
type Policy struct {
	NoAudio, NoVideo, TCPOnly bool
	// A Guest has no seat while anybody has one for whom guests are off.
	Guest, NoGuests bool
}

// Rights are what the forwarder lets somebody do.
type Rights struct{ Mute, NoCamera, NoScreen, Blind, TCPOnly bool }

// A Forwarder carries the sealed frames. Only Enter may wait.
type Forwarder interface {
	Enter(context.Context, media.CallID, identity.UserID, media.Offer, Rights) (media.Answer, error)
	Restrict(media.CallID, identity.UserID, Rights)
	Span(media.CallID, []identity.NodeID)
	Leave(media.CallID, identity.UserID)
	End(media.CallID)
	// Hide says whether the user looks at no pictures now.
	Hide(media.CallID, identity.UserID, bool)
	// Thin tells whether video is held back because the user's link is slow.
	Thin(media.CallID, identity.UserID) bool
}

// A Person is a seat as pages see it.
type Person struct {
	Seat      Number
	User      identity.UserID
	Key       [media.KeySize]byte
	Flags     Flags
	Speaks    bool
	Moderator bool
	Hushed    bool
	Away      bool // no link carries a voice to their node now
}

// A Box is from one page for another. Seat is the other of the two.
type Box struct {
	Seat Number
	Data []byte
}

// Why a seat is no more.
const (
	OverLeft    = "left"
	OverMoved   = "moved" // the user has joined in another window, or on another device
	OverRemoved = "removed"
	OverEnded   = "ended"
	OverPolicy  = "policy"
	OverFull    = "full"
	OverLost    = "lost"
)

// News is what has changed for one page.
type News struct {
	N         uint64 // for the next question
	Whole     bool   // People are all there are
	People    []Person
	Gone      []Number
	Boxes     []Box
	Listeners int
	Policy    Policy
	Thin      bool
	Over      string
}
