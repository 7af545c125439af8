package packetradio

import (
	"fmt"
	"slices"
	"time"
)

// quietWithin is how long a device gets to finish its frame and confirm that it is silent.
const quietWithin = 5 * time.Second

// SilenceChanged tells the drivers and all broadcast links, and waits briefly for the devices.
func (s *Service) SilenceChanged() {
	s.mu.Lock()
	for _, r := range s.all() {
		r.modem.SetSilent(s.d.Silent(r.Name))
	}
	s.mu.Unlock()
	s.changed()
	for start := time.Now(); time.Since(start) < quietWithin && slices.ContainsFunc(s.all(), (*radio).mayTransmit); {
		time.Sleep(50 * time.Millisecond)
	}
}

func (r *radio) mayTransmit() bool {
	st := r.modem.Status()
	return st.Silent && !st.Quiet
}

// SilenceWarnings names the devices that may transmit by themselves in spite of a silence.
func (s *Service) SilenceWarnings() (out []string) {
	for _, r := range s.all() {
		if r.mayTransmit() {
			out = append(out, fmt.Sprintf("Radio %s has not confirmed that it is silent. If `outrider silent` still says so in half a minute, switch it off.", r.Name))
		}
	}
	return out
}
