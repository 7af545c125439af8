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
	toPacket, toWantConfig, toHeartbeat = 1, 3, 7

	fromPacket, fromMyInfo, fromNodeInfo, fromConfig, fromComplete = 2, 3, 4, 5, 7
	fromRebooted, fromChannel, fromQueue, fromMetadata, fromNotice = 8, 10, 11, 13, 16

	packetFrom, packetTo, packetChannel, packetData = 1, 2, 3, 4
	packetID, packetSNR, packetHops, packetRSSI     = 6, 8, 9, 12

	dataPort, dataPayload, dataWantResponse, dataRequest = 1, 2, 3, 6
	queueResult, queueFree, queueSize, queuePacket       = 1, 2, 3, 4

	channelIndex, channelSettings, channelRole = 1, 2, 3
	settingsKey, settingsName                  = 2, 3

	configDevice, configLoRa, deviceRebroadcast = 1, 6, 6

	loraUsePreset, loraPreset, loraBandwidth, loraSF   = 1, 2, 3, 4
	loraCodingRate, loraRegion, loraHops, loraTransmit = 5, 7, 8, 9

	adminGetConfig, adminConfig, adminSetConfig, adminPasskey = 5, 6, 34, 101

	nodeNumber, nodeUser, userLongName, userLicensed = 1, 2, 2, 6
	telemetryDevice, metricsAirtime                  = 2, 4
	metadataFirmware, routingError, noticeText       = 1, 3, 4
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
	return protowire.AppendVarint(protowire.AppendTag(m, field, protowire.VarintType), uint64(v))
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
func meshPacket(to, id uint32, channel, hops int, data message) message {
	p := message{}.withFixed(packetTo, to).withUint(packetChannel, channel).withBytes(packetData, data)
	return message{}.withBytes(toPacket, p.withFixed(packetID, id).withUint(packetHops, hops))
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
			found, b = append(found, bytes.Clone(b[4:end])), b[end-1:]
		}
	}
	if flush {
		b = nil
	}
	return found, b, damaged
}
