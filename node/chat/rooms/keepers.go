package rooms

import (
	"slices"

	"outrider/mesh/envelope"
	"outrider/mesh/envelope/room"
	"outrider/mesh/identity"
)

// Keeps reports whether a user may change a conversation's saved files. In a room only moderators
// may. In conversations whose members have equal rights, everyone may.
func Keeps(rs *Rooms, c identity.Conversation, u identity.UserID) bool {
	r := rs.of(c)
	return r == nil || r.current.Group || r.current.Role(u) >= room.Moderator
}

// Kept is like Keeps, but judges the author u at the time when the given message was sent.
// Besides the users whom Keeps accepts, it accepts two kinds of former moderator:
//   - an author who was still a moderator when their certificate was revoked;
//   - an author who has lost the role, if another member's receipt confirms the message (see
//     Witnessed).
func Kept(rs *Rooms, c identity.Conversation, u identity.UserID, msg envelope.Ref) bool {
	if Keeps(rs, c, u) {
		return true
	}
	ever, last := rs.of(c).moderated(u)
	return last && rs.Cfg.Roster.Revoked(u) || ever && Witnessed(rs, msg, u)
}

// moderated reports whether a user was ever a moderator, and whether the user was still a
// moderator after the last room change that concerned them.
func (r *replica) moderated(u identity.UserID) (ever, last bool) {
	for _, s := range r.current.Steps {
		switch named := slices.Contains(s.Users, u); {
		case !s.Stood:
		case s.Kind == envelope.OpCreate && s.By == u, named && (s.Role >= room.Moderator || r.current.Group && s.Kind == envelope.OpAdd):
			ever, last = true, true
		case s.Kind == envelope.OpLeave && s.By == u, named && s.Kind != envelope.OpAdd:
			last = false
		}
	}
	return ever, last
}

// Added returns the members whom this device's user has added to a room.
func Added(rs *Rooms, c identity.Conversation) map[identity.UserID]bool {
	out := map[identity.UserID]bool{}
	if r := rs.of(c); r != nil {
		by := stepAuthors(r)
		for _, m := range r.current.Members {
			if by[m.Since] == rs.User {
				out[m.User] = true
			}
		}
	}
	return out
}
