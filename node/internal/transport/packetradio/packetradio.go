// Package packetradio runs a node's radios without IP. It stores their settings, joins each
// driver of package modem to the mesh's broadcast link, and applies hours, classes and silence.
// Start with [Open], which returns the [Service].
package packetradio

import (
	"context"
	"io"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"outrider/mesh"
	"outrider/mesh/blob"
	"outrider/node/api/wire"
	"outrider/node/internal/transport/modem"
	"outrider/store/keep"
)

// An Agent has the broadcast links, as mesh.Shell does.
type Agent interface {
	Channels() []mesh.ChannelStatus
	WakeChannels()
}

// Deps are what a Service needs.
type Deps struct {
	Dir        string
	Shelf      *keep.Shelf
	Agent      Agent
	Serve      func(context.Context, mesh.ChannelConfig) error
	Open       func(ctx context.Context, device string) (io.ReadWriteCloser, error) // nil opens real devices
	Interfaces func() []string
	Changed    func() // called after a radio is added or removed; may be nil
	Silent     func(link string) bool
	Now        func() time.Time
	Log        *slog.Logger
}

// A Service has the radios of a node.
type Service struct {
	d        Deps
	storage  storage
	files    *confirmations
	met      *met
	onText   func(radio string, t modem.Text)
	onChange func()
	radios   atomic.Pointer[[]*radio] // never changed in place

	mu      sync.Mutex      // held during a change
	running context.Context // nil outside Run
}

// Open reads the settings. No device is opened before Run.
func Open(d Deps) *Service {
	st := storage{d.Dir, d.Shelf, d.Log}
	s := &Service{
		d: d, storage: st, onText: func(string, modem.Text) {}, onChange: func() {},
		files: &confirmations{storage: st, roots: load[[]blob.Root](st, confirmedFile)},
		met:   &met{changed: make(chan struct{}, 1), list: load[[]introduction](st, metFile)},
	}
	var radios []*radio
	for _, in := range load[[]wire.RadioSettings](st, listFile) {
		if r, err := s.newRadio(in); err != nil {
			d.Log.Error("a radio's settings are invalid; add it again", "err", err)
		} else {
			radios = append(radios, r)
		}
	}
	s.radios.Store(&radios)
	return s
}

func (s *Service) newRadio(in wire.RadioSettings) (r *radio, err error) {
	r = &radio{now: s.d.Now, silent: s.d.Silent, stop: func() {}}
	if r.settings, err = check(in); err != nil {
		return nil, err
	}
	c := r.driver()
	c.State = load[modem.State](s.storage, dutyFile(r.Device))
	c.Silent = s.d.Silent(r.Name)
	c.Changed = s.changed
	c.Save = func(state modem.State) error { return s.storage.save(dutyFile(r.Device), state) }
	c.OnText = func(t modem.Text) { s.onText(r.Name, t) }
	if s.d.Open != nil {
		c.Open = func(ctx context.Context) (io.ReadWriteCloser, error) { return s.d.Open(ctx, r.Device) }
	}
	r.modem, err = modem.New(c)
	return r, err
}

// start runs a radio if the service runs. s.mu is held.
func (s *Service) start(r *radio) {
	if s.running == nil {
		return
	}
	r.modem.SetSilent(s.d.Silent(r.Name))
	r.start(s.running, func(ctx context.Context) {
		link := r.modem.Link()
		err := s.d.Serve(ctx, mesh.ChannelConfig{
			Name: r.Name, Medium: r.modem, FrameSize: link.FrameSize, Overhead: link.Overhead, RateBps: link.RateBps, Gate: r.wait,
			Packet: &mesh.PacketRadio{
				Airtime: r.modem.Airtime, SendUrgent: r.modem.SendUrgent, DutyPerMille: r.dutyPerMille, Kinds: r.kinds(), Files: s.files.list, Known: s.met.chains,
				State: load[[]byte](s.storage, r.Name+linkExt), Save: func(state []byte) { s.storage.cache(r.Name+linkExt, state) },
			},
		})
		if err != nil && ctx.Err() == nil {
			s.d.Log.Error("radio link ended", "kind", r.Kind, "err", err)
		}
	})
}

// metPause is the least time between two writes of the nodes that were met.
const metPause = 10 * time.Minute

// Run serves the radios until ctx ends.
func (s *Service) Run(ctx context.Context) error {
	s.mu.Lock()
	s.running = ctx
	for _, r := range s.all() {
		s.start(r)
	}
	s.mu.Unlock()
	for ctx.Err() == nil {
		select {
		case <-s.met.changed:
			select {
			case <-time.After(metPause):
			case <-ctx.Done():
			}
			s.mu.Lock()
			s.saveMet()
			s.mu.Unlock()
		case <-ctx.Done():
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.running = nil
	for _, r := range s.all() {
		r.stop()
	}
	return nil
}

func (s *Service) saveMet() {
	if s.Any() {
		s.storage.cache(metFile, s.met.all())
	}
}

func (s *Service) all() []*radio { return *s.radios.Load() }

func (s *Service) find(name string) *radio {
	for _, r := range s.all() {
		if r.Name == name {
			return r
		}
	}
	return nil
}

// Any reports whether a radio is configured. It does not block.
func (s *Service) Any() bool { return len(s.all()) > 0 }

// List describes the radios for the operator.
func (s *Service) List() []wire.Radio {
	list := []wire.Radio{}
	for _, r := range s.all() {
		list = append(list, s.view(r))
	}
	return list
}

// Overview is List without devices, addresses and frequencies.
func (s *Service) Overview() (list []wire.Radio) {
	for _, r := range s.List() {
		r.RadioSettings = wire.RadioSettings{Name: r.Name, Kind: r.Kind, Hours: r.Hours, Classes: r.Classes}
		r.Firmware = ""
		r.DeviceChannels = nil
		r.Problems = nil
		r.Tuning = wire.RadioTuning{}
		list = append(list, r)
	}
	return list
}

func (s *Service) view(r *radio) wire.Radio {
	channels := s.d.Agent.Channels()
	if i := slices.IndexFunc(channels, func(c mesh.ChannelStatus) bool { return c.Packet && c.Name == r.Name }); i >= 0 {
		return r.view(channels[i])
	}
	return r.view(mesh.ChannelStatus{})
}

// OnText names who gets the plain texts of Meshtastic channels. It comes before Run, and f must not block.
func (s *Service) OnText(f func(radio string, t modem.Text)) { s.onText = f }

// OnChange names who is told when SendText may answer differently. It comes before Run, and f must not block.
func (s *Service) OnChange(f func()) { s.onChange = f }

func (s *Service) changed() {
	s.d.Agent.WakeChannels()
	s.onChange()
}

// SendText sends a plain text on a Meshtastic channel, or returns how long to wait before trying again.
func (s *Service) SendText(radio, channel, text string) (wait time.Duration, err error) {
	r := s.find(radio)
	if r == nil {
		return 0, errNoRadio
	}
	if wait := r.wait(len(text), false); wait > 0 {
		return wait, nil
	}
	return 0, r.modem.SendText(channel, text)
}
