package modems

import (
	"slices"
	"strings"

	"outrider/mesh/sim/air"
)

// own returns a broadcast of the device's.
func (m *meshtastic) own(channel int, data pb) pb {
	m.ownPacket++
	data[9] = 0
	return decode(pb{1: m.number(), 2: broadcast, 3: channel, 4: data, 6: m.ownPacket, 9: 3, 15: 3}.encode())
}

func packetKey(p pb) [2]uint32 { return [2]uint32{p.fixed(1), p.fixed(6)} }

// transmit queues a packet, and returns 0 or the reason why not.
func (m *meshtastic) transmit(p pb, out air.Packet) int {
	const header, signature, maxSize = 16, 66, 255
	if out.Size == 0 {
		out.Size = header + len(field[string](p, 4))
		if strings.HasPrefix(m.config.Firmware, "2.8") && out.Size+signature <= maxSize {
			out.Size += signature
		}
	}
	switch {
	case p.int(3) > 1:
		return noChannel
	case out.Size > maxSize:
		return tooLarge
	case m.lora.int(7) == 0 || m.lora.int(9) == 0:
		return transmitOff
	case m.lora.int(7) == 3 && m.radio.Used() > air.Budget(10):
		return overDuty
	case m.radio.Queued() >= meshtasticQueue:
		return queueFull
	}
	m.seen[packetKey(p)], out.Data = true, p.encode()
	m.radio.Send(out)
	return 0
}

// hear does managed flooding: a device repeats a packet, the sooner the weaker it came in,
// unless it hears another do so first.
func (m *meshtastic) hear(f air.Frame, dB int) {
	p := decode(f.Data)
	if p[4] == nil || m.now() < m.booted {
		return
	}
	key := packetKey(p)
	if m.seen[key] {
		m.radio.Cancel(func(queued air.Packet) bool { return packetKey(decode(queued.Data)) == key })
		return
	}
	m.seen[key] = true
	if data := p.sub(4); data.int(1) == 1 {
		m.texts = append(m.texts, field[string](data, 2))
	}
	if hops := p.int(9); hops > 0 {
		repeat := decode(f.Data)
		repeat[9] = hops - 1
		m.transmit(repeat, air.Packet{Size: f.Size, Defer: 16, Window: 8 << (min(max(dB+20, 0), 30) / 6)})
	}
	p[8], p[12] = float32(dB), dB-100
	m.toHost(p)
}

// SendText makes a Meshtastic device send a text, as from a phone.
func (d *Device) SendText(channel int, text string) {
	if m := d.firmware.(*meshtastic); m.config.Name != "" {
		d.SendData(0, 4, m.user().encode())
	}
	d.SendData(channel, 1, []byte(text))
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
