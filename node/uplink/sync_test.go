package uplink

import (
	"testing"
	"time"
)

func TestSyncStallsOnlyWithoutItemsAndBytes(t *testing.T) {
	const never = 10 * time.Minute
	for name, c := range map[string]struct {
		status func(second int) CoreStatus
		bytes  func(second int) int64
		want   time.Duration
	}{
		"only keepalives": {
			status: func(int) CoreStatus { return CoreStatus{} },
			bytes:  func(second int) int64 { return 40 * int64(second) },
			want:   syncStalled,
		},
		"a file at 2.4 kb/s": {
			status: func(int) CoreStatus { return CoreStatus{Waiting: 1} },
			bytes:  func(second int) int64 { return 300 * int64(second) },
			want:   never,
		},
		"a file that stops after a minute": {
			status: func(int) CoreStatus { return CoreStatus{Waiting: 1} },
			bytes:  func(second int) int64 { return 8000 * int64(min(second, 60)) },
			want:   time.Minute + syncStalled,
		},
		"each request is lost once": {
			status: func(second int) CoreStatus { return CoreStatus{Checked: uint64(second / 26)} },
			bytes:  func(int) int64 { return 0 },
			want:   never,
		},
	} {
		began := time.Now()
		progress := syncProgress{itemsAt: began}
		var took time.Duration
		for ; took < never; took += time.Second {
			second := int(took / time.Second)
			progress.note(began.Add(took), c.status(second), c.bytes(second))
			if progress.stalled(began.Add(took)) {
				break
			}
		}
		if took != c.want {
			t.Errorf("%s: stalled after %v, want %v", name, took, c.want)
		}
	}
}
