package users

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"outrider/node/chat/history"
	"outrider/node/chat/internal/chat"
	"outrider/node/internal/base/reportstep"
)

// Whichever text of a report is selected, a query reads all its others and none of another report.
func TestReportsAreReadWhole(t *testing.T) {
	for seed := range 200 {
		random := rand.New(rand.NewPCG(uint64(seed), 0))
		var open openRows
		var caseOf []int // by row
		add := func(n int, r history.Record) *history.Record {
			r.Msg, r.SentMS, r.Type = chat.MessageID{byte(len(caseOf))}, int64(1+len(caseOf)), chat.TypeText
			caseOf = append(caseOf, n)
			open.put(&r)
			return &r
		}
		for n := range 1 + random.IntN(5) {
			text, versions := "MEDEVAC REPORT\n1. Location: RP", 1
			if random.IntN(2) == 0 {
				text, versions = fmt.Sprint(text, "\nMarker: c", n), 1+random.IntN(3)
			}
			for range versions {
				report := add(n, history.Record{Text: text})
				if random.IntN(3) == 0 {
					report = add(n, history.Record{Text: text, Talk: history.Talk{Ask: true, About: new(report.Name())}})
				}
				for range random.IntN(4) {
					s := reportstep.Step{Kind: reportstep.Done, Form: "MEDEVAC", ID: "aaaa"}
					add(n, history.Record{Text: s.Text(time.Time{}), Talk: history.Talk{Reply: new(report.Name())}})
				}
			}
		}
		selected := random.IntN(len(caseOf))
		var got, want []int
		for _, id := range open.reports.withRelated(func(id chat.MessageID, _ reportRow) bool { return int(id[0]) == selected }) {
			got = append(got, int(id[0]))
		}
		slices.Sort(got)
		for i, n := range caseOf {
			if n == caseOf[selected] {
				want = append(want, i)
			}
		}
		if !slices.Equal(got, want) {
			t.Fatalf("seed %d: row %d is read with the rows %v, want %v", seed, selected, got, want)
		}
	}
}
