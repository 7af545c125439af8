package paths

import (
	"math/bits"
	"time"

	"outrider/mesh/airtime"
	"outrider/mesh/identity"
)

const (
	// exchangeBytes is the airtime of a short query, its answer and their two purges.
	exchangeBytes = 800
	// pageBytes is a full page of a recheck with its answer.
	pageBytes = 6000
	// A notice with its purge has noticeBytes, and entryBytes for each message.
	noticeBytes, entryBytes = 400, 14
	// minQueryInterval is the time in which a device earns one query on a fast path.
	minQueryInterval = 5 * time.Second
	// A device saves up as many queries as take burstAirtime, within these bounds.
	burstAirtime       = time.Second
	minBurst, maxBurst = 2, 32
	// savingFor is how long a device counts as saving for a notice after it has asked. It asks every minute.
	savingFor = 2 * time.Minute
)

// A bottleneck names the account that repair on a path is charged to. Unlike receipts, repair also
// spares slow links and distant nets. The zero value stands for all fast paths.
type bottleneck struct {
	channel string // the one that the mail enters; empty if it takes only links
	// slower is set if a link or a distant net is slower than that channel. It is the binary logarithm
	// of that rate, so paths share an account only if a query costs them about the same.
	slower int
}

func bottleneckOf(p Path) bottleneck {
	switch p.RateBps {
	case 0:
		return bottleneck{}
	case p.Channel.RateBps:
		return bottleneck{channel: p.Channel.Name}
	}
	return bottleneck{channel: p.Channel.Name, slower: bits.Len64(p.RateBps)}
}

// repairRound is the time in which every node on a path can send some bytes within a share.
func repairRound(p Path, bytes int, percent float64) time.Duration {
	nodes := max(2, p.Channel.Nodes)
	return time.Duration(float64(p.Airtime(uint64(bytes))) * float64(nodes) * 100 / percent)
}

// repairShares holds the node's shares of end-to-end repair at one bottleneck. The devices that need
// queries or notices have equal parts, so one with many absent readers cannot starve another.
type repairShares struct {
	debts     map[identity.DeviceID]queryDebt // without the devices that have none
	settled   time.Duration                   // when the debts were last reduced
	savers    map[identity.DeviceID]noticeSaver
	pagesPaid time.Duration // when the airtime of the answered pages is earned
}

// A queryDebt counts the queries of a device that are not earned back.
type queryDebt struct {
	routine float64
	reserve float64 // urgent queries beyond the burst
}

// usesReserve tells whether a query is charged to the reserve: an urgent one that would otherwise wait longer.
func (d queryDebt) usesReserve(urgent bool, burst float64) bool {
	return urgent && d.routine+1 > burst && d.reserve < d.routine
}

type noticeSaver struct{ asked, sent time.Duration }

// repairsOn needs l.mu.
func (l *Ledger) repairsOn(p Path) *repairShares {
	at := bottleneckOf(p)
	if l.repairs[at] == nil {
		l.repairs[at] = &repairShares{debts: map[identity.DeviceID]queryDebt{}, savers: map[identity.DeviceID]noticeSaver{}}
	}
	return l.repairs[at]
}

func queryBurst(p Path) float64 {
	return float64(min(max(burstAirtime/max(1, p.Airtime(exchangeBytes)), minBurst), maxBurst))
}

// queryInterval is the time in which each device with a debt earns one query.
func (r *repairShares) queryInterval(p Path) float64 {
	round := repairRound(p, exchangeBytes, airtime.RepairQueries)
	return float64(max(minQueryInterval, round*time.Duration(len(r.debts))))
}

// settle reduces the debts by what the devices have earned.
func (r *repairShares) settle(now time.Duration, p Path) {
	earned := float64(max(0, now-r.settled)) / r.queryInterval(p)
	r.settled = max(r.settled, now)
	for device, d := range r.debts {
		d.routine = max(0, min(d.routine-earned, queryBurst(p))) // a higher rate had a larger burst
		d.reserve = max(0, d.reserve-earned)
		r.debts[device] = d
		if d == (queryDebt{}) {
			delete(r.debts, device)
		}
	}
}

// QueryWait returns how long a device's query on a path has to wait for airtime. Queries for urgent
// messages have a reserve of the same size, so that neither kind waits for more than one query to be earned.
func (l *Ledger) QueryWait(now time.Duration, from identity.DeviceID, p Path, urgent bool) time.Duration {
	l.mu.Lock()
	defer l.mu.Unlock()
	r, burst := l.repairsOn(p), queryBurst(p)
	r.settle(now, p)
	d := r.debts[from]
	owed := d.routine
	if d.usesReserve(urgent, burst) {
		owed = d.reserve
	}
	return time.Duration(max(0, owed+1-burst) * r.queryInterval(p))
}

// QuerySent charges a query for which QueryWait has returned 0.
func (l *Ledger) QuerySent(from identity.DeviceID, p Path, urgent bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	r := l.repairsOn(p)
	d := r.debts[from]
	if d.usesReserve(urgent, queryBurst(p)) {
		d.reserve++
	} else {
		d.routine++
	}
	r.debts[from] = d
}

// RefundQuery takes back the charge for a query that has found a fault.
func (l *Ledger) RefundQuery(from identity.DeviceID, p Path) {
	l.mu.Lock()
	defer l.mu.Unlock()
	r := l.repairsOn(p)
	if d, owes := r.debts[from]; owes {
		d.routine = max(0, d.routine-1)
		r.debts[from] = d
	}
}

// PageWait returns how long the next page of any recheck on a path has to wait for airtime.
func (l *Ledger) PageWait(now time.Duration, p Path) time.Duration {
	l.mu.Lock()
	defer l.mu.Unlock()
	return max(0, l.repairsOn(p).pagesPaid-now)
}

// PageAnswered charges a full page of a recheck, with its answer.
func (l *Ledger) PageAnswered(now time.Duration, p Path) {
	l.mu.Lock()
	defer l.mu.Unlock()
	r := l.repairsOn(p)
	r.pagesPaid = max(r.pagesPaid, now) + repairRound(p, pageBytes, airtime.RepairPages)
}

// TakeNotice tells whether a device has saved up the airtime for a notice about some messages, which
// it has owed since some time. If so, the notice is charged.
func (l *Ledger) TakeNotice(now time.Duration, from identity.DeviceID, p Path, since time.Duration, entries int) bool {
	if p.RateBps == 0 {
		return true
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	r := l.repairsOn(p)
	own := r.savers[from]
	own.asked = now
	r.savers[from] = own
	saving := 0
	for _, s := range r.savers {
		if now-s.asked <= savingFor {
			saving++
		}
	}
	pause := repairRound(p, noticeBytes+entries*entryBytes, airtime.RepairNotices) * time.Duration(saving)
	if now < max(since, own.sent)+pause {
		return false
	}
	r.savers[from] = noticeSaver{asked: now, sent: now}
	return true
}
