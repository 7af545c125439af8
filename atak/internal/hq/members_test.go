package hq

import (
	"testing"
	"time"

	"outrider/atak/cot"
	"outrider/atak/stream"
)

func TestATrackFromBeforeAStepBackBlocksNoOther(t *testing.T) {
	m := &member{track: cot.Event{Time: time.Now().Add(2000 * time.Hour)}}
	m.Informed = true
	ms := members{byUID: map[string]*member{"a": m}}
	track := stream.Now("a", "a-f-G", time.Minute)
	ms.moved(t.Context(), track)
	if !m.track.Time.Equal(track.Time) {
		t.Errorf("track of %v, want %v", m.track.Time, track.Time)
	}
}
