package node

import (
	"outrider/mesh/identity"
	"outrider/node/chat/users"
	"outrider/node/nets"
)

func (n *member) newNets() *nets.Nets {
	return nets.New(nets.Deps{
		Bus: n.bus, Key: n.home.Key(), Rules: n.rules, Roster: n.people,
		Session: func(id identity.UserID) (*users.Session, bool) { return n.chat.Session(id) }, // chat is made later
	})
}
