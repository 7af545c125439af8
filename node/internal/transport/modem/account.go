package modem

import "time"

// accountMinutes exceeds an hour by the current minute, and by one in which a frame may
// have waited in the device for a free channel.
const accountMinutes = 62

// An account holds the airtime of the last hour. It follows the monotonic clock, so
// setting the time of a running node gives no new budget.
type account struct {
	begun   time.Time                     // of minutes[0]
	minutes [accountMinutes]time.Duration // the newest first
	prepaid time.Duration                 // saved for this minute, but not yet used
}

func restoreAccount(now time.Time, s State) account {
	a := account{begun: now.Add(-min(max(now.Sub(s.At), 0), 2*time.Hour))}
	for i, ms := range s.Airtime[:min(len(s.Airtime), accountMinutes)] {
		a.minutes[i] = time.Duration(min(max(ms, 0), time.Hour.Milliseconds())) * time.Millisecond
	}
	return a
}

func (a *account) advance(now time.Time) {
	if passed := now.Sub(a.begun) / time.Minute; passed > 0 {
		n := min(passed, accountMinutes)
		copy(a.minutes[n:], a.minutes[:])
		clear(a.minutes[:n])
		a.begun, a.prepaid = a.begun.Add(passed*time.Minute), 0
	}
}

func (a *account) used(now time.Time) (sum time.Duration) {
	a.advance(now)
	for _, d := range a.minutes {
		sum += d
	}
	return sum
}

// wait returns the time until cost fits into budget, or an hour if it never does.
func (a *account) wait(now time.Time, cost, budget time.Duration) time.Duration {
	excess := a.used(now) + cost - budget
	if excess <= 0 {
		return 0
	}
	for n := 1; n <= accountMinutes; n++ {
		excess -= a.minutes[accountMinutes-n]
		if excess <= 0 {
			return a.begun.Add(time.Duration(n) * time.Minute).Sub(now)
		}
	}
	return time.Hour
}

// charge adds airtime, and reports whether the account must be saved before it is used.
// A save includes ahead more, so that not every frame costs a write to the disk.
func (a *account) charge(now time.Time, cost, ahead time.Duration) (save bool) {
	a.advance(now)
	a.minutes[0] += cost
	a.prepaid -= cost
	if a.prepaid >= 0 {
		return false
	}
	a.prepaid = ahead
	return true
}

func (a *account) state(now time.Time) State {
	s, minutes := State{At: now.Add(a.begun.Sub(now)).Round(0)}, a.minutes // the wall clock may have been set
	minutes[0] += a.prepaid
	for _, d := range minutes {
		s.Airtime = append(s.Airtime, (d + time.Millisecond - 1).Milliseconds())
	}
	return s
}

// extraAirtime is the part of a device's last airtime report that the node did not send: the device's
// announcements, relayed packets and a paired phone's texts. The zero value is none.
type extraAirtime struct {
	amount   time.Duration
	reported time.Time
}

// airtimeReportPeriod is how often a Meshtastic device reports its airtime.
const airtimeReportPeriod = time.Minute

// used returns the amount until all of it is an hour old.
func (e extraAirtime) used(now time.Time) time.Duration {
	if now.Sub(e.reported) >= time.Hour {
		return 0
	}
	return e.amount
}
