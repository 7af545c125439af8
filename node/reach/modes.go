package reach

import (
	"context"
	"maps"
	"time"

	"outrider/mesh/crowd"
	"outrider/node/internal/base/sleep"
	"outrider/node/internal/transport/radio"
)

const (
	reviewInterval = 2 * time.Second
	jamTime        = 8 * time.Second // a measurement that takes longer is hindered by the links
)

// followModes keeps channels, links, dials and gossip in line with the modes of
// the interfaces until ctx ends.
func (r *Reach) followModes(ctx context.Context) error {
	radios := r.d.Near.radios
	defer r.live.dials.Wait()
	defer r.channels.follow(ctx, nil)
	tick := time.NewTimer(sleep.Aligned(reviewInterval))
	defer tick.Stop()
	modes := modeWatch{}
	var joining uint64
	r.d.Near.changes.reported.Store(true)
	for {
		r.channels.follow(ctx, radios.Channels())
		peers, heard := r.channels.peers(), r.channels.radioPeers()
		maps.Copy(heard, peers)
		for _, peer := range r.contacts.onChannels(heard) {
			r.TellLink(peer)
		}
		if modes.opened(radios) {
			r.gossip.Recheck()
			r.dialer.wakeUp()
		}
		if rate := radios.JoiningRate(); rate != joining && r.m.JoiningChanged != nil {
			joining = rate
			r.m.JoiningChanged()
		}
		r.dialer.review(r.fits, func(addr string) bool { return r.d.Near.pathTo(addr).Open() })
		r.live.connect(ctx, peers)
		select {
		case <-radios.Changed():
			r.d.Near.changes.signal()
		case <-r.channels.changed:
		case <-r.live.changed:
		case <-tick.C:
			tick.Reset(sleep.Aligned(reviewInterval))
		case <-ctx.Done():
			return nil
		}
	}
}

// A modeWatch notices when more hosts may be dialled.
type modeWatch struct {
	modes map[string]radio.Mode // of each subnet in which all may
	paths int                   // how often a routed path has opened
}

// opened reports whether a subnet or a routed path has changed to a mode with links since the last call.
func (w *modeWatch) opened(radios *radio.Radios) (opened bool) {
	before := *w
	w.modes = map[string]radio.Mode{}
	_, w.paths = radios.Holds()
	opened = w.paths != before.paths
	for _, s := range radios.Status() {
		if was, known := before.modes[s.Name]; !s.Held && !s.Routed {
			w.modes[s.Name], opened = s.Mode, opened || !known || was != s.Mode
		}
	}
	return opened
}

// fits reports whether a link for mail still suits its interface. One that was made
// for another rate is made anew.
func (r *Reach) fits(s *standing) bool {
	if r.d.Near.pathTo(s.link.Info().Addr).Silent {
		return false
	}
	radios, ip := r.d.Near.radios, crowd.Of(s.link.Info().Addr)
	if tx, rx := s.link.Counters(); tx+rx > s.measured {
		radios.Carried(ip, uint64(tx+rx-s.measured))
		s.measured = tx + rx
	}
	mode := radios.Path(ip).Mode
	if mode != radio.Measuring || s.trusted.IsZero() {
		s.trusted = time.Now()
	}
	return time.Since(s.trusted) < jamTime && mode.Thin() == s.thin && radios.Serve(ip, radio.Short(s.link.Peer()))
}
