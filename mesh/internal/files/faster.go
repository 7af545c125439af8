package files

import (
	"maps"
	"time"

	"outrider/mesh/blob"
	"outrider/mesh/internal/step"
)

// A node on several channels requests a file on the fastest one that offers it. A slower one is
// used only when that has stopped delivering.

const (
	// A channel has stopped after silentFor and the airtime of silentLeaves without a piece.
	silentFor    = 30 * time.Second
	silentLeaves = 4
	// maxQueued is how long a file waits there behind others. Its holder may have left.
	maxQueued = 10 * time.Minute
	maxOffers = 256
)

// An offer is the fastest channel on which a file was announced or sent lately.
type offer struct {
	rate  int64 // bytes per second
	at    step.Time
	until step.Time
}

type offers map[blob.Root]offer

// muchFaster reports whether one rate is another channel's, and not a new estimate of the same.
func muchFaster(a, b int64) bool { return a > 2*b }

// HeardOnChannel records that the bundle or a piece of a file came on a channel with some rate.
func (fs *Table) HeardOnChannel(root blob.Root, rate int64) {
	now := fs.env.Now
	heard := offer{rate, now, now.Add(silentFor + silentLeaves*blob.LeafSize*time.Second/time.Duration(max(rate, 1)))}
	maps.DeleteFunc(fs.offers, func(root blob.Root, o offer) bool {
		st := fs.byRoot[root]
		return o.until <= now || st != nil && st.have != nil && st.have.Full()
	})
	for other, o := range fs.offers { // a channel delivers one file after another
		if !muchFaster(o.rate, rate) && !muchFaster(rate, o.rate) {
			fs.offers[other] = offer{o.rate, o.at, max(o.until, min(heard.until, o.at.Add(maxQueued)))}
		}
	}
	if fs.offers == nil {
		fs.offers = offers{}
	}
	old, known := fs.offers[root]
	if known && !muchFaster(old.rate, rate) || !known && len(fs.offers) < maxOffers {
		fs.offers[root] = heard
	}
}

// comesFaster reports whether a file is expected on a channel that is much faster than a rate.
func (fs *Table) comesFaster(st *file, rate int64, now step.Time) bool {
	o := fs.offers[st.desc.Root]
	return now < o.until && muchFaster(o.rate, rate)
}
