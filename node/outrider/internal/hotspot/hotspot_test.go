package hotspot

import (
	"errors"
	"net/netip"
	"os"
	"path/filepath"
	"testing"

	"outrider/mesh/here"
)

// The command is tested against a mock of nmcli in testdata/script/hotspot.txtar of node/outrider.
func FuzzProfile(f *testing.F) {
	f.Add("truck 7", `pass=word;#"`)
	f.Add("a\npsk=x", "password")
	f.Fuzz(func(t *testing.T, ssid, password string) {
		h := Hotspot{SSID: ssid, Password: password, Interface: "wlan0", Address: "10.42.0.1", Channel: 6}
		if got := parseProfile(h.profile()); h.valid() && got != h {
			t.Errorf("wrote %+v, read %+v", h, got)
		}
	})
}

func TestAnInterfaceThatStaysUnavailableIsReported(t *testing.T) {
	m := Manager{Command: filepath.Join(t.TempDir(), "nmcli")}
	if err := os.WriteFile(m.Command, []byte("#!/bin/sh\necho wlan0:wifi:unavailable:\necho wlan1:wifi:disconnected:\n"), 0o700); err != nil {
		t.Fatal(err)
	}
	for iface, want := range map[string]error{"wlan0": errUnavailable, "wlan1": nil} {
		if got := m.activate(t.Context(), iface, 0, hotspotUp...); !errors.Is(got, want) {
			t.Errorf("activating %s: %v, want %v", iface, got, want)
		}
	}
}

func TestQRTextEscapes(t *testing.T) {
	if got := (Hotspot{SSID: "a", Password: `b;c:d`}).QRText(); got != `WIFI:T:WPA;S:a;P:b\;c\:d;;` {
		t.Error(got)
	}
}

func TestNewHotspotsGetAddressesOfTheirOwn(t *testing.T) {
	for _, text := range []string{"10.64.0.5/11", "10.0.0.5/8"} {
		radio, seen := netip.MustParsePrefix(text), map[string]bool{}
		for range 100 {
			got := newAddress([]here.Addr{{IP: radio.Addr(), Bits: radio.Bits()}})
			if !validAddress(got) || radio.Contains(netip.MustParseAddr(got)) {
				t.Errorf("address = %s, want a private one outside %s", got, radio)
			}
			seen[got] = true
		}
		if len(seen) < 80 {
			t.Errorf("100 hotspots have %d addresses, want at least 80", len(seen))
		}
	}
}
