package wire

import "strings"

// RoomsHeader, with the value 1, declares that a client can tell groups and rooms from direct
// chats. Without it, lists and events omit groups and rooms.
const RoomsHeader = "Outrider-Rooms"

// RoomSettings are the settings of a group or room in a request. A nil field is left unchanged.
type RoomSettings struct {
	Title          *string `json:"title,omitempty"`
	Description    *string `json:"description,omitempty"`
	TTLS           *uint32 `json:"ttl_s,omitempty"`
	BurnS          *uint32 `json:"burn_s,omitempty"`
	ModeratorsOnly *bool   `json:"moderators_only,omitempty"`
}

// NewRoom is the body of POST /v1/rooms.
type NewRoom struct {
	RoomSettings
	Group   bool     `json:"group,omitempty"`
	Members []string `json:"members,omitempty"` // ids or unique names

	SecurityGroups []string `json:"security_groups,omitempty"` // their current members are added too
}

// RoomPeople is the body of the endpoints that name members of a room, such as add, remove and role.
type RoomPeople struct {
	Members []string `json:"members"`
	Role    string   `json:"role,omitempty"`

	SecurityGroups []string `json:"security_groups,omitempty"` // only for add
}

// SecurityGroups is the response of GET /v1/rooms/security-groups.
type SecurityGroups struct {
	Groups []SecurityGroup `json:"security_groups"`
}

// A SecurityGroup is a set of users with one policy, whose members can be added to a room together.
type SecurityGroup struct {
	Name   string `json:"name"`
	People int    `json:"people"` // number of members
}

// A Room is a group, in which all members have the same rights, or a room with an owner and
// moderators.
type Room struct {
	In             string       `json:"in"`
	Conversation   string       `json:"conversation"`
	Group          bool         `json:"group"`
	Title          string       `json:"title"`
	Description    string       `json:"description,omitempty"`
	TTLS           uint32       `json:"ttl_s,omitempty"`
	BurnS          uint32       `json:"burn_s,omitempty"`
	ModeratorsOnly bool         `json:"moderators_only,omitempty"`
	Role           string       `json:"role"` // the caller's role
	MayWrite       bool         `json:"may_write"`
	Members        []RoomMember `json:"members"`
	Steps          []RoomStep   `json:"steps,omitempty"` // history of changes
	Removal        *RoomRemoval `json:"removal,omitempty"`

	Default *DefaultRoom `json:"default,omitempty"` // set if a policy defines the room
	Deleted bool         `json:"deleted,omitempty"`
	Links   []RoomLink   `json:"links,omitempty"`   // invite links that the caller has created on this node
	Asking  []RoomAsker  `json:"asking,omitempty"`  // pending requests to join
	Request string       `json:"request,omitempty"` // state of the caller's request to join: waiting, refused or link_ended
}

// A RoomRemoval says which members have confirmed the last removal of members. Removed users
// can still read messages from a member who has not heard of the removal.
type RoomRemoval struct {
	Of      []Person `json:"of"`      // the removed users
	Known   int      `json:"known"`   // number of members who have confirmed it
	Unaware []Person `json:"unaware"` // members who have not
}

// A RoomLink is an invite link, with which a user asks to join a group or room.
type RoomLink struct {
	ID   string   `json:"id"`
	Link string   `json:"link"`
	Ends Time     `json:"ends"`
	QR   []string `json:"qr,omitempty"` // rows of 0 (light) and 1 (dark)
}

// A RoomAsker is a user who has asked to join.
type RoomAsker struct {
	Person
	Via  Person `json:"via"`
	Time Time   `json:"time"`
}

// NewRoomLink is the body of POST /v1/rooms/{in}/link.
type NewRoomLink struct {
	TTLS uint32 `json:"ttl_s,omitempty"`
}

// RevokedRoomLink is the body of POST /v1/rooms/{in}/revoke.
type RevokedRoomLink struct {
	ID string `json:"id,omitempty"` // empty: all
}

// A GivenRoomLink carries an invite or petition link of a room. In a request, Link may be a
// longer text that contains the link.
type GivenRoomLink struct {
	Link string `json:"link"`
}

// A GivenPetition is the body of POST /v1/petitions/read and /sign.
type GivenPetition struct {
	Link          string `json:"link"`
	AdminPassword string `json:"admin_password,omitempty"`
}

// A Petition asks an admin to name the owner of a room.
type Petition struct {
	In    string     `json:"in"`
	Title string     `json:"title"` // the room's original title
	Owner ConfigUser `json:"owner"`
	Link  string     `json:"link,omitempty"` // the admin's signed approval
}

// A DefaultRoom describes a room that a policy defines, for a security group or for all users.
type DefaultRoom struct {
	Group  string `json:"security_group,omitempty"` // empty: everybody
	Frozen bool   `json:"frozen,omitempty"`         // nobody can write in it
	Crowd  int    `json:"crowd,omitempty"`          // number of its users, if they are too many for a room
	Public bool   `json:"public,omitempty"`         // its texts are readable on a Meshtastic channel
	Clear  bool   `json:"in_the_clear,omitempty"`   // TAK feeds may export it
}

// A RoomMember is a person in a room.
type RoomMember struct {
	Person
	Role       string `json:"role"`
	AddedBy    Person `json:"added_by"`
	HasKeys    bool   `json:"has_keys"`
	KeyChanged bool   `json:"key_changed,omitempty"`
	Outdated   bool   `json:"outdated,omitempty"` // a device of this member is too old to show rooms
}

// A RoomStep is one change of a room.
type RoomStep struct {
	RoomSettings
	Kind   string   `json:"kind"`
	By     Person   `json:"by"`
	People []Person `json:"people,omitempty"`
	Role   string   `json:"role,omitempty"`
	Time   Time     `json:"time"`
	Void   bool     `json:"void,omitempty"`  // its author had lost the right to make it
	Admin  bool     `json:"admin,omitempty"` // an admin made it, and By is empty
}

// Rooms is the response of GET /v1/rooms.
type Rooms struct {
	Rooms []Room `json:"rooms"`
}

// RoomChanged is the data of the "room" event.
type RoomChanged struct {
	In string `json:"in"`
	Changed
}

// RoomTitle returns the title in "room:TITLE" or "group:TITLE", which mean the same. The prefix
// is required, so that a group cannot receive messages meant for a person of the same name.
func RoomTitle(in string) (title string, ok bool) {
	kind, title, _ := strings.Cut(in, ":")
	return title, title != "" && (strings.EqualFold(kind, "room") || strings.EqualFold(kind, "group"))
}
