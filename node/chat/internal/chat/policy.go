package chat

import (
	"time"

	"outrider/mesh/identity"
)

// What a policy forbids is enforced on both ends. The sender's node sends nothing of
// the kind. The receiver's node withholds it,
// both when the receiver may not have it and when the sender was not allowed
// to send it: a sender's node may not have heard the newest policy.
//
// Withheld is not lost. The message is durable here as any other; nobody gets
// to see it, no file is opened, and its receipt is held back, so that its
// author is not told that it was delivered. What is withheld comes free when a
// newer policy allows it; only a message's own lifetime ends it.

// A Policy tells what a user may not do: the group that forbids it, empty
// where it is allowed. The group is UnknownGroup while the node does not know the
// policies, since its disk has damaged them.
type Policy struct {
	NoFiles    string
	NoLocation string
	// NoReadReceipts: the user tells nobody what they have read, and is told by nobody.
	NoReadReceipts string
	// NoATAK: the user has no TAK client, and is on the map of none.
	NoATAK string
	// KeepDays is for how long after saving the user's drawers keep an entry at most; 0: no limit.
	KeepDays int
	// KeepTracks is for how long others keep the way of the user's live positions.
	KeepTracks time.Duration

	// NoAudio: the user is in no call, and neither speaks nor listens by push-to-talk.
	// NoVideo: no camera and no screen, sent or seen. TCPOnly: calls do not use UDP.
	NoAudio, NoVideo, TCPOnly string
	// NoOtherNetworks: no message to or from another network, whatever admins have agreed.
	NoOtherNetworks string
	// NoGuests: see Apart. NoMap: no items but personal ones.
	NoGuests, NoMap string
	// NoTyping: nobody is told that the user types, and the user of nobody.
	NoTyping string
	// NoLastSeen: nobody is shown when the user was last active, and the user is shown nobody's time.
	NoLastSeen string
	// Bot is the group by which the user is a program: of a room it gets what mentions it,
	// and what people with BotsRead say.
	Bot      string
	BotsRead bool
	// Compact treats the user as behind a packet radio. NoCompact keeps the user's conversations in the standard form.
	Compact, NoCompact bool

	MaxFile      uint64 // bytes; 0: no limit
	MaxFileBy    string
	MaxLifetime  time.Duration // of a message; 0: the network's
	PreviewTypes string        // see policy.ShowsInline
	Tag          string        // see policy.ReadTag
}

// UnknownGroup is the name of no group.
const UnknownGroup = "?"

// A SecurityGroup is the people whom one policy is for.
type SecurityGroup struct {
	Name    string
	Members []identity.UserID // by id
	// Rest is true of the group of all who are in no other. It has everybody but Except.
	Rest   bool
	Except []identity.UserID // by id
	Issued time.Time         // of the newest policy that says who is in it, to the minute

	// Rooms and NetworkRooms are the titles of default rooms: for its people, and for everybody.
	Rooms, NetworkRooms []string
	// PublicRooms are those of Rooms that may be joined to a plain Meshtastic channel.
	PublicRooms []string
}

// Policies is what chat needs to know of the network's policies.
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
	case TypeLocation, TypeItem: // items say where things are
		return p.NoLocation
	}
	return ""
}
