package modem

import (
	"fmt"
	"strings"
)

// PublicPosition is the code of the findings by which anybody can learn a device's position.
const PublicPosition = "public-position"

const codePublicReplies = "public-replies"

// broadcasters are the modules that transmit on channel 0 by themselves.
var broadcasters = []struct {
	setting
	content     string
	needsModule bool // the setting counts only if field 1 of its section enables the module
}{
	{sectionTelemetry.field("telemetry.environment_measurement_enabled", 3), "weather readings", false},
	{sectionTelemetry.field("telemetry.air_quality_enabled", 6), "air quality readings", false},
	{sectionTelemetry.field("telemetry.power_measurement_enabled", 8), "power readings", false},
	{sectionTelemetry.field("telemetry.health_measurement_enabled", 11), "readings of its wearer's pulse and temperature", false},
	{moduleSection(4).field("store_forward.enabled", 1), "heartbeats and stored texts", false},
	{moduleSection(5).field("range_test.sender", 2), "regular test packets", true},
	{moduleSection(8).field("audio.codec2_enabled", 1), "audio", false},
	{moduleSection(9).field("remote_hardware.enabled", 1), "watched input pins", false},
	{moduleSection(10).field("neighbor_info.transmit_over_lora", 3), "list of neighbours", true},
	{moduleSection(12).field("detection_sensor.enabled", 1), "sensor alarms", false},
	{moduleSection(13).field("paxcounter.enabled", 1), "count of nearby phones", false},
	{moduleSection(14).field("statusmessage.node_status", 1), "status text", false},
}

// checkPosition does not ask whether the device has GPS: a paired phone supplies a position too.
func (in *inspection) checkPosition() {
	for i := range maxChannels {
		c, precision := in.channel(i), positionPrecision(i)
		bits := in.value(precision)
		absent := in.sections[precision.section].bytes(channelSettings).bytes(settingsModules) == nil
		switch {
		case c.public() && bits > 0:
			in.propose(Disclosure, PublicPosition, fmt.Sprintf("is %d on a channel without a private key, so anybody can read the device's position %s", bits, accuracy(bits)), "0", edit{precision, 0})
		case c.public() && absent && i == in.primary() && !in.since(2, 7, 24):
			in.propose(Disclosure, PublicPosition, "is not set, so this firmware tells its exact position to anybody who asks", "0", edit{precision, 0})
		case c.enabled && bits > 0:
			in.report(Note, "shared-position", precision.name, fmt.Sprintf("is %d, so everybody with that channel's key can read the device's position, even after a revocation", bits), "")
		}
	}
	if in.value(deviceRole) == roleLost && in.channel(0).public() {
		in.propose(Disclosure, PublicPosition, "is LOST_AND_FOUND, so the device sends its exact position as a public text", "CLIENT_HIDDEN", edit{deviceRole, roleHidden})
	}
	if in.isSet(mqttEnabled) {
		in.proposeOff(Disclosure, PublicPosition, mapReporting, "the device's name and position can appear on public maps")
	}
}

// accuracy describes a position that keeps so many of 32 bits. The last bit is about 11 mm.
func accuracy(bits uint32) string {
	metres := 0.0111 * float64(uint64(1)<<(32-min(bits, 32)))
	if metres < 1000 {
		return "to within 1 km or better"
	}
	return fmt.Sprintf("to about %.0f km", metres/1000)
}

func (in *inspection) checkBroadcasts() {
	if flags := in.value(beaconFlags); flags&beaconBroadcast != 0 {
		in.propose(Disclosure, "beacon", "enables a beacon, which can publish a channel's key and transmit on other frequencies",
			fmt.Sprint(flags&^beaconBroadcast), edit{beaconFlags, int(flags &^ beaconBroadcast)})
	}
	public := in.publicChannels()
	if len(public) > 0 {
		in.proposeOff(Disclosure, "mqtt", okToMQTT, "other people's gateways may copy the device's public packets to the internet")
	}
	for _, i := range public {
		in.report(Disclosure, codePublicReplies, fmt.Sprintf("channel.%d.psk", i), "is no private key, so the device sends its name to every unknown device that it hears there, in any role",
			"In the Meshtastic app, make a channel with a random key the primary one on all devices, and delete the public ones."+appHint)
	}
	if !in.channel(0).public() {
		return
	}
	if role := in.value(deviceRole); role != roleHidden {
		edits := []edit{{deviceRole, roleHidden}}
		if role == roleMute { // it must not begin to relay
			edits = append(edits, edit{rebroadcastMode, rebroadcastNone})
		}
		in.propose(Disclosure, "public-name", "lets the device announce its name and model on channel 0, which anybody can read", "CLIENT_HIDDEN", edits...)
		in.proposeOff(Disclosure, "public-data", deviceTelemetry, "anybody can read the device's battery level, uptime and airtime")
		if !in.since(2, 7, 13) { // it has no switch for telemetry
			in.propose(Disclosure, "public-data", "lets this firmware publish its battery level, uptime and airtime", "CLIENT_HIDDEN", edits...)
		}
	}
	for _, b := range broadcasters {
		if !b.needsModule || in.sections[b.section].uint(1) != 0 {
			in.proposeOff(Disclosure, "public-data", b.setting, "anybody can read the device's "+b.content)
		}
	}
	if mode := in.value(serialMode); mode <= serialSimple || mode == serialText {
		in.proposeOff(Disclosure, "public-data", serialModule, "the device can publish the input of its second serial port")
	}
}

func (in *inspection) checkNetwork() {
	const open = "anybody on that network can read the device's keys and change its settings"
	in.proposeOff(Disclosure, "mqtt", mqttEnabled, "the device contacts a broker, and copies the packets of channels with an uplink to it")
	for _, s := range []setting{wifiEnabled, ethernetEnabled} {
		if !in.overTCP {
			in.proposeOff(Disclosure, "open-access", s, open)
		} else if in.isSet(s) {
			in.report(Note, "open-access", s.name, "is on, so "+open, "Keep that network private, or use USB.")
		}
	}
	if in.overTCP || in.isSet(wifiEnabled) || in.isSet(ethernetEnabled) {
		in.proposeOff(Disclosure, "network-copy", udpBroadcast, "the device copies its packets to the local network, even during radio silence")
		in.proposeOff(Disclosure, "network-copy", syslogServer, "the device sends its log, with names and positions, unencrypted")
	}
}

// checkAccess finds who else can read and change the settings.
func (in *inspection) checkAccess() {
	mode := in.value(pairingMode)
	switch {
	case !in.isSet(bluetoothEnabled):
	case mode == pairingOpen || mode == pairingFixed && in.value(pairingPIN) == factoryPIN:
		in.propose(Disclosure, "open-access", "is on with the factory PIN or none, so anybody nearby can pair and read the device's keys", "off", edit{bluetoothEnabled, 0})
	default:
		in.report(Note, "bluetooth", bluetoothEnabled.name, "is on, so the device can be detected nearby, even during radio silence", "")
	}
	for i := range maxChannels {
		switch c := in.channel(i); {
		case !c.enabled || !strings.EqualFold(c.name, "admin") || !in.isSet(adminChannel):
		case c.public():
			in.proposeOff(Disclosure, "open-access", adminChannel, "anybody can read and change the settings through the channel admin, which has no private key")
		default:
			in.report(Note, "remote-admin", adminChannel.name, "is on, so everybody on the channel admin can change the settings", "")
		}
	}
	if in.isSet(adminKey) {
		in.report(Note, "remote-admin", adminKey.name, "is set, so its owner can change the settings over the air", "")
	}
	if in.isSet(managedMode) {
		in.report(Warning, "managed", managedMode.name, "is on, so the node can neither change settings nor switch the transmitter off for radio silence", "Have the device's administrator turn it off.")
	}
}
