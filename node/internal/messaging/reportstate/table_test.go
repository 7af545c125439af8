package reportstate

import (
	"slices"
	"strings"
	"testing"
	"time"

	"outrider/mesh/identity"
	"outrider/node/api/wire"
	"outrider/node/chat"
	"outrider/node/chat/items"
	"outrider/node/internal/base/reportstep"
)

func TestADoubtfulReopeningCounts(t *testing.T) {
	report := request()
	done := stepBy(1, Done, report)
	reopened := stepBy(1, reportstep.Reopened, report, done)
	reopened.Reason.Code = "old_key"
	if got := entryAt(2, start, report, done, reopened).State; got != Open {
		t.Errorf("state = %q, want open", got)
	}
}

func TestInDoubtNoReportIsReplaced(t *testing.T) {
	for name, c := range map[string]struct {
		change func(*chat.Message)
		want   int
	}{
		"no doubt":         {func(*chat.Message) {}, 1},
		"unverified":       {func(m *chat.Message) { m.Reason.Code = "unverified" }, 0},
		"not sent":         {func(m *chat.Message) { m.State = chat.StateFailed }, 0},
		"a clock set back": {func(m *chat.Message) { m.Sent = start.Add(-time.Hour) }, 0},
	} {
		first := request()
		first.Text += "\nMarker: c1"
		second := first
		second.ID, second.Place, second.Sent = chat.MessageID{1}, 1, start.Add(time.Minute)
		c.change(&second)
		got := 0
		for _, e := range collect(nil, []chat.Message{first, second}, view).Entries {
			if e.replaced {
				got++
			}
		}
		if got != c.want {
			t.Errorf("%s: %d reports are replaced, want %d", name, got, c.want)
		}
	}
}

func TestAnUnseenEditIsNeverQuiet(t *testing.T) {
	report := request()
	table := collect(nil, []chat.Message{report, stepBy(1, Done, report)}, view)
	table.Entries[0].settle(user(2).ID, start)
	for _, edited := range []bool{false, true} {
		report.ChangeUnread = edited
		if got := table.Quiets(report); got == edited {
			t.Errorf("with an unseen edit %v: quiet = %v, want %v", edited, got, !edited)
		}
	}
}

func TestAReopeningCountsBeforeItsVersionArrives(t *testing.T) {
	p := items.Personal{Item: chat.Item{Key: "ANDROID-1-9-1-1", Version: 10}, First: 10, Stated: true}
	e := &Entry{ReportRow: wire.ReportRow{ID: "mfrggzdfmfrggzdf"}, copies: []items.Personal{p}}
	if !e.isNamedBy(step{Step: reportstep.Step{Kind: reportstep.Reopened, Emergency: "mfrggzdf", Version: 20}}) {
		t.Error("the reopening does not count; want it to, so that the SOS sounds again")
	}
}

func TestAStepCountsOnlyForItsOwnSOS(t *testing.T) {
	const takKey = "ANDROID-1-9-1-1"
	for _, c := range []struct {
		name, key string
		stated    bool
		version   uint64 // that the step names, of an SOS with the versions 10 to 20
		want      bool
	}{
		{"it has moved", takKey, true, 10, true},
		{"an earlier SOS", takKey, true, 9, false},
		{"a version to come", takKey, true, 21, false},
		{"release 4", takKey, false, 20, true},
		{"release 4, perhaps raised again", takKey, false, 10, false},
		{"release 4's web app, moved", strings.Repeat("5a", 16), false, 10, true},
	} {
		p := items.Personal{Item: chat.Item{Key: c.key, Version: 20}, First: 10, Stated: c.stated}
		e := &Entry{ReportRow: wire.ReportRow{ID: "mfrggzdfmfrggzdf"}, copies: []items.Personal{p}}
		if got := e.isNamedBy(step{Step: reportstep.Step{Emergency: "mfrggzdf", Version: c.version}}); got != c.want {
			t.Errorf("%s: the step counts = %v, want %v", c.name, got, c.want)
		}
	}
}

func TestOnlyADoneAfterTheMarkClosesAnUnconfirmedSOS(t *testing.T) {
	const marked = 20
	for version, closes := range map[uint64]bool{10: false, marked: true} {
		e := &Entry{urgent: true, unconfirmed: true, copies: []items.Personal{{Item: chat.Item{Version: marked}}}}
		e.log = log{{Step: reportstep.Step{Kind: Done, ID: "aaaa", Version: version}}}
		e.settle(identity.UserID{1}, time.Now())
		if got := e.isDoneAsItStands(); got != closes {
			t.Errorf("a step for version %d: closes = %v, want %v", version, got, closes)
		}
		if !slices.Contains(e.Next, Done) {
			t.Errorf("a step for version %d: the next steps are %v, want done while it is on the map", version, e.Next)
		}
	}
}
