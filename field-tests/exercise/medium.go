package exercise

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"time"
)

// A Medium is what a Radio has beyond rate, keying and loss. The zero Medium adds nothing.
type Medium struct {
	// Slot and Slots describe TDMA. The nodes own the slots of a cycle in turn, and all that a node
	// has sent arrives at once, at the end of its next slot. They still share the radio's rate.
	Slot  time.Duration
	Slots int
	Delay time.Duration // one way, as over a satellite
	Queue time.Duration // the airtime that one radio holds; 0 for 2 s
	// Fade and FadeShare describe block fading: in each period of Fade, the direction from one node to
	// another passes nothing with some chance. Each direction has its own chance, up to FadeShare.
	Fade      time.Duration
	FadeShare float64
}

func (m Medium) String() string {
	var parts []string
	if m.Cycle() > 0 {
		parts = append(parts, fmt.Sprintf("%d slots of %v", m.Slots, m.Slot))
	}
	if m.Delay > 0 {
		parts = append(parts, fmt.Sprint("delay ", m.Delay))
	}
	if m.Queue > 0 {
		parts = append(parts, fmt.Sprint("queue ", m.Queue))
	}
	if m.Fade > 0 {
		parts = append(parts, fmt.Sprintf("fades of %v for up to %.0f %%", m.Fade, 100*m.FadeShare))
	}
	return "[" + strings.Join(parts, ", ") + "]"
}

// Cycle is the time from one slot of a node to its next, or 0.
func (m Medium) Cycle() time.Duration { return m.Slot * time.Duration(m.Slots) }

// Transit is the longest time from the end of a frame's airtime to its arrival.
func (m Medium) Transit() time.Duration { return latency*5/4 + m.Delay + m.Cycle() }

func (m Medium) untilSlotEnds(node int, now time.Time) time.Duration {
	end := m.Slot * time.Duration(node%m.Slots+1)
	phase := time.Duration(now.UnixNano()) % m.Cycle()
	return (end + m.Cycle() - phase) % m.Cycle()
}

// faded reports whether a direction passes nothing at a time. Equal seeds fade alike.
func (m Medium) faded(seed uint64, from, to int, now time.Time) bool {
	if m.Fade == 0 {
		return false
	}
	direction := rand.New(rand.NewPCG(seed, uint64(from)<<32|uint64(to)))
	share := m.FadeShare * direction.Float64()
	period := uint64(now.UnixNano() / int64(m.Fade))
	return rand.New(rand.NewPCG(period, direction.Uint64())).Float64() < share
}
