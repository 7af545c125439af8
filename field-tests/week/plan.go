package week

import (
	"math/rand/v2"
	"slices"
	"time"
)

// A Config describes one simulated week.
type Config struct {
	Seed   uint64
	Days   int
	Trips  int           // outings a day, 1 or 2; an outing is a period in which the nodes are on
	Outing time.Duration // length of an outing
	Acts   int           // actions of each user in an outing
	Faults Faults

	// Forgets makes a killed node restart with the data that it had at its previous start. This
	// imitates a store that acknowledges writes that are not durable.
	Forgets bool
}

// Drawn returns the random configuration for a seed. Each kind of fault is on with probability 7/8.
func Drawn(seed uint64) Config {
	r := (&world{c: Config{Seed: seed}}).rand("week", 0)
	return Config{Seed: seed, Days: 7, Trips: 1 + r.IntN(2), Outing: time.Duration(20+r.IntN(100)) * time.Minute, Acts: 4 + r.IntN(12), Faults: allFaults &^ Faults(r.Uint32()&r.Uint32()&r.Uint32())}
}

// allFaults is the set of all kinds of faults.
const allFaults = Kills | Fulls | Clocks | Damage | Cuts | Revocations | Newcomer | Stick

// An event is an action scheduled at an offset from the start of the week.
type event struct {
	at time.Duration
	do func()
}

// A plan is the schedule of a week. It has one list of events for each actor, such as a user, a
// node or a disk. The events of a list run in order, and the lists run concurrently.
type plan struct {
	w     *world
	lists map[string][]event
}

func (p *plan) add(list string, at time.Duration, do func()) {
	p.lists[list] = append(p.lists[list], event{at, do})
}

// rand returns a generator derived from the seed, kind and n. Each kind of decision has its
// own, so that switching one fault on or off does not change the other events.
func (w *world) rand(kind string, n int) *rand.Rand {
	h := uint64(14695981039346656037)
	for _, c := range []byte(kind) {
		h = (h ^ uint64(c)) * 1099511628211
	}
	return rand.New(rand.NewPCG(w.c.Seed, h+uint64(n)))
}

// outings returns the offsets at which the nodes are switched on: each morning and, with two
// Trips, each afternoon.
func (w *world) outings() (out []time.Duration) {
	for day := range w.c.Days {
		midnight := time.Duration(day) * 24 * time.Hour
		for trip := range w.c.Trips {
			out = append(out, midnight+2*time.Hour+time.Duration(trip)*7*time.Hour)
		}
	}
	return out
}

// newPlan generates the schedule from the world's seed.
func newPlan(w *world) *plan {
	p := &plan{w: w, lists: map[string][]event{}}
	for i, begin := range w.outings() {
		p.drawPartitions(i, begin)
		for n, b := range w.boards {
			if w.joinTime(n) <= begin {
				p.outing(i, begin, b)
			}
		}
	}
	p.drawUnitEvents()
	for _, l := range p.lists {
		slices.SortStableFunc(l, func(a, b event) int { return int(a.at - b.at) })
	}
	return p
}

// joinTime returns the offset at which node n joins the unit. It is 0, except that with
// Newcomer the last node joins in the middle of the week.
func (w *world) joinTime(n int) time.Duration {
	if w.c.Faults.has(Newcomer) && n == len(names)-1 {
		return time.Duration(w.c.Days) * 12 * time.Hour
	}
	return 0
}

// drawPartitions plans which nodes are in range of each other during outing i. With Cuts, the
// nodes are dealt into three partitions four times. Otherwise all are in range.
func (p *plan) drawPartitions(i int, begin time.Duration) {
	r := p.w.rand("meetings", i)
	groups := make([]int, len(p.w.boards))
	turns := 1
	if p.w.c.Faults.has(Cuts) {
		turns = 4
	}
	for turn := range turns {
		if p.w.c.Faults.has(Cuts) {
			for n := range groups {
				groups[n] = r.IntN(3)
			}
		}
		now := slices.Clone(groups)
		p.add("air", begin+p.w.c.Outing*time.Duration(turn)/time.Duration(turns), func() { p.w.partition(now) })
	}
}

// outing plans outing i for one node: its start and stop, its user's actions and its faults.
func (p *plan) outing(i int, begin time.Duration, b *board) {
	r := p.w.rand("outing "+b.name, i)
	early, late := time.Duration(r.Int64N(int64(time.Minute))), time.Duration(r.Int64N(int64(time.Minute)))
	p.add("board "+b.name, begin+early, func() { p.w.start(b) })
	p.add("board "+b.name, begin+p.w.c.Outing+late, func() { p.w.halt(b) })
	for range p.w.c.Acts {
		at := begin + 2*time.Minute + time.Duration(r.Int64N(int64(p.w.c.Outing-2*time.Minute)))
		p.add("person "+b.name, at, p.drawAction(r, b.owner))
	}
	p.drawFaults(i, begin, b)
}

// drawAction returns a random user action: send, recall, log out or read.
func (p *plan) drawAction(r *rand.Rand, who *person) func() {
	switch d := r.IntN(100); {
	case d < 60:
		m := p.w.drawMessage(r, who)
		return func() { who.write(m) }
	case d < 65:
		pick := r.IntN(5)
		return func() { who.recall(pick) }
	case d < 68:
		return who.logout
	}
	return who.readMessages
}
