package reach

import (
	"outrider/mesh/cla"
	"outrider/mesh/cla/haul"
	"outrider/mesh/cla/p2p"
)

// withHaul wraps a Wi-Fi or radio link so that the link switches to datagrams with
// retransmission (package haul) when it loses packets. The link is returned unchanged unless
// both ends support haul.
func (r *Reach) withHaul(l cla.Link) cla.Link {
	if info := l.Info(); r.d.Lanes == nil || info.Class == cla.LAN || info.Features&p2p.FeatureHaul == 0 {
		return l
	}
	return haul.New(l, r.d.Lanes)
}
