package steer

import (
	"slices"
	"time"
)

// maxDays is the longest forecast. No file lives longer.
const maxDays = 366

// A Contact is a period in which a file's chunks could be transferred. End is zero while it lasts.
type Contact struct {
	Start, End time.Time
	Rate       uint64 // bytes a second
}

// A Case holds the inputs for forecasting one file's arrival.
type Case struct {
	Left     uint64    // bytes to transfer, including those of files ahead of it
	Rate     uint64    // bytes a second when it last progressed; 0 if unknown
	Hours    Hours     // the daily window in which it may be transferred
	Contacts []Contact // past and present contacts with the nodes at the other end
}

// A Forecast estimates when a file will arrive, if contacts continue as before.
type Forecast struct {
	In       time.Duration // time until it is complete
	Rate     uint64        // assumed bytes a second
	Contacts int           // contacts needed after the present one
	Seen     int           // past contacts on which the estimate rests
}

// Forecast estimates the arrival. It returns false if there is no contact or rate to go by.
//
// Future contacts are assumed to have the average length and spacing of past ones. The present
// contact is assumed to last indefinitely if it is the first, or already longer than all
// before.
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
	wait := max(gap-now.Sub(last), gap/2) // an overdue contact is no more likely to come soon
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

// merge joins overlapping contacts. It returns those that have ended, in order, and the start
// of the present one, if any.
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
