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

// An admin can appoint a new owner, but is not a member of the room and may be unreachable. So
// a member gives the admin a link with the data to sign (a petition). The admin answers with a
// link that holds the signed operation, and the member applies that operation to the room.

// Petition returns the link that asks an admin to make a member the only owner.
func Petition(rs *Rooms, c identity.Conversation, owner identity.UserID) (string, error) {
	r, err := changeable(rs, c)
	if err != nil {
		return "", err
	}
	op, err := r.current.Appoint(owner)
	if err != nil {
		return "", userError(err)
	}
	return deeplink.RoomLink(deeplink.Petition{Network: [8]byte(rs.Cfg.Network[:]), Create: r.ops[0].Raw, Owner: owner, Parents: op.Parents})
}

// Accept finds the admin's answer to a petition in text, and applies it. The change is durable on
// return.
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
	case r.current.Role(owner) == room.Outside:
		return c, &chat.Plain{Text: "the new owner is no longer a member", Is: chat.ErrRoomState}
	}
	r.signers[op.Issuer] = chain
	if err := commit(ctx, rs, r, op); err != nil {
		return c, err
	}
	// A merge is an operation that only builds on earlier ones. It confirms the appointment,
	// which then stays valid after the admin's certificate ends. If this user cannot merge now,
	// periodic maintenance does it later.
	if _, err := r.current.Draft(rs.User, room.Change{Kind: envelope.OpMerge}); err == nil {
		if err := rs.change(ctx, r, room.Change{Kind: envelope.OpMerge}); err != nil {
			return c, err
		}
	}
	rs.deliver(ctx, r)
	return c, nil
}

// isAdmin reports whether a chain belongs to an admin who may appoint owners.
func isAdmin(c identity.Chain) bool {
	return c.Leaf().Class == identity.ClassAdmin && c.Leaf().Roles&identity.RoleConfig != 0
}

// adminEnded reports whether an admin's key is revoked, or its certificate has expired without
// renewal.
func adminEnded(rs *Rooms, c identity.Chain) bool {
	newest, revoked := rs.Cfg.Roster.AdminChain(c.Leaf().Key.ID())
	now := chat.CredentialTime(rs.Cfg.Clock)
	return revoked || now.After(c.Leaf().NotAfter) && now.After(newest.Leaf().NotAfter)
}
