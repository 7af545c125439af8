package modems

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"outrider/mesh/sim/air"
)

// MeshtasticConfig describes a device. It has the public primary channel, and the private
// channel 1, "outrider". Unless Factory is set, it is a hidden client that shares no position and relays nothing.
type MeshtasticConfig struct {
	Preset      string // long-fast (default), medium-fast, short-fast or short-turbo
	Firmware    string // 2.7.15 by default; 2.8 signs short broadcasts, and 2.3 reboots for each change
	Name        string // announced before each text of SendText
	US          bool   // no duty cycle, instead of the 10 % of EU_868
	NoRegion    bool
	TransmitOff bool
	Licensed    bool
	Managed     bool          // it ignores the host's admin messages
	Telemetry   time.Duration // how often it transmits by itself; 0 is never

	Stranger    bool      // it has only the public channel, and the other devices have not met it
	Factory     bool      // the role, relaying, position sharing and Bluetooth PIN of a new device without a screen
	Settings    Settings  // applied last
	Ignores     []*Device // marked as ignored in its list of nodes
	Edition     int       // from 16 on, an event's firmware, which passes only the core ports
	Locked      bool      // lockdown: it hides its settings and exchanges no packets with the host
	EndlessList bool      // it never finishes its list of nodes, and passes no packets meanwhile
}

const (
	broadcast       = uint32(0xFFFFFFFF)
	meshtasticQueue = 16
)

var presetNumbers = map[string]int{"long-fast": 0, "medium-fast": 4, "short-fast": 6, "short-turbo": 8}

// Results and routing errors.
const (
	noChannel    = 6
	tooLarge     = 7
	overDuty     = 9
	queueFull    = 32
	transmitOff  = 34
	rateExceeded = 38
)

type meshtastic struct {
	Device
	config     MeshtasticConfig
	modulation air.LoRa

	stored      map[string]pb // by section
	ignored     map[uint32]bool
	unprocessed int // admin requests in the present input
	restartAt   time.Duration

	in                 []byte
	serving            bool // a host has asked for the settings
	lastInput, booted  time.Duration
	nextText           time.Duration
	nextGreeting       time.Duration
	hostIDs            []uint32
	packets, ownPacket uint32

	seen   map[[2]uint32]bool // by sender and id
	named  map[uint32]bool    // senders whose name it has heard
	recent map[uint32]int     // packets by sender, for the rate limit
	texts  []string

	exposure Exposure
}

// Meshtastic adds a Meshtastic device.
func (a *Air) Meshtastic(c MeshtasticConfig) *Device {
	c.Preset, c.Firmware = cmp.Or(c.Preset, "long-fast"), cmp.Or(c.Firmware, "2.7.15")
	modulation, err := air.Preset(c.Preset)
	preset, ok := presetNumbers[c.Preset]
	if err != nil || !ok {
		a.tb.Fatalf("modems: no preset %q", c.Preset)
	}
	region := (3 - 2*bit(c.US)) * bit(!c.NoRegion)
	m := &meshtastic{config: c, modulation: modulation, seen: map[[2]uint32]bool{}, named: map[uint32]bool{}, recent: map[uint32]int{}, ignored: map[uint32]bool{}}
	m.install(pb{1: 1, 2: preset, 7: region, 8: 3, 9: bit(!c.TransmitOff), 10: 27, 104: 1})
	a.add(&m.Device, m, air.Radio{
		Airtime: modulation.Airtime, Slot: modulation.Slot(), Receive: m.hear,
		Window: func() int { return 8 << (m.radio.Load() / 20) },
	})
	a.do(func() {
		m.every(time.Minute, func() { m.toHost(m.own(0, pb{1: 67, 2: m.metrics()})) })
		m.every(time.Hour, m.announce)
		m.every(time.Hour, m.reportToMap)
		m.every(5*time.Minute, func() { clear(m.recent) })
		if c.Telemetry > 0 {
			m.every(c.Telemetry, func() { m.transmit(m.own(0, pb{1: 67, 2: m.metrics()}), air.Packet{}) })
		}
	})
	return &m.Device
}

func (m *meshtastic) every(period time.Duration, do func()) {
	m.air.channel.After(period, func() {
		do()
		m.every(period, do)
	})
}

const firstNumber = 0x11223344

// Number returns the node number of a Meshtastic device.
func (d *Device) Number() uint32 { return firstNumber + uint32(d.Station) }

func (m *meshtastic) now() time.Duration { return m.air.channel.Now() }

func (m *meshtastic) metrics() pb {
	return pb{2: pb{3: float32(m.radio.Load()), 4: float32(100 * m.radio.Used().Hours())}}
}

func (m *meshtastic) user() pb {
	return pb{1: fmt.Sprintf("!%08x", m.Number()), 2: m.config.Name, 6: bit(m.config.Licensed)}
}

func streamFrame(message pb) []byte {
	b := message.encode()
	return append([]byte{0x94, 0xC3, byte(len(b) >> 8), byte(len(b))}, b...)
}

func (m *meshtastic) say(message pb) { m.write(streamFrame(message)) }

func (m *meshtastic) toHost(packet pb) {
	m.serving = m.serving && m.now()-m.lastInput < 15*time.Minute
	if m.serving {
		m.say(pb{2: packet})
	}
}

func (m *meshtastic) connected() {
	m.in, m.serving = nil, false
	m.write([]byte("INFO  | ??:??:?? 3 [Router] started\r\n"))
}

func (m *meshtastic) reboot() {
	const bootTime = 3 * time.Second
	m.write(streamFrame(pb{2: pb{5: strings.Repeat("x", 200)}})[:20])
	m.connected()
	m.booted = m.now() + bootTime
	m.air.channel.After(bootTime, func() { m.say(pb{8: 1}) })
}

func (m *meshtastic) input(b []byte) {
	if m.now() < m.booted {
		return
	}
	m.unprocessed = 0
	for m.in, m.lastInput = append(m.in, b...), m.now(); len(m.in) >= 4; {
		size := int(m.in[2])<<8 | int(m.in[3])
		if !bytes.HasPrefix(m.in, []byte{0x94, 0xC3}) || size > 512 {
			m.in = m.in[1:]
			continue
		}
		if len(m.in) < 4+size {
			return
		}
		message := decode(m.in[4 : 4+size])
		m.in = m.in[4+size:]
		switch {
		case message[1] != nil && m.serving:
			m.fromHost(message.sub(1))
		case message[3] != nil:
			m.sendSettings(field[int64](message, 3))
		case message[4] != nil:
			m.serving = false
		case message.sub(7).int(1) == 1: // this heartbeat asks for an announcement
			m.transmit(m.own(0, pb{1: 4, 2: m.user()}), air.Packet{})
		case message[7] != nil:
			m.queueStatus(0, 0)
		}
	}
}

func (m *meshtastic) queueStatus(result int, id uint32) {
	status := pb{2: meshtasticQueue - m.radio.Queued(), 3: meshtasticQueue, 4: int64(id)}
	if result != 0 {
		status[1] = result
	}
	m.say(pb{11: status})
}

func (m *meshtastic) answer(request uint32, port int, payload pb) {
	m.ownPacket++
	m.toHost(pb{1: m.Number(), 2: m.Number(), 4: pb{1: port, 2: payload, 6: request}, 6: m.ownPacket})
}

func (m *meshtastic) fromHost(p pb) {
	id, data := p.fixed(6), p.sub(4)
	if data == nil || slices.Contains(m.hostIDs, id) {
		return
	}
	m.hostIDs = append(m.hostIDs[max(0, len(m.hostIDs)-19):], id)
	if p.fixed(2) == m.Number() {
		m.queueStatus(0, id)
		m.unprocessed++
		if data.int(1) == 6 && m.unprocessed <= 4 && m.obeysHost() {
			m.admin(id, data.sub(2))
		}
		return
	}
	if data.int(1) == 1 {
		if m.now() < m.nextText {
			m.answer(id, 5, pb{3: rateExceeded})
			return
		}
		m.nextText = m.now() + 2*time.Second
	}
	data[9] = m.int("lora.config_ok_to_mqtt")
	p[1] = m.Number()
	p[4] = string(data.encode())
	p[15] = p[9]
	result := m.transmit(p, air.Packet{})
	switch result {
	case 0:
		m.toHost(p)
	case queueFull:
		m.overflows++
	case overDuty:
		m.say(pb{16: pb{1: int64(id), 4: "Duty cycle limit exceeded. You can send again in 31 mins"}})
		fallthrough
	case noChannel, tooLarge:
		m.answer(id, 5, pb{3: result})
	}
	m.packets++
	if m.packets%16 != 0 || result != 0 { // now and then the answer is lost
		m.queueStatus(result, id)
	}
}

// Settings returns the encoded LoRa settings of a Meshtastic device.
func (d *Device) Settings() (b []byte) {
	d.air.do(func() { b = d.firmware.(*meshtastic).stored["lora"].encode() })
	return b
}

// SetTransmit switches the transmitter of a Meshtastic device, as from a phone.
func (d *Device) SetTransmit(on bool) {
	d.air.do(func() { d.firmware.(*meshtastic).stored["lora"][9] = int64(bit(on)) })
}

// Silent reports whether a Meshtastic device has its transmitter off and its last frame has ended.
func (d *Device) Silent() (silent bool) {
	d.air.do(func() { silent = d.firmware.(*meshtastic).stored["lora"].int(9) == 0 && d.radio.Idle() })
	return silent
}
