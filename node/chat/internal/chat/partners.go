package chat

import (
	"context"
	"errors"
	"slices"
	"time"

	"outrider/mesh/envelope"
	"outrider/mesh/identity"
)

// Partners describes the networks with which this one has a federation agreement. Roster.User
// and Roster.Devices find their users, but Roster.Users does not list them. Roster.Changed
// signals changes.
type Partners interface {
	// All returns all partners, including those whose agreement has ended. The caller must not
	// modify them.
	All() []*Partner
	// Of returns a user's network, or nil if the user is local or unknown.
	Of(user identity.UserID) *Partner
	// Cross asks the federation gateway to forward the bundles with the given routing tag to
	// partner p. If Cross returns nil, the request is durable.
	Cross(ctx context.Context, p *Partner, tag identity.Tag) error
}

// A Partner is another network with which this one has a federation agreement.
type Partner struct {
	Label   string
	Border  identity.NetworkID // identifies the pair of networks; see envelope.Border
	Abroad  envelope.Abroad
	Room    envelope.ConversationID // the room of all users that the agreement names
	Title   string                  // the title of Room
	Signed  time.Time
	Changed time.Time // when Ours or Theirs may last have changed
	// The remaining lists are sorted by ID, and empty while the agreement is not in force.
	Ours, Theirs []identity.UserID // the users of this network and of the partner who may write to the other network
	OurReaders   []identity.UserID // this network's archive users
	Readers      []identity.UserID // the partner's archive users
}

// Lets reports whether the agreement covers a local user, as a member or as an archive user.
func (p *Partner) Lets(user identity.UserID) bool {
	return among(p.Ours, user) || among(p.OurReaders, user)
}

// Writes reports whether the agreement covers a user of the partner network.
func (p *Partner) Writes(user identity.UserID) bool { return among(p.Theirs, user) }

func among(users []identity.UserID, u identity.UserID) bool {
	_, found := slices.BinarySearchFunc(users, u, identity.UserID.Compare)
	return found
}

// ErrAbroad means that no agreement lets a user exchange messages with a user of another network.
var ErrAbroad = errors.New("chat: no agreement between the networks covers both")

// NoPartners implements Partners for a network without federation agreements.
type NoPartners struct{}

func (NoPartners) All() []*Partner                                     { return nil }
func (NoPartners) Of(identity.UserID) *Partner                         { return nil }
func (NoPartners) Cross(context.Context, *Partner, identity.Tag) error { return ErrAbroad }
