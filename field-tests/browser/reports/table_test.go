package reports

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"outrider/field-tests/browser"
	"outrider/field-tests/browser/rig"
	"outrider/field-tests/scenario"
	"outrider/node/api/wire"
)

// A company is the users of alice's node, who send reports and add steps through the API.
type company struct {
	rig.Person
	members []*scenario.Client
}

func (c company) post(member int, path string, in, out any) {
	c.TB.Helper()
	rig.Must(c.TB, c.members[member%len(c.members)].Do(c.Ctx, "POST", path, in, out))
}

// newCompany has bob and alice besides the given number of people, of whom some are logged in.
func newCompany(t *testing.T, people, active int) (company, rig.Person) {
	alice, bob := rig.Two(t)
	alice.Ctx, bob.Ctx = t.Context(), t.Context() // a whole company takes longer than the rig allows
	c := company{Person: alice}
	for i := range people {
		name := fmt.Sprintf("%s-%d", []string{"Blue", "Red", "Gold", "Green"}[i%4], i/4+1)
		rig.Must(t, alice.HostUser(alice.Ctx, name))
		if i < active {
			member := scenario.NewClient(alice.Socket())
			member.ShowRooms()
			_, err := member.Login(alice.Ctx, name, scenario.UserPassword)
			rig.Must(t, err)
			c.members = append(c.members, member)
		}
	}
	return c, bob
}

// report sends the n-th report of a day, and has another member take or finish some of them.
func (c company) report(n int) {
	in := wire.NewReport{Draft: wire.Draft{In: wire.Everybody}, Form: "SITREP", Fields: map[string]string{
		"status": []string{"green", "amber", "green", "red"}[n%4], "activity": []string{"holding at RP North", "moving to checkpoint 4", "=1+1 <b>"}[n%3],
	}}
	switch n % 5 {
	case 0:
		in.Form, in.Fields = "MEDEVAC", map[string]string{"patients": []string{"1A", "2A, 1C", "1B"}[n%3], "marking": "smoke"}
	case 1:
		in.Form, in.Fields = "SALUTE", map[string]string{"size": fmt.Sprint(n%7+2, " vehicles"), "activity": "moving north on the ridge road", "equipment": "BMP-2"}
	case 2:
		in.Ask = []string{"Blue-1"}
		if n%len(c.members) == 0 {
			in.Ask = []string{"alice"}
		}
	}
	in.Fields["location"] = fmt.Sprintf("%.4f,%.4f", 48.13+float64(n%7)/400, 11.57+float64(n%11)/300)
	c.post(n, "/v1/reports", in, new(any))
	steps := [][]string{nil, {"taken"}, {"taken", "done"}, {"done"}}[n/5%4]
	if n%5 > 2 || steps == nil {
		return
	}
	other := n + 1
	var open wire.ReportTable
	c.Poll("the report", func() (bool, error) {
		query := "/v1/reports/table?state=open&q=" + strings.ReplaceAll(c.gridOf(n), " ", "")
		err := c.members[other%len(c.members)].Do(c.Ctx, "GET", query, nil, &open)
		return len(open.Reports) == 1, err
	})
	for _, step := range steps {
		c.post(other, "/v1/reports/"+open.Reports[0].ID+"/steps", wire.NewReportStep{Step: step}, new(any))
	}
}

// gridOf returns the location of the newest report of the member who sent the n-th.
func (c company) gridOf(n int) string {
	var own wire.ReportTable
	rig.Must(c.TB, c.members[n%len(c.members)].Do(c.Ctx, "GET", "/v1/reports/table", nil, &own))
	var newest time.Time
	var grid string
	for _, row := range own.Reports {
		if row.Mine && row.Sent.After(newest) {
			newest, grid = row.Sent.Time, row.Location
		}
	}
	return grid
}

func TestOnlyStepsThatCountAreDrawnAndEditsAlert(t *testing.T) {
	alice, bob := rig.Two(t)
	s := bob.Phone()
	_, err := alice.API.Login(alice.Ctx, alice.User, scenario.UserPassword)
	rig.Must(t, err)
	var report wire.Message
	rig.Must(t, alice.API.Do(alice.Ctx, "POST", "/v1/messages", wire.NewText{ // one from the form cannot be edited
		Draft: wire.Draft{To: "bob", Precedence: "flash"}, Text: "MEDEVAC REPORT\nLocation: RP\nTime: now",
	}, &report))
	s.Shows("#alert-open", "MEDEVAC")
	rig.Must(t, alice.API.Do(alice.Ctx, "POST", "/v1/reports/"+report.ID+"/steps", wire.NewReportStep{Step: "done"}, new(any)))
	s.Lacks("#alert-open", "")
	rig.Must(t, alice.API.Do(alice.Ctx, "POST", "/v1/messages/"+report.ID+"/edit", wire.NewWords{Text: report.Words() + "\nthree more"}, new(any)))
	s.Tap("#alert-open", "")
	s.Shows(".report-said", "MEDEVAC from alice")

	alice.Run("send", "bob", "CANCELLED: MEDEVAC from alice, 041530Z\nStep aaaa")
	s.Shows(".bubble .text", "Step aaaa")
	s.Lacks(`.report-said[data-state="cancelled"]`, "")

	t.Log("a routine report that asks for an acknowledgement, as those of release 4 do, can get it")
	alice.Run("send", "--ask-ack", "bob", "SITREP REPORT\nLocation: depot\nTime: 041530Z MAR 26")
	s.Tap(`.bubble:has(.report) [data-focus="ack"]`, "")
	s.Shows(".bubble:has(.report) .acks.done", "")
}

// TestTableOfReports has 96 people and 50 reports with PAGE_PICTURES, and otherwise 6 and 15.
func TestTableOfReports(t *testing.T) {
	people, active, reports := 4, 4, 15
	if os.Getenv("PAGE_PICTURES") != "" {
		people, active, reports = 94, 8, 50
	}
	c, bob := newCompany(t, people, active)
	s := c.Page(browser.PageOptions{Width: 360, Height: 740, Mobile: true})
	s.Must(s.Go("#/reports"))
	s.Shows(".reports .empty-state", "No reports yet")
	for n := range reports {
		c.report(n)
	}
	bob.Run("object", "put", "sos", "--kind", "emergency", "--label", "SOS bob", "48.14,11.58")
	s.Shows(`#reports-states [data-value="all"]`, fmt.Sprint(reports+1))
	s.Shows("#reports-table tbody tr:first-child", "MEDEVACBlue-1")
	judge(s, "table")

	t.Log("filters select the rows and the export")
	s.Tap(`#reports-forms [data-value="SITREP"]`, "")
	s.Must(s.Fill(".reports .search-input", "=1+1"))
	s.Lacks("#reports-table tr", "MEDEVAC")
	s.Shows("#reports-table td", "=1+1 <b>")
	shown := rig.Eval[int](s, `document.querySelectorAll('#reports-table tbody tr').length`)
	exported := rig.Eval[string](s, `fetch(document.getElementById('reports-export').href).then((r) => r.text())`)
	if got := strings.Count(exported, "\r\n") - 1; got != shown {
		t.Errorf("the export has %d rows, want the %d shown:\n%s", got, shown, exported)
	}
	s.Must(s.Fill(".reports .search-input", "Blue-1"))
	s.Tap(`#reports-forms [data-value="MEDEVAC"]`, "")

	t.Log("the oldest MEDEVAC is taken, done and reopened")
	s.Tap(`#reports-table tr:first-child [data-focus="taken"]`, "")
	bob.Until("taken by alice", "form", "table")
	s.Tap("#reports-table tbody tr", "Taken by alice")
	s.Shows(".report-steps", "alice")
	judge(s, "detail")
	s.Tap(`dialog [data-focus="done"]`, "")
	s.Shows("dialog .report-state", "Done by alice")
	s.Tap(`dialog [data-focus="reopened"]`, "")
	s.Shows("dialog .report-state", "Open")
	s.Tap(`dialog [data-focus="chat"]`, "")
	s.Shows(`.bubble .report-state[data-state="open"]`, "")
	judge(s, "chat")

	t.Log("the SOS is taken")
	s.Must(s.Go("#/reports"))
	s.Must(s.Fill(".reports .search-input", "bob"))
	s.Tap(`#reports-forms [data-value="SOS"]`, "")
	s.Tap("#reports-table .reports-open", "SOS")
	s.Shows("dialog .report-lines", "32U")
	judge(s, "sos")
	s.Tap(`dialog [data-focus="coming"]`, "")
	bob.Until("taken by alice", "form", "table", "--form", "sos")
	s.Tap("dialog .close", "")

	t.Log("the sender names who must act")
	s.Tap(".reports [data-report]", "")
	s.Tap("[data-form]", "SITREP")
	s.Shows("#report-asks", "nobody")
	s.Must(s.Fill("#report-Location", "depot"))
	s.Must(s.Fill("#report-ask", "bo"))
	s.Tap(".report-people button", "bob")
	s.Shows("#report-asks", "bob")
	rig.Eval[bool](s, `document.getElementById('report-asks').scrollIntoView(), true`)
	judge(s, "ask")
	s.Tap("#report-send", "")
	s.Shows("#reports-table .report-state", "Open, for bob")
	bob.Until("OPEN for bob", "obligation", "list")
}
