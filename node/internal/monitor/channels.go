package monitor

import (
	"slices"
	"time"

	"outrider/mesh"
	"outrider/node/api/wire"
	"outrider/node/internal/base/paths/observe"
	"outrider/node/internal/transport/radio"
	"outrider/node/reach"
)

// jammedQueue is the wait in the radios from which a channel is jammed. The nodes keep their own
// backlog out of the radios, so something that they do not control fills the channel.
const jammedQueue = 10 * time.Second

// channelViews joins the probes' verdicts with the broadcast link's measurements.
func channelViews(interfaces []reach.Interface, served []mesh.ChannelStatus) (out []wire.Channel) {
	for _, in := range interfaces {
		if in.Mode != radio.Broadcast.String() && in.Mode != radio.Sparse.String() && !in.Jammed && len(in.Saturated) == 0 {
			continue
		}
		c := mesh.ChannelStatus{RateBps: in.RateBps}
		if i := slices.IndexFunc(served, func(c mesh.ChannelStatus) bool { return c.Name == in.Name }); i >= 0 {
			c = served[i]
		}
		v := wire.Channel{
			Interface: in.Name, Mode: in.Mode, RateBps: c.RateBps, Neighbours: len(c.Neighbours),
			LoadPercent: c.LoadPercent, LossPercent: c.LossPercent, QueueDelayMS: c.QueueDelay.Milliseconds(),
			LoadByKind: map[string]int{}, AirtimeS: map[string]float64{},
			Backlog: c.Backlog, BacklogBytes: c.BacklogBytes, BacklogAgeS: int64(c.BacklogAge / time.Second),
			MessageAgeS: int64(c.MessageAge / time.Second), Overloaded: observe.Overloaded(c), Rejected: c.Rejected,
			KeyingMS: c.Keying.Milliseconds(), Unmeasured: in.Unmeasured, Jammed: in.Jammed || len(c.Neighbours) > 0 && c.QueueDelay >= jammedQueue,
			UnfitForSpeech: len(c.Neighbours) > 0 && c.SpeechPercent > 0 && c.SpeechPercent < 100, TalkOpen: c.TalkOpen,
		}
		for kind, d := range c.Airtime {
			v.LoadByKind[kind], v.AirtimeS[kind] = c.LoadByKind[kind], float64(d.Milliseconds())/1000
		}
		for _, addr := range in.Unicast {
			v.Unicast = append(v.Unicast, addr.String())
		}
		if in.Routed {
			v.Device = in.Device
		}
		for _, addr := range in.Saturated {
			v.Saturated = append(v.Saturated, addr.String())
		}
		for _, b := range in.Blocks {
			v.Blocked = append(v.Blocked, wire.BlockedPath{
				Address: b.Addr.String(), Method: either(b.Multicast, "multicast", b.Subnet, "subnet"), Direction: either(b.Outbound, "to", b.Inbound, "from"),
			})
		}
		out = append(out, v)
	}
	return out
}

// either names the one of two conditions that holds, or returns "both" or "".
func either(a bool, nameA string, b bool, nameB string) string {
	switch {
	case a && b:
		return "both"
	case a:
		return nameA
	case b:
		return nameB
	}
	return ""
}
