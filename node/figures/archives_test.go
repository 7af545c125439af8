package figures

import (
	"strings"
	"testing"
	"time"

	"outrider/node/api/wire"
	"outrider/node/metrics"
)

func TestK10ArchiveMetrics(t *testing.T) {
	now, s, text := time.Unix(1e9, 0), new(metrics.Set), new(strings.Builder)
	collectArchives(s, []wire.HealthArchive{
		{Here: true, Keys: true, Seen: now, Waiting: 1, Oldest: now.Add(-time.Minute)},
		{Here: true, Keys: true, Seen: now.Add(-time.Hour), Waiting: 4},
		{Here: true, Keys: true},
		{},
	}, now)
	if _, err := s.WriteTo(text); err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{`users{state="running"} 1`, `users{state="stopped"} 2`, `users{state="no_keys"} 1`, "waiting_bundles 5", "oldest_seconds 60"} {
		if !strings.Contains(text.String(), "outrider_archive_"+want+"\n") {
			t.Errorf("no %s in\n%s", want, text)
		}
	}
}
