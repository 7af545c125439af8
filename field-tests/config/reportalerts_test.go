package config

import (
	"slices"
	"strings"
	"testing"
	"time"

	"outrider/field-tests/scenario"
	"outrider/field-tests/week/story"
	"outrider/node/api/wire"
)

// table returns the summary and the state of each row that a query selects.
func (p patrol) table(b *scenario.Box, query string) string {
	var table wire.ReportTable
	p.Must(b.API.Do(p.Step(), "GET", "/v1/reports/table?"+query, nil, &table))
	var rows []string
	for _, row := range table.Reports {
		rows = append(rows, row.Summary+" "+row.State)
	}
	slices.Sort(rows)
	return strings.Join(rows, "; ")
}

// sounds waits until the user's phone has the given kinds of urgent alert.
func (p patrol) sounds(b *scenario.Box, want string) {
	p.t.Helper()
	p.awaitText("the alerts at "+b.Name, want, func() string {
		var watch struct{ Alerts []wire.Alert }
		p.Must(b.API.Do(p.Step(), "GET", "/v1/watch", nil, &watch))
		var kinds []string
		for _, a := range watch.Alerts {
			if a.Kind != "MESSAGE" {
				kinds = append(kinds, a.Kind)
			}
		}
		return strings.Join(kinds, " ")
	})
}

func TestAFinishedMedevacStaysQuietUntilItIsEdited(t *testing.T) {
	story.Run(t, func(t *testing.T, r *scenario.Rig) {
		p := newPatrol(t, r)
		p.send(p.Bravo, "medevac", "patients=1A")
		p.sounds(p.Charlie, "FLASH")
		p.sees("medevac", "open", p.Alpha)
		p.step(p.Alpha, "take", "medevac")
		p.step(p.Alpha, "done", "medevac")
		p.sees("medevac", "done alice", p.boxes()...)
		p.send(p.Bravo, "medevac", "patients=2A")
		p.sees("medevac", "open", p.Alpha)
		p.step(p.Alpha, "take", "medevac")
		p.sees("medevac", "taken alice", p.boxes()...)
		p.sounds(p.Charlie, "")

		t.Log("steps are unread only for the report's sender")
		for b, want := range map[*scenario.Box]bool{p.Bravo: true, p.Charlie: false} {
			m, err := b.API.Message(p.Step(), p.rows(b, "medevac")[0].Steps[0].Message)
			p.Must(err)
			if m.Unread != want {
				t.Errorf("at %s the step is unread: %v, want %v", b.Name, m.Unread, want)
			}
		}

		t.Log("after two days, carol has still not read them")
		p.restart(50*time.Hour, p.boxes()...)
		p.sounds(p.Charlie, "")
		for _, c := range []struct {
			at          *scenario.Box
			query, want string
		}{
			{p.Charlie, "hours=48", ""},
			{p.Charlie, "hours=48&active=true", "1 urgent done; 2 urgent taken"},
			{p.Bravo, "hours=48&active=true", "2 urgent taken"},
		} {
			if got := p.table(c.at, c.query); got != c.want {
				t.Errorf("%s at %s = %q, want %q", c.query, c.at.Name, got, c.want)
			}
		}

		t.Log("a new step brings the old ones into the window")
		p.step(p.Charlie, "take", "medevac")
		var recent wire.ReportTable
		p.Must(p.Charlie.API.Do(p.Step(), "GET", "/v1/reports/table?hours=1", nil, &recent))
		if len(recent.Reports) != 1 || len(recent.Reports[0].Takers) != 2 {
			t.Errorf("the last hour has %+v, want one report with both takers", recent.Reports)
		}

		t.Log("a report that was typed asks for no acknowledgement, and so can be edited")
		const text = "MEDEVAC REPORT\nLocation: RP\nTime: now"
		var m wire.Message
		p.Must(p.Bravo.API.Do(p.Step(), "POST", "/v1/messages", wire.NewText{Draft: wire.Draft{To: "carol", Precedence: "flash"}, Text: text}, &m))
		p.sounds(p.Charlie, "FLASH")
		p.run(p.Bravo, "form", "done", m.ID)
		p.sounds(p.Charlie, "")
		p.Must(p.Bravo.API.Do(p.Step(), "POST", "/v1/messages/"+m.ID+"/edit", wire.NewWords{Text: text + "\nthree more"}, new(any)))
		p.sounds(p.Charlie, "FLASH")
	})
}

func TestASenderWaitsUntilTheReportIsTaken(t *testing.T) {
	story.Run(t, func(t *testing.T, r *scenario.Rig) {
		p := newPatrol(t, r)
		wantWaiting := func(overdue, alerted bool) {
			t.Helper()
			var list wire.Obligations
			p.Must(p.Bravo.API.Do(p.Step(), "GET", "/v1/obligations", nil, &list))
			if all := list.Obligations; len(all) != 1 || all[0].Overdue != overdue || all[0].Alerted != alerted {
				t.Fatalf("bob's obligations = %+v, want one with overdue %v and alerted %v", all, overdue, alerted)
			}
		}
		p.send(p.Bravo, "medevac", "patients=1A", "--to", "alice")
		p.owes("order", "unconfirmed", "")
		p.run(p.Alpha, "message", "acknowledge", p.rows(p.Alpha, "medevac")[0].ID)
		time.Sleep(6 * time.Minute)
		wantWaiting(true, false)
		p.Must(p.Bravo.API.Do(p.Step(), "POST", "/v1/obligations/"+p.rows(p.Bravo, "medevac")[0].ID+"/alerted", nil, nil))
		wantWaiting(true, true)

		for _, reopener := range []*scenario.Box{p.Alpha, p.Bravo} {
			p.step(p.Alpha, "done", "medevac")
			p.owes("", "", "")
			time.Sleep(time.Minute)
			p.step(reopener, "reopen", "medevac")
			p.sees("medevac", "open", p.Alpha, p.Bravo)
			wantWaiting(false, false)
			time.Sleep(6 * time.Minute)
			wantWaiting(true, false)
		}

		t.Log("deleting a reopening would revive the end before it")
		steps := p.rows(p.Alpha, "medevac")[0].Steps
		p.refused(p.Alpha, "it reopens a report", "message", "delete", steps[len(steps)-1].Message)
	})
}
