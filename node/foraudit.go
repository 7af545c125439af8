package node

import (
	"outrider/node/internal/audit"
	"outrider/node/internal/space"
	"outrider/node/rules"
)

func newAudit(n *member) *audit.Service {
	return audit.New(audit.Deps{
		Home: n.home, Roster: n.roster, Agent: n.agent, Budget: space.On(n.home.Place(), n.cfg.FreeFloor()), Log: n.log, Interval: 3 * n.deskLook,
		Wake: n.reach.News, NameOf: n.admin.Describe, Policies: rules.Service{Deps: n.rulesDeps()}.Signed, Remember: n.rules.Remember,
	})
}
