package modem

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"outrider/field-tests/modems"
)

type (
	deviceConfig = modems.MeshtasticConfig
	values       = modems.Settings
)

// serious returns the findings other than notes, each as its level and setting. It leaves out the
// public channel that every simulated device has: see TestAnyPublicChannelIsADisclosure.
func (s *station) serious() (list []string) {
	for _, f := range s.Status().Findings {
		if f.Level != Note && f.Code != codePublicReplies {
			list = append(list, f.Level.String()+" "+f.Setting)
		}
	}
	return slices.Compact(list)
}

func (s *station) mustFind(want ...string) {
	s.t.Helper()
	if got := s.serious(); !slices.Equal(got, want) {
		s.t.Fatalf("findings = %q, want %q", got, want)
	}
}

// fixAll asks for all safe values, and returns the settings that were changed.
func (s *station) fixAll() []string {
	s.t.Helper()
	var names []string
	for _, f := range s.Status().Findings {
		names = append(names, f.Setting)
	}
	changed, problem := s.Audit(s.t.Context(), names)
	if problem != nil {
		s.t.Fatal(problem)
	}
	return changed
}

func TestSettingsThatDiscardFrames(t *testing.T) {
	for _, c := range []struct {
		want   string
		device deviceConfig
	}{
		{"fatal device.rebroadcast_mode", deviceConfig{Settings: values{"device.role": 2}}},
		{"fatal device.rebroadcast_mode", deviceConfig{Settings: values{"device.rebroadcast_mode": 3}}},
		{"fatal power.is_power_saving", deviceConfig{Settings: values{"device.role": 5, "power.is_power_saving": 1}}},
		{"fatal security.packet_signature_policy", deviceConfig{Firmware: "2.8.0", Settings: values{"security.packet_signature_policy": 2}}},
		{"warning lora.ignore_incoming", deviceConfig{Settings: values{"lora.ignore_incoming": "\xc4\xe6\x88\x89\x01"}}},
		{"warning nodes.is_ignored", deviceConfig{}},
		{"warning traffic_management.rate_limit_max_packets", deviceConfig{Firmware: "2.8.0", Settings: values{
			"traffic_management.rate_limit_max_packets": 1, "traffic_management.rate_limit_window_secs": 300,
		}}},
	} {
		t.Run(c.want, func(t *testing.T) {
			onAir(t, func(t *testing.T, channel *modems.Air) {
				a := attachMeshtastic(t, channel, deviceConfig{}, Config{})
				if c.device.Settings == nil {
					c.device.Ignores = []*modems.Device{a.end}
				}
				b := attachMeshtastic(t, channel, c.device, Config{})
				a.send([]byte("first"))
				a.send([]byte("second"))
				pass(10 * time.Second)
				if b.heard([]byte("second")) {
					t.Error("the frame arrived, want it discarded")
				}
				if got, up := b.serious(), b.Status().Up; !slices.Contains(got, c.want) || up == strings.HasPrefix(c.want, "fatal") {
					t.Errorf("up = %v with findings %q, want %s", up, got, c.want)
				}
				b.fixAll()
				b.mustFind()
				mustCarry(t, a, b, pattern(200, 0))
				mustCarry(t, b, a, pattern(200, 1))
			})
		})
	}
}

func TestDisclosuresAreCorrectedAndStopNoTraffic(t *testing.T) {
	for _, c := range []struct {
		setting string
		value   any
		with    values
		onAir   bool // the simulated device broadcasts it
	}{
		{"channel.0.position_precision", 13, nil, true},
		{"channel.2.position_precision", 32, values{"channel.2.role": 2, "channel.2.name": "inherits"}, true},
		{"channel.2.position_precision", 32, values{"channel.2.role": 2, "channel.2.psk": publishedKey + "\x01"}, false},
		{"channel.0.position_precision", nil, values{"channel.0.module_settings": nil}, false},
		{"device.role", 0, nil, true},
		{"device.role", 9, nil, true},
		{"telemetry.device_telemetry_enabled", 1, values{"device.role": 0}, true},
		{"telemetry.environment_measurement_enabled", 1, nil, true},
		{"telemetry.air_quality_enabled", 1, nil, true},
		{"telemetry.power_measurement_enabled", 1, nil, true},
		{"telemetry.health_measurement_enabled", 1, nil, true},
		{"store_forward.enabled", 1, nil, true},
		{"range_test.sender", 60, values{"range_test.enabled": 1}, true},
		{"neighbor_info.transmit_over_lora", 1, values{"neighbor_info.enabled": 1}, true},
		{"detection_sensor.enabled", 1, nil, true},
		{"paxcounter.enabled", 1, nil, true},
		{"statusmessage.node_status", "on patrol", nil, true},
		{"mesh_beacon.flags", 7, nil, false},
		{"audio.codec2_enabled", 1, nil, false},
		{"remote_hardware.enabled", 1, nil, false},
		{"serial.enabled", 1, values{"serial.mode": 3}, false},
		{"mqtt.enabled", 1, nil, false},
		{"mqtt.map_reporting_enabled", 1, values{"mqtt.enabled": 1}, false},
		{"lora.config_ok_to_mqtt", 1, nil, false},
		{"network.wifi_enabled", 1, nil, false},
		{"network.enabled_protocols", 1, values{"network.eth_enabled": 1}, false},
		{"network.rsyslog_server", "logs", values{"network.wifi_enabled": 1}, false},
		{"bluetooth.enabled", 1, values{"bluetooth.mode": 2}, false},
		{"security.admin_channel_enabled", 1, values{"channel.2.role": 2, "channel.2.name": "Admin"}, false},
	} {
		t.Run(c.setting, func(t *testing.T) {
			onAir(t, func(t *testing.T, channel *modems.Air) {
				d := channel.Meshtastic(deviceConfig{Settings: values{c.setting: c.value}})
				d.Set(c.with)
				s := attach(t, d, Config{Kind: Meshtastic})
				if got := s.serious(); !slices.Contains(got, "disclosure "+c.setting) || !s.Status().Up {
					t.Fatalf("up = %v with findings %q, want up with a disclosure", s.Status().Up, got)
				}
				pass(61 * time.Minute)
				before := d.PublicPorts()
				if changed := s.fixAll(); !slices.Contains(changed, c.setting) {
					t.Errorf("changed %q, want %s", changed, c.setting)
				}
				s.mustFind()
				pass(time.Hour)
				if after := d.PublicPorts()[len(before):]; len(before) > 0 != c.onAir || len(after) > 0 {
					t.Errorf("public ports: %v before and %v after, want some before (%v) and none after", before, after, c.onAir)
				}
			})
		})
	}
}

func TestOtherFindings(t *testing.T) {
	private := strings.Repeat("p", 16)
	for name, c := range map[string]struct {
		device  deviceConfig
		config  Config
		want    []string
		remains bool
	}{
		"private primary": {device: deviceConfig{Settings: values{"channel.0.psk": private, "channel.0.position_precision": 32, "device.role": 6}}},
		"idle modules":    {device: deviceConfig{Settings: values{"range_test.sender": 60, "mesh_beacon.flags": 5, "power.is_power_saving": 1}}},
		"no precision":    {device: deviceConfig{Firmware: "2.7.24", Settings: values{"channel.0.module_settings": nil}}},
		"our serial port": {device: deviceConfig{Settings: values{"serial.enabled": 1, "serial.mode": 2}}},
		"our Wi-Fi":       {device: deviceConfig{Settings: values{"network.wifi_enabled": 1}}, config: Config{Device: "127.0.0.1"}},
		"licensed":        {device: deviceConfig{Settings: values{"lora.override_frequency": float32(880)}}, config: Config{Region: "licensed"}},
		"transmitter":     {device: deviceConfig{TransmitOff: true}, want: []string{"fatal lora.tx_enabled"}},
		"duty":            {device: deviceConfig{Settings: values{"lora.override_duty_cycle": 1}}, want: []string{"warning lora.override_duty_cycle"}},

		"power":       {deviceConfig{Settings: values{"lora.override_frequency": float32(868.3)}}, Config{Region: "eu868-g1"}, []string{"warning lora.tx_power"}, false},
		"out of band": {deviceConfig{Settings: values{"lora.frequency_offset": float32(1)}}, Config{}, []string{"warning lora.frequency_offset"}, true},
		"region":      {deviceConfig{US: true}, Config{Region: "eu868"}, []string{"warning lora.region"}, true},
		"event":       {deviceConfig{Edition: 17}, Config{}, []string{"warning firmware_edition"}, true},
		"lockdown":    {deviceConfig{Locked: true}, Config{}, []string{"fatal lockdown"}, true},
		"duplicate":   {deviceConfig{Settings: values{"channel.0.psk": private, "channel.2.role": 2}}, Config{Channel: "2"}, []string{"fatal channel.2"}, true},
		"managed":     {deviceConfig{Managed: true, Settings: values{"mqtt.enabled": 1}}, Config{}, []string{"disclosure mqtt.enabled", "warning security.is_managed"}, true},
		"ignores us":  {deviceConfig{Firmware: "2.8.0", Settings: values{"device.rebroadcast_mode": 3}}, Config{}, []string{"fatal device.rebroadcast_mode"}, true},
	} {
		t.Run(name, func(t *testing.T) {
			onAir(t, func(t *testing.T, channel *modems.Air) {
				s := attachMeshtastic(t, channel, c.device, c.config)
				s.mustFind(c.want...)
				changed := s.fixAll()
				var left []string
				if c.remains {
					left = c.want
				}
				s.mustFind(left...)
				if want := len(c.want) - len(left); len(changed) != want {
					t.Errorf("changed %q, want %d settings", changed, want)
				}
			})
		})
	}
}

func TestAnAuditChangesOnlyWhatWasAsked(t *testing.T) {
	onAir(t, func(t *testing.T, channel *modems.Air) {
		kept := values{"device.tzdef": "SECRET", "network.wifi_psk": "SECRET", "mqtt.password": "SECRET", "security.private_key": "SECRET", "channel.0.name": "SECRET"}
		s := attachMeshtastic(t, channel, deviceConfig{Factory: true, Settings: kept}, Config{})
		s.mustFind("disclosure channel.0.position_precision", "disclosure device.role", "disclosure bluetooth.enabled", "warning device.rebroadcast_mode")
		s.end.Set(values{"device.role": 1, "network.wifi_enabled": 1, "mqtt.enabled": 1, "security.packet_signature_policy": 2})
		if changed, problem := s.Audit(t.Context(), nil); changed != nil || problem != nil || len(s.serious()) != 6 {
			t.Fatalf("a preview changed %q and found %q (%v), want no change and 6 findings", changed, s.serious(), problem)
		}
		if shown := fmt.Sprint(s.Status().Findings); strings.Contains(shown, "SECRET") || !strings.Contains(shown, "about 6 km") {
			t.Errorf("findings = %s, want the accuracy and no secret", shown)
		}
		want := []string{"security.packet_signature_policy", "channel.0.position_precision", "device.role", "mqtt.enabled", "network.wifi_enabled"}
		time.AfterFunc(7*time.Second, s.end.Unplug) // a restart removes a USB port
		time.AfterFunc(15*time.Second, s.end.Plug)
		if changed, problem := s.Audit(t.Context(), want); !slices.Equal(changed, want) {
			t.Errorf("changed %q (%v), want %q", changed, problem, want)
		}
		s.mustFind("disclosure bluetooth.enabled")
		kept["device.rebroadcast_mode"] = int64(rebroadcastNone) // it was mute
		for name, want := range kept {
			if got := s.end.Get(name); got != want {
				t.Errorf("%s = %v, want %v", name, got, want)
			}
		}
	})
}

func TestLaterChangesAreNoticed(t *testing.T) {
	onAir(t, func(t *testing.T, channel *modems.Air) {
		s := attachMeshtastic(t, channel, deviceConfig{EndlessList: true}, Config{})
		pass(listTimeout)
		mustCarry(t, s, attachMeshtastic(t, channel, deviceConfig{}, Config{}), []byte("after the list"))
		s.end.Set(values{"channel.0.position_precision": 13})
		pass(auditPeriod)
		s.end.Unplug()
		pass(time.Minute)
		s.mustFind("disclosure channel.0.position_precision")
		if _, problem := s.Audit(t.Context(), nil); problem == nil || problem.Code != "missing" {
			t.Errorf("audit without a device: %v, want missing", problem)
		}
		s.end.Set(values{"channel.0.position_precision": 0, "device.rebroadcast_mode": 5})
		s.end.Plug()
		pass(time.Minute)
		s.mustFind("fatal device.rebroadcast_mode")
		time.AfterFunc(listTimeout+time.Second, s.end.Unplug)
		if changed, problem := s.Audit(t.Context(), []string{"device.rebroadcast_mode"}); problem != errUnconfirmed {
			t.Errorf("changed %q (%v) on a device that did not return, want it unconfirmed", changed, problem)
		}
	})
}

func TestAnAuditKeepsSilence(t *testing.T) {
	onAir(t, func(t *testing.T, channel *modems.Air) {
		s := attachMeshtastic(t, channel, deviceConfig{Factory: true, Settings: values{"lora.config_ok_to_mqtt": 1}}, Config{Silent: true})
		s.fixAll()
		s.mustFind()
		if !s.end.Silent() || !s.Status().Quiet {
			t.Errorf("device silent = %v, quiet = %v, want both", s.end.Silent(), s.Status().Quiet)
		}
		s.SetSilent(false)
		mustCarry(t, s, attachMeshtastic(t, channel, deviceConfig{}, Config{}), []byte("back"))
		if locked := attachMeshtastic(t, channel, deviceConfig{Locked: true}, Config{Silent: true}); locked.Status().Quiet {
			t.Error("a device that hides its transmit switch counts as quiet, want not")
		}
	})
}

func TestSilenceCancelsPendingChanges(t *testing.T) {
	m := fed(t, Meshtastic, settingsOf(1), 64).driver.(*meshtastic)
	m.audit(time.Now(), []Finding{{edits: []edit{{okToMQTT, 0}}}})
	m.silent, m.out = true, nil
	m.advanceAudit(time.Now())
	if len(m.out) > 0 {
		t.Errorf("wrote %x, want nothing", m.out)
	}
}

func TestFrequencySlots(t *testing.T) {
	for _, c := range []struct {
		firmware string
		settings values
		want     Tuning
	}{
		{"2.7.26", nil, Tuning{869_525_000, 1, 1, 27}},
		{"2.7.26", values{"lora.region": 1}, Tuning{906_875_000, 20, 104, 27}},
		{"2.7.26", values{"lora.region": 1, "channel.0.name": "MediumFast"}, Tuning{913_125_000, 45, 104, 27}},
		{"2.7.26", values{"lora.region": 1, "lora.channel_num": 2, "lora.tx_power": 0}, Tuning{902_375_000, 2, 104, 30}},
		{"2.7.26", values{"lora.region": 2}, Tuning{433_875_000, 4, 4, 10}},
		{"2.7.26", values{"lora.region": 14, "lora.channel_num": 1}, Tuning{433_125_000, 1, 6, 10}},
		{"2.8.0", values{"lora.region": 14, "lora.channel_num": 1}, Tuning{433_125_000, 1, 7, 10}},
		{"2.8.0", values{"lora.region": 29, "lora.modem_preset": 10, "lora.channel_num": 2}, Tuning{866_300_000, 2, 4, 27}},
		{"2.8.0", values{"lora.region": 32, "lora.modem_preset": 13}, Tuning{869_442_000, 1, 3, 27}},
		{"2.8.0", values{"lora.override_frequency": float32(869.5), "lora.frequency_offset": float32(0.01)}, Tuning{869_510_000, 0, 0, 27}},
		{"2.8.0", values{"lora.region": 99}, Tuning{}},
	} {
		onAir(t, func(t *testing.T, channel *modems.Air) {
			s := attachMeshtastic(t, channel, deviceConfig{Firmware: c.firmware, Settings: c.settings}, Config{})
			if got := s.Status().Tuning; got != c.want {
				t.Errorf("%s with %v: tuning = %+v, want %+v", c.firmware, c.settings, got, c.want)
			}
		})
	}
}

func TestThePrimaryChannelsNameSeparatesDevices(t *testing.T) {
	onAir(t, func(t *testing.T, channel *modems.Air) {
		a := attachMeshtastic(t, channel, deviceConfig{US: true}, Config{})
		b := attachMeshtastic(t, channel, deviceConfig{US: true, Settings: values{"channel.0.name": "club"}}, Config{})
		b.mustReport("frequency")
		a.send([]byte("apart"))
		pass(time.Minute)
		b.end.Set(values{"lora.channel_num": a.Status().Tuning.Slot})
		mustCarry(t, a, b, []byte("together"))
		if got := b.Status().Received; got != 1 {
			t.Errorf("received %d frames, want 1", got)
		}
	})
}

func TestADirectMessageIsReportedAndNotBridged(t *testing.T) {
	onAir(t, func(t *testing.T, channel *modems.Air) {
		s := attachMeshtastic(t, channel, deviceConfig{}, Config{})
		channel.Meshtastic(deviceConfig{}).SendDirect(s.end, "for you alone")
		pass(time.Minute)
		s.mustReport("direct-message")
		if got := recorded(s, &s.texts); len(got) > 0 {
			t.Errorf("texts = %v, want none", got)
		}
	})
}

func TestAUsedRNode(t *testing.T) {
	onAir(t, func(t *testing.T, channel *modems.Air) {
		used := modems.RNodeConfig{TNC: true, Bluetooth: true, WiFi: true, Promiscuous: true, Implicit: true, AirtimeLock: true}
		a, b := attach(t, channel.UsedRNode(used), Config{Kind: RNode}), attach(t, channel.RNode(), Config{Kind: RNode})
		mustCarry(t, a, b, []byte("out"))
		mustCarry(t, b, a, []byte("in"))
		a.end.Reboot() // unannounced, and with its radio on
		pass(35 * time.Second)
		mustCarry(t, a, b, []byte("after a restart"))
		a.mustFind("disclosure wifi", "disclosure bluetooth", "warning tnc")
		a.fixAll()
		a.mustFind()

		remote := attach(t, channel.UsedRNode(modems.RNodeConfig{WiFi: true, MinPower: 16}), Config{Kind: RNode, Device: "127.0.0.1", Region: "eu868-g1"})
		remote.mustReport("power")
		if changed := remote.fixAll(); changed != nil {
			t.Errorf("changed %q, want the node's own connection left on", changed)
		}
	})
}
