package modem

import (
	"cmp"
	"math"
	"strings"
	"testing"
)

func TestCheckSaysWhatIsWrong(t *testing.T) {
	for want, c := range map[string]Config{
		"unknown kind":      {Kind: "iridium"},
		"host:port":         {Kind: Serial, Device: "radio.example"},
		"/dev/ttyUSB0":      {Kind: KISS, Device: "dev/tty"},
		"eu868":             {Kind: KISS, Region: "mars"},
		"needs a region":    {Kind: RNode},
		"needs a frequency": {Kind: RNode, Region: "licensed"},
		"do not fit":        {Kind: RNode, Region: "eu868", Preset: "short-turbo"},
		"to 10 dBm":         {Kind: RNode, Region: "eu433", PowerDBm: 14},
		"carrier sense":     {Kind: Serial, Region: "jp"},
		"call sign":         {Kind: KISS, Callsign: "N0CALL-16"},
		"duty cycle":        {Kind: KISS, DutyPercent: math.NaN()},
		"frame size":        {Kind: KISS, FrameSize: 64},
		"only to rnode":     {Kind: Meshtastic, Preset: "long-fast"},
	} {
		c.Device = cmp.Or(c.Device, "/dev/radio")
		if err := c.Check(); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v", want, err)
		}
	}
}

func TestAddresses(t *testing.T) {
	for device, want := range map[string]string{
		"radio.example": "radio.example:4403", "tcp://192.0.2.1:9": "192.0.2.1:9", "fe80::1%eth0": "[fe80::1%eth0]:4403", "[::1]": "[::1]:4403",
		"": "", ":4403": "", "radio:65536": "", "http://radio": "", "ttyUSB0": "",
	} {
		if got, _ := (Config{Kind: Meshtastic, Device: device}).address(); got != want {
			t.Errorf("%q: %q", device, got)
		}
	}
}
