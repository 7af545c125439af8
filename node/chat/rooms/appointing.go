package rooms

import (
	"context"
	"slices"

	"outrider/mesh/envelope"
	"outrider/mesh/envelope/room"
	"outrider/mesh/identity"
	"outrider/node/chat/internal/chat"
	"outrider/offline/deeplink"
)

// An admin is in no room and may be out of reach. So a member hands the admin what is to
// be signed, as a link, and brings the answer into the room.

// Petition returns the link that asks an admin to make a member the only owner.
func Petition(rs *Rooms, c identity.Conversation, owner identity.UserID) (string, error) {
	r, err := changeable(rs, c)
	if err != nil {
		return "", err
	}
	op, err := r.now.Appoint(owner)
	if err != nil {
		return "", inWords(err)
	}
	return deeplink.RoomLink(deeplink.Petition{Network: [8]byte(rs.Cfg.Network[:]), Create: r.ops[0].Raw, Owner: owner, Parents: op.Parents})
}

// Accept takes the admin's answer from a text, as durably as a change.
func Accept(ctx context.Context, rs *Rooms, text string) (c identity.Conversation, err error) {
	invalid := func(why string) error { return &chat.Plain{Text: why, Is: chat.ErrInvalid} }
	answer, err := deeplink.FindRoomLink[deeplink.Appointment](text)
	if err != nil {
		return c, invalid(err.Error())
	}
	chain, err := identity.ParseChain(answer.Admin)
	if err != nil || !isAdmin(chain) || !rs.Cfg.Roster.Authentic(chain) || adminEnded(rs, chain) {
		return c, invalid("this link is not signed by somebody who is an admin of this network now")
	}
	op, err := envelope.ParseSignedOp(rs.Cfg.Network, answer.Op)
	if err != nil || !op.SignedBy(chain.Leaf().Key) || op.Issuer != chain.Leaf().Key.DeviceID() {
		return c, invalid(deeplink.ErrIssuer.Error())
	}
	owner, err := room.Appointed(op)
	if err != nil {
		return c, invalid(deeplink.ErrDamaged.Error())
	}
	c = identity.Conversation{Kind: chat.KindRoom, ID: room.Of(op)}
	r, err := changeable(rs, c)
	switch {
	case err != nil || r.log.Get(op.Hash) != nil:
		return c, err
	case slices.ContainsFunc(op.Parents, func(h room.Hash) bool { return r.log.Get(h) == nil }):
		return c, &chat.Plain{Text: "this node lacks room changes that the admin's answer depends on; give it to the member who asked", Is: chat.ErrRoomState}
	case r.now.Role(owner) == room.Outside:
		return c, &chat.Plain{Text: "the new owner is no longer a member", Is: chat.ErrRoomState}
	}
	r.signers[op.Issuer] = chain
	if err := commit(ctx, rs, r, op); err != nil {
		return c, err
	}
	// Confirmed at once, it outlasts the admin's certificate. Else upkeep does that.
	if _, err := r.now.Draft(rs.User, room.Change{Kind: envelope.OpMerge}); err == nil {
		if err := rs.change(ctx, r, room.Change{Kind: envelope.OpMerge}); err != nil {
			return c, err
		}
	}
	rs.deliver(ctx, r)
	return c, nil
}

// isAdmin tells whether a chain is that of an admin who may name owners.
func isAdmin(c identity.Chain) bool {
	return c.Leaf().Class == identity.ClassAdmin && c.Leaf().Roles&identity.RoleConfig != 0
}

func adminEnded(rs *Rooms, c identity.Chain) bool {
	newest, revoked := rs.Cfg.Roster.AdminChain(c.Leaf().Key.ID())
	now := rs.Cfg.Clock.Now()
	return revoked || now.After(c.Leaf().NotAfter) && now.After(newest.Leaf().NotAfter)
}
