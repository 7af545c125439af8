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
