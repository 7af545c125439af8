package rooms

import (
	"outrider/mesh/envelope/room"
	"outrider/mesh/identity"
)

// Keeps tells whether somebody may change a conversation's drawer. In a room those are its
// moderators; where all are equal it is everybody.
func Keeps(rs *Rooms, c identity.Conversation, u identity.UserID) bool {
	r := rs.of(c)
	return r == nil || r.now.Group || r.now.Role(u) >= room.Moderator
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
