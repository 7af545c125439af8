package node

import (
	"outrider/node/internal/audit"
	"outrider/node/internal/space"
)

func (n *member) newAudit() *audit.Service {
	return audit.New(audit.Deps{
		Home: n.home, Roster: n.roster, Agent: n.agent, Budget: space.On(n.home.Place(), n.cfg.FreeFloor()), Log: n.log, Interval: 3 * n.adminInterval,
		Wake: n.reach.News, NameOf: n.admin.Describe, Policies: n.policies().Signed, Remember: n.rules.Remember,
	})
}
