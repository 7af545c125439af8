package packetradio

import (
	"slices"
	"sync"
	"time"

	"outrider/mesh/airtime"
	"outrider/mesh/blob"
)

// maxConfirmed is more than a radio carries within any file's lifetime. The oldest confirmation is forgotten first.
const maxConfirmed = 256

// confirmations are the files that their senders allow on packet radios.
type confirmations struct {
	storage storage

	mu    sync.Mutex
	roots []blob.Root // never changed in place
}

func (c *confirmations) list() []blob.Root {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.roots
}

func (c *confirmations) set(root blob.Root, on bool) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if slices.Contains(c.roots, root) == on {
		return nil
	}
	next := slices.DeleteFunc(slices.Clone(c.roots), func(r blob.Root) bool { return r == root })
	if on {
		next = append(next[max(len(next)-maxConfirmed+1, 0):], root)
	}
	if err := c.storage.save(confirmedFile, next); err != nil {
		return err
	}
	c.roots = next
	return nil
}

// Confirm allows a file on packet radios, or withdraws that.
func (s *Service) Confirm(root blob.Root, on bool) error {
	defer s.d.Agent.WakeChannels()
	return s.files.set(root, on)
}

// Confirmed reports whether a file is allowed on packet radios.
func (s *Service) Confirmed(root blob.Root) bool { return slices.Contains(s.files.list(), root) }

// Estimate returns how long a file takes on the fastest radio, or 0 if none carries files.
func (s *Service) Estimate(size uint64) (best time.Duration) {
	for _, r := range s.all() {
		if d := r.estimate(size); r.carries("files") && (best == 0 || d < best) {
			best = d
		}
	}
	return best
}

const (
	repair       = 1.3 // frames sent for each that is needed
	frameHeaders = 39  // bytes of the link in each frame of a file
	longest      = 365 * 24 * time.Hour
)

func (r *radio) estimate(size uint64) time.Duration {
	frame, share := r.modem.Link().FrameSize, airtime.PacketFile/100.0
	if duty := r.dutyPercent(); duty > 0 {
		share = min(share, duty/100*airtime.DutyFile/100)
	}
	frames := size/uint64(frame-frameHeaders) + 1
	need := min(repair*float64(frames)*float64(r.modem.Airtime(frame))/share, float64(longest))
	return max(r.hours.Span(r.now(), time.Duration(need)), time.Second)
}
