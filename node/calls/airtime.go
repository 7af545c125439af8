package calls

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"outrider/media"
	"outrider/media/cascade"
	"outrider/media/rtc"
	"outrider/mesh"
)

const (
	callPackets = 100 // a second, in both directions together
	callLimit   = 90  // per cent of a channel's airtime that all calls together may take
)

// errNoAirtime refuses a call whose route is fast enough for one direction, but crosses a shared
// channel that has no room for both.
var errNoAirtime = errors.New("a radio channel has no room for this call")

// callShare returns the per cent of a shared channel that a call takes.
func callShare(c mesh.ChannelStatus) int {
	return int(2*rtc.CallRate*100/max(c.RateBps, 1)) + int(callPackets*c.Keying*100/time.Second)
}

// routeRefusal returns why a call cannot take a route, or nil if it can. A route that was not found
// has the rate 0. Linked says that this node has ordinary links, beside its shared channels.
//
// The route is taken to cross a channel that is about as fast as the route, or faster, and on
// which its end is a neighbour. Without links, every route crosses a channel.
func routeRefusal(way cascade.Way, channels []mesh.ChannelStatus, linked bool) error {
	var refusal error
	if way.Rate < rtc.CallRate {
		refusal = media.ErrNoLink
	}
	var full *mesh.ChannelStatus
	for _, c := range channels {
		leads := slices.Contains(c.Neighbours, way.Node) || !linked && len(c.Neighbours) > 0
		switch {
		case c.Packet || !leads || uint64(way.Rate) > 2*c.RateBps:
		case callShare(c)+c.CallPercent <= callLimit:
			return refusal
		default:
			full = &c
		}
	}
	if full == nil {
		return refusal
	}
	if refusal == nil {
		refusal = errNoAirtime
	}
	return fmt.Errorf("%w: it needs %d %% of the airtime on %s, and %d %% are free", refusal, callShare(*full), full.Name, max(callLimit-full.CallPercent, 0))
}
