package node

import (
	"outrider/mesh/identity"
	"outrider/node/chat/users"
	"outrider/node/internal/linking"
	"outrider/offline/roster"
)

func newLinking(n *member) *linking.Service {
	return linking.New(linking.Deps{
		Bus: n.bus, Home: n.home, Roster: n.roster, Chat: n.chat, TAK: n.bridge,
		Member: func(user identity.UserID) bool {
			s := n.standing(user)
			return !s.Guest && !s.Revoked && n.guard.Admit(user) == nil
		},
		Lock: n.unlocks.Shut, Published: n.publishSoon, Now: n.clock.Now, Log: n.log,
	})
}

// localRoster also counts an unlocked user as revoked whose device on this node is: nobody
// would accept what they send here.
type localRoster struct {
	*roster.Roster
	chat *users.Service
}

func (r localRoster) Revoked(user identity.UserID) bool {
	s, unlocked := r.chat.Session(user)
	return r.Roster.Revoked(user) || unlocked && r.KeyRevoked(s.DeviceKey())
}
