package exercise

import (
	"strings"
	"time"

	"outrider/node/api/wire"
)

// narrateMessage waits until all readers have a message, and tells how long that took.
func (r *run) narrateMessage(m message, precedence string) {
	if r.Narrate == nil {
		return
	}
	var slowest time.Duration
	have, readers := 0, len(r.stayers())-1
	until(r.ctx, 5*time.Minute, func() bool {
		have = 0
		for _, reader := range r.stayers() {
			if got := reader.arrival(m.key); !got.IsZero() {
				have, slowest = have+1, max(slowest, got.Sub(m.at))
			}
		}
		return have == readers
	})
	r.Narrate(Name(m.by.node), "%s text to the room: %d of %d have it after %.1f s", strings.ToUpper(precedence), have, readers, slowest.Seconds())
}

// narrateChannel tells what the first node has measured.
func (r *run) narrateChannel() error {
	if r.Narrate == nil {
		return nil
	}
	var status wire.Status
	err := r.members[0].do(r.ctx, "GET", "status", nil, &status)
	for _, c := range status.Channels {
		r.Narrate(Name(0), "measures the channel: %s, %d neighbours, load %d %% (%s)", c.RateText(), c.Neighbours, c.LoadPercent, c.LoadText())
	}
	return err
}
