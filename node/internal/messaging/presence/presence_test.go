package presence

import (
	"slices"
	"testing"
	"time"

	"outrider/node/api/wire"
	"outrider/node/chat"
)

var noon = time.Date(2026, 3, 4, 12, 0, 0, 0, time.UTC)

func TestOnlyAPersonsOwnPositionCountsAsHearingThem(t *testing.T) {
	for name, c := range map[string]struct {
		fix    chat.Fix
		counts bool
	}{
		"a node's receiver": {chat.Fix{Source: chat.SourceGPS}, false},
		"an unknown source": {chat.Fix{}, false},
		"a phone":           {chat.Fix{Source: chat.SourcePhone}, true},
		"typed":             {chat.Fix{Source: chat.SourceEntered}, true},
		"a TAK client":      {chat.Fix{Source: chat.SourceGPS, Callsign: "RAVEN"}, true},
	} {
		c.fix.At = noon
		m := chat.Message{Sent: noon.Add(time.Hour), Location: &chat.Location{Live: true, Fix: &c.fix}}
		want := fixTimes{newest: noon}
		if c.counts {
			want.byPerson = noon
		}
		if got := newestFixes([]chat.Message{m})[m.From.ID]; got != want {
			t.Errorf("%s: got %+v, want %+v", name, got, want)
		}
	}
}

func TestAFixIsNoNewerThanItsMessage(t *testing.T) {
	m := chat.Message{Sent: noon, Location: &chat.Location{Live: true, Fix: &chat.Fix{At: noon.AddDate(1, 0, 0), Source: chat.SourcePhone}}}
	if got := newestFixes([]chat.Message{m})[m.From.ID].byPerson; !got.Equal(noon) {
		t.Errorf("heard at %v, want %v", got, noon)
	}
}

func TestJudge(t *testing.T) {
	for _, c := range []struct {
		last         time.Time
		here         bool
		state, phone string
	}{
		{time.Time{}, false, silent, ""},
		{time.Time{}, true, silent, "away"},
		{noon.Add(-16 * time.Minute), false, silent, ""},
		{noon.Add(-14 * time.Minute), false, heard, ""},
		{noon.Add(-3 * time.Minute), true, heard, "away"},
		{noon.Add(-time.Minute), false, heard, "connected"},
	} {
		if state, phone := judge(c.last, noon, c.here); state != c.state || phone != c.phone {
			t.Errorf("last heard %v, hosted here %v: got %q, %q; want %q, %q", c.last, c.here, state, phone, c.state, c.phone)
		}
	}
}

func TestTheLongestSilentComeFirst(t *testing.T) {
	entry := func(name, state string, last time.Time) wire.RosterEntry {
		return wire.RosterEntry{Person: wire.Person{Name: name}, State: state, LastHeard: wire.At(last)}
	}
	people := []wire.RosterEntry{
		entry("Abe", untracked, time.Time{}), entry("Cat", heard, noon.Add(-time.Minute)), entry("ben", heard, noon),
		entry("Dan", silent, noon.Add(-time.Hour)), entry("Eve", silent, noon.Add(-2*time.Hour)), entry("Fay", silent, time.Time{}),
	}
	slices.SortFunc(people, compare)
	var got []string
	for _, p := range people {
		got = append(got, p.Name)
	}
	if want := []string{"Fay", "Eve", "Dan", "ben", "Cat", "Abe"}; !slices.Equal(got, want) {
		t.Errorf("order = %v, want %v", got, want)
	}
}
