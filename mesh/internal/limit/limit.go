// Package limit is a rate limiter for deterministic components: it uses integers only,
// and is told the time.
package limit

import "time"

// A Bucket is a token bucket, kept as the time at which it is full again (the generic
// cell rate algorithm). The zero value is full.
type Bucket struct{ full time.Duration }

// Ready returns the time from which the bucket owes no more than burst.
func (b *Bucket) Ready(burst time.Duration) time.Duration { return b.full - burst }

// Charge takes out what needs cost to refill.
func (b *Bucket) Charge(now, cost time.Duration) { b.full = max(b.full, now) + cost }

// Allow admits one event in each period, and burst of them at once.
func (b *Bucket) Allow(now, period time.Duration, burst int) bool {
	if now < b.Ready(period*time.Duration(burst-1)) {
		return false
	}
	b.Charge(now, period)
	return true
}
