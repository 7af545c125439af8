package modems

import (
	"cmp"
	"slices"

	"outrider/mesh/sim/air"
)

// own returns a broadcast of the device's.
func (m *meshtastic) own(channel int, data pb) pb {
	m.ownPacket++
	data[9] = m.int("lora.config_ok_to_mqtt")
	return decode(pb{1: m.Number(), 2: broadcast, 3: channel, 4: data, 6: m.ownPacket, 9: 3, 15: 3}.encode())
}

func packetKey(p pb) [2]uint32 { return [2]uint32{p.fixed(1), p.fixed(6)} }

// transmit queues a packet, and returns 0 or the reason why not.
func (m *meshtastic) transmit(p pb, out air.Packet) int {
	const header, signature, maxSize = 16, 66, 255
	if out.Size == 0 {
		out.Size = header + len(field[string](p, 4))
		if m.since(2, 8) && out.Size+signature <= maxSize {
			out.Size += signature
		}
	}
	switch {
	case m.channel(p.int(3)).int(3) == 0:
		return noChannel
	case out.Size > maxSize:
		return tooLarge
	}
	m.copyToNetwork(p)
	switch {
	case m.stored["lora"].int(7) == 0 || m.stored["lora"].int(9) == 0:
		return transmitOff
	case m.stored["lora"].int(7) == 3 && !m.on("lora.override_duty_cycle") && m.radio.Used() > air.Budget(10):
		return overDuty
	}
	if p[11] == nil {
		p[11] = cmp.Or(map[int]int{1: 100, 6: 100, 5: 120}[p.sub(4).int(1)], 64)
	}
	out.Data = p.encode()
	if !m.enqueue(out) {
		return queueFull
	}
	m.seen[packetKey(p)] = true
	return 0
}

// enqueue orders the queue by priority, and within one priority puts relayed packets first.
// In a full queue, a packet displaces the last one if that has a lower priority.
func (m *meshtastic) enqueue(out air.Packet) (accepted bool) {
	priority := func(p air.Packet) int { return decode(p.Data).int(11) }
	own := func(p air.Packet) int { return bit(decode(p.Data).fixed(1) == m.Number()) }
	var queue []air.Packet
	m.radio.Cancel(func(p air.Packet) bool {
		queue = append(queue, p)
		return true
	})
	accepted = len(queue) < meshtasticQueue || priority(queue[len(queue)-1]) < priority(out)
	if accepted {
		queue = append(queue[:min(len(queue), meshtasticQueue-1)], out)
	}
	slices.SortStableFunc(queue, func(a, b air.Packet) int { return cmp.Or(priority(b)-priority(a), own(a)-own(b)) })
	for _, p := range queue {
		m.radio.Send(p)
	}
	return accepted
}

func (m *meshtastic) hear(f air.Frame, dB int) {
	sender, ok := m.air.firmwareAt(f.From).(*meshtastic)
	if ok && sender.megahertz() == m.megahertz() && sender.modulation == m.modulation {
		m.receive(decode(f.Data), f.Size, dB)
	}
}

// receive does managed flooding: a device repeats a packet, the sooner the weaker it came in,
// unless it hears another do so first.
func (m *meshtastic) receive(p pb, size, dB int) {
	if m.now() < m.booted || p.int(viaMQTT) != 0 && m.on("lora.ignore_mqtt") {
		return
	}
	key := packetKey(p)
	if m.seen[key] {
		m.radio.Cancel(func(queued air.Packet) bool { return packetKey(decode(queued.Data)) == key })
		return
	}
	m.seen[key] = true
	delete(p, 11) // the priority is not transmitted
	channel := m.decrypt(p)
	m.recent[p.fixed(1)]++
	if m.discards(p, size, channel >= 0) {
		return
	}
	if hops := p.int(9); hops > 0 && p.fixed(2) != m.Number() && m.relays(channel >= 0) {
		repeat := decode(p.encode())
		repeat[9] = hops - 1
		m.transmit(repeat, air.Packet{Size: size, Defer: 16, Window: 8 << (min(max(dB+20, 0), 30) / 6)})
	}
	if channel < 0 {
		return
	}
	m.uplink(p, channel)
	switch data := p.sub(4); data.int(1) {
	case 1:
		m.texts = append(m.texts, field[string](data, 2))
	case 4:
		m.named[p.fixed(1)] = true
	}
	m.greet(p, channel)
	p[3] = channel
	p[8], p[12] = float32(dB), dB-100
	m.toHost(p)
}

// SendText makes a Meshtastic device send a text, as from a phone.
func (d *Device) SendText(channel int, text string) {
	if m := d.firmware.(*meshtastic); m.config.Name != "" {
		d.air.do(func() {
			name := m.own(0, pb{1: 4, 2: m.user()})
			name[11] = 100 // or the text would overtake it
			m.transmit(name, air.Packet{})
		})
	}
	d.SendData(channel, 1, []byte(text))
}

// SendDirect makes a Meshtastic device send a text to one other.
func (d *Device) SendDirect(to *Device, text string) {
	m := d.firmware.(*meshtastic)
	d.air.do(func() {
		p := m.own(0, pb{1: 1, 2: text})
		p[2] = to.Number()
		m.transmit(p, air.Packet{})
	})
}

// SendData makes a Meshtastic device broadcast for another application.
func (d *Device) SendData(channel, port int, payload []byte) {
	m := d.firmware.(*meshtastic)
	d.air.do(func() { m.transmit(m.own(channel, pb{1: port, 2: string(payload)}), air.Packet{}) })
}

// Texts returns the plain texts that a Meshtastic device has heard.
func (d *Device) Texts() (texts []string) {
	d.air.do(func() { texts = slices.Clone(d.firmware.(*meshtastic).texts) })
	return texts
}
