package reach

import (
	"outrider/mesh/cla"
	"outrider/mesh/cla/haul"
	"outrider/mesh/cla/p2p"
)

// hauled lets a thin link move its frames to datagrams when it loses packets, if
// both ends can.
func (r *Reach) hauled(l cla.Link) cla.Link {
	if info := l.Info(); r.d.Lanes == nil || info.Class == cla.LAN || info.Features&p2p.FeatureHaul == 0 {
		return l
	}
	return haul.New(l, r.d.Lanes)
}
