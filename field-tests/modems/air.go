// Package modems simulates the device ends of Meshtastic, KISS, RNode and serial radios on
// a shared channel, with the faults that real ones have. It follows the published
// protocols and shares no protocol code with the drivers.
//
// Through Device.Open it runs in virtual time inside a synctest bubble. Through PTY and
// TCP it runs in real time.
package modems

import (
	"bytes"
	"slices"
	"sync"
	"testing"
	"time"

	"outrider/mesh/sim/air"
)

// An Air runs a channel by the clock. One lock guards it and all its devices.
type Air struct {
	tb      testing.TB
	start   time.Time
	workers sync.WaitGroup

	mu      sync.Mutex
	channel *air.Channel
	timer   *time.Timer
	devices []*Device
	closed  bool
}

// NewAir returns an empty channel that lasts until the test ends.
func NewAir(tb testing.TB, c air.Config) *Air {
	a := &Air{tb: tb, start: time.Now(), channel: air.New(c)}
	a.timer = time.AfterFunc(time.Hour, func() { a.do(func() {}) })
	tb.Cleanup(func() {
		a.do(func() {
			a.closed = true
			for _, d := range a.devices {
				d.unplug()
			}
		})
		a.workers.Wait()
	})
	return a
}

// do runs f at the present time of the channel.
func (a *Air) do(f func()) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.channel.Run(a.Now())
	f()
	if next, ok := a.channel.Next(); ok && !a.closed {
		a.timer.Reset(next - a.Now())
	} else {
		a.timer.Stop()
	}
}

// firmwareAt returns the firmware of a station, or nil for a jammer.
func (a *Air) firmwareAt(station int) firmware {
	for _, d := range a.devices {
		if d.Station == station {
			return d.firmware
		}
	}
	return nil
}

// Now returns the time as frames record it.
func (a *Air) Now() time.Duration { return time.Since(a.start) }

// Frames returns all transmissions so far, without any encryption by the devices.
func (a *Air) Frames() (frames []air.Frame) {
	a.do(func() { frames = a.channel.Frames() })
	return frames
}

// Contains reports whether any transmission had these bytes in it.
func (a *Air) Contains(b []byte) bool {
	return slices.ContainsFunc(a.Frames(), func(f air.Frame) bool { return bytes.Contains(f.Data, b) })
}

// PeakDuty returns the percentage of its busiest hour in which a station transmitted.
func (a *Air) PeakDuty(station int) (percent float64) {
	a.do(func() { percent = a.channel.PeakDuty(station) })
	return percent
}

// Jam occupies the channel from a new station.
func (a *Air) Jam(d time.Duration) {
	a.do(func() {
		a.channel.Join(air.Radio{Airtime: func(int) time.Duration { return d }}).Send(air.Packet{})
	})
}
