package modems

import (
	"cmp"
	"math"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/encoding/protowire"

	"outrider/mesh/sim/air"
)

const (
	roleMute, roleRouter, roleSensor, roleHidden, roleLost = 1, 2, 6, 8, 9
	modeAll, modeLocal, modeKnown, modeNone, modeCore      = 0, 2, 3, 4, 5
)

var (
	// roleDefaults are set along with a new role.
	roleDefaults = map[int]Settings{
		roleRouter: {"device.rebroadcast_mode": modeCore},
		roleSensor: {"telemetry.environment_measurement_enabled": 1},
		roleHidden: {"device.rebroadcast_mode": modeLocal},
	}
	routerRoles   = []int{roleRouter, 11}
	sleepingRoles = []int{5, roleSensor, 10}
	corePorts     = []int{1, 3, 4, 5, 6, 7, 8, 11, 12, 35, 65, 67, 70}
	presetNames   = map[string]string{"long-fast": "LongFast", "medium-fast": "MediumFast", "short-fast": "ShortFast", "short-turbo": "ShortTurbo"}
)

// modulePorts are the ports on which modules broadcast if all the named settings are on.
var modulePorts = []struct {
	settings string
	port     int
}{
	{"telemetry.environment_measurement_enabled", 67}, {"telemetry.air_quality_enabled", 67},
	{"telemetry.power_measurement_enabled", 67}, {"telemetry.health_measurement_enabled", 67},
	{"store_forward.enabled", 65}, {"range_test.enabled range_test.sender", 66},
	{"neighbor_info.enabled neighbor_info.transmit_over_lora", 71},
	{"detection_sensor.enabled", 10}, {"paxcounter.enabled", 34}, {"statusmessage.node_status", 36},
}

// announce broadcasts what the device reports by itself.
func (m *meshtastic) announce() {
	send := func(enabled bool, channel, port int) {
		if enabled {
			m.transmit(m.own(channel, pb{1: port, 2: m.user()}), air.Packet{})
		}
	}
	visible := m.int("device.role") != roleHidden
	send(visible, 0, 4)
	send(visible && (m.on("telemetry.device_telemetry_enabled") || !m.since(2, 7, 13)), 0, 67)
	send(visible && m.int("mesh_beacon.flags")&2 != 0, 0, 37)
	send(m.int("device.role") == roleLost, 0, 1)
	for i := range 8 {
		if m.channel(i).sub(2).sub(7).int(1) > 0 {
			send(m.int("position.gps_mode") == 1, i, 3)
			break
		}
	}
	for _, module := range modulePorts {
		send(!slices.ContainsFunc(strings.Fields(module.settings), func(s string) bool { return !m.on(s) }), 0, module.port)
	}
}

// greet sends the device's name to a stranger whose name it has not heard, on the channel where it heard
// that stranger. Only routers do not. Devices that were set up together have done this already.
func (m *meshtastic) greet(p pb, channel int) {
	const pause = 10 * time.Minute
	unknown := m.authorOf(p).config.Stranger && !m.named[p.fixed(1)]
	if !unknown || m.now() < m.nextGreeting || slices.Contains(routerRoles, m.int("device.role")) {
		return
	}
	m.nextGreeting = m.now() + pause
	name := m.own(channel, pb{1: 4, 2: m.user()})
	name[2] = p.fixed(1)
	m.transmit(name, air.Packet{})
}

func (m *meshtastic) authorOf(p pb) *meshtastic {
	return m.air.firmwareAt(int(p.fixed(1) - firstNumber)).(*meshtastic)
}

// PublicPorts returns the port of each packet that a Meshtastic device has sent under a well-known key.
func (d *Device) PublicPorts() (ports []int) {
	d.air.do(func() {
		for _, f := range d.air.channel.Frames() {
			if p := decode(f.Data); f.From == d.Station && p.fixed(1) == d.Number() && len(d.firmware.(*meshtastic).key(p.int(3))) <= 1 {
				ports = append(ports, p.sub(4).int(1))
			}
		}
	})
	return ports
}

func (m *meshtastic) key(channel int) string {
	return cmp.Or(field[string](m.channel(channel).sub(2), 2), field[string](m.channel(0).sub(2), 2))
}

func (m *meshtastic) channelName(channel int) string {
	return cmp.Or(field[string](m.channel(channel).sub(2), 3), presetNames[m.config.Preset])
}

// decrypt returns the first channel with the name and key that the packet's author used, or -1.
func (m *meshtastic) decrypt(p pb) int {
	author := m.authorOf(p)
	for i := range 8 {
		if m.channel(i).int(3) != 0 && m.key(i) == author.key(p.int(3)) && m.channelName(i) == author.channelName(p.int(3)) {
			return i
		}
	}
	return -1
}

// megahertz knows the slots of the region US. Any other region counts as EU_868.
func (m *meshtastic) megahertz() float32 {
	lora, centre := m.stored["lora"], float32(869.525)
	if lora.int(7) == 1 {
		hash := uint32(5381)
		for _, c := range []byte(m.channelName(0)) {
			hash += hash<<5 + uint32(c)
		}
		width := float32(m.modulation.BandwidthHz) / 1e6
		slot := cmp.Or(lora.int(11), int(hash%uint32(26/width))+1)
		centre = 902 + (float32(slot)-0.5)*width
	}
	return cmp.Or(math.Float32frombits(lora.fixed(14)), centre) + math.Float32frombits(lora.fixed(6))
}

// discards reports whether a packet of that size on the air is neither relayed nor passed to the host.
func (m *meshtastic) discards(p pb, size int, readable bool) bool {
	from, mode := p.fixed(1), m.int("device.rebroadcast_mode")
	ignoreList := field[string](m.stored["lora"], 103)
	switch {
	case m.ignored[from], strings.Contains(ignoreList, string(protowire.AppendVarint(nil, uint64(from)))):
		return true
	case m.on("power.is_power_saving") && slices.Contains(sleepingRoles, m.int("device.role")):
		return true
	case mode == modeKnown && !m.named[from]:
		return true
	case !readable:
		return false
	case (mode == modeCore || m.config.Edition >= 16) && !slices.Contains(corePorts, p.sub(4).int(1)):
		return true
	}
	verified := size > 16+len(field[string](p, 4)) && (m.named[from] || p.sub(4).int(1) == 4)
	limit := m.int("traffic_management.rate_limit_max_packets")
	limited := limit > 0 && m.on("traffic_management.rate_limit_window_secs") && m.recent[from] > limit
	return m.since(2, 8) && (limited || m.int("security.packet_signature_policy") == 2 && !verified)
}

func (m *meshtastic) relays(readable bool) bool {
	mode := m.int("device.rebroadcast_mode")
	return m.int("device.role") != roleMute && mode != modeNone && (readable || mode != modeLocal && mode != modeKnown)
}

// obeysHost reports whether admin requests take effect. In 2.8, KNOWN_ONLY counts the host as an unknown sender.
func (m *meshtastic) obeysHost() bool {
	return !m.on("security.is_managed") && !(m.since(2, 8) && m.int("device.rebroadcast_mode") == modeKnown)
}
