package modem

import (
	"bytes"
	"encoding/binary"
	"iter"
	"math"

	"google.golang.org/protobuf/encoding/protowire"
)

// The field numbers of Meshtastic's client API, prefixed by their message. The official
// definitions are under the GPL, so no code is generated from them.
const (
	toPacket     = 1
	toWantConfig = 3
	toHeartbeat  = 7

	fromPacket   = 2
	fromMyInfo   = 3
	fromNodeInfo = 4
	fromConfig   = 5
	fromComplete = 7
	fromRebooted = 8
	fromModule   = 9
	fromChannel  = 10
	fromQueue    = 11
	fromMetadata = 13
	fromNotice   = 16

	packetFrom     = 1
	packetTo       = 2
	packetChannel  = 3
	packetData     = 4
	packetID       = 6
	packetSNR      = 8
	packetHops     = 9
	packetPriority = 11
	packetRSSI     = 12

	dataPort         = 1
	dataPayload      = 2
	dataWantResponse = 3
	dataRequest      = 6
	queueResult      = 1
	queueFree        = 2
	queueSize        = 3
	queuePacket      = 4

	channelIndex              = 1
	channelSettings           = 2
	channelRole               = 3
	settingsKey, settingsName = 2, 3
	settingsModules           = 7

	configLoRa = 6

	loraUsePreset  = 1
	loraPreset     = 2
	loraBandwidth  = 3
	loraSF         = 4
	loraCodingRate = 5
	loraOffset     = 6
	loraRegion     = 7
	loraHops       = 8
	loraTransmit   = 9
	loraPower      = 10
	loraSlot       = 11
	loraFrequency  = 14

	adminGetConfig  = 5
	adminConfig     = 6
	adminSetChannel = 33
	adminSetConfig  = 34
	adminSetModule  = 35
	adminUnignore   = 48
	adminPasskey    = 101

	nodeNumber                      = 1
	nodeUser                        = 2
	nodeIgnored                     = 11
	myEdition                       = 14
	userLongName                    = 2
	userLicensed                    = 6
	telemetryDevice, metricsAirtime = 2, 4
	metadataFirmware                = 1
	routingError                    = 3
	noticeText                      = 4
)

// Application ports.
const (
	portText      = 1
	portNodeInfo  = 4
	portRouting   = 5
	portAdmin     = 6
	portTelemetry = 67
	portFrame     = 256
	portPadded    = 400 // a frame and padding, whose last byte is its length
)

const (
	streamMagic = "\x94\xc3"
	maxMessage  = 512
	everybody   = 0xFFFFFFFF
)

// A message is an encoded protocol buffer. Missing fields read as zero.
type message []byte

// fields yields each field with its tag, up to the first that is malformed.
func (m message) fields() iter.Seq2[protowire.Number, []byte] {
	return func(yield func(protowire.Number, []byte) bool) {
		for rest := m; len(rest) > 0; {
			number, _, n := protowire.ConsumeField(rest)
			if n < 0 || !yield(number, rest[:n]) {
				return
			}
			rest = rest[n:]
		}
	}
}

func (m message) valid() bool {
	size := 0
	for _, f := range m.fields() {
		size += len(f)
	}
	return size == len(m)
}

func (m message) find(field protowire.Number) (kind protowire.Type, value []byte) {
	for number, f := range m.fields() {
		if number == field {
			_, k, n := protowire.ConsumeTag(f)
			kind, value = k, f[n:]
		}
	}
	return kind, value
}

func (m message) uint(field protowire.Number) uint32 {
	switch kind, value := m.find(field); kind {
	case protowire.Fixed32Type:
		return binary.LittleEndian.Uint32(value)
	case protowire.VarintType:
		v, _ := protowire.ConsumeVarint(value)
		return uint32(v)
	}
	return 0
}

// float returns a finite number, as JSON requires.
func (m message) float(field protowire.Number) float64 {
	if v := float64(math.Float32frombits(m.uint(field))); math.Abs(v) <= math.MaxFloat32 {
		return v
	}
	return 0
}

// bytes returns a string or an embedded message, nil if it is absent.
func (m message) bytes(field protowire.Number) (b message) {
	if kind, value := m.find(field); kind == protowire.BytesType {
		b, _ = protowire.ConsumeBytes(value)
	}
	return b
}

func (m message) without(field protowire.Number) (rest message) {
	for number, f := range m.fields() {
		if number != field {
			rest = append(rest, f...)
		}
	}
	return rest
}

func (m message) withUint(field protowire.Number, v int) message {
	if v == 0 {
		return m
	}
	return m.withVarint(field, uint64(v))
}

func (m message) withVarint(field protowire.Number, v uint64) message {
	return protowire.AppendVarint(protowire.AppendTag(m, field, protowire.VarintType), v)
}

// withValueAt returns a copy in which the field at the end of path is replaced. It creates the
// embedded messages on the way, even for a zero.
func (m message) withValueAt(path []protowire.Number, v int) message {
	field := path[0]
	if len(path) == 1 {
		return m.without(field).withUint(field, v)
	}
	return m.without(field).withBytes(field, m.bytes(field).withValueAt(path[1:], v))
}

func (m message) withFixed(field protowire.Number, v uint32) message {
	return protowire.AppendFixed32(protowire.AppendTag(m, field, protowire.Fixed32Type), v)
}

func (m message) withBytes(field protowire.Number, b []byte) message {
	return protowire.AppendBytes(protowire.AppendTag(m, field, protowire.BytesType), b)
}

func appData(port int, payload []byte) message {
	return message{}.withUint(dataPort, port).withBytes(dataPayload, payload)
}

// meshPacket asks for no acknowledgement: any device that repeats a broadcast would give one.
func meshPacket(to, id uint32, channel, hops, priority int, data message) message {
	p := message{}.withFixed(packetTo, to).withUint(packetChannel, channel).withBytes(packetData, data)
	return message{}.withBytes(toPacket, p.withFixed(packetID, id).withUint(packetHops, hops).withUint(packetPriority, priority))
}

func appendStream(out []byte, m message) []byte {
	return append(binary.BigEndian.AppendUint16(append(out, streamMagic...), uint16(len(m))), m...)
}

// scanStream finds the messages among a device's log text. The stream has no checksum, so
// behind a false start it searches on from the next byte. With flush, an incomplete
// message counts as a false start.
func scanStream(b []byte, flush bool) (found []message, rest []byte, damaged uint64) {
	for ; len(b) >= 4; b = b[1:] {
		if string(b[:2]) != streamMagic {
			continue
		}
		switch end := 4 + int(binary.BigEndian.Uint16(b[2:])); {
		case end > 4+maxMessage:
			damaged++
		case end > len(b) && !flush:
			return found, b, damaged
		case end > len(b) || !message(b[4:end]).valid():
			damaged++
		default:
			found = append(found, bytes.Clone(b[4:end]))
			b = b[end-1:]
		}
	}
	if flush {
		b = nil
	}
	return found, b, damaged
}
