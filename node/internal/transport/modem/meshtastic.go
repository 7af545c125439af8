package modem

import (
	"bytes"
	"cmp"
	"math/rand/v2"
	"strconv"
	"strings"
	"time"

	"outrider/mesh/sim/air"
)

const (
	// configWithoutNodes asks for the settings alone. A list of hundreds of nodes may never end.
	configWithoutNodes = 69420
	configTypeLoRa     = 5

	// From 2.8 on, the firmware signs every broadcast that leaves room for it.
	signatureSize = 66
	minUnsigned   = 166

	// priorityUrgent is the highest. Texts that the device relays have 100, and acknowledgements 120.
	priorityUrgent = 127

	errorDutyCycle, errorRateLimit = 9, 38

	meshtasticPoll   = time.Minute
	meshtasticAnswer = 5 * time.Second // also enough for a boot
	meshtasticTries  = 5
	queueAnswer      = 2 * time.Second // the device keeps only two answers, so ours may never come
	maxDeviceQueue   = 3               // packets of any origin, behind which only urgent frames are added
	textPause        = 2500 * time.Millisecond
)

// A meshtastic drives a device through its client API. The device listens before it talks,
// and it transmits by itself too: telemetry, and the packets of others.
type meshtastic struct {
	*device
	wantChannel string
	hops        int
	configured  air.Region

	lora    air.LoRa
	signs   bool
	channel int
	names   nodeNames
	meshtasticSession
}

// A meshtasticSession lasts until the connection ends or the device restarts.
type meshtasticSession struct {
	in       []byte
	lastByte time.Time

	settings   meshtasticSettings
	progress   auditProgress
	begun      bool // the start of a reading has arrived; a restart can garble it
	complete   bool // all settings have arrived
	poll       time.Time
	unanswered int
	request    uint32 // id of the last request for the LoRa settings
	passkey    []byte
	switched   time.Time // when the transmitter was last told to change
	switchedOn bool
	switching  bool // and the result has not been read back

	last     packet
	lastID   uint32    // 0 once it was refused
	pause    time.Time // after a refusal
	nextText time.Time // the device limits the rate of texts
	askQueue time.Time // zero unless the device's queue is too long
}

func newMeshtastic(c Config, d *device) *meshtastic {
	d.frameSize, d.overhead = 231, 24 // the firmware names 233, but refuses more than 231
	d.share = 0.5                     // the rest is a margin, because the node cannot hold back the device's own traffic
	d.autonomous, d.defers = true, true
	return &meshtastic{device: d, wantChannel: c.Channel, hops: c.Hops, configured: d.region, lora: air.LongFast, names: nodeNames{}}
}

// start wakes the device, and ends a half message that it may be reading.
func (m *meshtastic) start(now time.Time) {
	m.meshtasticSession = meshtasticSession{poll: now.Add(100 * time.Millisecond)}
	m.settings.sections = map[section]message{}
	m.up, m.autonomous = false, true
	m.out = append(m.out, bytes.Repeat([]byte{streamMagic[1]}, 32)...)
}

func (m *meshtastic) write(msg message) { m.out = appendStream(m.out, msg) }

// heartbeat makes the device report its queue. It has no nonce: one value of that makes
// the device transmit.
func (m *meshtastic) heartbeat() { m.write(message{}.withBytes(toHeartbeat, nil)) }

// newPacketID is never 0. The device ignores an id that it has seen, so repeats get a new one.
func newPacketID() uint32 { return 1 + rand.Uint32N(everybody) }

func (m *meshtastic) tick(now time.Time) (time.Time, error) {
	if len(m.in) > 0 && now.Sub(m.lastByte) >= meshtasticAnswer {
		m.scan(now, true)
	}
	if m.complete {
		m.switchTransmitter(now)
		m.advanceAudit(now)
	}
	if !now.Before(m.poll) {
		if m.unanswered >= meshtasticTries {
			return now, noAnswer("a Meshtastic device")
		}
		m.askSettings(now)
	}
	next := m.poll
	if m.progress.due.After(now) {
		next = earlier(next, m.progress.due)
	}
	if !m.askQueue.IsZero() && !now.Before(m.askQueue) {
		m.heartbeat()
		m.askQueue = time.Time{}
	}
	if !m.askQueue.IsZero() {
		next = earlier(next, m.askQueue)
	}
	if len(m.in) > 0 {
		next = earlier(next, m.lastByte.Add(meshtasticAnswer))
	}
	return next, nil
}

// askSettings keeps the session alive, and notices what was changed from a phone. A device
// that ignores the short question is managed remotely, or has restarted and forgotten us.
func (m *meshtastic) askSettings(now time.Time) {
	if (m.up || m.switching) && m.unanswered == 0 && m.progress.phase != readingSettings {
		m.heartbeat()
		m.request = m.admin(message{}.withUint(adminGetConfig, configTypeLoRa))
	} else {
		m.write(message{}.withUint(toWantConfig, configWithoutNodes))
	}
	m.unanswered++
	m.poll = now.Add(meshtasticAnswer)
}

// admin addresses the device itself, so nothing is transmitted.
func (m *meshtastic) admin(request message) (id uint32) {
	id = newPacketID()
	m.write(meshPacket(m.settings.node, id, 0, 0, 0, appData(portAdmin, request).withUint(dataWantResponse, 1)))
	return id
}

// switchTransmitter turns the transmitter off for silence, and on again only if it was
// this node that turned it off.
func (m *meshtastic) switchTransmitter(now time.Time) {
	s, on := &m.settings, !m.silent
	switch {
	case m.switching, s.locked():
		return
	case on && m.muted != s.node:
		if m.up && !s.transmits() {
			m.review()
		}
		return
	case on == s.transmits():
		if on {
			m.muted = 0
		}
		return
	case on == m.switchedOn && now.Sub(m.switched) < meshtasticPoll: // it has refused
		return
	}
	lora := s.lora().without(loraTransmit)
	if on {
		lora = lora.withUint(loraTransmit, 1)
	}
	m.admin(sectionLoRa.request(lora).withBytes(adminPasskey, m.passkey))
	m.muted = s.node
	m.switched = now
	m.switchedOn = on
	m.switching = true
	m.askSettings(now)
	m.autonomous, m.up = true, m.up && !on
}

func (m *meshtastic) input(now time.Time, b []byte) error {
	m.in = append(m.in, b...)
	m.lastByte = now
	m.scan(now, false)
	return nil
}

func (m *meshtastic) scan(now time.Time, flush bool) {
	found, rest, damaged := scanStream(m.in, flush)
	for _, msg := range found {
		m.noise = 0
		m.handle(now, msg)
	}
	m.in, m.lastByte = rest, now
	m.damaged += damaged
}

func (m *meshtastic) handle(now time.Time, msg message) {
	for field := range msg.fields() {
		switch body := msg.bytes(field); field {
		case fromPacket:
			m.receive(now, body)
		case fromMyInfo:
			m.settings.node = body.uint(nodeNumber)
			m.settings.edition = body.uint(myEdition)
			m.begun = true
		case fromNodeInfo:
			m.names.learn(body.uint(nodeNumber), body.bytes(nodeUser))
			m.settings.setNode(body)
		case fromMetadata:
			m.firmware = printable(body.bytes(metadataFirmware), maxName)
			m.settings.setVersion(m.firmware)
			m.signs = m.settings.since(2, 8, 0)
		case fromChannel:
			m.settings.setChannel(body)
		case fromConfig:
			m.settings.setSections(adminSetConfig, body)
		case fromModule:
			m.settings.setSections(adminSetModule, body)
		case fromComplete:
			m.readingComplete(now, msg.uint(field))
		case fromRebooted: // opening the port again could restart it once more
			m.start(now)
		case fromQueue:
			m.queueStatus(now, body)
		case fromNotice:
			m.notice(now, body)
		}
	}
}

func (m *meshtastic) answered(now time.Time) {
	m.complete = true
	m.switching = false
	m.unanswered = 0
	m.poll = now.Add(meshtasticPoll)
	m.review()
}

// review judges the device by its settings. The connection stays open even if they are
// unusable, because silence must reach the device all the same.
func (m *meshtastic) review() {
	s := &m.settings
	m.preset, m.lora = s.modulation()
	m.region = s.region(m.configured)
	m.channels = s.channelNames(m.preset)
	m.access = 8 * m.lora.Slot()
	wanted := cmp.Or(m.wantChannel, s.defaultChannel())
	m.channel = findChannel(m.channels, wanted)
	m.tuning = s.tuning()
	in := inspection{meshtasticSettings: s, carrier: m.channel, wanted: wanted, hops: m.hops, configured: m.configured, silent: m.silent, overTCP: m.overTCP}
	m.findings = in.run()
	m.problem = nil
	if len(m.findings) > 0 && m.findings[0].Level == Fatal {
		m.problem = new(m.findings[0].Problem)
	}
	m.warnings = dwellWarning(m.region, m.lora)
	m.up, m.autonomous = m.problem == nil, s.transmits() || s.locked()
}

func (m *meshtastic) receive(now time.Time, p message) {
	data := p.bytes(packetData)
	from := p.uint(packetFrom)
	channel := p.uint(packetChannel)
	payload := data.bytes(dataPayload)
	switch port := data.uint(dataPort); {
	case !m.complete || len(payload) == 0:
	case from == m.settings.node || from == 0:
		m.fromDevice(now, port, data.uint(dataRequest), payload)
	case port == portNodeInfo:
		m.names.learn(from, payload)
	case port == portText && p.uint(packetTo) == m.settings.node:
		m.directText = now
	case p.uint(packetTo) != everybody || channel >= uint32(len(m.channels)):
	case port == portText:
		if body := printable(payload, maxMessage); body != "" {
			m.texts = append(m.texts, Text{m.channels[channel], int(channel), from, p.uint(packetID), m.names.of(from), body})
		}
	case int(channel) == m.channel && (port == portFrame || port == portPadded):
		size := len(payload)
		if port == portPadded {
			size -= int(payload[size-1])
		}
		if size > 0 {
			m.frames = append(m.frames, payload[:size])
			m.rssi, m.snr = int(int32(p.uint(packetRSSI))), p.float(packetSNR)
		}
	}
}

// fromDevice takes the device's own packets, and so ignores echoes of our broadcasts.
func (m *meshtastic) fromDevice(now time.Time, port, request uint32, payload message) {
	switch {
	case port == portAdmin && request == m.request && request != 0:
		m.settings.setSections(adminSetConfig, payload.bytes(adminConfig))
		m.passkey = payload.bytes(adminPasskey)
		m.answered(now)
	case port == portRouting && request == m.progress.pending:
		m.progress.pending = 0
	case port == portRouting && request == m.lastID:
		m.refusal(now, payload.uint(routingError))
	case port == portTelemetry && payload.bytes(telemetryDevice) != nil:
		percent := payload.bytes(telemetryDevice).float(metricsAirtime)
		m.reportedAirtime = new(air.Budget(min(max(percent, 0), 100)))
	}
}

// refusal takes the last packet back: the device drops what it cannot send now.
func (m *meshtastic) refusal(now time.Time, reason uint32) {
	if reason == 0 || m.lastID == 0 {
		return
	}
	if reason == errorDutyCycle && !m.spentUntil.After(now) {
		m.spentUntil = now.Add(5 * time.Minute)
	}
	m.refused = append(m.refused, m.last)
	m.lastID = 0
	m.pause = now.Add(textPause)
	m.busyUntil = later(m.busyUntil, m.pause)
}

// notice reads the minutes to wait from a complaint about the duty cycle.
func (m *meshtastic) notice(now time.Time, n message) {
	text := strings.ToLower(string(n.bytes(noticeText)))
	for word := range strings.FieldsSeq(text) {
		if minutes, err := strconv.Atoi(word); err == nil && strings.Contains(text, "duty cycle") {
			m.spentUntil = now.Add(time.Duration(min(max(minutes, 1), 60)) * time.Minute)
		}
	}
}

func (m *meshtastic) queueStatus(now time.Time, q message) {
	free := q.uint(queueFree)
	if result := q.uint(queueResult); q.uint(queuePacket) == m.lastID && (free == 0 || result == errorDutyCycle || result == errorRateLimit) {
		m.refusal(now, result)
	}
	m.busyUntil, m.urgentOnlyUntil = m.pause, m.nextText
	if free+maxDeviceQueue <= q.uint(queueSize) {
		m.askQueue = now.Add(max(m.airtime(m.frameSize)/2, 200*time.Millisecond))
		m.urgentOnlyUntil = later(m.nextText, m.askQueue.Add(queueAnswer))
	}
}

func (m *meshtastic) transmit(now time.Time, p packet) {
	data := appData(portFrame, p.data)
	channel := m.channel
	hops := m.hops
	if p.text { // no node relays it, so it travels as far as a phone's would
		data = appData(portText, p.data)
		channel = p.channel
		hops = int(min(m.settings.lora().uint(loraHops), 7))
		m.nextText = now.Add(textPause)
		m.urgentOnlyUntil = m.nextText
	} else if n := m.padding(len(p.data)); n > 0 {
		data = appData(portPadded, append(bytes.Clone(p.data), bytes.Repeat([]byte{byte(n)}, n)...))
	}
	priority := 0 // the device chooses
	if p.urgent {
		priority = priorityUrgent
	}
	m.last = p
	m.lastID = newPacketID()
	m.busyUntil = later(m.pause, now.Add(queueAnswer))
	m.write(meshPacket(everybody, m.lastID, channel, hops, priority, data))
}

// padding returns the bytes that leave no room for a signature, if they cost less than it.
func (m *meshtastic) padding(size int) int {
	if n := minUnsigned - size; m.signs && n > 0 && n < signatureSize {
		return n
	}
	return 0
}

func (m *meshtastic) airtime(size int) time.Duration {
	size += m.padding(size)
	if m.signs && size < minUnsigned {
		size += signatureSize
	}
	return m.lora.Airtime(size + m.overhead)
}
