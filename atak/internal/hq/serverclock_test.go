package hq

import (
	"context"
	"net"
	"testing"
	"time"

	"outrider/atak/cot"
	"outrider/atak/stream"
)

func TestALinkDatesEventsByTheLaterClock(t *testing.T) {
	const nodeAhead = 5 * time.Hour
	for _, serverAhead := range []time.Duration{-time.Hour, 2000 * time.Hour} {
		l := &link{ahead: func() time.Duration { return nodeAhead }}
		l.clock.Observe(&cot.Event{Type: stream.TypePong, Time: time.Now().Add(serverAhead)})
		conn, server := net.Pipe()
		var got time.Duration
		l.write(context.Background(), conn, stream.Now("a", "a-f-G", time.Minute), func(e cot.Event) cot.Event {
			got = time.Until(e.Time).Round(time.Hour)
			server.Close() // ends write
			return e
		})
		if want := max(nodeAhead, serverAhead); got != want {
			t.Errorf("server %v ahead: event %v ahead, want %v", serverAhead, got, want)
		}
	}
}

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
