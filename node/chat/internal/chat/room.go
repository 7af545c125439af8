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
	// MaxInRoom is how many people are in one at most.
	MaxInRoom = room.MaxMembers
	// MaxRooms is how many a user keeps, and MaxRoomsOfOne how many of them may have
	// come from one other person.
	MaxRooms      = 1024
	MaxRoomsOfOne = 128
	// MaxRoomLinks is how many links to one room a device has out at once, and MaxLinkLife
	// how long one holds at most.
	MaxRoomLinks = 16
	MaxLinkLife  = 30 * 24 * time.Hour
)

// Why something is not done in a room.
var (
	// ErrRole means that the user's role does not allow it.
	ErrRole = errors.New("chat: not allowed in this room")
	// ErrRoomState means that nobody could do it as the room is.
	ErrRoomState = errors.New("chat: not possible in this room now")
)

// A Room is a group or a room as one user sees it now.
type Room struct {
	In           identity.Conversation
	Conversation ConversationID
	Group        bool // all members are equal, and each chooses the timers of what they write
	room.Settings
	Role     room.Role // the user's; Outside after leaving or removal
	MayWrite bool
	Members  []RoomMember // by name
	Steps    []RoomStep   // the oldest first
	Removal  *Removal     // the last one
	Default  *DefaultRoom // nil unless a policy names it
	Deleted  bool         // by its owner, for all

	Links   []RoomLink   // that this device has made, and that hold
	Asking  []RoomAsker  // whom the user may approve or refuse
	Request RequestState // the user's own, while outside
}

// A Removal is known to all members but some. Those who were removed read what these write.
type Removal struct {
	Of      []Person
	Unaware []Person // members with a device that has not said that it knows
}

// A RoomLink lets outsiders ask to join.
type RoomLink struct {
	ID   string
	Link string
	Ends time.Time
}

// A RoomAsker is somebody who asks to join.
type RoomAsker struct {
	Person
	Via Person // whose link it was
	At  time.Time
}

// A RequestState is what has come of the user's wish to join.
type RequestState string

// The states. A request that was approved is gone: the user is a member.
const (
	RequestWaits     RequestState = "waiting"
	RequestRefused   RequestState = "refused"
	RequestLinkEnded RequestState = "link_ended"
)

// A DefaultRoom says why a room is there that nobody has made.
type DefaultRoom struct {
	Group  string // the security group; empty: everybody of the network
	Frozen bool   // nobody writes: no policy names it any more, or it has a Crowd
	Crowd  int    // the number of its people, if that is above MaxInRoom
	Public bool   // outsiders can read its texts: see SecurityGroup.PublicRooms
}

// A RoomMember is a person in a room.
type RoomMember struct {
	Person
	Role    room.Role
	AddedBy Person
	Old     bool // a device of theirs needs an update to show rooms
}

// A RoomStep is one change of a room.
type RoomStep struct {
	room.Change
	By     Person
	People []Person  // the Users of the change
	At     time.Time // by the clock of who made it
	Admin  bool      // made it; By is empty
	Void   bool      // its maker had lost the right to it meanwhile
}

// A RoomDraft is a group or room to be made. Its maker is the owner.
type RoomDraft struct {
	Group   bool
	Edit    room.Edit // with a title
	Members []identity.UserID
	Once    string // as in Draft
}

// RoomAccess is how people get into rooms: invite links, join requests and appointments by an admin.
type RoomAccess interface {
	// SecurityGroups returns each with the Members who can be in a room.
	SecurityGroups(ctx context.Context) ([]SecurityGroup, error)
	// MakeLink makes a link that holds for a time. RevokeLink ends one by its ID, or all for "".
	MakeLink(ctx context.Context, c identity.Conversation, life time.Duration) (RoomLink, error)
	RevokeLink(ctx context.Context, c identity.Conversation, id string) (Room, error)
	// Join asks to be let in by the link in a text. Whoever adds the user approves.
	Join(ctx context.Context, text string) (Room, error)
	Refuse(ctx context.Context, c identity.Conversation, users []identity.UserID) (Room, error)
	// Petition returns the link by which an admin is asked to make a member the owner.
	// Accept takes the admin's answer.
	Petition(ctx context.Context, c identity.Conversation, owner identity.UserID) (string, error)
	Accept(ctx context.Context, text string) (Room, error)
}

// A RoomState is what the archive notes of a room.
type RoomState struct {
	Title       string            `cbor:"2,keyasint"`
	Description string            `cbor:"3,keyasint,omitempty"`
	Lifetime    uint32            `cbor:"4,keyasint,omitempty"`
	Burn        uint32            `cbor:"5,keyasint,omitempty"`
	Members     []identity.UserID `cbor:"6,keyasint"`
	Moderators  []identity.UserID `cbor:"7,keyasint,omitempty"` // with the owner
	Default     bool              `cbor:"8,keyasint,omitempty"` // a policy names it and its members
	Deleted     bool              `cbor:"9,keyasint,omitempty"`
}

// A RoomEntry is a change of a room for the archive.
type RoomEntry struct {
	Before *RoomState // nil: the archive has nothing of the room yet
	After  RoomState
	Names  map[identity.UserID]string // of the members in both
}
