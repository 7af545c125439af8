package node

import (
	"slices"

	"outrider/media/cascade"
	"outrider/mesh/cla"
)

// channelTrust implements reach.Trust.
type channelTrust struct {
	admission
	handover
}

// callDemands lists what needs links on a broadcast channel. Typing indicators are not worth one.
func callDemands(bus *cascade.Bus) func(func(cla.Info) bool) []cascade.Demand {
	typing := cascade.TopicOf("typing", nil)
	return func(onDemand func(cla.Info) bool) []cascade.Demand {
		return slices.DeleteFunc(bus.Demands(onDemand), func(d cascade.Demand) bool { return d.Topic == typing })
	}
}
