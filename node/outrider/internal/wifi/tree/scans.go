package tree

import "time"

// Each scan makes every hotspot in range answer, so nodes scan often only while their tree changes.
const (
	quickScan, slowScan = 2 * time.Second, 5 * time.Second
	quickFor            = 20 * time.Second
)

// Scans schedules a node's scans. The zero value is ready.
type Scans struct {
	last, changed time.Time
	announced     Beacon
}

// Due reports whether to scan now, given the node's own beacon.
func (s *Scans) Due(now time.Time, own Beacon) bool {
	if !own.Equal(s.announced) {
		s.announced, s.changed = own, now
	}
	interval := slowScan
	if now.Sub(s.changed) < quickFor {
		interval = quickScan
	}
	if now.Sub(s.last) < interval {
		return false
	}
	s.last = now
	return true
}
