package modems

import "fmt"

// This file has what a Meshtastic device does over Wi-Fi, Ethernet and Bluetooth. All devices of
// an Air share one public MQTT broker. No socket is opened.

// viaMQTT is the field that marks a packet from the broker. Relays keep it.
const viaMQTT = 14

// An Exposure is what others can get from a Meshtastic device without a LoRa receiver.
type Exposure struct {
	Broker     []string // the payloads that it has published by MQTT
	Multicast  []string // the payloads that it has copied to its network, under their channel's key
	MapReports int      // of its name and position
	LogLines   int      // sent to a syslog server
	OpenAccess bool     // anybody on its network or in Bluetooth range can read its keys now
}

// Exposure returns what a Meshtastic device has disclosed since the previous call.
func (d *Device) Exposure() (e Exposure) {
	m := d.firmware.(*meshtastic)
	d.air.do(func() {
		e = m.exposure
		e.OpenAccess = m.networked() || m.pairsWithAnybody()
		m.exposure = Exposure{}
	})
	return e
}

func (m *meshtastic) networked() bool {
	return m.on("network.wifi_enabled") || m.on("network.eth_enabled")
}

func (m *meshtastic) reachesBroker() bool { return m.on("mqtt.enabled") && m.networked() }

func (m *meshtastic) pairsWithAnybody() bool {
	const fixedPIN, noPIN = 1, 2
	mode := m.int("bluetooth.mode")
	return m.on("bluetooth.enabled") && (mode == noPIN || mode == fixedPIN && m.int("bluetooth.fixed_pin") == 123456)
}

// copyToNetwork comes before the radio's queue, so it also happens while the transmitter is off.
func (m *meshtastic) copyToNetwork(p pb) {
	if !m.networked() {
		return
	}
	if p.fixed(1) == m.Number() {
		m.uplink(p, p.int(3))
	}
	if m.int("network.enabled_protocols")&1 != 0 {
		m.exposure.Multicast = append(m.exposure.Multicast, field[string](p.sub(4), 2))
	}
	m.exposure.LogLines += bit(m.on("network.rsyslog_server"))
}

// uplink publishes a packet of one of the device's channels. Another device's packet needs its
// author's consent, and one that came from the broker is not sent back.
func (m *meshtastic) uplink(p pb, channel int) {
	allowed := p.fixed(1) == m.Number() || p.sub(4).int(9)&1 != 0
	if !m.reachesBroker() || !m.channelHas(channel, "uplink_enabled") || !allowed || p.int(viaMQTT) != 0 {
		return
	}
	m.exposure.Broker = append(m.exposure.Broker, field[string](p.sub(4), 2))
	for _, d := range m.air.devices {
		if other, ok := d.firmware.(*meshtastic); ok && other != m && other.Number() != p.fixed(1) {
			other.downlink(decode(p.encode()))
		}
	}
}

// downlink takes a packet from the broker as if the device had heard it.
func (m *meshtastic) downlink(p pb) {
	if channel := m.decrypt(p); channel >= 0 && m.reachesBroker() && m.channelHas(channel, "downlink_enabled") {
		p[viaMQTT] = int64(1)
		m.receive(p, 0, 0)
	}
}

func (m *meshtastic) channelHas(channel int, setting string) bool {
	return m.on(fmt.Sprintf("channel.%d.%s", channel, setting))
}

// reportToMap assumes that the owner has given the consent which the app asks for with this setting.
func (m *meshtastic) reportToMap() {
	m.exposure.MapReports += bit(m.reachesBroker() && m.on("mqtt.map_reporting_enabled"))
}
