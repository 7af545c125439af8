package modem

import (
	"fmt"

	"google.golang.org/protobuf/encoding/protowire"
)

// A section is a group of Meshtastic settings that is read and written as a whole.
type section struct {
	setter protowire.Number // the admin request that writes it
	number protowire.Number // its field in that request, or the index of a channel
}

// maxSection bounds the section numbers that are kept. Firmware 2.8 goes up to 17.
const maxSection = 32

func configSection(n protowire.Number) section { return section{adminSetConfig, n} }
func moduleSection(n protowire.Number) section { return section{adminSetModule, n} }
func channelSection(index int) section         { return section{adminSetChannel, protowire.Number(index)} }

// request returns the admin request that replaces the section.
func (s section) request(content message) message {
	if s.setter != adminSetChannel {
		content = message{}.withBytes(s.number, content)
	}
	return message{}.withBytes(s.setter, content)
}

// A setting is a field of a section, with its name in Meshtastic's command line tool.
type setting struct {
	name    string
	section section
	path    []protowire.Number // through embedded messages
}

func (s section) field(name string, path ...protowire.Number) setting { return setting{name, s, path} }

func positionPrecision(channel int) setting {
	return channelSection(channel).field(fmt.Sprintf("channel.%d.position_precision", channel), channelSettings, settingsModules, 1)
}

var (
	sectionDevice    = configSection(1)
	sectionNetwork   = configSection(4)
	sectionLoRa      = configSection(configLoRa)
	sectionBluetooth = configSection(7)
	sectionSecurity  = configSection(8)
	sectionMQTT      = moduleSection(1)
	sectionTelemetry = moduleSection(6)
	sectionTraffic   = moduleSection(15)

	deviceRole      = sectionDevice.field("device.role", 1)
	rebroadcastMode = sectionDevice.field("device.rebroadcast_mode", 6)
	powerSaving     = configSection(3).field("power.is_power_saving", 1)

	wifiEnabled     = sectionNetwork.field("network.wifi_enabled", 1)
	ethernetEnabled = sectionNetwork.field("network.eth_enabled", 6)
	syslogServer    = sectionNetwork.field("network.rsyslog_server", 9)
	udpBroadcast    = sectionNetwork.field("network.enabled_protocols", 10)

	frequencyOffset   = sectionLoRa.field("lora.frequency_offset", loraOffset)
	transmitEnabled   = sectionLoRa.field("lora.tx_enabled", loraTransmit)
	transmitPower     = sectionLoRa.field("lora.tx_power", loraPower)
	frequencySlot     = sectionLoRa.field("lora.channel_num", loraSlot)
	dutyOverride      = sectionLoRa.field("lora.override_duty_cycle", 12)
	frequencyOverride = sectionLoRa.field("lora.override_frequency", loraFrequency)
	ignoreIncoming    = sectionLoRa.field("lora.ignore_incoming", 103)
	okToMQTT          = sectionLoRa.field("lora.config_ok_to_mqtt", 105)

	bluetoothEnabled = sectionBluetooth.field("bluetooth.enabled", 1)
	pairingMode      = sectionBluetooth.field("bluetooth.mode", 2)
	pairingPIN       = sectionBluetooth.field("bluetooth.fixed_pin", 3)

	adminKey        = sectionSecurity.field("security.admin_key", 3)
	managedMode     = sectionSecurity.field("security.is_managed", 4)
	adminChannel    = sectionSecurity.field("security.admin_channel_enabled", 8)
	signaturePolicy = sectionSecurity.field("security.packet_signature_policy", 9)

	mqttEnabled     = sectionMQTT.field("mqtt.enabled", 1)
	mapReporting    = sectionMQTT.field("mqtt.map_reporting_enabled", 10)
	serialModule    = moduleSection(2).field("serial.enabled", 1)
	serialMode      = moduleSection(2).field("serial.mode", 7)
	deviceTelemetry = sectionTelemetry.field("telemetry.device_telemetry_enabled", 14)
	rateWindow      = sectionTraffic.field("traffic_management.rate_limit_window_secs", 8)
	rateLimit       = sectionTraffic.field("traffic_management.rate_limit_max_packets", 9)
	beaconFlags     = moduleSection(17).field("mesh_beacon.flags", 1)
)

// ignoredNodes names a flag of the entries in the device's list of nodes, which is in no section.
const ignoredNodes = "nodes.is_ignored"

// routerRoles are ROUTER, REPEATER and ROUTER_LATE. In them the firmware replaces rebroadcastNone with ALL.
var routerRoles = []uint32{2, 4, 11}

// Values of settings.
const (
	roleMute       = 1
	roleTracker    = 5
	roleSensor     = 6
	roleHidden     = 8
	roleLost       = 9
	roleTAKTracker = 10

	rebroadcastLocal = 2
	rebroadcastKnown = 3
	rebroadcastNone  = 4
	rebroadcastCore  = 5

	signaturesBalanced, signaturesStrict = 1, 2
	pairingFixed, pairingOpen            = 1, 2
	serialSimple, serialText             = 1, 3

	factoryPIN      = 123456
	beaconBroadcast = 2 // a bit of the flags
	channelPrimary  = 1

	firstEventEdition, customEdition = 16, 127
)
