package node

import "outrider/node/internal/configlink"

func (n *member) configLinks() configlink.Service {
	return configlink.Service{
		Self: n.home.ID(), Settings: n.cfg, Clock: n.clock, Roster: n.roster, Admin: n.admin, Policies: n.policies(), Fleet: n.fleet, Control: n.control,
	}
}
