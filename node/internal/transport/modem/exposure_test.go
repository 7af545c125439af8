package modem

import (
	"reflect"
	"testing"
	"time"

	"outrider/field-tests/modems"
)

func mqttGateway() values {
	return values{"network.wifi_enabled": 1, "mqtt.enabled": 1, "channel.1.uplink_enabled": 1, "channel.1.downlink_enabled": 1}
}

func TestAnAuditEndsDisclosuresByNetworkAndBluetooth(t *testing.T) {
	frame := []string{"frame"}
	for name, c := range map[string]struct {
		settings values
		want     modems.Exposure
	}{
		"uplink":      {mqttGateway(), modems.Exposure{Broker: frame, OpenAccess: true}},
		"no network":  {values{"mqtt.enabled": 1, "channel.1.uplink_enabled": 1, "network.enabled_protocols": 1}, modems.Exposure{}},
		"map":         {values{"network.wifi_enabled": 1, "mqtt.enabled": 1, "mqtt.map_reporting_enabled": 1}, modems.Exposure{MapReports: 1, OpenAccess: true}},
		"multicast":   {values{"network.eth_enabled": 1, "network.enabled_protocols": 1}, modems.Exposure{Multicast: frame, OpenAccess: true}},
		"syslog":      {values{"network.wifi_enabled": 1, "network.rsyslog_server": "logs"}, modems.Exposure{LogLines: 1, OpenAccess: true}},
		"no PIN":      {values{"bluetooth.enabled": 1, "bluetooth.mode": 2}, modems.Exposure{OpenAccess: true}},
		"factory PIN": {values{"bluetooth.enabled": 1, "bluetooth.mode": 1, "bluetooth.fixed_pin": 123456}, modems.Exposure{OpenAccess: true}},
		"own PIN":     {values{"bluetooth.enabled": 1, "bluetooth.mode": 1, "bluetooth.fixed_pin": 739104}, modems.Exposure{}},
	} {
		t.Run(name, func(t *testing.T) {
			onAir(t, func(t *testing.T, channel *modems.Air) {
				s := attachMeshtastic(t, channel, deviceConfig{Settings: c.settings}, Config{})
				mustExpose := func(when string, want modems.Exposure) {
					s.send([]byte(frame[0]))
					pass(61 * time.Minute)
					if got := s.end.Exposure(); !reflect.DeepEqual(got, want) {
						t.Errorf("exposure %s the audit = %+v, want %+v", when, got, want)
					}
				}
				mustExpose("before", c.want)
				s.fixAll()
				mustExpose("after", modems.Exposure{})
			})
		})
	}
}

func TestAGatewayPublishesOurFramesOnlyWithConsent(t *testing.T) {
	onAir(t, func(t *testing.T, channel *modems.Air) {
		gateway := attachMeshtastic(t, channel, deviceConfig{Settings: mqttGateway()}, Config{})
		s := attachMeshtastic(t, channel, deviceConfig{Settings: values{"lora.config_ok_to_mqtt": 1}}, Config{})
		mustCarry(t, s, gateway, []byte("before"))
		s.fixAll()
		mustCarry(t, s, gateway, []byte("after"))
		if got, want := gateway.end.Exposure().Broker, []string{"before"}; !reflect.DeepEqual(got, want) {
			t.Errorf("published %q, want %q", got, want)
		}
	})
}

// This is why the audit does not report lora.ignore_mqtt.
func TestIgnoringMQTTDiscardsOnlyTheBrokersCopy(t *testing.T) {
	onAir(t, func(t *testing.T, channel *modems.Air) {
		sender := attachMeshtastic(t, channel, deviceConfig{Settings: mqttGateway()}, Config{})
		near := attachMeshtastic(t, channel, deviceConfig{Settings: mqttGateway()}, Config{})
		otherBand := attachMeshtastic(t, channel, deviceConfig{US: true, Settings: mqttGateway()}, Config{})
		mustCarry(t, sender, near, []byte("by radio"))
		if otherBand.heard([]byte("by radio")) {
			t.Error("the broker's copy arrived, want it discarded")
		}
		otherBand.end.Set(values{"lora.ignore_mqtt": 0})
		mustCarry(t, sender, otherBand, []byte("by broker"))
	})
}
