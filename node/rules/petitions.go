package rules

import (
	"context"
	"crypto/rand"
	"fmt"

	"outrider/mesh/envelope"
	"outrider/mesh/envelope/room"
	"outrider/mesh/identity"
	"outrider/node/api/wire"
	"outrider/node/chat"
	"outrider/node/home"
	"outrider/node/internal/httpapi/apierr"
	"outrider/offline/deeplink"
)

var _ Petitions = Service{}

// ReadPetition decodes a petition: a member's link that asks an admin to name a room's owner.
func (d Service) ReadPetition(_ context.Context, q wire.GivenPetition) (wire.Petition, error) {
	out, _, err := d.petition(q.Link)
	return out, configError(err)
}

// SignPetition grants a petition, and returns the link with the appointment. The admin learns
// neither the room's members nor its messages.
func (d Service) SignPetition(ctx context.Context, q wire.GivenPetition) (wire.Petition, error) {
	out, op, err := d.petition(q.Link)
	if err != nil {
		return out, configError(err)
	}
	a, err := d.Admin(ctx, []byte(q.AdminPassword))
	if err != nil {
		return out, configError(err)
	}
	rand.Read(op.Nonce[:])
	op.Sent = uint64(d.Clock.Now().UnixMilli())
	signed, err := envelope.SignOp(d.Home.Network().ID, a.Key, op)
	if err != nil {
		return out, err
	}
	out.Link, err = deeplink.RoomLink(deeplink.Appointment{Op: signed.Raw, Admin: identity.Chain{a.Cert}.Marshal()})
	return out, err
}

func (d Service) petition(text string) (out wire.Petition, op envelope.Op, err error) {
	invalid := func(why string) error { return &chat.Plain{Text: why, Is: chat.ErrInvalid} }
	m := d.Home.Network()
	switch {
	case m == nil:
		return out, op, fmt.Errorf("rules: name an owner: %w", home.ErrNoNetwork)
	case !d.Home.IsAdmin():
		return out, op, fmt.Errorf("rules: name an owner: %w", apierr.ErrNotAdmin)
	}
	link, err := deeplink.FindRoomLink[deeplink.Petition](text)
	if err != nil {
		return out, op, invalid(err.Error())
	}
	if link.Network != [8]byte(m.ID[:]) {
		return out, op, invalid("this link is of another network")
	}
	p, err := room.ReadPetition(m.ID, link.Create, link.Owner, link.Parents)
	if err != nil {
		return out, op, invalid(deeplink.ErrDamaged.Error())
	}
	in := identity.Conversation{Kind: chat.KindRoom, ID: p.Op.Conversation}
	return wire.Petition{In: in.String(), Title: p.Title, Owner: wire.ConfigUser{UserID: link.Owner.String(), Name: d.nameOf(link.Owner)}}, p.Op, nil
}
