package trace

import (
	"strings"
	"testing"
	"time"
)

func TestTracesAsSpreadsheetsSaveThem(t *testing.T) {
	up := time.Duration(time.Date(2026, 5, 4, 8, 0, 0, 0, time.UTC).UnixNano())
	const open = ",a,b,contact\n5/4/2026 08:00,hq,convoy,up\n5/5/2026 9:00:00 AM,hq,convoy,down\n"
	for text, note := range map[string]string{
		"time,a,b,contact\n46146.3333333333,hq,convoy,up\n46147.375,hq,convoy,down\n": "serial dates",
		"04.05.26 08:00;hq;convoy;up\n05.05.26 09:00;hq;convoy;down\n":                "day/month/year",
		"time (m/d/y)" + open: "month/day/year",
		"Exercise 2026\nState;B;Remark;A;Time\nup;hq;rain;convoy;2026-05-04 08:00\n;;;;\ndown;hq;;convoy;2026-05-05 09:00\nTotal;2\n": "column C (Remark): ignored",
	} {
		got, err := Read(strings.NewReader(text))
		if err != nil || got.Contacts[0] != (Contact{0, 1, up, up + 25*time.Hour}) || !strings.Contains(strings.Join(got.Notes, "\n"), note) {
			t.Errorf("%q: %+v, %v", text, got, err)
		}
	}
	if _, err := Read(strings.NewReader("time" + open)); err == nil || !strings.Contains(err.Error(), `"5/4/2026 08:00" may begin with the day or the month`) {
		t.Errorf("an ambiguous date: %v", err)
	}
}
