package packetradio

import (
	"context"
	"io"
	"log/slog"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"outrider/field-tests/modems"
	"outrider/mesh"
	"outrider/mesh/blob"
	"outrider/mesh/identity"
	"outrider/mesh/sim/air"
	"outrider/node/api/wire"
	"outrider/node/internal/httpapi/httpd"
)

type idleAgent struct{}

func (idleAgent) Channels() []mesh.ChannelStatus { return nil }
func (idleAgent) WakeChannels()                  {}

func deps(t *testing.T) Deps {
	return Deps{
		Dir: filepath.Join(t.TempDir(), Dir), Agent: idleAgent{}, Now: time.Now, Log: slog.New(slog.DiscardHandler),
		Interfaces: func() []string { return []string{"eth0"} }, Silent: func(string) bool { return false },
	}
}

// flooding gives a node a modem, and a link that sends whenever its gate is open.
func flooding(t *testing.T) (Deps, *modems.Air) {
	d, channel := deps(t), modems.NewAir(t, air.Config{})
	device := channel.KISS(1200)
	d.Open = func(ctx context.Context, _ string) (io.ReadWriteCloser, error) { return device.Open(ctx) }
	d.Serve = func(ctx context.Context, c mesh.ChannelConfig) error {
		for ctx.Err() == nil {
			if time.Sleep(5 * time.Second); c.Gate(200, false) == 0 {
				_ = c.Medium.Send(make([]byte, 200))
			}
		}
		return nil
	}
	return d, channel
}

func runFor(s *Service, d time.Duration) {
	ctx, cancel := context.WithTimeout(context.Background(), d)
	defer cancel()
	_ = s.Run(ctx)
}

func add(t *testing.T, s *Service, in wire.RadioSettings) {
	t.Helper()
	if _, err := s.Add(in); err != nil {
		t.Fatal(err)
	}
}

func TestBudgetOutlastsRestartsAndRemoval(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d, channel := flooding(t)
		for _, name := range []string{"one", "one", "two"} {
			add(t, Open(d), wire.RadioSettings{Name: name, Kind: "kiss", Device: "/dev/radio", BudgetPercent: 1})
			s := Open(d)
			runFor(s, 5*time.Minute)
			if err := s.Remove(name); err != nil {
				t.Fatal(err)
			}
		}
		if duty := channel.PeakDuty(channel.Frames()[0].From); duty > 1 || duty < 0.5 {
			t.Errorf("it transmitted %.2f %% of an hour", duty)
		}
	})
}

func TestHours(t *testing.T) {
	synctest.Test(t, func(t *testing.T) { // it begins at midnight
		d, channel := flooding(t)
		s := Open(d)
		add(t, s, wire.RadioSettings{Kind: "kiss", Device: "/dev/radio", Hours: "00:10-00:12Z"})
		runFor(s, 20*time.Minute)
		frames := channel.Frames()
		if first, last := frames[0].Start, frames[len(frames)-1].Start; first < 10*time.Minute || last > 12*time.Minute+10*time.Second {
			t.Errorf("it transmitted from %v to %v", first, last)
		}
	})
}

func TestSeveralRadios(t *testing.T) {
	d := deps(t)
	s := Open(d)
	add(t, s, wire.RadioSettings{Kind: "kiss", Device: "/dev/a", Classes: []string{"messages"}})
	if kinds := s.find("kiss").kinds(); s.Estimate(1000) != 0 || !slices.Equal(kinds, []string{"keys", "overhead", "messages", "urgent"}) {
		t.Errorf("a radio for messages carries %v, and a file in %v", kinds, s.Estimate(1000))
	}
	add(t, s, wire.RadioSettings{Kind: "kiss", Device: "/dev/b", BudgetPercent: 1})
	if least, got := 100*(15_000*8/1200)*time.Second, s.Estimate(15_000); got < least || got > 5*least {
		t.Errorf("15 kB take %v; the bits alone need %v", got, least)
	}
	for _, in := range []wire.RadioSettings{
		{}, {Kind: "kiss"}, {Kind: "kiss", Device: "/dev/a"}, {Kind: "rnode", Device: "/dev/c"}, {Kind: "kiss", Device: "/dev/c", Hours: "tonight"},
		{Kind: "kiss", Device: "/dev/c", Name: "../state"}, {Kind: "kiss", Device: "/dev/c", Name: "eth0"}, {Kind: "kiss", Device: "/dev/c", Name: "kiss"},
	} {
		if _, err := s.Add(in); err == nil {
			t.Errorf("%+v was accepted", in)
		}
	}
	if names := Names(d.Dir); !slices.Equal(names, []string{"kiss", "kiss2"}) {
		t.Errorf("stored: %v", names)
	}
}

func TestFilesAndNeighboursAreKept(t *testing.T) {
	d := deps(t)
	s := Open(d)
	for i := range byte(maxMet + 1) {
		s.met.add(identity.NodeID{i + 1}, []byte{i})
	}
	add(t, s, wire.RadioSettings{Kind: "kiss", Device: "/dev/a"})
	if s.Confirm(blob.Root{1}, true) != nil || s.Confirm(blob.Root{2}, true) != nil || s.Confirm(blob.Root{1}, false) != nil {
		t.Fatal("not stored")
	}
	if s = Open(d); s.Confirmed(blob.Root{1}) || !s.Confirmed(blob.Root{2}) {
		t.Errorf("confirmed: %v", s.files.list())
	}
	if chains := s.met.chains(); len(chains) != maxMet || chains[identity.NodeID{1}] != nil {
		t.Errorf("%d chains are kept", len(chains))
	}
}

func TestOnlyTheOperatorSeesDevices(t *testing.T) {
	s := Open(deps(t))
	add(t, s, wire.RadioSettings{Kind: "kiss", Device: "/dev/SECRET", Callsign: "SECRET"})
	if shown := string(httpd.Encode(s.Overview())); strings.Contains(shown, "SECRET") || !strings.Contains(shown, "kiss") {
		t.Error(shown)
	}
	for _, route := range Routes(s) {
		if route.Audience != httpd.Operator {
			t.Errorf("%s is open to %v", route.Pattern, route.Audience)
		}
	}
}
