package modem

import (
	"slices"
	"strings"
	"testing"
	"time"

	"outrider/field-tests/modems"
)

// chatter has four strangers send that many long texts on the public channel, one every five seconds.
func chatter(channel *modems.Air, texts int) {
	var strangers []*modems.Device
	for range 4 { // each stays within its own duty cycle
		strangers = append(strangers, channel.Meshtastic(deviceConfig{Stranger: true}))
	}
	for i := range texts {
		strangers[i%len(strangers)].SendText(0, strings.Repeat("x", MaxText))
		pass(5 * time.Second)
	}
}

func TestSafeSettingsRelayNothingForStrangers(t *testing.T) {
	private := strings.Repeat("p", 16)
	for name, c := range map[string]struct {
		settings values
		hops     int
		want     int64
	}{
		"new":               {nil, 0, rebroadcastNone},
		"hidden":            {values{"device.role": roleHidden}, 0, rebroadcastNone},
		"private":           {values{"channel.0.psk": private}, 0, rebroadcastNone},
		"router":            {values{"device.role": 2, "channel.0.psk": private}, 0, rebroadcastNone},
		"late router":       {values{"device.role": 11}, 0, rebroadcastNone},
		"hops":              {values{"channel.0.psk": private}, 3, rebroadcastLocal},
		"hops, router":      {values{"device.role": 2, "channel.0.psk": private}, 3, rebroadcastLocal},
		"hops, public":      {nil, 3, rebroadcastNone},
		"visible, no relay": {values{"device.rebroadcast_mode": rebroadcastNone}, 0, rebroadcastNone},
	} {
		t.Run(name, func(t *testing.T) {
			onAir(t, func(t *testing.T, channel *modems.Air) {
				s := attachMeshtastic(t, channel, deviceConfig{Factory: true, Settings: c.settings}, Config{Hops: c.hops})
				s.fixAll()
				s.mustFind()
				if got := s.end.Get("device.rebroadcast_mode"); got != c.want {
					t.Errorf("rebroadcast mode = %v, want %v", got, c.want)
				}
				chatter(channel, 20)
				if got, want := len(transmissions(channel, s)), len(s.end.PublicPorts()); got != want {
					t.Errorf("%d transmissions, want only the device's %d greetings", got, want)
				}
			})
		})
	}
}

func TestAKeptRebroadcastModeOutlastsANewRole(t *testing.T) {
	onAir(t, func(t *testing.T, channel *modems.Air) {
		s := attachMeshtastic(t, channel, deviceConfig{Factory: true}, Config{})
		s.Audit(t.Context(), []string{"device.role"})
		if got := s.end.Get("device.rebroadcast_mode"); got != int64(0) {
			t.Errorf("rebroadcast mode = %v, want 0 (ALL)", got)
		}
		s.mustReport("relays")
	})
}

func TestTheBudgetCountsWhatTheDeviceRelays(t *testing.T) {
	onAir(t, func(t *testing.T, channel *modems.Air) {
		s := attachMeshtastic(t, channel, deviceConfig{Factory: true}, Config{})
		peer := attachMeshtastic(t, channel, deviceConfig{}, Config{})
		s.saturate(30*time.Second, false)
		chatter(channel, 130)
		pass(2 * airtimeReportPeriod) // the device empties its queue, and then reports
		var sent time.Duration
		for _, f := range transmissions(channel, s) {
			sent += f.End - f.Start
		}
		if st := s.Status(); (st.Used-sent).Abs() > time.Second || st.Used < st.Budget {
			t.Errorf("used %v of %v, want all %v that the device has sent, above the budget", st.Used, st.Budget, sent)
		}
		s.mustReport("device-airtime")
		if _, hold := s.Wait(200, false); hold != HoldDuty {
			t.Errorf("a routine frame has hold %q, want %q", hold, HoldDuty)
		}
		if wait, _ := s.Wait(200, true); wait != 0 {
			t.Errorf("an urgent frame waits %v, want 0", wait)
		}
		mustCarry(t, s, peer, []byte("flash"))
		pass(time.Hour)
		if wait, _ := s.Wait(200, false); wait != 0 || s.reports("device-airtime") {
			t.Errorf("after an hour a routine frame waits %v with warnings %v, want neither", wait, s.Status().Warnings)
		}
	})
}

func TestAnyPublicChannelIsADisclosure(t *testing.T) {
	private := strings.Repeat("p", 16)
	for name, c := range map[string]struct {
		settings values
		want     []string
	}{
		"primary":   {nil, []string{"channel.0.psk"}},
		"secondary": {values{"channel.0.psk": private, "channel.2.role": 2, "channel.2.psk": "\x01"}, []string{"channel.2.psk"}},
		"none":      {values{"channel.0.psk": private}, nil},
	} {
		t.Run(name, func(t *testing.T) {
			onAir(t, func(t *testing.T, channel *modems.Air) {
				s := attachMeshtastic(t, channel, deviceConfig{Settings: c.settings}, Config{})
				s.fixAll()
				var got []string
				for _, f := range s.Status().Findings {
					if f.Level == Disclosure {
						got = append(got, f.Setting)
					}
				}
				if !slices.Equal(got, c.want) {
					t.Errorf("disclosures = %q, want %q", got, c.want)
				}
				chatter(channel, 1)
				if named, want := slices.Contains(s.end.PublicPorts(), portNodeInfo), c.want != nil; named != want {
					t.Errorf("the device has sent its name under a public key = %t, want %t", named, want)
				}
			})
		})
	}
}
