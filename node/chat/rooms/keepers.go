package rooms

import (
	"slices"

	"outrider/mesh/envelope"
	"outrider/mesh/envelope/room"
	"outrider/mesh/identity"
)

// Keeps tells whether somebody may change a conversation's drawer. In a room those are its
// moderators; where all are equal it is everybody.
func Keeps(rs *Rooms, c identity.Conversation, u identity.UserID) bool {
	r := rs.of(c)
	return r == nil || r.now.Group || r.now.Role(u) >= room.Moderator
}

// Kept is Keeps for the time at which a message was sent: its author has been revoked as a
// moderator, or has lost that role after a witness had the message.
func Kept(rs *Rooms, c identity.Conversation, u identity.UserID, at envelope.Ref) bool {
	if Keeps(rs, c, u) {
		return true
	}
	ever, last := rs.of(c).moderated(u)
	return last && rs.Cfg.Roster.Revoked(u) || ever && Witnessed(rs, at, u)
}

// moderated tells whether any step, and whether the last step about a user, lets them moderate.
func (r *replica) moderated(u identity.UserID) (ever, last bool) {
	for _, s := range r.now.Steps {
		switch named := slices.Contains(s.Users, u); {
		case !s.Stood:
		case s.Kind == envelope.OpCreate && s.By == u, named && (s.Role >= room.Moderator || r.now.Group && s.Kind == envelope.OpAdd):
			ever, last = true, true
		case s.Kind == envelope.OpLeave && s.By == u, named && s.Kind != envelope.OpAdd:
			last = false
		}
	}
	return ever, last
}

// Added returns the members whom the user has added to a room.
func Added(rs *Rooms, c identity.Conversation) map[identity.UserID]bool {
	out := map[identity.UserID]bool{}
	if r := rs.of(c); r != nil {
		by := makers(r)
		for _, m := range r.now.Members {
			if by[m.Since] == rs.User {
				out[m.User] = true
			}
		}
	}
	return out
}
