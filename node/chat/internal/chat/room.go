package chat

import (
	"context"
	"errors"
	"time"

	"outrider/mesh/envelope/room"
	"outrider/mesh/identity"
)

// KindRoom is the kind of groups and rooms: conversations whose members follow from
// signed operations (package room).
const KindRoom identity.ConversationKind = "room"

// Limits of groups and rooms.
const (
	// MaxInRoom is the most members that a group or room can have.
	MaxInRoom = room.MaxMembers
	// MaxRooms is the most groups and rooms that a user keeps.
	MaxRooms = 1024
	// MaxRoomsOfOne is the most of a user's rooms that can come from one other person.
	MaxRoomsOfOne = 128
	// MaxRoomLinks is the most valid invite links that a device can have for one room.
	MaxRoomLinks = 16
	// MaxLinkLife is the longest lifetime of an invite link.
	MaxLinkLife = 30 * 24 * time.Hour
)

// Errors for refused actions in a room.
var (
	// ErrRole means that the user's role does not allow an action.
	ErrRole = errors.New("chat: not allowed in this room")
	// ErrRoomState means that the room's current state allows an action to nobody.
	ErrRoomState = errors.New("chat: not possible in this room now")
)

// A Room is a group or a room as one user sees it now.
type Room struct {
	In           identity.Conversation
	Conversation ConversationID
	Group        bool // a group, not a room: all members are equal, and each sets the lifetime and burn time of their own messages
	room.Settings
	Role     room.Role // the user's role; Outside after leaving or removal
	MayWrite bool
	Members  []RoomMember // sorted by name
	Steps    []RoomStep   // the room's changes, oldest first
	Removal  *Removal     // the latest removal of members
	Default  *DefaultRoom // nil unless a policy defines the room
	Deleted  bool         // the owner has deleted the room for all members

	Links   []RoomLink   // the valid invite links that this device has made
	Asking  []RoomAsker  // join requests that the user may approve or refuse
	Request RequestState // the user's own join request, while not a member
}

// A Removal describes the latest removal of members from a room. The removed users can still
// read messages from members who do not know of it yet.
type Removal struct {
	Of      []Person
	Unaware []Person // members with a device that has not confirmed the removal
}

// A RoomLink is an invite link, with which a user asks to join a group or room.
type RoomLink struct {
	ID   string
	Link string
	Ends time.Time
}

// A RoomAsker is somebody who asks to join.
type RoomAsker struct {
	Person
	Via Person // the member whose invite link was used
	At  time.Time
}

// A RequestState is the status of the user's request to join a room.
type RequestState string

// The values of RequestState. There is none for an approved request, because the user is then a
// member.
const (
	RequestWaits     RequestState = "waiting"
	RequestRefused   RequestState = "refused"
	RequestLinkEnded RequestState = "link_ended"
)

// A DefaultRoom describes a room that is defined by a policy instead of being created by a user.
type DefaultRoom struct {
	Group  string // the security group; empty: everybody of the network
	Frozen bool   // read-only, because no policy names it any more or Crowd is set
	Crowd  int    // the number of members, if that exceeds MaxInRoom
	Public bool   // outsiders can read its texts: see SecurityGroup.PublicRooms
	Clear  bool   // TAK feeds may export it: see SecurityGroup.ClearRooms
}

// A RoomMember is a person in a room.
type RoomMember struct {
	Person
	Role    room.Role
	AddedBy Person
	Old     bool // one of the member's devices needs a software update to show rooms
}

// A RoomStep is one change of a room.
type RoomStep struct {
	room.Change
	By     Person
	People []Person  // the Users of the change
	At     time.Time // by its author's clock
	Admin  bool      // an admin made it; By is empty
	Void   bool      // it has no effect, because its author had lost the right to make it
}

// A RoomDraft is a request to create a group or room. Its creator becomes the owner.
type RoomDraft struct {
	Group   bool
	Edit    room.Edit // the initial settings, which must include a title
	Members []identity.UserID
	Once    string // an idempotency key, as in Draft
}

// RoomAccess manages how users get into rooms: invite links, join requests and appointments by
// an admin.
type RoomAccess interface {
	// SecurityGroups returns the security groups, each with the Members who can be in a room.
	SecurityGroups(ctx context.Context) ([]SecurityGroup, error)
	// MakeLink creates an invite link with the given lifetime. RevokeLink revokes one by its
	// ID, or all if id is "".
	MakeLink(ctx context.Context, c identity.Conversation, life time.Duration) (RoomLink, error)
	RevokeLink(ctx context.Context, c identity.Conversation, id string) (Room, error)
	// Join sends a join request for the invite link in text. The request is approved by adding
	// the user to the room.
	Join(ctx context.Context, text string) (Room, error)
	Refuse(ctx context.Context, c identity.Conversation, users []identity.UserID) (Room, error)
	// Petition returns a link that asks an admin to make the given member the room's owner.
	// Accept applies the admin's answer.
	Petition(ctx context.Context, c identity.Conversation, owner identity.UserID) (string, error)
	Accept(ctx context.Context, text string) (Room, error)
}

// A RoomState is a room's settings and members as the archive records them.
type RoomState struct {
	Title       string            `cbor:"2,keyasint"`
	Description string            `cbor:"3,keyasint,omitempty"`
	Lifetime    uint32            `cbor:"4,keyasint,omitempty"`
	Burn        uint32            `cbor:"5,keyasint,omitempty"`
	Members     []identity.UserID `cbor:"6,keyasint"`
	Moderators  []identity.UserID `cbor:"7,keyasint,omitempty"` // includes the owner
	Default     bool              `cbor:"8,keyasint,omitempty"` // a policy names it and its members
	Deleted     bool              `cbor:"9,keyasint,omitempty"`
}

// A RoomEntry is a change of a room for the archive.
type RoomEntry struct {
	Before *RoomState // nil: the archive has nothing of the room yet
	After  RoomState
	Names  map[identity.UserID]string // the names of the members of Before and of After
}
