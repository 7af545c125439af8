package setup

import (
	"testing"

	"outrider/node/home"
)

func TestTheLabelPrefersTheHotspotToTheName(t *testing.T) {
	urls := []string{"https://10.77.3.11:7443/", "https://10.77.3.1:7443/", "https://outrider-abcdef.local:7443/"}
	for address, want := range map[string]string{"10.77.3.1": urls[1], "10.99.0.1": urls[2], "": urls[2]} {
		if got := lastingURL(urls, home.WiFi{Address: address}); got != want {
			t.Errorf("with a hotspot at %q: got %s, want %s", address, got, want)
		}
	}
}
