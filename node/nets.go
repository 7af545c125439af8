package node

import "outrider/node/nets"

func (n *member) newNets() *nets.Nets {
	return nets.New(nets.Deps{
		Bus: n.bus, Key: n.home.Key(), Rules: n.rules, Roster: n.people,
		Session: n.session,
	})
}
