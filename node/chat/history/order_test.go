package history

import (
	"cmp"
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"outrider/mesh/identity"
)

const day = 24 * 3600_000

var noon = clockReading{now: 1e12, longest: 30 * day}

// put places a record as order does, but for rows of one moment.
func put(c *ConvRecord, r *Record, at clockReading) uint64 {
	if r.Out {
		r.Moment = c.newMoment(r, at)
	}
	m := c.moment(r, at)
	c.Order, c.At = max(c.Order, byMoment|m<<slotBits), at.elapsed
	return m
}

// Writers whose clocks differ by days write while they have some of the others' messages.
// All place each message alike, and after everything that its writer had.
func TestAllSeeOneOrder(t *testing.T) {
	type writer struct {
		conv      ConvRecord
		off, sent int64
		has       map[int]bool
	}
	for seed := range uint64(100) {
		rnd := rand.New(rand.NewPCG(seed, 2))
		ws := make([]writer, 2+rnd.IntN(3*maxLanes))
		for i := range ws {
			ws[i] = writer{conv: ConvRecord{Order: rnd.Uint64N(1 << 62)}, off: rnd.Int64N(20*day) * int64(rnd.IntN(2)), has: map[int]bool{}}
		}
		var all []Record
		var elapsed int64
		for range 2000 {
			elapsed += rnd.Int64N(3000)
			i := rnd.IntN(len(ws))
			w := &ws[i]
			at := clockReading{noon.now + elapsed + w.off, elapsed, noon.longest}
			if n := rnd.IntN(len(all) + 1); n < len(all) && rnd.IntN(10) > 0 {
				if r := all[n]; !w.has[n] {
					if w.has[n] = true; put(&w.conv, &r, at) != r.Moment {
						t.Fatalf("seed %d: a reader puts message %d elsewhere than its writer", seed, n)
					}
				}
				continue
			}
			w.sent = max(w.sent+1, at.now)
			r := Record{Out: true, From: identity.DeviceID{byte(i)}, SentMS: w.sent}
			if end, m := w.conv.end(), put(&w.conv, &r, at); m <= end || m != r.Moment {
				t.Fatalf("seed %d: an answer stands at %d and says %d, after %d", seed, m, r.Moment, end)
			}
			r.Out, w.has[len(all)] = false, true
			all = append(all, r)
		}
	}
}

func TestRowsOfOneMomentStandAlike(t *testing.T) {
	rows := make([]*Record, 40)
	for i := range rows {
		rows[i] = &Record{From: identity.DeviceID{byte(i)}, SentMS: noon.now}
	}
	const order = byMoment | 5<<slotBits | firstSlot
	var want []*Record
	for _, first := range rows {
		for _, r := range rows {
			if r.Order = order; r != first {
				r.Order = breakTie(order, r, first)
			}
			if r.Order>>slotBits != order>>slotBits {
				t.Fatalf("%x has left its moment", r.Order)
			}
		}
		got := slices.SortedFunc(slices.Values(rows), func(a, b *Record) int { return cmp.Compare(a.Order, b.Order) })
		if want == nil {
			want = got
		} else if !slices.Equal(got, want) {
			t.Fatalf("another order when device %d comes first", first.From[0])
		}
	}
}

// After a clock that was years ahead, somebody who has nothing of the conversation is still seen.
func TestNothingNewStandsYearsBack(t *testing.T) {
	c := &ConvRecord{}
	ahead := put(c, &Record{From: identity.DeviceID{1}, SentMS: 2e12, Moment: 2e12}, noon)
	second := put(c, &Record{From: identity.DeviceID{2}, SentMS: 1e12 + 9, Moment: 1e12 + 9}, noon)
	third := put(c, &Record{From: identity.DeviceID{2}, SentMS: 1e12 + 10, Moment: 2e12 + 1}, noon)
	first := put(c, &Record{From: identity.DeviceID{2}, SentMS: 1e12 + 8, Moment: 1e12 + 8}, noon)
	if second <= ahead || first >= second || third <= second {
		t.Errorf("%d, then %d %d %d", ahead, first, second, third)
	}
}

// Whatever the order in which messages without a moment come, and whatever their senders' counts
// do, those of one device stand in the order it sent them.
func TestLanesKeepEachSendersOrder(t *testing.T) {
	type row struct {
		from, sent int64
		order      uint64
	}
	for seed := range uint64(300) {
		rnd := rand.New(rand.NewPCG(seed, 1))
		c := &ConvRecord{Order: rnd.Uint64N(100)} // an earlier version counted one by one
		sent := []int64{1e12, 1e12 + rnd.Int64N(1e6), 5}
		put(c, &Record{Out: true, From: identity.DeviceID{9}, SentMS: noon.now}, noon)
		var rows []row
		for range 40 {
			var batch []row
			for range 1 + rnd.IntN(30) {
				d := rnd.IntN(len(sent))
				switch rnd.IntN(40) {
				case 0:
					sent[d] += 366 * day // a clock that is ahead from now on
				case 1:
					sent[d] += rnd.Int64N(10 * day)
				default:
					sent[d] += 1 + rnd.Int64N(5000)
				}
				batch = append(batch, row{from: int64(d), sent: sent[d]})
			}
			rnd.Shuffle(len(batch), func(i, j int) { batch[i], batch[j] = batch[j], batch[i] })
			for _, b := range batch {
				b.order = put(c, &Record{From: identity.DeviceID{byte(b.from)}, SentMS: b.sent}, noon)
				rows = append(rows, b)
				if rnd.IntN(4) == 0 {
					own := put(c, &Record{Out: true, From: identity.DeviceID{9}, SentMS: noon.now + int64(len(rows))}, noon)
					if i := slices.IndexFunc(rows, func(r row) bool { return r.order >= own }); i >= 0 {
						t.Fatalf("seed %d: an answer stands at %d, before what was there: %+v", seed, own, rows[i])
					}
					rows = append(rows, row{from: -1, order: own})
				}
			}
		}
		slices.SortStableFunc(rows, func(a, b row) int { return cmp.Compare(a.order, b.order) })
		last := map[int64]row{}
		for _, r := range rows {
			if r.from >= 0 && (r.sent < last[r.from].sent || r.order == last[r.from].order) {
				t.Fatalf("seed %d: %+v stands after %+v", seed, r, last[r.from])
			}
			last[r.from] = r
		}
	}
}

// A hostile count or moment takes the order of nobody else.
func TestLanesBearAnyCount(t *testing.T) {
	for _, moment := range []uint64{0, 1, lastMoment - 1, lastMoment, math.MaxUint64} {
		c := &ConvRecord{}
		for _, sent := range []int64{0, 1<<63 - 1, 5, 1 << 62, 1<<63 - 1} {
			put(c, &Record{From: identity.DeviceID{1}, SentMS: sent, Moment: moment}, noon)
		}
		a := put(c, &Record{From: identity.DeviceID{2}, SentMS: 1e12}, noon)
		b := put(c, &Record{Out: true, SentMS: 1e12}, noon)
		d := put(c, &Record{From: identity.DeviceID{2}, SentMS: 1e12 + 2}, noon)
		late := put(c, &Record{From: identity.DeviceID{2}, SentMS: 1e12 + 1}, noon)
		if a >= b || b >= d || a >= late || late >= d || d >= 2*lastMoment {
			t.Errorf("moment %d: %d %d %d, and %d late", moment, a, b, d, late)
		}
	}
}
