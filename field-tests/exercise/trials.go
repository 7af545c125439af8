package exercise

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"outrider/node/api/wire"
)

// Trials measure direct messages between the first node and the last. The zero value has none.
type Trials struct {
	// FileBytes is the size of a file for the last node. FLASH goes both ways before it, and beside it.
	FileBytes  int
	FlashEvery time.Duration
	// Trips is how often the last Travellers nodes leave together and come back. The first time, a file is
	// on its way. During each trip both sides write a text and a FLASH. It needs a MovingField.
	Trips, Travellers int
	// Patience is how long a delivery may take before it counts as Never.
	Patience time.Duration
}

// A MovingField is a Field whose nodes can move out of range.
type MovingField interface {
	// Part puts the nodes from a number on out of range of those before it. 0 brings all back.
	Part(from int)
}

// A TrialResult has the delays of Trials.
type TrialResult struct {
	Alone         Delays        // of FLASH before the file
	With, Against Delays        // of FLASH beside the file: in its direction, and in the other
	File          time.Duration // of that file
	Stalls        uint64        // links that nodes closed as stalled, before anybody moved
	Contact       Delays        // of FLASH, from the end of its trip
	Other         Delays        // of the texts and of the file of the trips
}

// Beside returns the delays of FLASH beside the file, in both directions.
func (r TrialResult) Beside() Delays { return merge(r.With, r.Against) }

func merge(all ...Delays) Delays { return slices.Sorted(slices.Values(slices.Concat(all...))) }

func (r TrialResult) String() string {
	beside := r.Beside()
	return fmt.Sprintf("FLASH alone %v, p95 %v; beside the file %v, p95 %v of %d; file %v; after a trip %v, p80 %v, slowest %v",
		r.Alone.Percentile(50), r.Alone.Percentile(95), beside.Percentile(50), beside.Percentile(95), len(beside),
		r.File.Round(100*time.Millisecond), r.Contact.Percentile(50), r.Contact.Percentile(80), r.Contact.Percentile(100))
}

// Check fails unless everything has arrived, and no working link was closed.
func (r TrialResult) Check() (err error) {
	all := merge(r.Alone, r.Beside(), r.Contact, r.Other, Delays{r.File})
	if all.Arrived() < len(all) {
		err = fmt.Errorf("%d of %d deliveries in the trials", all.Arrived(), len(all))
	}
	if r.Stalls > 0 {
		err = errors.Join(err, fmt.Errorf("%d links were closed as stalled while their nodes were in range, want none", r.Stalls))
	}
	return err
}

const (
	pairsAlone   = 10               // of FLASH, one each way
	shortestTrip = 20 * time.Second // the nodes still list each other
	longestTrip  = 5 * time.Minute  // all links and contacts have timed out
	stopover     = 20 * time.Second // between two trips
)

// A trial is the state of Trials. After an error, its methods send nothing and do not wait.
type trial struct {
	*run
	plan        Trials
	first, last *member
	err         error
}

// A letter is a direct text or file.
type letter struct {
	key    string
	reader *member
	from   time.Time // its delay counts from then
}

func (r *run) try(p Trials) (res TrialResult, err error) {
	if p == (Trials{}) {
		return res, nil
	}
	t := &trial{run: r, plan: p, first: r.members[0], last: r.members[r.Nodes-1]}
	res.Other = t.await(t.writeBothWays("routine")) // makes the conversation's keys
	there, back := t.flashWhile(func(pairs int) bool { return pairs < pairsAlone })
	res.Alone = t.await(slices.Concat(there, back))

	file := t.sendFile("beside.jpg", p.FileBytes)
	there, back = t.flashWhile(func(int) bool { return !file.arrived() && time.Since(file.from) < p.Patience })
	res.File = t.await([]letter{file})[0]
	res.With, res.Against = t.await(there), t.await(back)
	res.Stalls = t.countStalls()

	for trip := range p.Trips {
		flashes, others := t.travel(trip == 0)
		res.Contact = merge(res.Contact, t.await(flashes))
		res.Other = merge(res.Other, t.await(others))
		pause(t.ctx, stopover)
	}
	return res, t.err
}

func (l letter) arrived() bool { return !l.reader.arrival(l.key).IsZero() }

func (t *trial) writeTo(by, reader *member, precedence string) letter {
	l := letter{key: t.text(precedence), reader: reader, from: time.Now()}
	if t.err == nil {
		t.err = by.do(t.ctx, "POST", "messages", object{"to": reader.name, "text": l.key, "precedence": precedence}, nil)
	}
	return l
}

func (t *trial) writeBothWays(precedence string) []letter {
	return []letter{t.writeTo(t.first, t.last, precedence), t.writeTo(t.last, t.first, precedence)}
}

func (t *trial) sendFile(name string, size int) letter {
	l := letter{key: name, reader: t.last, from: time.Now()}
	if t.err == nil {
		t.err = t.first.upload(t.ctx, name, "to="+t.last.name, size)
	}
	return l
}

// flashWhile has the two nodes write FLASH in turn, at least once each.
func (t *trial) flashWhile(more func(pairs int) bool) (there, back []letter) {
	for t.err == nil && pause(t.ctx, t.plan.FlashEvery) {
		if len(there) > 0 && !more(len(there)) {
			break
		}
		there = append(there, t.writeTo(t.first, t.last, "flash"))
		pause(t.ctx, t.plan.FlashEvery)
		back = append(back, t.writeTo(t.last, t.first, "flash"))
	}
	return there, back
}

// await returns the delays of letters, when all have arrived or the patience has ended.
func (t *trial) await(letters []letter) (d Delays) {
	until(t.ctx, t.plan.Patience, func() bool {
		return t.err != nil || !slices.ContainsFunc(letters, func(l letter) bool { return !l.arrived() })
	})
	for _, l := range letters {
		delay := Never
		if l.arrived() {
			delay = max(l.reader.arrival(l.key).Sub(l.from), 0)
		}
		d = append(d, delay)
	}
	slices.Sort(d)
	return d
}

func (t *trial) countStalls() (stalls uint64) {
	for _, m := range t.unit() {
		var health wire.Health
		t.err = errors.Join(t.err, m.do(t.ctx, "GET", "health", nil, &health))
		stalls += health.Counters.Stalls
	}
	return stalls
}

// travel plays one trip, and returns its mail at the moment when the travellers are back.
func (t *trial) travel(withFile bool) (flashes, others []letter) {
	field, ok := t.field.(MovingField)
	if !ok {
		t.err = errors.New("the nodes of this field cannot move")
		return nil, nil
	}
	if withFile {
		others = append(others, t.sendFile("interrupted.jpg", t.plan.FileBytes/2))
		pause(t.ctx, 3*t.plan.FlashEvery)
	}
	field.Part(t.Nodes - t.plan.Travellers)
	away := shortestTrip + t.drawDuration(longestTrip-shortestTrip)
	written := t.drawDuration(away)
	pause(t.ctx, written)
	others = append(others, t.writeBothWays("routine")...)
	flashes = t.writeBothWays("flash")
	pause(t.ctx, away-written)
	field.Part(0)
	for i := range flashes {
		flashes[i].from = time.Now()
	}
	return flashes, others
}

func (t *trial) drawDuration(most time.Duration) time.Duration {
	return time.Duration(t.draw(int(most/time.Millisecond))) * time.Millisecond
}
