package paths

import (
	"maps"
	"sync"
	"time"
)

// forgetAfter is how long the ledger keeps an unused account or track. No pause is longer.
const forgetAfter = 2 * time.Hour

// A Ledger keeps what a node spends on each of its channels within the shares of package airtime.
// Every channel has an account of its own, so traffic on one never delays traffic on another, and
// traffic on a fast path is not charged at all. Times are durations since any fixed moment. It is
// safe for concurrent use.
type Ledger struct {
	paths Finder

	mu       sync.Mutex
	accounts map[string]*account // by Channel.Name
	tracks   map[Track]*track
	repairs  map[bottleneck]*repairShares
}

// An account holds the shares of one channel.
type account struct {
	used     time.Duration
	receipts receiptShares
	mail     mailMeter
}

// NewLedger returns a ledger in which nothing is spent.
func NewLedger(paths Finder) *Ledger {
	return &Ledger{paths: paths, accounts: map[string]*account{}, tracks: map[Track]*track{}, repairs: map[bottleneck]*repairShares{}}
}

// accountOf needs l.mu.
func (l *Ledger) accountOf(now time.Duration, c Channel) *account {
	a := l.accounts[c.Name]
	if a == nil {
		maps.DeleteFunc(l.accounts, func(_ string, a *account) bool { return now-a.used > forgetAfter })
		a = &account{mail: mailMeter{since: now, total: c.Mail}}
		l.accounts[c.Name] = a
	}
	a.used = now
	return a
}

// cost is the bytes that a bundle is charged. On a radio that takes long to key, that is at least
// the keying of its frame and of the repairs.
func cost(c Channel, bytes int) int {
	return max(bytes, int(c.Keying.Seconds()*float64(c.RateBps)/8*3/2))
}

// period is how often bytes can be sent within a share of a channel.
func period(c Channel, bytes int, percent float64) time.Duration {
	return time.Duration(float64(bytes) * 8 * 100 / percent / float64(c.RateBps) * float64(time.Second))
}
