package wifi

import (
	"context"
	"errors"
	"time"
)

// radioOffEvery repeats the switching off, in case another program has switched Wi-Fi on.
const radioOffEvery = 15 * time.Second

// keepSilence stops what must not transmit. It runs before anything that may take long.
func (s *service) keepSilence(ctx context.Context) (err error) {
	silent := s.store.silences()
	h, _ := s.nm.Saved() // without a hotspot there are no children
	station := s.shared.adapter.iface
	stationSilent := station != "" && (silent.wifiOff() || silent.cover(station))
	err = s.children.set(ctx, h, stationSilent && s.store.settings().Links)
	if stationSilent || len(s.keys) == 0 {
		s.linksFrom = nil
		err = errors.Join(err, s.shared.stopLinks(ctx))
	}
	if stationSilent {
		err = errors.Join(err, s.shared.leave(ctx))
	}
	if silent.wifiOff() || silent.cover(meshInterface) || len(s.keys) == 0 {
		err = errors.Join(err, s.mesh.stop(ctx))
	}
	for _, a := range s.adapters {
		if a != s.shared.adapter && silent.cover(a.iface) && s.profiles.isFor(joinName, a.iface) {
			err = errors.Join(err, s.claims.take(ctx, a)) // NetworkManager would go on scanning
		}
	}
	return errors.Join(err, s.switchRadios(ctx, silent.wifiOff()))
}

// switchRadios switches Wi-Fi off, or on again if this service has switched it off.
func (s *service) switchRadios(ctx context.Context, off bool) error {
	if !off {
		s.switchedOff = time.Time{}
		if !s.store.saved.RadioOff {
			return nil
		}
		if _, err := s.nm.Run(ctx, "radio", "wifi", "on"); err != nil {
			return err
		}
		s.hotspotUp = time.Now()
		return s.store.update(func(v *stored) { v.RadioOff, v.Silences = false, s.store.silences() })
	}
	if time.Since(s.switchedOff) < radioOffEvery {
		return nil
	}
	s.shared.stopStation(ctx)
	unsaved := s.store.update(func(v *stored) { v.RadioOff = true })
	if _, err := s.nm.Run(ctx, "radio", "wifi", "off"); err != nil {
		return err
	}
	s.switchedOff = time.Now()
	return unsaved
}
