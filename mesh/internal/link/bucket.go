package link

import (
	"time"

	"outrider/mesh/internal/step"
)

const minuteTokens = 60 * 1000 // a bucket's unit: one millisecond of its rate

// A Bucket is a token bucket for bundles and bytes, in integer arithmetic. The zero value is full.
type Bucket struct {
	bundles, bytes int64 // in units of 1/minuteTokens
	at             step.Time
	begun          bool
}

// Take charges one bundle of size bytes, and reports whether it was within the rate.
func (b *Bucket) Take(now step.Time, r step.Rate, size int64) bool {
	if !b.begun {
		b.bundles = r.Bundles * minuteTokens
		b.bytes = r.Bytes * minuteTokens
		b.begun = true
	}
	ms := min(now.Sub(b.at), time.Minute).Milliseconds()
	if b.at == 0 || ms > 0 {
		b.bundles = min(b.bundles+ms*r.Bundles, r.Bundles*minuteTokens)
		b.bytes = min(b.bytes+ms*r.Bytes, r.Bytes*minuteTokens)
		b.at = now
	}
	if b.bundles < minuteTokens || b.bytes < size*minuteTokens {
		return false
	}
	b.bundles -= minuteTokens
	b.bytes -= size * minuteTokens
	return true
}
