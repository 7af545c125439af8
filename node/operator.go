package node

import (
	"context"
	"time"

	"outrider/node/api/wire"
	"outrider/node/internal/status"
	"outrider/node/reach"
)

// operator gives the API the node itself.
type operator struct {
	*reach.Reach // who is near
	n            *member
}

var _ status.Node = operator{}

func (o operator) Status(context.Context) status.Status {
	n := o.n
	s := n.about()
	s.Refused = n.turnedAway.get(n.refused)
	st := n.status()
	s.Bundles, s.Bytes, s.LimitBytes, s.Contacts = st.Held, st.Bytes, st.MaxByte, len(n.linked())
	s.Syncs = n.store.Syncs()
	s.Channels = n.radioChannels()
	for _, id := range o.FailingDials() {
		s.FailingDials = append(s.FailingDials, wire.NamedNode{Node: id.String(), Name: peerName(n)(id)})
	}
	s.Warnings, s.Missing = append(n.warnings(), n.disk.Warnings()...), n.disk.Missing()
	for _, h := range n.chat.Hosted() {
		s.Locked = s.Locked && !h.Unlocked
	}
	return s
}

// about is what a node says of itself from its first moment on.
func (n *Node) about() status.Status {
	s := status.Status{Node: n.home.ID(), Version: n.version, Uptime: time.Since(n.started), Locked: true}
	if m := n.home.Network(); m != nil {
		s.Network, s.NetworkName = m.ID, m.Name
	}
	return s
}
