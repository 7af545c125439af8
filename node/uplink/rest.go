package uplink

import (
	"sync"
	"time"

	"outrider/mesh/bundle"
)

// Bounds of the backoff before a parcel (a bundle or purge record from the core) that the node
// had no room for is downloaded again. The delays are long because the link may be billed by
// the byte.
const (
	backoffMin  = 10 * time.Minute
	backoffMax  = 2 * time.Hour
	maxBackoffs = 100_000 // parcels beyond this number are fetched again at every listing
)

// A parcelKey identifies a parcel. A bundle and its purge record share an ID but have different
// keys, because a node that reads a tag to which it has written receives both.
type parcelKey struct {
	ID    bundle.ID
	Purge bool
}

// parcelBackoffs tracks when each parcel that the node declined may be fetched again. It is
// kept in memory only, so the first listing after a restart fetches these parcels once more.
type parcelBackoffs struct {
	mu   sync.Mutex
	list map[parcelKey]parcelBackoff
}

// A parcelBackoff is the end and the length of one parcel's current delay.
type parcelBackoff struct {
	until time.Time
	delay time.Duration
}

// Add postpones a parcel, doubling its previous delay up to backoffMax.
func (p *parcelBackoffs) Add(k parcelKey) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.list == nil {
		p.list = map[parcelKey]parcelBackoff{}
	}
	before, again := p.list[k]
	if !again && len(p.list) >= maxBackoffs {
		return
	}
	long := min(max(2*before.delay, backoffMin), backoffMax)
	p.list[k] = parcelBackoff{time.Now().Add(long), long}
}

// Left returns the time until the parcel may be fetched again, or 0 if it may be fetched now.
func (p *parcelBackoffs) Left(k parcelKey) time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	return max(0, time.Until(p.list[k].until))
}

// Done forgets a parcel that the node has accepted.
func (p *parcelBackoffs) Done(k parcelKey) {
	p.mu.Lock()
	defer p.mu.Unlock()
	delete(p.list, k)
}
