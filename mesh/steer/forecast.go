package steer

import (
	"slices"
	"time"
)

// maxDays is the longest forecast; no file lives longer.
const maxDays = 366

// A Contact is a time in which parts could cross. One that lasts has no end.
type Contact struct {
	Start, End time.Time
	Rate       uint64 // bytes a second
}

// A Case is a file on its way.
type Case struct {
	Left     uint64 // bytes, with those of files that go before it
	Rate     uint64 // bytes a second when it moved last, 0 if that is not known
	Hours    Hours
	Contacts []Contact // with the nodes at the other end
}

// A Forecast says when a file will be there, if contacts go on as they were.
type Forecast struct {
	In       time.Duration
	Rate     uint64 // that was assumed
	Contacts int    // that it takes after the present one
	Seen     int    // past contacts that it rests on
}

// Forecast is false if there was no contact to go by. Contacts are taken to come as
// often and to last as long as those before did on average. The present one lasts for
// ever if it is the first, or longer than all before.
func (c Case) Forecast(now time.Time) (f Forecast, ok bool) {
	past, present := merge(c.Contacts)
	f = Forecast{Rate: c.Rate, Seen: len(past)}
	if f.Rate == 0 {
		for _, k := range c.Contacts {
			f.Rate = max(f.Rate, k.Rate)
		}
	}
	if f.Rate == 0 || len(past) == 0 && present.IsZero() {
		return Forecast{}, false
	}
	need := time.Duration(min((c.Left+f.Rate-1)/f.Rate, uint64(maxDays*day/time.Second))) * time.Second
	var linked, longest time.Duration
	for _, k := range past {
		linked, longest = linked+k.End.Sub(k.Start), max(longest, k.End.Sub(k.Start))
	}
	if len(past) == 0 || !present.IsZero() && now.Sub(present) > longest {
		f.In = c.Hours.Span(now, need)
		return f, true
	}
	length := max(linked/time.Duration(len(past)), time.Second)
	last, until := past[len(past)-1].End, present
	if present.IsZero() {
		until = now
	}
	gap := max(until.Sub(past[0].Start)-linked, 0) / time.Duration(len(past))
	wait := max(gap-now.Sub(last), gap/2) // one that is overdue is not the more certain for it
	if !present.IsZero() {
		rest := min(need, max(length-now.Sub(present), length/2))
		need, wait = need-rest, rest
		if need > 0 {
			wait += gap
		}
	}
	more := (need + length - 1) / length
	gaps := max(more-1, 0)
	if gap > 0 {
		gaps = min(gaps, maxDays*day/gap)
	}
	f.Contacts, f.In = int(more), c.Hours.Span(now, min(wait+need+gaps*gap, maxDays*day))
	return f, true
}

// merge joins contacts that overlap. It returns those that have ended, in their
// order, and when the present one began.
func merge(list []Contact) (past []Contact, present time.Time) {
	for _, k := range slices.SortedFunc(slices.Values(list), func(a, b Contact) int { return a.Start.Compare(b.Start) }) {
		if n := len(past) - 1; n >= 0 && !k.Start.After(past[n].End) {
			if !k.End.IsZero() && k.End.Before(past[n].End) {
				continue
			}
			k.Start, past = past[n].Start, past[:n]
		}
		if k.End.IsZero() {
			return past, k.Start
		}
		past = append(past, k)
	}
	return past, time.Time{}
}
