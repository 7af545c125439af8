// Package wifi is the service outrider-wifi, which runs as root. It keeps the hotspot up, links to the
// hotspots of other nodes, runs an 802.11s mesh where an adapter can, joins an existing Wi-Fi network,
// and gives ports fixed addresses. Start with [Serve] and [Ask]. PROTOCOL.md has the design.
//
// One goroutine compares the machine with what is wanted, every five seconds and after each request. Every
// step can be repeated, so a failure, a crash or a new adapter needs no code of its own.
package wifi

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"time"

	"outrider/node/internal/base/backoff"
	"outrider/node/outrider/internal/hotspot"
)

const (
	// hotspotGrace is how long a hotspot that is down is left to NetworkManager, and adapterGrace how
	// long its adapter may be missing before another is taken.
	hotspotGrace, adapterGrace = 10 * time.Second, 30 * time.Second
	// sharedAttempts is how often the hotspot may fail beside a station, before it gets its radio back.
	sharedAttempts = 2
	// maxSharings is how often that may happen, since each time cuts the phones off.
	maxSharings = 3
)

// A service is the state of the goroutine that changes the machine.
type service struct {
	nm       hotspot.Manager
	store    *store
	claims   *claims
	profiles profiles
	modes    modes

	orders string     // the ID of the node's
	keys   [][32]byte // newest first

	shared   sharedRadio
	mesh     meshPoint
	children childBlock

	adapters  []adapter        // as of the last step
	linksFrom *hotspot.Hotspot // nil while no links may run

	hotspotUp      time.Time // when it was last seen up
	sharedFailures int
	unclaimed      error // why the hotspot's adapter cannot be had now
	switchedOff    time.Time

	sharing, resuming, joining, linking, meshing, releasing, others retry
}

func newService(o Options, st *store, sockets string) *service {
	c := &claims{nm: o.NetworkManager, dir: o.RunDir, held: map[string]int{}}
	p := profiles{nm: o.NetworkManager, dir: o.VolatileProfiles}
	soon := retry{pauses: backoff.Exponential{Min: 2 * time.Second, Max: 30 * time.Second}}
	seldom := retry{pauses: backoff.Exponential{Min: time.Minute, Max: time.Hour}} // an attempt may restart the hotspot
	return &service{
		nm: o.NetworkManager, store: st, claims: c, profiles: p, modes: modes{}, hotspotUp: time.Now(),
		shared:  sharedRadio{nm: o.NetworkManager, claims: c, profiles: p, sockets: sockets, links: links{hotspotSockets: o.HotspotSockets}, connecting: seldom},
		mesh:    meshPoint{nm: o.NetworkManager, sockets: sockets},
		sharing: seldom, meshing: seldom, resuming: soon, joining: soon, linking: soon, releasing: soon, others: soon,
	}
}

// retries lists them in the order in which their problems matter.
func (s *service) retries() []*retry {
	return []*retry{&s.resuming, &s.sharing, &s.joining, &s.shared.connecting, &s.linking, &s.meshing, &s.releasing, &s.others}
}

// retryNow forgets all failures, because somebody has changed a setting or an adapter.
func (s *service) retryNow() {
	for _, r := range s.retries() {
		r.reset()
	}
	s.sharedFailures, s.shared.searchedAt = 0, time.Time{}
}

// step brings the machine one round closer to what is wanted.
func (s *service) step(ctx context.Context) {
	if found := adapters(); !slices.Equal(found, s.adapters) {
		s.adapters = found
		s.retryNow()
	}
	settings, silent := s.store.settings(), s.store.silences()
	s.linksFrom = nil
	s.others.do(ctx, func() error { return errors.Join(s.keepSilence(ctx), s.profiles.setPorts(ctx, settings.Ports)) })
	if silent.wifiOff() {
		return
	}
	h, _ := s.nm.Saved() // Resume reports an unreadable profile
	main, spare := s.assign(ctx, h, settings.Links)
	isShared := s.shareRadio(ctx, main, h, settings.Links || settings.Network != "" && spare == adapter{})
	s.joining.do(ctx, func() error { return s.keepJoined(ctx, settings, spare) })
	if settings.Network != "" {
		spare = adapter{} // it is in that network
	}
	s.releasing.do(ctx, func() error { return s.releaseUnused(ctx, main) })
	h = s.keepHotspot(ctx, isShared)

	mayLink := settings.Links && len(s.keys) > 0
	hotspotReady := isShared && s.shared.channel == 0 && h.Interface == hotspot.Beside && h.Channel == hotspot.LinkChannel && h.IsUp()
	if mayLink && hotspotReady && !silent.cover(main.iface) {
		s.linksFrom = &h
	}
	s.stepLinks(ctx)
	s.meshing.do(ctx, func() error { return s.keepMesh(ctx, main, spare, mayLink && !silent.cover(meshInterface)) })
}

// stepLinks is the part of step that runs every second.
func (s *service) stepLinks(ctx context.Context) {
	s.linking.do(ctx, func() error {
		if s.linksFrom == nil {
			return s.shared.stopLinks(ctx)
		}
		return s.shared.link(ctx, *s.linksFrom, s.keys)
	})
}

// assign returns the adapter for the hotspot, and another one. Either may be the zero value.
func (s *service) assign(ctx context.Context, h hotspot.Hotspot, links bool) (main, spare adapter) {
	rank := func(a adapter) int {
		switch {
		case h.Interface != "" && a.phy == phyOf(h.Interface):
			return 0
		case a.phy == phyOf(hotspot.Beside):
			return 1
		case a.device == s.store.saved.Adapter:
			return 2
		case !s.modes.offer(ctx, a, "AP"):
			return 5
		case s.modes.offer(ctx, a, "mesh point"):
			return 4
		}
		return 3
	}
	all := slices.SortedStableFunc(slices.Values(s.adapters), func(a, b adapter) int { return cmp.Compare(rank(a), rank(b)) })
	all = append(all, adapter{}, adapter{})
	firstStart := links && h.SSID == "" // of an image, whose hotspot then begins where it will stay
	if !h.On && !firstStart {
		return adapter{}, all[0]
	}
	return all[0], all[1]
}

// shareRadio puts a station beside the hotspot if that is wanted and works, and reports whether it is there.
// A radio stays shared when it is no longer wanted, since going back would cut the phones off.
func (s *service) shareRadio(ctx context.Context, main adapter, h hotspot.Hotspot, wanted bool) bool {
	isBeside := h.Interface == hotspot.Beside
	wanted = wanted || isBeside && exists(hotspot.Beside) && !s.store.retired
	// A silence spares the hotspot by the name of its interface, which must therefore stay.
	if len(s.store.silences()) > 0 {
		wanted, s.sharedFailures = isBeside, 0
	}
	if s.sharedFailures >= sharedAttempts { // the hotspot matters more
		s.sharedFailures = 0
		s.sharing.fail(fmt.Errorf("%s runs no hotspot beside a station, so it cannot link", main.iface))
		s.resuming.reset()
	}
	s.unclaimed = nil
	if wanted && main != (adapter{}) && s.sharing.failures < maxSharings && s.sharing.isDue() {
		if main != s.shared.adapter { // a failure here has cut nobody off, and may be a NetworkManager that is still starting
			s.unclaimed = s.claims.take(ctx, main)
		}
		if s.unclaimed == nil {
			s.sharing.do(ctx, func() error { return s.shared.share(ctx, main) })
		}
	}
	if !wanted || main == (adapter{}) || s.sharing.err != nil || s.unclaimed != nil {
		s.shared.stop(ctx)
		return false
	}
	_ = s.store.update(func(v *stored) { v.Adapter = main.device }) // it only guides the next boot
	return s.shared.adapter == main
}

// releaseUnused gives NetworkManager the adapters that this service no longer needs. It would scan with a
// silent one, so that is kept unless the hotspot needs it.
func (s *service) releaseUnused(ctx context.Context, main adapter) (err error) {
	if s.shared.adapter == (adapter{}) {
		err = removeInterface(ctx, hotspot.Beside)
	}
	for _, a := range s.adapters {
		inUse := a == s.shared.adapter || s.mesh.supplicant != nil && a == s.mesh.adapter
		if !inUse && (a == main || !s.store.silences().cover(a.iface)) {
			err = errors.Join(err, s.claims.release(ctx, a))
		}
	}
	return err
}

// keepHotspot starts the hotspot if it is down or in the wrong place, and returns it as it is saved.
func (s *service) keepHotspot(ctx context.Context, isShared bool) hotspot.Hotspot {
	h, _ := s.nm.Saved()
	iface, channel := "", h.Channel
	misplaced := h.Interface == hotspot.Beside && !isShared
	if isShared {
		iface, channel = hotspot.Beside, s.shared.hotspotChannel()
		misplaced = h.Interface != iface || h.Channel != channel
	}
	if !h.On || !misplaced && h.IsUp() {
		s.hotspotUp, s.sharedFailures = time.Now(), 0
		s.resuming.reset()
		return h
	}
	grace := hotspotGrace
	if !exists(h.Interface) {
		grace = adapterGrace
	}
	if !misplaced && (time.Since(s.hotspotUp) < grace || s.store.silences().cover(h.Interface)) {
		return h
	}
	s.resuming.do(ctx, func() error {
		err := s.nm.Resume(ctx, iface, channel)
		if _, onDisk := errors.AsType[*fs.PathError](err); err != nil && !onDisk && isShared && ctx.Err() == nil {
			s.sharedFailures++
		}
		return err
	})
	h, _ = s.nm.Saved()
	return h
}

// keepJoined keeps the machine in the Wi-Fi network of the settings: with a spare adapter if there is one,
// and otherwise with the shared radio's station.
func (s *service) keepJoined(ctx context.Context, settings Settings, spare adapter) error {
	silent, isShared := s.store.silences(), s.shared.adapter != adapter{}
	var onShared Settings
	if spare == (adapter{}) && !silent.cover(s.shared.adapter.iface) {
		onShared = settings
	}
	if isShared {
		if err := s.shared.keepJoined(ctx, onShared); err != nil || s.shared.channel != 0 {
			return err
		}
	}
	if settings.Network == "" || spare == (adapter{}) || silent.cover(spare.iface) {
		return s.profiles.remove(ctx, joinName)
	}
	if s.mesh.adapter == spare {
		if err := s.mesh.stop(ctx); err != nil {
			return err
		}
	}
	changed, err := s.profiles.put(ctx, joinName, joinProfile(settings, spare.iface, 0))
	if changed && s.claims.release(ctx, spare) == nil {
		_ = s.nm.Connect(ctx, spare.iface, joinUUID) // NetworkManager keeps trying
	}
	return err
}

// keepMesh runs the 802.11s mesh on a spare adapter that offers it, or else beside the links.
func (s *service) keepMesh(ctx context.Context, main, spare adapter, wanted bool) error {
	if wanted && spare != (adapter{}) && s.modes.offer(ctx, spare, "mesh point") {
		switch err := s.claims.take(ctx, spare); {
		case err == nil:
			return s.mesh.step(ctx, spare, s.keys[0])
		case !errors.Is(err, errInUse):
			return err
		}
	}
	if wanted && s.shared.links.tree != nil && s.modes.offer(ctx, main, "mesh point") {
		return s.mesh.step(ctx, main, s.keys[0])
	}
	return s.mesh.stop(ctx)
}

// stop ends what needs this process. The hotspot, a joined Wi-Fi network and fixed addresses stay.
func (s *service) stop(ctx context.Context) error {
	s.shared.stop(ctx)
	return errors.Join(s.mesh.stop(ctx), s.children.set(ctx, hotspot.Hotspot{}, false))
}
