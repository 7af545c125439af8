package week

import "testing"

// TestModelWays plays two short scripts that use every way between sites.
func TestModelWays(t *testing.T) {
	playScripts(t, map[string]string{
		"core and channel":        "split C D 0s; split B - 0s; core A C 0s; channel A B 20s; flash B D 5s; photo D B 0s",
		"link, packet radio, USB": "split B - 0s; split C - 0s; split D - 0s; link A B 0s; packet A C 0s; usb A D 20s; send B C 0s; photo D B 0s",
	}, 0, drawScript)
}
