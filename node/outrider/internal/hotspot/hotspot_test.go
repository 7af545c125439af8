package hotspot

import "testing"

// The command is tested against a mock of nmcli in testdata/script/hotspot.txtar of node/outrider.
func FuzzProfile(f *testing.F) {
	f.Add("truck 7", `pass=word;#"`)
	f.Add("a\npsk=x", "password")
	f.Fuzz(func(t *testing.T, ssid, password string) {
		h := Hotspot{SSID: ssid, Password: password, Interface: "wlan0"}
		if got := parseProfile(h.profile()); h.valid() && got != h {
			t.Errorf("wrote %+v, read %+v", h, got)
		}
	})
}

func TestQRTextEscapes(t *testing.T) {
	if got := (Hotspot{SSID: "a", Password: `b;c:d`}).QRText(); got != `WIFI:T:WPA;S:a;P:b\;c\:d;;` {
		t.Error(got)
	}
}
