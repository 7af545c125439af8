//go:build field

package moving

import "fmt"

// A run is void if the simulator exceeds one of these limits.
const (
	maxLatePercent = 5 // of the frames, late by over 100 ms
	maxLagSeconds  = 1 // of any frame
)

// A lag says how far the simulator was behind real time.
type lag struct {
	Read      lateness `json:"read"`      // when it took frames from their senders
	Delivered lateness `json:"delivered"` // when it gave frames to their receivers
}

type lateness struct {
	Frames       int     `json:"frames"`
	Late         int     `json:"late"` // by over 100 ms
	WorstSeconds float64 `json:"worst_s"`
}

func (l *lag) add(more lag) {
	l.Read.add(more.Read)
	l.Delivered.add(more.Delivered)
}

func (l *lateness) add(more lateness) {
	l.Frames += more.Frames
	l.Late += more.Late
	l.WorstSeconds = max(l.WorstSeconds, more.WorstSeconds)
}

func (l lag) fellBehind() bool { return l.Read.excessive() || l.Delivered.excessive() }

func (l lateness) excessive() bool {
	return 100*l.Late > maxLatePercent*l.Frames || l.WorstSeconds > maxLagSeconds
}

func (l lag) String() string { return fmt.Sprintf("read %v; delivered %v", l.Read, l.Delivered) }

func (l lateness) String() string {
	return fmt.Sprintf("%d of %d frames over 100 ms late, the worst by %.2f s", l.Late, l.Frames, l.WorstSeconds)
}
