package chatcmd

import (
	"testing"
	"time"
)

func TestPictureFlags(t *testing.T) {
	q, err := pictureFlags{since: "2h", until: "2026-03-01T12:00:00+01:00"}.query(true)
	since, _ := time.Parse(time.RFC3339, q.Get("since"))
	if err != nil || q.Get("format") != "geojson" || q.Get("until") != "2026-03-01T12:00:00+01:00" || time.Since(since).Round(time.Hour) != 2*time.Hour {
		t.Errorf("%v, %v", q, err)
	}
	for _, f := range []pictureFlags{{format: "gpx"}, {since: "noon"}, {format: "kml", output: "-"}} {
		if _, err := f.query(true); err == nil {
			t.Errorf("%+v is taken", f)
		}
	}
}
