package wire

import "strings"

// RoomsHeader, with the value 1, says that a program tells groups and rooms from
// conversations of two. Without it lists and events leave them out.
const RoomsHeader = "Outrider-Rooms"

// RoomSettings are what a request sets; what is nil stays.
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

	SecurityGroups []string `json:"security_groups,omitempty"` // whose people are members too
}

// RoomPeople is the body of the calls that add, remove and give roles.
type RoomPeople struct {
	Members []string `json:"members"`
	Role    string   `json:"role,omitempty"`

	SecurityGroups []string `json:"security_groups,omitempty"` // for add
}

// SecurityGroups answers GET /v1/rooms/security-groups.
type SecurityGroups struct {
	Groups []SecurityGroup `json:"security_groups"`
}

// A SecurityGroup is one that a room can be made of.
type SecurityGroup struct {
	Name   string `json:"name"`
	People int    `json:"people"`
}

// A Room is a group or a room.
type Room struct {
	In             string       `json:"in"`
	Conversation   string       `json:"conversation"`
	Group          bool         `json:"group"`
	Title          string       `json:"title"`
	Description    string       `json:"description,omitempty"`
	TTLS           uint32       `json:"ttl_s,omitempty"`
	BurnS          uint32       `json:"burn_s,omitempty"`
	ModeratorsOnly bool         `json:"moderators_only,omitempty"`
	Role           string       `json:"role"`
	MayWrite       bool         `json:"may_write"`
	Members        []RoomMember `json:"members"`
	Steps          []RoomStep   `json:"steps,omitempty"`
	Removal        *RoomRemoval `json:"removal,omitempty"`

	Default *DefaultRoom `json:"default,omitempty"`
	Deleted bool         `json:"deleted,omitempty"`
	Links   []RoomLink   `json:"links,omitempty"`
	Asking  []RoomAsker  `json:"asking,omitempty"`
	Request string       `json:"request,omitempty"` // the user's own: waiting, refused, link_ended
}

// A RoomRemoval says how far the last removal is known. Those who were removed read
// what a member writes who has not heard of it.
type RoomRemoval struct {
	Of      []Person `json:"of"`
	Known   int      `json:"known"`   // to so many of the members
	Unaware []Person `json:"unaware"` // the others, who have not confirmed it
}

// A RoomLink lets outsiders ask to join.
type RoomLink struct {
	ID   string   `json:"id"`
	Link string   `json:"link"`
	Ends Time     `json:"ends"`
	QR   []string `json:"qr,omitempty"` // rows of 0 and 1, which is dark
}

// A RoomAsker is somebody who asks to join.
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

// A GivenRoomLink is a text that holds a link of a room.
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
	Title string     `json:"title"` // that the room had at first
	Owner ConfigUser `json:"owner"`
	Link  string     `json:"link,omitempty"` // the signed answer
}

// A DefaultRoom says which policy names a room.
type DefaultRoom struct {
	Group  string `json:"security_group,omitempty"` // empty: everybody
	Frozen bool   `json:"frozen,omitempty"`
	Crowd  int    `json:"crowd,omitempty"`  // the number of its people, if that is too many
	Public bool   `json:"public,omitempty"` // its texts are readable on a Meshtastic channel
}

// A RoomMember is a person in a room.
type RoomMember struct {
	Person
	Role       string `json:"role"`
	AddedBy    Person `json:"added_by"`
	HasKeys    bool   `json:"has_keys"`
	KeyChanged bool   `json:"key_changed,omitempty"`
	Outdated   bool   `json:"outdated,omitempty"`
}

// A RoomStep is one change of a room.
type RoomStep struct {
	RoomSettings
	Kind   string   `json:"kind"`
	By     Person   `json:"by"`
	People []Person `json:"people,omitempty"`
	Role   string   `json:"role,omitempty"`
	Time   Time     `json:"time"`
	Void   bool     `json:"void,omitempty"`
	Admin  bool     `json:"admin,omitempty"` // made it, and By is nobody
}

// Rooms answers GET /v1/rooms.
type Rooms struct {
	Rooms []Room `json:"rooms"`
}

// RoomChanged is the data of the event room.
type RoomChanged struct {
	In string `json:"in"`
	Changed
}

// RoomTitle reads "room:TITLE" and "group:TITLE", which mean the same. The word in front
// keeps a group from getting what is meant for a person of its name.
func RoomTitle(in string) (title string, ok bool) {
	kind, title, _ := strings.Cut(in, ":")
	return title, title != "" && (strings.EqualFold(kind, "room") || strings.EqualFold(kind, "group"))
}
