package node

import "outrider/node/internal/linking"

func (n *member) newLinking() *linking.Service {
	return linking.New(linking.Deps{
		Bus: n.bus, Home: n.home, Roster: n.roster, Chat: n.chat, TAK: n.bridge, Member: n.hosted.IsMember,
		Lock: n.unlocks.Shut, Published: n.control.PublishSoon, Now: n.clock.Now, Log: n.log,
	})
}
