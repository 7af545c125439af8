package week

import "testing"

const (
	// boards has three boards without a clock battery, each alone. Only the admin A has NTP.
	boards        = "ntp A A 0s; nobattery B CDE 0s; split B - 0s; split C - 0s; split D - 0s; "
	afterAWeekend = boards + "skip A 60h 30s; "
)

// TestOneRightClock checks that the time reaches every node within a minute, over each kind of way.
func TestOneRightClock(t *testing.T) {
	playScripts(t, map[string]string{
		"LAN":            afterAWeekend + "clockis C unconfirmed 0s; meet A - 0s; ontime A 60s 0s; clockis C provisional 0s; phone D 0s 60s; clockis C confirmed 0s; clockis D confirmed 0s",
		"9.6 kb/s links": "rate A 9600 0s; " + afterAWeekend + "link A BCD 0s; ontime A 60s 0s",
		"channel":        afterAWeekend + "channel A BCD 0s; ontime A 60s 0s",
		"packet radio":   boards + "packet A BCD 2m; skip A 60h 0s; contact A 4 0s; ontime A 60s 0s",
		"core":           afterAWeekend + "split C D 0s; core A BC 0s; ontime A 60s 60s; clockis C confirmed 0s",
		"a phone":        "nobattery A BCD 0s; skip A 60h 30s; phone C 0s 0s; ontime A 60s 0s; clockis A provisional 0s",
		"an operator":    "preset A opsec 0s; nobattery A BCD 0s; skip A 10h 30s; setclock A - 0s; ontime A 60s 0s",
		"downtime":       "ntp A A 0s; nobattery B CD 60s; skip A 60h 60s; downtime C uncounted 0s; phone D 0s 60s; downtime C counted 0s",
		"a vehicle":      afterAWeekend + "split A B 60s; off A - 15m; meet A - 0s; ontime A 60s 0s",
	})
}

// TestOneWrongClock checks that a wrong source changes nothing for the others, and is named. The
// model's invariants see to it that the waiting message is not erased and that everybody can write.
func TestOneWrongClock(t *testing.T) {
	const waitingMail = "ntp A A 0s; nobattery B CD 30s; logout D - 0s; send B D 5s; "
	playScripts(t, map[string]string{
		"phones alone":   waitingMail + "off A - 0s; skip A 8h 20s; phone B 300d 0s; phone C 300d 60s; clockis D provisional 0s; downtime D uncounted 0s; send C D 5s; login D - 0s; expect A 60s 0s",
		"a phone":        waitingMail + "skip A 8h 20s; phone C 300d 60s; ontime A - 0s; disagrees C phone 0s; phone C 0s 5s; disagrees C - 0s",
		"a member's NTP": waitingMail + "skip A 8h 20s; forge C 40d 60s; ontime A - 0s; disagrees A ntp 0s; disagrees C ntp 0s",
		"an admin's NTP": waitingMail + "skip A 8h 20s; forge A 40d 60s; ontime A - 0s; disagrees A ntp 0s",
	})
}

// TestReturnAfterMonths checks that boards are renewed at their first contact, with nobody setting a clock.
func TestReturnAfterMonths(t *testing.T) {
	const talk = "send A C 0s; send C A 0s; expect A 2m 0s"
	playScripts(t, map[string]string{
		"device expired": "preset A opsec 0s; ntp A A 0s; nobattery B CD 0s; skip A 200d 0s; " + talk,
		"user expired":   "ntp A A 0s; nobattery B CD 0s; skip A 500d 0s; " + talk,
		"node expired":   "ntp A A 0s; nobattery B CD 0s; skip A 800d 0s; " + talk,
		"admin's board":  "ntp C D 0s; nobattery A B 0s; skip A 390d 0s; " + talk,
	})
}
