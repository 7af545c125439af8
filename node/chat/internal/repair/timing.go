package repair

import (
	"time"

	"outrider/mesh/airtime"
	"outrider/node/internal/base/backoff"
)

const (
	// MinPatience is how long the receipt of an urgent message may take on a fast path, and
	// routinePatience that of any other.
	MinPatience     = 8 * time.Second
	routinePatience = 30 * time.Second
	// On a slow path, a receipt may also take some rounds, in each of which every sender has the
	// airtime for one receipt. Urgent receipts need only a part of a round.
	routineRounds       = 4
	urgentRoundsDivisor = 3
	overdraftRounds     = 2
	// receiptBytes is the size with which the ledger of package paths paces receipts.
	receiptBytes = 450

	// minGrace is how long a reader on a fast path waits for a key that a query has overtaken. A
	// slow path adds the airtime of wrapBytes.
	minGrace  = 4 * time.Second
	wrapBytes = 2000
	// keyAirtimes allows for a key's frames, their repair under heavy loss, and other traffic.
	keyAirtimes = 6
	// KeyGrace is how much longer it may wait while other mail is arriving.
	KeyGrace = 20 * time.Second
	// backlogBytes is what a slow path may have to carry after an outage before a key gets its turn.
	backlogBytes = 100_000
)

var (
	// QueryPause separates the queries to a device that bring no progress, and its rechecks.
	QueryPause = backoff.Exponential{Min: 20 * time.Second, Max: 4 * time.Hour}
	// ResendPause separates the encryptions of a message that a reader cannot open.
	ResendPause = backoff.Exponential{Min: 10 * time.Second, Max: 24 * time.Hour}
	// AbsentPause replaces ResendPause for a bundle that the mesh should deliver, but does not.
	AbsentPause = backoff.Exponential{Min: time.Hour, Max: 24 * time.Hour}
)

// A Path describes the slowest radio channel on the way to a reader. The zero value is a fast path.
type Path struct {
	RateBps uint64
	Senders int // the devices that share the channel
}

// Airtime returns how long some bytes occupy the path.
func (p Path) Airtime(bytes uint64) time.Duration {
	if p.RateBps == 0 {
		return 0
	}
	return time.Duration(float64(bytes) * 8 / float64(p.RateBps) * float64(time.Second))
}

// round returns the time in which every sender can send some bytes within a share of the path.
func (p Path) round(bytes uint64, percent float64) time.Duration {
	return time.Duration(float64(p.Airtime(bytes)) * float64(p.Senders) * 100 / percent)
}

// Patience returns how long an author waits for a receipt before it sends a query.
func (p Path) Patience(urgent bool) time.Duration {
	round := p.round(receiptBytes, airtime.Receipts)
	if urgent {
		return MinPatience + round/urgentRoundsDivisor
	}
	return routinePatience + round*routineRounds
}

// Overdraft returns how much longer an urgent receipt may take on a packet radio if its sender has
// confirmed other mail within that time, and so has overdrawn its share already.
func (p Path) Overdraft() time.Duration {
	return p.round(receiptBytes, airtime.Receipts) * overdraftRounds
}

// Grace returns how long a reader waits before it reports that it lacks a message.
func (p Path) Grace() time.Duration { return minGrace + p.Airtime(wrapBytes) }

// KeyPause returns how old a key for all senders must be before a repair replaces it. Until then its
// wraps may be on their way, and keys that followed each other faster would never all arrive. It grows
// with the earlier repairs of the message.
func (p Path) KeyPause(repairs int) time.Duration {
	first := keyAirtimes * p.Airtime(uint64(p.Senders)*wrapBytes)
	return backoff.Exponential{Min: first, Max: 2 * first}.After(repairs + 1)
}

// Backlog returns how much longer it waits for a query of some age. Whatever has held up the query
// has held up other mail too, which is still arriving.
func (p Path) Backlog(age time.Duration) time.Duration { return min(age, p.Airtime(backlogBytes)) }
