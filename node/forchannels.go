package node

import (
	"slices"
	"time"

	"outrider/media/cascade"
	"outrider/mesh/cla"
)

// channelTrust gives broadcast channels the admission and the secrets that links have.
type channelTrust struct {
	admission
	handover
	home *Home
}

func (t channelTrust) Keys() [][]byte { return gossipKeys(t.home.Network(), time.Time{}).All }

// callDemands lists what needs links on a broadcast channel. Typing indicators are not worth one.
func callDemands(bus *cascade.Bus) func(func(cla.Info) bool) []cascade.Demand {
	typing := cascade.TopicOf("typing", nil)
	return func(onDemand func(cla.Info) bool) []cascade.Demand {
		return slices.DeleteFunc(bus.Demands(onDemand), func(d cascade.Demand) bool { return d.Topic == typing })
	}
}
