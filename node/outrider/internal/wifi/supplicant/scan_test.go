package supplicant

import (
	"net"
	"reflect"
	"testing"
	"time"
)

const reply = "id=7\nbssid=02:00:00:00:01:00\nfreq=2437\nlevel=-30\nage=2\nie=0003610a62030106\n"

func TestParseBSS(t *testing.T) {
	want := BSS{BSSID: "02:00:00:00:01:00", SSID: "a\nb", MHz: 2437, Signal: -30, Age: 2 * time.Second, Elements: []byte("\x00\x03a\nb\x03\x01\x06")}
	if id, got, ok := parseBSS(reply); id != 7 || !ok || !reflect.DeepEqual(got, want) {
		t.Errorf("got %d, %+v, %v; want 7, %+v, true", id, got, ok, want)
	}
}

func FuzzParseBSS(f *testing.F) {
	f.Add(reply)
	f.Fuzz(func(t *testing.T, reply string) {
		if _, b, ok := parseBSS(reply); ok {
			if _, err := net.ParseMAC(b.BSSID); err != nil {
				t.Errorf("BSSID = %q, want a hardware address", b.BSSID)
			}
		}
	})
}
