package reportstate

import (
	"errors"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"outrider/node/api/wire"
	"outrider/node/chat"
	"outrider/node/chat/search"
	"outrider/node/internal/base/reportstep"
	"outrider/node/internal/httpapi/httpd"
)

const (
	maxRows  = 1000 // in a JSON response
	maxHours = 366 * 24
)

var (
	states    = []string{Open, Taken, Done, Cancelled, Expired, Replaced, Info}
	stepKinds = []string{Taken, Done, reportstep.Reopened, Cancelled}
)

// Routes returns the endpoints of this package.
func (s Service) Routes() (t httpd.Table) {
	t.Handle("GET /v1/reports/table", httpd.Users, s.list, httpd.PerItem("location"), httpd.PerItem("map")).Describe(httpd.Doc{
		Summary: "List reports and emergencies with their state", Query: "state form q hours active format", Response: wire.ReportTable{},
		Text: "Returns up to 1000 `reports`; `more` counts the rest. Open ones come first and then taken ones, each led by the oldest SOS or MEDEVAC. " +
			"A `state` is `open`, `taken`, `done`, `cancelled`, `expired` (nobody took it within a day), `replaced` (by a later report " +
			"about the same marker) or `info` (it asks nobody). An emergency has the `form` `SOS`.\n\n" +
			"`state` and `form` select one or more, with commas. `q` selects those with all its words in a name or an answer, and " +
			"`hours` those that arrived or changed in that time. `active=true` adds older ones: each taken emergency, unread urgent report, " +
			"and report whose marker is on the map. `format=csv` returns all selected rows as a file, which is **not encrypted**.",
	})
	t.Handle("POST /v1/reports/{id}/steps", httpd.Active, httpd.JSON(s.addStep), httpd.PerItem("location"), httpd.PerItem("guests"), httpd.PerItem("other-networks")).Describe(httpd.Doc{
		Summary: "Take, finish, reopen or cancel a report or an emergency", Request: wire.NewReportStep{}, Response: wire.ReportRow{}, Idempotent: true,
		Text: "`step` is `taken`, `done`, `reopened` or `cancelled`, and is sent as a text to the same recipients. Returns the row once that is " +
			"durable. A step that would change nothing sends nothing. Any other that is not in the row's `next` is `409 wrong_state`. " +
			"Only the sender can cancel; for an emergency that deletes its map object.",
	})
	return t
}

// A filter selects rows. An empty field selects all.
type filter struct {
	states, forms []string
	words         search.Query
	window        Window
}

func parseFilter(q map[string]string) (f filter, err error) {
	split := func(list string) []string { return strings.FieldsFunc(list, func(r rune) bool { return r == ',' }) }
	f.states, f.forms = split(strings.ToLower(q["state"])), split(strings.ToUpper(q["form"]))
	if slices.ContainsFunc(f.states, func(state string) bool { return !slices.Contains(states, state) }) {
		return f, httpd.BadRequest("a state is one of: %s", strings.Join(states, ", "))
	}
	if q["hours"] != "" {
		hours, err := strconv.Atoi(q["hours"])
		if err != nil || hours < 1 || hours > maxHours {
			return f, httpd.BadRequest("hours must be 1 to %d", maxHours)
		}
		f.window.Within = time.Duration(hours) * time.Hour
	}
	if !slices.Contains([]string{"", "true", "false"}, q["active"]) {
		return f, httpd.BadRequest("active must be true or false")
	}
	f.window.Active = q["active"] == "true"
	if strings.TrimSpace(q["q"]) != "" {
		f.words, err = search.Parse(q["q"])
	}
	return f, err
}

func (f filter) selects(row wire.ReportRow) bool {
	allows := func(list []string, value string) bool { return len(list) == 0 || slices.Contains(list, value) }
	if !allows(f.states, row.State) || !allows(f.forms, strings.ToUpper(row.Form)) {
		return false
	}
	return f.words == nil || f.words.Matches(strings.Join([]string{
		row.Form, row.From.Name, row.To, row.Summary, row.Location, names(row.Asked), names(row.Takers), names(row.EndedBy), answers(row),
	}, "\n"))
}

func (s Service) list(w http.ResponseWriter, r *httpd.Request) error {
	q, err := r.Query("state", "form", "q", "hours", "active", "format")
	if err != nil {
		return err
	}
	f, err := parseFilter(q)
	if err != nil {
		return err
	}
	if !slices.Contains([]string{"", "json", "csv"}, q["format"]) {
		return httpd.BadRequest("format must be json or csv")
	}
	t, err := s.Table(r.Context(), r.Caller, f.window)
	if err != nil {
		return err
	}
	rows := []wire.ReportRow{}
	for _, e := range t.Entries {
		if f.selects(e.ReportRow) {
			rows = append(rows, e.ReportRow)
		}
	}
	if q["format"] == "csv" {
		w.Header().Set("Content-Type", "text/csv; charset=utf-8")
		w.Header().Set("Content-Disposition", `attachment; filename="reports-`+s.Now().UTC().Format("20060102-1504Z")+`.csv"`)
		_, _ = w.Write(csvOf(rows)) // the client has gone
		return nil
	}
	shown := min(len(rows), maxRows)
	httpd.WriteCompressed(w, r, wire.ReportTable{Reports: rows[:shown], More: len(rows) - shown})
	return nil
}

func (s Service) addStep(r *httpd.Request) (any, error) {
	var in wire.NewReportStep
	if err := r.Decode(&in); err != nil {
		return nil, err
	}
	if !slices.Contains(stepKinds, in.Step) {
		return nil, httpd.BadRequest("step must be taken, done, reopened or cancelled")
	}
	once, err := r.IdempotencyKey()
	if err != nil {
		return nil, err
	}
	e, err := s.entryInPath(r)
	if err != nil {
		return nil, err
	}
	err = e.check(in.Step, r.User)
	if errors.Is(err, errAlreadySo) {
		return e.ReportRow, nil
	}
	if err != nil {
		return nil, err
	}
	if err := e.add(r.Context(), r.Session, in.Step, once); err != nil {
		return nil, err
	}
	e, err = s.entryInPath(r)
	if err != nil {
		return nil, err
	}
	return e.ReportRow, nil
}

func (s Service) entryInPath(r *httpd.Request) (*Entry, error) {
	missing := &chat.Plain{Text: "no report or emergency has that id", Is: chat.ErrNotFound}
	id, err := chat.ParseMessageID(strings.ToLower(r.PathValue("id")))
	if err != nil {
		return nil, missing
	}
	e, err := s.entry(r.Context(), r.Caller, id)
	if e == nil && err == nil {
		return nil, missing
	}
	return e, err
}
