package mail

import (
	"slices"
	"time"

	"outrider/mesh/blob"
	"outrider/mesh/cla"
	"outrider/mesh/identity"
	"outrider/mesh/steer"
	"outrider/node/chat"
	"outrider/node/internal/admin/status"
	"outrider/node/internal/base/paths"
	"outrider/node/internal/base/paths/observe"
)

// Radios are a node's packet radios. They carry only files that their senders have confirmed.
type Radios interface {
	Confirm(root blob.Root, on bool) error
	Confirmed(blob.Root) bool
	// Estimate returns how long so many bytes take, or 0 if no radio carries files.
	Estimate(size uint64) time.Duration
}

// byRadio adds what the bytes for which there is no other link need on a packet radio.
func (p *Post) byRadio(c *chat.Course, root blob.Root, left uint64) {
	if p.d.Radios == nil || left == 0 || c.Rule.State != steer.Going || !c.Rule.Way.Takes(steer.Radio) {
		return
	}
	need := p.d.Radios.Estimate(left)
	if need == 0 {
		return
	}
	c.ByRadio, c.Confirmed = c.Rule.Hours.Span(p.d.Now(), need), p.d.Radios.Confirmed(root)
	if c.Confirmed {
		c.Forecast = &steer.Forecast{In: c.ByRadio, Rate: max(uint64(float64(left)/need.Seconds()), 1)}
	}
}

// onPacketRadio includes past contacts that may have been: their records do not name the radio.
func (o transferOutlook) onPacketRadio(k status.Contact) bool {
	return k.Packet || !k.End.IsZero() && k.Class == cla.Radio.String() && o.pathTo().PacketPossible
}

func (o transferOutlook) linked(nodes []identity.NodeID) bool {
	return slices.ContainsFunc(nodes, func(id identity.NodeID) bool {
		return slices.ContainsFunc(o.contacts[id], func(k status.Contact) bool { return k.End.IsZero() })
	})
}

// reachedOverIP reports whether a recipient is in contact without a packet radio, perhaps through bridges.
func (o transferOutlook) reachedOverIP(nodes []identity.NodeID) bool {
	path := o.pathTo(nodes...)
	return path.Known && !path.Packet
}

// radioRate returns the rate of the radio over which a node is in contact, or 0.
func (o transferOutlook) radioRate(peer identity.NodeID) uint64 {
	if path := o.pathTo(peer); path.Known {
		return path.RateBps
	}
	return 0
}

// pathTo returns the path to a recipient on some nodes, or without any the unknown path.
func (o transferOutlook) pathTo(nodes ...identity.NodeID) paths.Path {
	return o.paths.To(paths.Reader{Nodes: nodes})
}

// finder returns Deps.Paths, or else the paths to the agent's neighbours as they are now.
func (p *Post) finder() paths.Finder {
	if p.d.Paths != nil {
		return p.d.Paths
	}
	return observe.Fixed(observe.Media(p.d.Agent.Neighbours(), p.d.Agent.Channels(), p.d.CoreNode))
}
