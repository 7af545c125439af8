package chat

import (
	"context"
	"errors"
	"slices"
	"time"

	"outrider/mesh/envelope"
	"outrider/mesh/identity"
)

// Partners tells of other networks with which admins have made an agreement. Their
// people are found by Roster.User and Roster.Devices, and are not among Roster.Users.
// Roster.Changed tells of changes.
type Partners interface {
	// All returns those of ended agreements too. Nothing in it may be changed.
	All() []*Partner
	// Of returns nil for somebody of this network, and for who is not known.
	Of(user identity.UserID) *Partner
	// Cross has the bundles of a tag taken to a partner. Durable when nil.
	Cross(ctx context.Context, p *Partner, tag identity.Tag) error
}

// A Partner is another network.
type Partner struct {
	Label   string
	Border  identity.NetworkID // envelope.Border of both
	Abroad  envelope.Abroad
	Room    envelope.ConversationID // of all who were chosen
	Title   string                  // of that
	Signed  time.Time
	Changed time.Time // when Ours or Theirs last may have
	// All by id, and empty while the agreement is not in force.
	Ours, Theirs []identity.UserID // who may write with each other
	OurReaders   []identity.UserID // who archives it here
	Readers      []identity.UserID // and there
}

// Lets tells whether a user of this network has to do with the partner's people.
func (p *Partner) Lets(user identity.UserID) bool {
	return among(p.Ours, user) || among(p.OurReaders, user)
}

// Writes tells whether one of the partner's people may write and be written to.
func (p *Partner) Writes(user identity.UserID) bool { return among(p.Theirs, user) }

func among(users []identity.UserID, u identity.UserID) bool {
	_, found := slices.BinarySearchFunc(users, u, identity.UserID.Compare)
	return found
}

// ErrAbroad means that no agreement lets a user write with somebody of another network.
var ErrAbroad = errors.New("chat: no agreement between the networks covers both")

// NoPartners is Partners for a network that stands alone.
type NoPartners struct{}

func (NoPartners) All() []*Partner                                     { return nil }
func (NoPartners) Of(identity.UserID) *Partner                         { return nil }
func (NoPartners) Cross(context.Context, *Partner, identity.Tag) error { return ErrAbroad }
