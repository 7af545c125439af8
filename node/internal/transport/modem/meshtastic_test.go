package modem

import (
	"bytes"
	"slices"
	"strings"
	"testing"
	"time"

	"outrider/field-tests/modems"
)

func attachMeshtastic(t *testing.T, channel *modems.Air, d modems.MeshtasticConfig, c Config) *station {
	c.Kind = Meshtastic
	return attach(t, channel.Meshtastic(d), c)
}

func TestMeshtasticDiagnoses(t *testing.T) {
	for code, c := range map[string]struct {
		device modems.MeshtasticConfig
		config Config
		up     bool
	}{
		"no-region":      {device: modems.MeshtasticConfig{NoRegion: true}},
		"transmit-off":   {device: modems.MeshtasticConfig{TransmitOff: true}},
		"amateur":        {device: modems.MeshtasticConfig{Licensed: true}},
		"dwell":          {device: modems.MeshtasticConfig{US: true}, up: true},
		"no-channel":     {config: Config{Channel: "bravo"}},
		"public-channel": {config: Config{Channel: "longfast"}, up: true},
		"small-budget":   {config: Config{DutyPercent: 0.01}, up: true},
	} {
		onAir(t, func(t *testing.T, channel *modems.Air) {
			s := attachMeshtastic(t, channel, c.device, c.config)
			if s.mustReport(code); s.Status().Up != c.up {
				t.Errorf("%s: %+v", code, s.Status())
			}
		})
	}
}

func TestMeshtasticSettingsAreFollowed(t *testing.T) {
	onAir(t, func(t *testing.T, channel *modems.Air) {
		s := attachMeshtastic(t, channel, modems.MeshtasticConfig{Preset: "short-fast", TransmitOff: true}, Config{Region: "licensed"})
		s.end.SetTransmit(true)
		if err := s.Ready(t.Context()); err != nil {
			t.Fatal(err)
		}
		if st := s.Status(); st.Region != "eu868" || st.DutyPercent != 5 || s.Link().RateBps/1000 != 10 || !slices.Equal(st.Channels, []string{"ShortFast", "outrider"}) {
			t.Errorf("%+v, %+v", st, s.Link())
		}
	})
}

func TestPaddingAvoidsTheFirmwaresSignature(t *testing.T) {
	onAir(t, func(t *testing.T, channel *modems.Air) {
		a := attachMeshtastic(t, channel, modems.MeshtasticConfig{Firmware: "2.8.0"}, Config{})
		b := attachMeshtastic(t, channel, modems.MeshtasticConfig{}, Config{})
		for i, c := range [][2]int{{20, 109}, {100, 189}, {101, 190}, {165, 190}, {166, 190}, {176, 200}} {
			mustCarry(t, a, b, pattern(c[0], 0))
			if f := channel.Frames()[i]; f.Size != c[1] || f.End-f.Start > a.Airtime(c[0]) {
				t.Errorf("%d bytes took %d on the air, want %d", c[0], f.Size, c[1])
			}
		}
	})
}

func TestAFrameOutlastsTheDevicesDutyCycle(t *testing.T) {
	onAir(t, func(t *testing.T, channel *modems.Air) {
		a := attachMeshtastic(t, channel, modems.MeshtasticConfig{}, Config{})
		for range 200 {
			a.end.SendData(0, 3, pattern(220, 0))
			pass(5 * time.Second)
		}
		b := attachMeshtastic(t, channel, modems.MeshtasticConfig{}, Config{})
		if _, hold := a.Wait(10, false); hold != HoldDuty {
			t.Errorf("the device's own airtime is ignored: %q", hold)
		}
		a.send([]byte("alert"))
		pass(time.Minute)
		a.mustReport("device-duty")
		if wait, hold := a.Wait(10, true); hold != HoldDuty || wait != 30*time.Minute {
			t.Errorf("wait %v for %q", wait, hold)
		}
		if pass(65 * time.Minute); !b.heard([]byte("alert")) || a.Status().Sent != 1 {
			t.Errorf("%+v", a.Status())
		}
	})
}

func TestAFrameOutlastsAFullDeviceQueue(t *testing.T) {
	onAir(t, func(t *testing.T, channel *modems.Air) {
		a := attachMeshtastic(t, channel, modems.MeshtasticConfig{}, Config{})
		b := attachMeshtastic(t, channel, modems.MeshtasticConfig{}, Config{})
		channel.Jam(time.Minute)
		pass(time.Second)
		for range 16 {
			a.end.SendData(1, 3, []byte("position"))
		}
		a.send([]byte("frame"))
		if pass(5 * time.Minute); a.end.Overflows() != 1 || !b.heard([]byte("frame")) || b.Status().Received != 1 {
			t.Errorf("%d overflows, %+v", a.end.Overflows(), b.Status())
		}
	})
}

func TestPlainTexts(t *testing.T) {
	onAir(t, func(t *testing.T, channel *modems.Air) {
		s := attachMeshtastic(t, channel, modems.MeshtasticConfig{Preset: "short-fast"}, Config{})
		phone := channel.Meshtastic(modems.MeshtasticConfig{Preset: "short-fast", Name: "Kim\u202e"})
		phone.SendText(0, "at the\x1bford\xff")
		phone.SendData(0, 256, []byte("a game on another channel"))
		pass(time.Minute)
		want := []string{"one", "two", strings.Repeat("ü", MaxText/2)}
		for _, text := range want {
			if err := s.SendText("ShortFast", text); err != nil {
				t.Fatal(err)
			}
		}
		pass(time.Minute)
		got := recorded(s, &s.texts)
		if len(got) != 1 || got[0].Name != "Kim" || got[0].Body != "at the ford" || !got[0].On("0") || s.Status().Received != 0 {
			t.Errorf("received %+v, %+v", got, s.Status())
		}
		if !slices.Equal(phone.Texts(), want) || !channel.Contains([]byte("two")) {
			t.Errorf("the phone shows %q", phone.Texts())
		}
		if s.SendText("0", want[2]+"x") == nil || s.SendText("5", "x") == nil || s.SendText("0", "\xff") == nil {
			t.Error("an impossible text was accepted")
		}
	})
}

func TestSilenceStopsAMeshtasticDevicesOwnTraffic(t *testing.T) {
	for _, firmware := range []string{"2.3.0", "2.8.0"} {
		onAir(t, func(t *testing.T, channel *modems.Air) {
			a := attachMeshtastic(t, channel, modems.MeshtasticConfig{Firmware: firmware, Telemetry: 7 * time.Minute, Settings: values{"device.rebroadcast_mode": rebroadcastLocal}}, Config{})
			b := attachMeshtastic(t, channel, modems.MeshtasticConfig{}, Config{Hops: 3})
			mustCarry(t, b, a, []byte("repeated"))
			pass(10 * time.Minute)
			settings, before := a.end.Settings(), len(transmissions(channel, a))
			a.SetSilent(true)
			pass(time.Hour)
			a.stop()
			pass(time.Hour)
			a = attach(t, a.end, Config{Kind: Meshtastic, Silent: true, State: a.saved()})
			a.end.SetTransmit(true)
			pass(2 * time.Minute)
			mustCarry(t, b, a, []byte("not repeated"))
			if pass(time.Hour); before != 2 || len(transmissions(channel, a)) != before || !a.Status().Quiet {
				t.Errorf("%d frames, then %d: %+v", before, len(transmissions(channel, a)), a.Status())
			}
			a.stop() // the silence ends while the node is off
			a = attach(t, a.end, Config{Kind: Meshtastic, State: a.config.State})
			if pass(time.Minute); !bytes.Equal(a.end.Settings(), settings) || a.saved().Muted != 0 {
				t.Errorf("settings %x, before %x", a.end.Settings(), settings)
			}
			mustCarry(t, a, b, []byte("back"))
		})
	}
}

func TestSilenceIsNotClaimedWithoutProof(t *testing.T) {
	onAir(t, func(t *testing.T, channel *modems.Air) {
		managed := attachMeshtastic(t, channel, modems.MeshtasticConfig{Managed: true}, Config{})
		unplugged := attachMeshtastic(t, channel, modems.MeshtasticConfig{}, Config{})
		unplugged.end.Unplug()
		for _, s := range []*station{managed, unplugged} {
			s.SetSilent(true)
			pass(10 * time.Minute)
			if s.mustReport("not-silent"); s.Status().Quiet || s.Status().Reopened != 0 {
				t.Errorf("%+v", s.Status())
			}
		}
		unplugged.end.Plug()
		if pass(10 * time.Second); !unplugged.Status().Quiet {
			t.Errorf("plugged in during the silence: %+v", unplugged.Status())
		}
	})
}

func TestSilenceLeavesATransmitterOffThatWasOff(t *testing.T) {
	onAir(t, func(t *testing.T, channel *modems.Air) {
		s := attachMeshtastic(t, channel, modems.MeshtasticConfig{TransmitOff: true}, Config{Silent: true})
		s.SetSilent(false)
		pass(5 * time.Minute)
		s.mustReport("transmit-off")
	})
}
