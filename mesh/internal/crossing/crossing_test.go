package crossing

import (
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"outrider/mesh/internal/broadcast"
)

// A model is a store with a queue in front of an engine's set.
type model struct {
	Queue
	channel Channel
	now     time.Duration
	stored  map[broadcast.Key]bool
	set     map[broadcast.Key]bool
	newest  map[Series]broadcast.Key
	series  map[broadcast.Key]Series
	order   map[broadcast.Key]uint64
	keys    broadcast.Key

	spareAirtime time.Duration
	turns        map[Series]int
}

func newModel(c Channel) *model {
	return &model{
		channel: c, stored: map[broadcast.Key]bool{}, set: map[broadcast.Key]bool{},
		newest: map[Series]broadcast.Key{}, series: map[broadcast.Key]Series{}, turns: map[Series]int{}, order: map[broadcast.Key]uint64{},
	}
}

func (m *model) write(class broadcast.Class, series Series, spare bool) broadcast.Key {
	m.keys++
	m.stored[m.keys], m.series[m.keys], m.order[m.keys] = true, series, uint64(m.keys)
	m.Add(m.now, Entry{Item: broadcast.Item{Key: m.keys, Class: class, Size: 300, Order: uint64(m.keys)}, Spare: spare}, series)
	if series != 0 {
		m.remove(m.newest[series])
		m.newest[series] = m.keys
	}
	return m.keys
}

func (m *model) remove(key broadcast.Key) {
	if m.stored[key] && m.Remove(key) {
		delete(m.set, key)
	}
	delete(m.stored, key)
}

func (m *model) purge(key broadcast.Key) {
	m.Purged(key)
	delete(m.set, key)
	delete(m.stored, key)
}

// rekey gives every stored item a new key. What had not entered must not enter by that.
func (m *model) rekey(t *testing.T) {
	t.Helper()
	var items []broadcast.Item
	hadEntered := map[broadcast.Key]bool{}
	for _, old := range slices.Sorted(maps.Keys(m.stored)) {
		m.keys++
		delete(m.stored, old)
		m.stored[m.keys], m.series[m.keys], m.order[m.keys] = true, m.series[old], m.order[old]
		m.newest[m.series[old]] = m.keys
		hadEntered[m.keys] = m.set[old]
		items = append(items, broadcast.Item{Key: m.keys, Order: m.order[old]})
	}
	clear(m.set)
	for _, it := range m.Rekey(items) {
		m.set[it.Key] = true
	}
	for key, want := range hadEntered {
		if m.set[key] != want {
			t.Fatalf("item %d is in the set after a new secret: %t, want %t", key, m.set[key], want)
		}
	}
}

func (m *model) pass(t *testing.T, d time.Duration) {
	t.Helper()
	for end := m.now + d; ; {
		enter, forget, next := m.Poll(m.now, m.channel)
		for _, key := range forget {
			if m.stored[key] {
				t.Fatalf("item %d is forgotten although it is stored", key)
			}
			delete(m.set, key)
		}
		for _, e := range enter {
			if !m.stored[e.Key] || m.set[e.Key] {
				t.Fatalf("item %d enters, but is gone or has entered before", e.Key)
			}
			m.set[e.Key] = true
			m.turns[m.series[e.Key]]++
			if e.Spare && !e.Known {
				m.spareAirtime += m.channel.cost(e.Item, 1000)
			}
		}
		if next <= m.now {
			t.Fatalf("at %v the next poll is at %v", m.now, next)
		}
		m.now = min(next, end)
		if next > end {
			return
		}
	}
}

var narrow = Channel{Rate: 1200, Keying: 100 * time.Millisecond, Nodes: 4}

func TestEverythingStoredEntersAndNothingElseStays(t *testing.T) {
	for seed := range uint64(200) {
		r, m := rand.New(rand.NewPCG(seed, 0)), newModel(narrow)
		for range 300 {
			some := broadcast.Key(1 + r.IntN(int(m.keys)+1))
			switch r.IntN(10) {
			case 0:
				m.write([]broadcast.Class{broadcast.Mail, broadcast.Receipt, broadcast.Large}[r.IntN(3)], 0, true)
			case 1, 2, 3:
				m.write(broadcast.Live, Series(1+r.IntN(4)), r.IntN(4) == 0)
			case 4:
				m.remove(some)
			case 5:
				m.purge(some)
			case 6:
				m.Named(some)
			case 7:
				if r.IntN(5) == 0 {
					m.rekey(t)
				}
			default:
				m.channel.Load = r.IntN(100)
				m.pass(t, time.Duration(r.IntN(20_000))*time.Millisecond)
			}
		}
		m.Release()
		m.pass(t, time.Hour)
		if len(m.set) != len(m.stored) || !m.Idle() {
			t.Fatalf("seed %d: %d items are stored and %d in the set; idle %t", seed, len(m.stored), len(m.set), m.Idle())
		}
		for key := range m.stored {
			m.remove(key)
		}
		m.pass(t, time.Second)
		if left := len(m.set) + len(m.tracks) + len(m.entered); left > 0 {
			t.Fatalf("seed %d: %d entries are left of an empty store", seed, left)
		}
	}
}

func TestSpareCopiesWaitAndKeepToTheirShare(t *testing.T) {
	m := newModel(narrow)
	first := m.write(broadcast.Mail, 0, true)
	m.pass(t, SpareDelay-time.Second)
	if m.set[first] {
		t.Fatal("a spare copy enters before its readers could confirm it")
	}
	for range 3600 {
		m.write(broadcast.Mail, 0, true)
		m.pass(t, time.Second)
	}
	if percent := 100 * m.spareAirtime.Seconds() / time.Hour.Seconds(); !m.set[first] || percent < .71 || percent > .79 {
		t.Errorf("spare copies take %.2f %%, want a quarter of 3", percent)
	}
	before := m.spareAirtime
	m.channel.Load = spareLoad
	m.pass(t, time.Hour)
	if m.spareAirtime > before {
		t.Error("spare copies enter a busy channel")
	}
}

func TestEverySeriesGetsItsTurn(t *testing.T) {
	for load, share := range map[int]float64{0: positionShare, 60: positionShare / 4.0} {
		m := newModel(narrow)
		m.channel.Load = load
		const series, unread = 20, Series(99)
		for range 360 {
			for s := range Series(series) {
				m.write(broadcast.Live, s+1, false)
				m.pass(t, 10*time.Second/series)
			}
			m.write(broadcast.Live, unread, true)
		}
		each := share / 1000 * time.Hour.Seconds() / narrow.cost(broadcast.Item{Size: 300}, 1000).Seconds() / series
		for s := range Series(series) {
			if turns := float64(m.turns[s+1]); turns < each-2 || turns > each+2 {
				t.Errorf("load %d: series %d had %.0f turns, want %.1f", load, s+1, turns, each)
			}
		}
		if m.turns[unread] > 0 || len(m.set) != series {
			t.Errorf("load %d: %d positions without a reader have entered, and the set has %d", load, m.turns[unread], len(m.set))
		}
	}
}
