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

// A Channel is a shared channel with the present estimate of its rate.
type Channel struct {
	ID   uint64 // differs between the channels of a node
	Rate int64  // bytes per second
}

// muchFasterThan reports whether c is another channel, with over twice the rate.
func (c Channel) muchFasterThan(other Channel) bool { return c.ID != other.ID && c.Rate > 2*other.Rate }

// An offer is the fastest channel on which a file was announced or sent lately.
type offer struct {
	on    Channel
	at    step.Time
	until step.Time
}

type offers map[blob.Root]offer

// HeardOnChannel records that the bundle or a piece of a file came on a channel.
func (fs *Table) HeardOnChannel(root blob.Root, on Channel) {
	now := fs.env.Now
	heard := offer{on, now, now.Add(silentFor + silentLeaves*blob.LeafSize*time.Second/time.Duration(max(on.Rate, 1)))}
	maps.DeleteFunc(fs.offers, func(root blob.Root, o offer) bool {
		st := fs.byRoot[root]
		return o.until <= now || st != nil && st.have != nil && st.have.Full()
	})
	for other, o := range fs.offers { // a channel delivers one file after another
		if o.on.ID == on.ID {
			fs.offers[other] = offer{on, o.at, max(o.until, min(heard.until, o.at.Add(maxQueued)))}
		}
	}
	if fs.offers == nil {
		fs.offers = offers{}
	}
	old, known := fs.offers[root]
	if known && !old.on.muchFasterThan(on) || !known && len(fs.offers) < maxOffers {
		fs.offers[root] = heard
	}
}

// comesFaster reports whether a file is expected on a channel that is much faster than another.
func (fs *Table) comesFaster(st *file, than Channel, now step.Time) bool {
	o := fs.offers[st.desc.Root]
	return now < o.until && o.on.muchFasterThan(than)
}
