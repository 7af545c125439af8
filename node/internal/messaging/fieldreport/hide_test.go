package fieldreport

import "testing"

func FuzzHidePosition(f *testing.F) {
	f.Add("MEDEVAC REPORT\n1. Location: 32U PU 91650 34750\n3. Patients: 1 urgent\nTime: 041200Z JAN 27\nMarker: c1")
	f.Add("MEDEVAC REPORT\n1. Location: 1\nLocation: L\nTime: now\nMarker: c1")
	f.Add("SITREP REPORT\nLocation: 32U PU 91650 34750\nTime: 041200Z JAN 27")
	f.Fuzz(func(t *testing.T, text string) {
		before, hidden := parse(text), HidePosition(text)
		if before == nil || before.Marker == "" {
			if hidden != text {
				t.Fatalf("got %q, want it unchanged", hidden)
			}
			return
		}
		after := parse(hidden)
		if after == nil || len(after.Lines) != len(before.Lines) {
			t.Fatalf("got %q, want a report with %d lines", hidden, len(before.Lines))
		}
		for i, line := range after.Lines {
			want := before.Lines[i]
			if want.Label == locationLabel {
				want.Value = hiddenPosition
			}
			if line != want {
				t.Errorf("line %d = %+v, want %+v", i, line, want)
			}
		}
	})
}
