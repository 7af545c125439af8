package modems

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/encoding/protowire"
)

// Settings are a Meshtastic device's, by names such as "device.role" or "channel.0.psk".
// A value is an int, a float32 or a string; nil removes the field.
type Settings map[string]any

type fields map[string]protowire.Number

var sections = []struct {
	name   string
	module bool
	number protowire.Number
	fields fields
}{
	{"device", false, 1, fields{"role": 1, "rebroadcast_mode": 6, "tzdef": 11}},
	{"position", false, 2, fields{"gps_mode": 13}},
	{"power", false, 3, fields{"is_power_saving": 1}},
	{"network", false, 4, fields{"wifi_enabled": 1, "wifi_psk": 4, "eth_enabled": 6, "rsyslog_server": 9, "enabled_protocols": 10}},
	{"lora", false, 6, fields{"modem_preset": 2, "frequency_offset": 6, "region": 7, "tx_enabled": 9, "tx_power": 10, "channel_num": 11, "override_duty_cycle": 12, "override_frequency": 14, "ignore_incoming": 103, "ignore_mqtt": 104, "config_ok_to_mqtt": 105}},
	{"bluetooth", false, 7, fields{"enabled": 1, "mode": 2, "fixed_pin": 3}},
	{"security", false, 8, fields{"private_key": 2, "admin_key": 3, "is_managed": 4, "admin_channel_enabled": 8, "packet_signature_policy": 9}},
	{"mqtt", true, 1, fields{"enabled": 1, "password": 4, "map_reporting_enabled": 10}},
	{"serial", true, 2, fields{"enabled": 1, "mode": 7}},
	{"store_forward", true, 4, fields{"enabled": 1}},
	{"range_test", true, 5, fields{"enabled": 1, "sender": 2}},
	{"telemetry", true, 6, fields{"environment_measurement_enabled": 3, "air_quality_enabled": 6, "power_measurement_enabled": 8, "health_measurement_enabled": 11, "device_telemetry_enabled": 14}},
	{"audio", true, 8, fields{"codec2_enabled": 1}},
	{"remote_hardware", true, 9, fields{"enabled": 1}},
	{"neighbor_info", true, 10, fields{"enabled": 1, "transmit_over_lora": 3}},
	{"detection_sensor", true, 12, fields{"enabled": 1}},
	{"paxcounter", true, 13, fields{"enabled": 1}},
	{"statusmessage", true, 14, fields{"node_status": 1}},
	{"traffic_management", true, 15, fields{"rate_limit_window_secs": 8, "rate_limit_max_packets": 9}},
	{"mesh_beacon", true, 17, fields{"flags": 1}},
}

var channelFields = map[string][]protowire.Number{"role": {3}, "psk": {2, 2}, "name": {2, 3}, "uplink_enabled": {2, 5}, "downlink_enabled": {2, 6}, "module_settings": {2, 7}, "position_precision": {2, 7, 1}}

// locate returns a setting's section, and its field numbers from there.
func locate(name string) (section string, path []protowire.Number) {
	dot := strings.LastIndex(name, ".")
	section, leaf := name[:dot], name[dot+1:]
	if strings.HasPrefix(section, "channel.") && channelFields[leaf] != nil {
		return section, channelFields[leaf]
	}
	for _, s := range sections {
		if s.name == section && s.fields[leaf] != 0 {
			return section, []protowire.Number{s.fields[leaf]}
		}
	}
	panic("modems: no setting " + name)
}

func replaced(m pb, path []protowire.Number, value any) pb {
	if len(path) > 1 {
		value = replaced(m.sub(path[0]), path[1:], value)
	}
	m = decode(m.encode())
	m[path[0]] = value
	return decode(m.encode())
}

func (m *meshtastic) set(s Settings) {
	for name, value := range s {
		section, path := locate(name)
		m.stored[section] = replaced(m.stored[section], path, value)
	}
}

func (m *meshtastic) get(name string) any {
	section, path := locate(name)
	at := m.stored[section]
	for _, n := range path[:len(path)-1] {
		at = at.sub(n)
	}
	return at[path[len(path)-1]]
}

func (m *meshtastic) int(name string) int {
	v, _ := m.get(name).(int64)
	return int(v)
}

func (m *meshtastic) on(name string) bool {
	text, _ := m.get(name).(string)
	return text != "" || m.int(name) != 0
}

func (m *meshtastic) channel(index int) pb { return m.stored[fmt.Sprint("channel.", index)] }

func (m *meshtastic) since(version ...int) bool {
	own := make([]int, 3)
	_, _ = fmt.Sscanf(m.config.Firmware, "%d.%d.%d", &own[0], &own[1], &own[2]) // missing parts are 0
	return slices.Compare(own, version) >= 0
}

// Set changes the settings of a Meshtastic device as from a phone, without telling the host.
func (d *Device) Set(s Settings) { d.air.do(func() { d.firmware.(*meshtastic).set(s) }) }

// Get returns a setting of a Meshtastic device. An integer is an int64, and an absent field nil.
func (d *Device) Get(name string) (value any) {
	d.air.do(func() { value = d.firmware.(*meshtastic).get(name) })
	return value
}

func (m *meshtastic) install(lora pb) {
	m.stored = map[string]pb{"lora": decode(lora.encode())}
	m.set(Settings{
		"device.role": roleHidden, "device.rebroadcast_mode": modeNone, "position.gps_mode": 1, "security.is_managed": bit(m.config.Managed),
		"channel.0.role": 1, "channel.0.psk": "\x01", "channel.0.position_precision": 0,
		"channel.1.role": 2, "channel.1.psk": strings.Repeat("k", 32), "channel.1.name": "outrider",
	})
	if m.config.Factory {
		m.set(Settings{
			"device.role": 0, "device.rebroadcast_mode": modeAll, "channel.0.position_precision": 13 * bit(!m.since(2, 8)),
			"bluetooth.enabled": 1, "bluetooth.mode": 1, "bluetooth.fixed_pin": 123456,
		})
	}
	if m.config.Stranger {
		delete(m.stored, "channel.1")
	}
	if role, ok := m.config.Settings["device.role"].(int); ok {
		m.set(roleDefaults[role])
	}
	m.set(m.config.Settings)
	for _, d := range m.config.Ignores {
		m.ignored[d.Number()] = true
	}
}

func (m *meshtastic) sendSettings(id int64) {
	const settingsOnly, nodesOnly = 69420, 69421
	m.serving = false
	if id != nodesOnly {
		m.say(pb{3: pb{1: int64(m.Number()), 11: 30200, 14: m.config.Edition}})
		m.say(pb{4: pb{1: int64(m.Number()), 2: m.user()}})
		m.sendSections()
	}
	if id != settingsOnly {
		m.say(pb{4: pb{1: 77, 2: pb{2: "Another node"}}})
		for _, node := range slices.Sorted(maps.Keys(m.ignored)) {
			m.say(pb{4: pb{1: int64(node), 11: 1}})
		}
		if m.config.EndlessList {
			return
		}
	}
	m.say(pb{7: id})
	m.serving = !m.config.Locked
}

func (m *meshtastic) sendSections() {
	if m.config.Locked {
		m.say(pb{13: pb{}})
		m.say(pb{10: pb{}})
		m.say(pb{5: pb{6: pb{1: 1, 2: m.get("lora.modem_preset"), 7: m.get("lora.region")}}})
		return
	}
	m.say(pb{13: pb{1: m.config.Firmware, 999: "a future field"}})
	for i := range 8 {
		m.say(pb{10: replaced(m.channel(i), []protowire.Number{1}, i)})
	}
	for _, s := range sections {
		m.say(pb{protowire.Number(5 + 4*bit(s.module)): pb{s.number: m.stored[s.name]}, 999: 1})
	}
}

func (m *meshtastic) admin(id uint32, request pb) {
	if request.int(5) == 5 {
		m.answer(id, 6, pb{6: pb{6: m.stored["lora"]}, 101: "passkey!"})
		return
	}
	m.answer(id, 5, pb{3: 0})
	delete(m.ignored, uint32(request.int(48)))
	if request[33] != nil {
		m.stored[fmt.Sprint("channel.", request.sub(33).int(1))] = request.sub(33)
	}
	for _, s := range sections {
		if change := request.sub(protowire.Number(34 + bit(s.module))); change[s.number] != nil {
			m.store(s.name, change.sub(s.number))
		}
	}
}

// store replaces a whole section. Most changes restart the device 7 s after the last one.
func (m *meshtastic) store(section string, content pb) {
	role, power := m.int("device.role"), m.int("lora.tx_power")
	m.stored[section] = content
	if m.int("device.rebroadcast_mode") == modeNone && slices.Contains(routerRoles, m.int("device.role")) {
		m.set(Settings{"device.rebroadcast_mode": modeAll})
	}
	if m.int("device.role") != role {
		m.set(roleDefaults[m.int("device.role")])
	}
	if !m.on("lora.tx_enabled") {
		m.dropQueue()
	}
	if section == "lora" && m.int("lora.tx_power") == power && m.since(2, 4) {
		return
	}
	const delay = 7 * time.Second
	m.restartAt = m.now() + delay
	m.air.channel.After(delay, func() {
		if m.now() == m.restartAt {
			m.restartAt = 0
			m.dropQueue()
			m.reboot()
		}
	})
}
