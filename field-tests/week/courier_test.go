package week

import (
	"strings"
	"testing"
)

// TestSecretsTravelByDrive counts the courier's trips: "expect" does not move the drive.
func TestSecretsTravelByDrive(t *testing.T) {
	const (
		apart   = "ntp A - 0s; split B - 0s; usb A B 70s; "
		used    = "carry B - 0s; "
		trip    = "carry A - 0s; carry B - 20s; "
		revoked = "lose C A 20s; send A B 2s; "
		arrived = "expect A - 0s"
	)
	playScripts(t, map[string]string{
		"used drive":      apart + used + revoked + trip + arrived,
		"new drive":       apart + revoked + trip + trip + arrived,
		"opsec":           "preset A opsec 0s; " + apart + used + revoked + trip + arrived,
		"two generations": apart + used + "lose D A 20s; " + revoked + trip + arrived,
		"days off":        apart + used + "off B - 0s; skip A 5d 20s; " + revoked + "carry A - 0s; skip A 4d 2s; on B - 2s; login B - 2s; carry B - 20s; " + arrived,
		"90 days":         apart + used + strings.Repeat("skip A 23d 20s; "+trip, 4) + "ban A previews 20s; send A B 2s; " + trip + arrived,
		"far neighbour":   "split B D 0s; usb A B 70s; " + used + "lose C A 20s; send A D 2s; " + trip + arrived,
	})
}
