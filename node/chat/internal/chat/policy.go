package chat

import (
	"time"

	"outrider/mesh/identity"
)

// Policies are enforced at both ends. The sender's node does not send forbidden content. The
// receiver's node withholds it, both if the receiver may not have it and if the sender was not
// allowed to send it, because the sender's node may lack the newest policy.
//
// A withheld message is not lost. It is stored like any other, but it is not shown, its file is
// not opened, and its delivery receipt is held back. It is released when a newer policy allows
// it, unless it has expired by then.

// A Policy holds the restrictions that apply to one user. Each No… field names the security
// group that forbids the feature, and is empty if the feature is allowed. The name is
// UnknownGroup while the node's policies are lost to disk damage.
type Policy struct {
	NoFiles    string
	NoLocation string
	// NoReadReceipts: the user neither sends nor gets read receipts.
	NoReadReceipts string
	// NoATAK: the user may not use a TAK client, and appears on no TAK client's map.
	NoATAK string
	// TAKGateways lists, with commas, the IDs of the users who connect the user to a TAK server.
	TAKGateways string
	// KeepDays is the most days for which the user's saved files are kept; 0: no limit.
	KeepDays int
	// KeepTracks is how long other users keep the track of this user's live positions.
	KeepTracks time.Duration

	// NoAudio: the user may not take part in calls or push-to-talk. NoVideo: the user may
	// neither send nor see camera or screen video. TCPOnly: calls do not use UDP.
	NoAudio, NoVideo, TCPOnly string
	// NoOtherNetworks: no message to or from another network, whatever admins have agreed.
	NoOtherNetworks string
	// NoGuests: no messages or calls with guests; see the function Apart. NoMap: no shared map
	// objects, only personal items.
	NoGuests, NoMap string
	// NoTyping: the user neither sends nor sees typing indicators.
	NoTyping string
	// NoLastSeen: others do not see when the user was last active, and the user does not see
	// when they were.
	NoLastSeen string
	// Bot names the group that makes the user a bot. In a room, a bot gets only messages that
	// mention it or whose author has BotsRead.
	Bot      string
	BotsRead bool
	// Compact treats the user as reachable only by packet radio, so messages take their compact
	// form. NoCompact keeps the user's conversations in the standard form.
	Compact, NoCompact bool
	// Hardened is set in a hardened network, and while disk damage leaves that unknown.
	Hardened bool

	MaxFile      uint64        // bytes; 0: no limit
	MaxFileBy    string        // the group that sets MaxFile
	MaxLifetime  time.Duration // the longest lifetime of a message; 0 means the network's maximum
	PreviewTypes string        // see policy.ShowsInline
	Tag          string        // see policy.ReadTag
}

// UnknownGroup stands for the forbidding group while the node's policies are lost to disk damage.
const UnknownGroup = "?"

// A SecurityGroup is the set of users to whom one policy applies.
type SecurityGroup struct {
	Name    string
	Members []identity.UserID // sorted by ID
	// Rest is set for the group of all users who are in no other group. Its members are all
	// users but those listed in Except.
	Rest   bool
	Except []identity.UserID // sorted by ID
	Issued time.Time         // when the newest policy that defines the members was issued, to the minute

	// Rooms and NetworkRooms are the titles of the default rooms for the group's members and
	// for all users.
	Rooms, NetworkRooms []string
	// PublicRooms are those of Rooms that may be joined to a plain Meshtastic channel.
	PublicRooms []string
	// ClearRooms are those of Rooms and NetworkRooms that TAK feeds may export.
	ClearRooms []string
}

// Policies gives chat access to the network's policies.
type Policies interface {
	Policy(user identity.UserID) Policy
	// Groups returns the security groups by name; none while policies are lost.
	Groups() []SecurityGroup
	// Changed returns a channel that is closed at the next change.
	Changed() <-chan struct{}
}

// Forbids returns the group that forbids a type of content, or "".
func (p Policy) Forbids(t Type) string {
	switch t {
	case TypeFile, TypeSaved:
		return p.NoFiles
	case TypeLocation, TypeItem: // items such as map objects reveal positions
		return p.NoLocation
	}
	return ""
}
