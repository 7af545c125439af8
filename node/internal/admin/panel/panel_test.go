package panel

import (
	"context"
	"log/slog"
	"net/http/httptest"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"outrider/mesh/here"
	"outrider/node/api/wire"
	"outrider/node/home"
	"outrider/node/internal/admin/hostwifi"
	"outrider/node/internal/httpapi/httpd"
	"outrider/node/internal/transport/silence"
	"outrider/node/position"
	"outrider/offline/roster"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

var addrs = []here.Addr{{IP: netip.MustParseAddr("10.42.0.1"), Bits: 24, Iface: "wlan0"}, {IP: netip.MustParseAddr("10.9.0.1"), Bits: 16, Iface: "eth0"}}

func newPanel(t *testing.T) *Panel {
	h, err := home.Init(filepath.Join(t.TempDir(), "node"))
	must(t, err)
	t.Cleanup(func() { h.Close() })
	d := silence.For(h, slog.New(slog.DiscardHandler))
	d.Interfaces = func() []string { return []string{"wlan0", "eth0"} }
	return &Panel{Home: h, WiFi: hostwifi.NewClient("", nil, nil), Silence: silence.Open(d), Addrs: func() []here.Addr { return addrs }}
}

// anyPassword accepts every password.
type anyPassword struct{ httpd.Logins }

func (anyPassword) Attempt(*httpd.Request, string, string, func() error) error { return nil }

func from(address string) *httpd.Request {
	r := &httpd.Request{Request: httptest.NewRequest("POST", "/", nil), Local: address == "127.0.0.1", Logins: anyPassword{}}
	r.RemoteAddr = address + ":5000"
	return r
}

func TestSilenceSparesThePhonesLink(t *testing.T) {
	p := newPanel(t)
	for _, c := range []struct {
		phone  string
		in     wire.NodeSilence
		silent string
	}{
		{"10.42.0.7", wire.NodeSilence{ForS: 600}, "eth0 lora"},
		{"[::ffff:10.9.3.3]", wire.NodeSilence{ForS: 600}, "wlan0 lora"},
		{"[fe80::7%wlan0]", wire.NodeSilence{ForS: 600}, "eth0 lora"},
		{"10.42.0.7", wire.NodeSilence{ForS: 600, OwnLink: true}, "wlan0 eth0 lora"},
		{"127.0.0.1", wire.NodeSilence{ForS: 600}, "wlan0 eth0 lora"},
		{"10.42.0.7", wire.NodeSilence{ForS: 86401, OwnLink: true}, ""},
		{"10.42.0.7", wire.NodeSilence{ForS: 600, OwnLink: true, WiFiOff: true}, ""}, // nothing here could switch it off
		{"192.0.2.1", wire.NodeSilence{ForS: 600}, ""},
	} {
		err := p.beginSilence(from(c.phone), c.in)
		silent := slices.DeleteFunc([]string{"wlan0", "eth0", "lora"}, func(link string) bool { return !p.Silence.On(link) })
		if got := strings.Join(silent, " "); got != c.silent || (err != nil) != (c.silent == "") {
			t.Errorf("%+v from %s: got silence on %q and error %v, want %q", c.in, c.phone, got, err, c.silent)
		}
		must(t, p.Silence.End(nil))
	}
	for phone, want := range map[string]string{"10.42.0.7": "wlan0", "192.0.2.1": "eth0"} {
		if got := linksBetween(addrs, addrs[1].IP, netip.MustParseAddr(phone)); !slices.Equal(got, []string{want}) {
			t.Errorf("%s calls the address of eth0: got links %v, want %s", phone, got, want)
		}
	}
}

func TestHotspotKeepsSilenceAndItsCaller(t *testing.T) {
	p := newPanel(t)
	refused := func(on bool, want string) {
		t.Helper()
		if err := p.setHotspot(from("10.42.0.7"), wire.NodeHotspotChange{On: on, Password: "x"}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("on=%v: got error %v, want one about %q", on, err, want)
		}
	}
	must(t, p.Silence.Begin(wire.Silence{ForS: 600}))
	refused(true, "radio silence")
	must(t, home.SaveWiFi(p.Home.Path(), home.WiFi{SSID: "truck", Address: "10.42.0.1"}))
	refused(false, "through the hotspot")
	if p.hotspot(from("10.9.3.3")).InUse {
		t.Error("for a caller on eth0: got in_use, want not")
	}
}

func TestLogIsShortAndHidesAddresses(t *testing.T) {
	p := newPanel(t)
	must(t, os.WriteFile(p.Home.Path("log"), []byte(strings.Repeat("old\n", maxLogLines)+"msg=refused from=10.42.0.7\n"), 0o600))
	out, err := p.readLog(nil)
	must(t, err)
	lines := out.(wire.NodeLog).Lines
	if len(lines) != maxLogLines {
		t.Fatalf("got %d lines, want %d", len(lines), maxLogLines)
	}
	if got := lines[maxLogLines-1]; !strings.Contains(got, "refused") || strings.Contains(got, "10.42") {
		t.Errorf("got last line %q, want the refusal without its address", got)
	}
}

type fakeClock struct {
	by         roster.Voucher
	now, floor time.Time
}

func (f *fakeClock) VouchedBy() roster.Voucher { return f.by }
func (f *fakeClock) Floor() time.Time          { return f.floor }
func (f *fakeClock) Suspect() bool             { return false }
func (f *fakeClock) Available() bool           { return true }

func (f *fakeClock) SetClock(_ context.Context, now time.Time) error {
	f.now = now
	return nil
}

func (f *fakeClock) confirm(context.Context, time.Time) error {
	f.floor = f.now
	return nil
}

func TestWhenAPhoneSetsTheClock(t *testing.T) {
	const day = 24 * time.Hour
	start := time.Date(2027, 6, 1, 0, 0, 0, 0, time.UTC)
	for name, c := range map[string]struct {
		by       roster.Voucher
		hardened bool
		phones   []time.Duration // from start
		want     time.Duration
	}{
		"forward":               {roster.VouchedNot, true, []time.Duration{200 * day}, 200 * day},
		"back":                  {roster.VouchedAdmin, false, []time.Duration{-day}, -day},
		"back, hardened":        {roster.VouchedAdmin, true, []time.Duration{-day}, 0},
		"small steps, hardened": {roster.VouchedAdmin, true, []time.Duration{-50 * time.Minute, -100 * time.Minute}, -50 * time.Minute},
		"against GPS":           {roster.VouchedTime, false, []time.Duration{day}, 0},
		"absurd years":          {roster.VouchedNot, false, []time.Duration{-20_000 * day, 40_000 * day}, 0},
	} {
		f := &fakeClock{c.by, start, start}
		clock := &Clock{Evidence: f, Helper: f, Confirm: f.confirm, Hardened: func() bool { return c.hardened }}
		for _, phone := range c.phones {
			if err := clock.set(t.Context(), start.Add(phone), time.Now()); (err == nil) != (phone == c.want) {
				t.Errorf("%s, to %v: got error %v, want success only for %v", name, phone, err, c.want)
			}
		}
		if got := f.floor.Sub(start).Round(10 * time.Minute); got != c.want {
			t.Errorf("%s: got a confirmed step of %v, want %v", name, got, c.want)
		}
	}
}

type fakeEquipment struct {
	radios                []wire.Radio
	gpsd, device, setting string
}

func (f *fakeEquipment) List() []wire.Radio              { return f.radios }
func (f *fakeEquipment) Remove(string) error             { return nil }
func (f *fakeEquipment) IsSet(string) bool               { return false }
func (f *fakeEquipment) SetReceiver(gpsd, device string) { f.gpsd, f.device = gpsd, device }

func (f *fakeEquipment) Receiver() (string, string, position.State) {
	return f.gpsd, f.device, position.Searching
}

func (f *fakeEquipment) Set(key, value string) error {
	f.setting = key + "=" + value
	return nil
}

func (f *fakeEquipment) Add(s wire.RadioSettings) (wire.Radio, error) {
	s.Name = s.Kind
	f.radios = append(f.radios, wire.Radio{RadioSettings: s})
	return wire.Radio{}, nil
}

func TestOnlyListedPortsCanBeChosen(t *testing.T) {
	dev := t.TempDir()
	must(t, os.MkdirAll(dev+"/serial/by-id", 0o700))
	for _, name := range []string{"ttyUSB0", "ttyACM0", "sda", "tty1"} {
		must(t, os.WriteFile(filepath.Join(dev, name), nil, 0o600))
	}
	must(t, os.Symlink("../../ttyUSB0", dev+"/serial/by-id/usb-LoRa"))
	f := &fakeEquipment{radios: []wire.Radio{{RadioSettings: wire.RadioSettings{Name: "far", Device: "radio.invalid:4403"}, Problems: []wire.RadioProblem{{Message: "radio.invalid is down"}}}}}
	e := &Equipment{Dev: dev, Radios: f, GPS: f, Settings: f}
	if got, want := e.portNames(), []string{"ttyACM0", "usb-LoRa"}; !slices.Equal(got, want) {
		t.Errorf("got ports %v, want %v", got, want)
	}
	must(t, e.addRadio(nil, wire.NewNodeRadio{Kind: "kiss", Port: "usb-LoRa"}))
	for _, port := range []string{"usb-LoRa", "ttyUSB0", "sda", "tty1", "ttyACM0/../sda", "ttyACM*", dev + "/ttyACM0", "radio.invalid:4403", "gpsd://gps.invalid"} {
		if err := e.addRadio(nil, wire.NewNodeRadio{Kind: "kiss", Port: port}); err != errNoPort {
			t.Errorf("a radio on %q: got %v, want %v", port, err, errNoPort)
		}
		if err := e.setGPS(nil, wire.NodeGPSChoice{Source: port}); err != errNoPort {
			t.Errorf("GPS on %q: got %v, want %v", port, err, errNoPort)
		}
	}
	for _, c := range [][2]string{{"ttyACM0", dev + "/ttyACM0"}, {"gpsd", "gpsd://" + localGPSD}, {"", ""}} {
		must(t, e.setGPS(nil, wire.NodeGPSChoice{Source: c[0]}))
		if got := e.gps().Source; got != c[0] || f.setting != "position.source="+c[1] {
			t.Errorf("got source %q and %s, want %q", got, f.setting, c)
		}
	}
	if got := string(httpd.Encode(e.radios())); strings.Contains(got, "invalid") || !strings.Contains(got, `"usb-LoRa"`) {
		t.Errorf("got radios %s, want the port and not the address", got)
	}
	must(t, e.removeRadio("kiss"))
	if e.removeRadio("far") == nil {
		t.Error("removing a radio behind TCP: got no error, want one")
	}
}
