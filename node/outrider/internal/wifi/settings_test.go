package wifi

import (
	"net/netip"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"outrider/node/api/wire"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func TestAddressesAsPeopleTypeThem(t *testing.T) {
	hotspot := netip.MustParsePrefix("10.77.3.1/24")
	for typed, want := range map[string]string{
		"192.168.1.20/24": "192.168.1.20/24", " 172.20.3.4 / 16 ": "172.20.3.4/16", "10.223.0.9 255.255.0.0": "10.223.0.9/16", "10.223.0.9/255.255.0.0": "10.223.0.9/16",
		"192.168.1.20": "prefix length", "192.168.1.0/24": "prefix length", "127.0.0.2/8": "prefix length", "fd00::1/64": "prefix length",
		"192.168.1.2 255.0.255.0": "prefix length", "10.1.1.1/8": "includes the hotspot's",
	} {
		s, err := Settings{}.with(wire.NodeWiFiChange{Port: "eth0", Address: typed}, []string{"eth0"}, hotspot)
		got := s.Ports["eth0"].String()
		if err != nil {
			got = err.Error()
		}
		if !strings.Contains(got, want) {
			t.Errorf("%q: got %q, want %q", typed, got, want)
		}
	}
	if _, err := (Settings{}).with(wire.NodeWiFiChange{Port: "../x", Address: "192.168.1.20/24"}, []string{"eth0"}, hotspot); err == nil {
		t.Error("an unknown port is accepted")
	}
}

// Whatever is accepted adds no line to a profile.
func FuzzChange(f *testing.F) {
	f.Add("base 7", `pass\word ;`, "192.168.1.20/24")
	f.Add("a\npsk=x", "password\n[ipv4]", "1.2.3.4 255.0.0.0\n")
	f.Fuzz(func(t *testing.T, network, passphrase, address string) {
		s, err := Settings{}.with(wire.NodeWiFiChange{Network: &network, Passphrase: passphrase, Port: "eth0", Address: address}, []string{"eth0"}, netip.Prefix{})
		if err != nil {
			return
		}
		plain := Settings{Network: "x", Passphrase: s.Passphrase[:min(len(s.Passphrase), 1)]}
		got := joinProfile(s, "wlan0", 6) + portProfile("eth0", s.Ports["eth0"])
		want := joinProfile(plain, "wlan0", 6) + portProfile("eth0", netip.MustParsePrefix("10.0.0.1/8"))
		if strings.Count(got, "\n") != strings.Count(want, "\n") {
			t.Errorf("got the profiles %q, want as many lines as in %q", got, want)
		}
	})
}

func TestAChangeOnTrialUndoesItself(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		path := filepath.Join(t.TempDir(), "settings")
		want := func(when string, s *store, settings Settings) {
			t.Helper()
			if got := s.settings(); !reflect.DeepEqual(got, settings) {
				t.Errorf("%s: got %+v, want %+v", when, got, settings)
			}
		}
		restarted := func() *store {
			s, err := openStore(path)
			must(t, err)
			return s
		}
		s, changed := restarted(), Settings{Links: true, Network: "base"}
		want("at first", s, Settings{})
		s.try(changed)
		must(t, s.setSilences([]wire.Silence{{ForS: 1}})) // which saves the file
		want("on trial", s, changed)
		want("after a restart on trial", restarted(), Settings{})
		time.Sleep(trialTime)
		want("after the trial", s, Settings{})
		if s.keep() == nil {
			t.Error("a change that has been undone is kept")
		}
		s.try(changed)
		must(t, s.keep())
		time.Sleep(trialTime)
		want("kept", s, changed)
		want("kept, after a restart", restarted(), changed)
	})
}

func TestASilenceOutlastsARestartAndEndsWithoutTheNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		path := filepath.Join(t.TempDir(), "settings")
		s, err := openStore(path)
		must(t, err)
		must(t, s.setSilences([]wire.Silence{{ForS: 3600, Except: []string{"eth0"}, WiFiOff: true}}))
		s, err = openStore(path)
		must(t, err)
		time.Sleep(time.Hour)
		if silent := s.silences(); !silent.wifiOff() || !silent.cover("wlan0") || silent.cover("eth0") {
			t.Errorf("at its end: got %+v, want it in force until the node ends it", silent)
		}
		time.Sleep(silenceMargin)
		if silent := s.silences(); len(silent) != 0 {
			t.Errorf("after the margin: got %+v, want none", silent)
		}
	})
}
