package link

import (
	"time"

	"outrider/mesh/cla"
)

// Timing holds the timeouts and initial estimates of a link. They start from the link's class, and
// grow with its measured round trip.
type Timing struct {
	Settle     time.Duration // quiet time before roots are compared again
	Stall      time.Duration // without progress, after which a link is closed
	Request    time.Duration // for a neighbour to deliver, before another one is asked
	Redirect   time.Duration // for the target of a redirect to make progress with a file
	Query      time.Duration // that a replica waits for a path before it goes to a relay
	Direct     time.Duration // for a neighbour to acknowledge a direct delivery
	Credit     time.Duration // longest that received frames stay unacknowledged
	OfferDelay time.Duration // for offers on a redundant link, so that pushed copies arrive first
	rate       uint64        // bytes per second assumed at first
	AckEvery   uint64        // frames
}

// The shortest timeouts of any link, and the Timing.Query of a radio.
const (
	MinRequest  = 2 * time.Minute
	MinRedirect = 5 * time.Second
	MinDirect   = 2 * time.Second
	RadioQuery  = 20 * time.Second
)

var timings = map[cla.Class]Timing{
	cla.LAN: {
		Settle: time.Second, Stall: 30 * time.Second, Request: MinRequest, Redirect: MinRedirect, Query: time.Second, Direct: MinDirect,
		Credit: 50 * time.Millisecond, rate: 12_500_000, AckEvery: 8,
	},
	cla.WiFi: {
		Settle: 5 * time.Second, Stall: time.Minute, Request: MinRequest, Redirect: 30 * time.Second, Query: 3 * time.Second, Direct: 5 * time.Second,
		Credit: 100 * time.Millisecond, OfferDelay: time.Second, rate: 25_000, AckEvery: 1,
	},
	cla.Radio: {
		Settle: time.Minute, Stall: 5 * time.Minute, Request: 30 * time.Minute, Redirect: 2 * time.Minute, Query: RadioQuery, Direct: 5 * time.Second,
		Credit: 500 * time.Millisecond, OfferDelay: 10 * time.Second, rate: 2_400, AckEvery: 1,
	},
}

// A link's timeouts are at least so many round trips.
const (
	settleRoundTrips   = 2
	queryRoundTrips    = 3 // the answer may come from several hops away
	directRoundTrips   = 4 // a frame and its acknowledgement may each wait behind a full window
	redirectRoundTrips = 8
	stallRoundTrips    = 16
	requestRoundTrips  = 32

	longestRoundTrip = time.Minute // that counts, so that a neighbour cannot lengthen them at will
)

// timingOf returns the timeouts of a class, lengthened for a round trip.
func timingOf(c cla.Class, roundTrip time.Duration) Timing {
	t, ok := timings[c]
	if !ok {
		t = timings[cla.WiFi]
	}
	roundTrip = min(roundTrip, longestRoundTrip)
	t.Settle = max(t.Settle, settleRoundTrips*roundTrip)
	t.Query = min(max(t.Query, queryRoundTrips*roundTrip), RadioQuery) // this and the next also delay other links' bundles
	t.Direct = min(max(t.Direct, directRoundTrips*roundTrip), RadioQuery)
	t.Redirect = max(t.Redirect, redirectRoundTrips*roundTrip)
	t.Stall = max(t.Stall, stallRoundTrips*roundTrip)
	t.Request = max(t.Request, requestRoundTrips*roundTrip)
	return t
}
