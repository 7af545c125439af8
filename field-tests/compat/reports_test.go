package compat

import (
	"slices"
	"strings"
	"testing"

	"outrider/field-tests/scenario"
	"outrider/node/api/wire"
)

func TestReleasesShowReportsAndUrgentCorrections(t *testing.T) {
	withEachRelease(t, func(t *testing.T, old, now string) {
		ctx, cancel := withLimit(t)
		defer cancel()
		p := newPair(t, ctx, now, old)
		post := func(path string, body any) (m wire.Message) {
			t.Helper()
			must(t, p.alice.API.Do(ctx, "POST", path, body, &m))
			return m
		}
		awaitFlash := func(start string) {
			t.Helper()
			must(t, scenario.Poll(ctx, "a FLASH that begins with "+start, func() (bool, error) {
				all, err := p.bob.API.Inbox(ctx)
				return slices.ContainsFunc(all, func(m wire.Message) bool { return m.Precedence == "flash" && strings.HasPrefix(m.Words(), start) }), err
			}))
		}

		report := post("/v1/reports", wire.NewReport{
			Draft: wire.Draft{To: "bob"}, Form: "medevac", Fields: map[string]string{"location": "48.77,11.77", "patients": "2 urgent"},
		})
		awaitFlash(report.Words())
		order := post("/v1/messages", wire.NewText{Draft: wire.Draft{To: "bob", Precedence: "flash"}, Text: "move to RP"})
		awaitFlash("move to RP")
		post("/v1/messages/"+order.ID+"/edit", wire.NewWords{Text: "RP is mined"})
		if old == release4.program(t) { // it alerts for the edit itself
			awaitFlash("RP is mined")
		} else {
			awaitFlash("Correction of")
		}

		var open wire.Obligations
		must(t, p.alice.API.Do(ctx, "GET", "/v1/obligations", nil, &open))
		if got := len(open.Obligations); got != 2 {
			t.Errorf("%d obligations, want 2: the report and the order, without the texts that explain them", got)
		}
	})
}

// Release 4 sends a MEDEVAC and an SOS, and reads as texts that they were taken and are done.
func TestRelease4SeesStepsAsText(t *testing.T) {
	t.Parallel()
	old, now := release4.program(t), scenario.Shipped(t)
	ctx, cancel := withLimit(t)
	defer cancel()
	p := newPair(t, ctx, now, old)
	p.bob.API.ShowRooms()
	var report wire.Message
	must(t, p.bob.API.Do(ctx, "POST", "/v1/reports", wire.NewReport{
		Draft: wire.Draft{In: wire.Everybody}, Form: "medevac", Fields: map[string]string{"location": "48.77,11.77", "patients": "2 urgent"},
	}, &report))
	must(t, p.bob.API.Do(ctx, "PUT", "/v1/objects/sos", wire.Object{Kind: "emergency", Points: [][]float64{{48, 11}}}, new(any)))
	var table wire.ReportTable
	must(t, scenario.Poll(ctx, "two open rows", func() (bool, error) {
		err := p.alice.API.Do(ctx, "GET", "/v1/reports/table?state=open", nil, &table)
		return len(table.Reports) == 2, err
	}))
	for _, row := range table.Reports {
		for _, step := range []string{"taken", "done", "reopened"} {
			must(t, p.alice.API.Do(ctx, "POST", "/v1/reports/"+row.ID+"/steps", wire.NewReportStep{Step: step}, new(any)))
			want := strings.ToUpper(step) + ": " + row.Form + " from bob"
			must(t, scenario.Poll(ctx, want, func() (bool, error) {
				all, err := p.bob.API.Inbox(ctx)
				return slices.ContainsFunc(all, func(m wire.Message) bool {
					return m.From.Name == "alice" && strings.HasPrefix(m.Words(), want) && (m.Precedence == "flash") == (step == "reopened")
				}), err
			}))
		}
	}
	must(t, scenario.Poll(ctx, "the acknowledgement that release 4 waits for", func() (bool, error) {
		m, err := p.bob.API.Message(ctx, report.ID)
		return len(m.Acks) == 1 && !m.Acks[0].Time.IsZero(), err
	}))

	t.Log("it reads an SOS of this release")
	must(t, p.alice.API.Do(ctx, "PUT", "/v1/objects/help", wire.Object{Kind: "emergency", Points: [][]float64{{48, 11}}}, new(any)))
	must(t, scenario.Poll(ctx, "both emergencies", func() (bool, error) {
		var list wire.Objects
		err := p.bob.API.Do(ctx, "GET", "/v1/objects?kind=emergency", nil, &list)
		return len(list.Objects) == 2, err
	}))
}
