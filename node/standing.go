package node

import (
	"cmp"

	"outrider/mesh/identity"
	"outrider/node/api"
)

// standing tells the API's router what kind of user somebody is. One whom the roster does
// not know, or whose join link was used twice, gets no more than a guest.
func (n *member) standing(id identity.UserID) api.Standing {
	user, known := n.people.User(id)
	s := api.Standing{Guest: user.Guest || user.Frozen || !known, Revoked: localRoster{n.roster, n.chat}.Revoked(id), Policy: n.rules.Policy(id)}
	s.Blocked = user.Guest && (s.Policy.NoGuests != "" || user.Ended)
	if s.Revoked {
		s.RevokedAt = cmp.Or(n.people.RevokedAt(id), n.roster.RevokedAsOf())
	}
	return s
}
