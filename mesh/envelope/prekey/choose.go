package prekey

import (
	"time"

	"outrider/mesh/identity"
)

// Choose picks the prekey with which to start an epoch (key period) with a device. It prefers
// the newest prekey that is valid now. Next comes the newest future or expired one whose secret
// the owner still keeps, and then the last-resort prekey (the long-lived one with number 0), if
// allowed. If Choose returns nil, the caller must wait for keys.
func Choose(known []identity.PrekeyBundle, now time.Time, maxDelay time.Duration, allowLastResort bool) *identity.PrekeyBundle {
	var best, last *identity.PrekeyBundle
	for i, p := range known {
		switch {
		case p.Number == 0:
			// A bundle with another KEM is only a marker without a usable key; see Farewell.
			if p.KEM == KEMID {
				last = &known[i]
			}
		case !p.NotAfter.Add(maxDelay).After(now):
		case best == nil || preferPrekey(p, *best, now):
			best = &known[i]
		}
	}
	if best == nil && allowLastResort {
		return last
	}
	return best
}

// preferPrekey reports whether the first prekey is better than the second. A prekey that is
// currently valid wins, and then the higher number.
func preferPrekey(a, b identity.PrekeyBundle, now time.Time) bool {
	good := func(p identity.PrekeyBundle) bool { return !p.NotBefore.After(now) && p.NotAfter.After(now) }
	if good(a) != good(b) {
		return good(a)
	}
	return a.Number > b.Number
}
