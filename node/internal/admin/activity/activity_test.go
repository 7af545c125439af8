package activity

import (
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"outrider/node/api/wire"
	"outrider/node/chat"
)

func deps(t testing.TB, now *time.Time) Deps {
	return Deps{Dir: t.TempDir(), Now: func() time.Time { return *now }, Log: slog.New(slog.DiscardHandler)}
}

var people = People{Registered: func() int { return 3 }, Groups: func(user string) []string { return []string{"g" + user[:1]} }}

// A level decides what reaches the disk, and what stays there of a higher one.
func TestA21LevelsOnDisk(t *testing.T) {
	for level, allowed := range map[string]string{"off": "", "activity": "LOGIN", "addresses": "LOGIN IP", "messaging": "LOGIN IP CLIENT PLATFORM SEND RECIPIENT"} {
		for _, c := range []struct{ ids, lowered bool }{{}, {true, false}, {false, true}, {true, true}} {
			d := deps(t, new(time.Unix(1e9, 0)))
			l := OpenEvents(d, level, c.ids)
			if c.lowered {
				l = OpenEvents(d, "messaging", true)
			}
			l.Add(wire.LoggedEvent{Action: "LOGIN", User: "USER", Address: "IP", Client: "CLIENT", Platform: "PLATFORM"})
			l.Add(wire.LoggedEvent{Action: "SEND", Messaging: true, Recipients: []string{"RECIPIENT"}})
			if c.lowered {
				OpenEvents(d, level, c.ids)
			}
			raw, _ := os.ReadFile(l.newer)
			for word := range strings.FieldsSeq("LOGIN USER IP CLIENT PLATFORM SEND RECIPIENT") {
				if want := strings.Contains(allowed, word) || word == "USER" && c.ids && level != "off"; strings.Contains(string(raw), word) != want {
					t.Errorf("%s %+v: %s should be there: %v\n%s", level, c, word, want, raw)
				}
			}
		}
	}
}

func TestEventLogIsBoundedAndSurvivesDamage(t *testing.T) {
	d := deps(t, new(time.Unix(1e9, 0)))
	if err := os.WriteFile(filepath.Join(d.Dir, "events"), []byte(`{"action":"cut`), 0o600); err != nil {
		t.Fatal(err)
	}
	l := OpenEvents(d, "activity", false)
	for i := range 6 {
		l.Add(wire.LoggedEvent{Action: fmt.Sprint(i), Error: strings.Repeat("x", maxEventFile/3)})
		if got, err := l.Read(); err != nil || len(got.Events) == 0 || len(got.Events) > 4 || got.Events[len(got.Events)-1].Action != fmt.Sprint(i) {
			t.Fatalf("after %d: %d events, %v", i, len(got.Events), err)
		}
	}
}

func TestA19PeriodsRestartAndOptOut(t *testing.T) {
	now := time.Date(2030, 1, 1, 23, 0, 0, 0, time.UTC)
	d := deps(t, &now)
	c := OpenCounters(d, people, true)
	for i, user := range []string{"dora", "carol", "bob", "alice"} {
		now = now.AddDate(0, 0, []int{0, 23, 6, 1}[i]) // at the end 30, 7, 1 and 0 days ago
		for _, sent := range []chat.Type{"", chat.TypeText, chat.TypeText, chat.TypeFile, chat.TypeCall} {
			c.Add(user, "ios", sent)
		}
	}
	if err := c.save(); err != nil {
		t.Fatal(err)
	}
	c = OpenCounters(d, people, true)
	others := []Node{{"2", c.Report()}, {}}
	u := Merge(now, c, "1", others)
	const want = "[{all  2 4 6} {group ga 2 2 2} {group gb 0 2 2} {group gc 0 0 2} {platform ios 2 4 6} {version 1 1 2 3} {version 2 1 2 3}] {2030-01-31 3 2 4 2 2} 2 3"
	if got := fmt.Sprint(u.Active, u.Days[3], u.Counted, u.Nodes); got != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
	if got := Merge(now.AddDate(0, 0, week), nil, "1", others).Active[0]; got != (wire.ActiveUsers{By: "all", Month: 3}) {
		t.Errorf("of an old report: %+v", got)
	}
	for range 2 * keptDays {
		now = now.AddDate(0, 0, 1)
		c.Add("alice", "ios", chat.TypeText)
	}
	report := c.Report()
	t.Logf("a month's report has %d B", len(report))
	if len(c.counts.Days) != keptDays || len(report) > maxReport || strings.Contains(string(report), "alice") {
		t.Errorf("%d days, report %q", len(c.counts.Days), report)
	}
	OpenCounters(d, people, false).Add("alice", "", "")
	if left, _ := os.ReadDir(d.Dir); len(left) > 0 {
		t.Errorf("after opting out: %v", left)
	}
}

func FuzzStoredAndReported(f *testing.F) {
	now := time.Unix(1e9, 0)
	f.Add(OpenCounters(deps(f, &now), people, true).Report())
	f.Add([]byte(`{"action":"x"}`))
	f.Fuzz(func(t *testing.T, raw []byte) {
		if u := Merge(now, nil, "1", []Node{{"2", raw}}); len(u.Days) > len(raw) {
			t.Errorf("%d days", len(u.Days))
		}
		if slices.ContainsFunc(parseEvents(raw), func(e wire.LoggedEvent) bool { return e.Action == "" }) {
			t.Error("an event without an action")
		}
	})
}
