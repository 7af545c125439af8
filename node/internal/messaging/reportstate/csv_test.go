package reportstate

import (
	"bytes"
	"encoding/csv"
	"strings"
	"testing"
	"unicode"
	"unicode/utf8"

	"outrider/node/api/wire"
)

// Whatever users write, a row keeps its columns, and no cell is a formula or controls a terminal.
func FuzzCSV(f *testing.F) {
	for _, text := range []string{"=cmd|' /C calc'!A0", "+1", "-1", "@SUM(A1)", "\t=1", " ＝1", "a\",\"=1", "a\r\n=1", "0451", "\x1b[2J", "\u202eab", "Київ"} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		if !utf8.ValidString(text) {
			t.Skip("chat refuses such a text")
		}
		people := []wire.Person{{Name: text}}
		row := wire.ReportRow{
			ID: "a", Form: text, State: Open, Precedence: "flash", From: people[0], To: text, Summary: text, Location: text, Point: []float64{-1.5, 2},
			Asked: people, Takers: people, EndedBy: people, Steps: []wire.ReportStep{{Step: Taken, By: people[0]}},
			Report: &wire.Report{Lines: []wire.ReportLine{{Value: text}}},
		}
		records, err := csv.NewReader(bytes.NewReader(csvOf([]wire.ReportRow{row}))).ReadAll()
		if err != nil || len(records) != 2 {
			t.Fatalf("got %d records and the error %v, want 2", len(records), err)
		}
		for i, cell := range records[1] {
			first, _ := utf8.DecodeRuneInString(cell)
			isText := cell == "" || first == '\'' || unicode.IsLetter(first)
			switch column := records[0][i]; {
			case i == 0, column == "longitude":
			case column == "latitude":
				if cell != "-1.50000" {
					t.Errorf("latitude = %q, want the number -1.50000", cell)
				}
			case !isText || strings.ContainsFunc(cell, unicode.IsControl):
				t.Errorf("%s = %q, want plain text", column, cell)
			}
		}
	})
}
