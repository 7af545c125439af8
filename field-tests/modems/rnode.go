package modems

import (
	"encoding/binary"
	"time"

	"outrider/mesh/sim/air"
)

const rnodeQueue = 4

type rnode struct {
	Device
	in   kissInput
	lora air.LoRa
	on   bool
}

// RNode adds an RNode for 820 to 1,020 MHz and at most 17 dBm. It says "ready" only when
// asked, cuts or drops frames when it is full, and forgets its settings in a reset.
func (a *Air) RNode() *Device {
	r := &rnode{}
	return a.add(&r.Device, r, air.Radio{
		Airtime: func(size int) time.Duration { return r.lora.Airtime(size) },
		Slot:    24 * time.Millisecond,
		Window:  func() int { return 15 },
		Receive: func(f air.Frame, dB int) {
			if r.on && len(f.Data) > 0 {
				r.write(kissFrame(0x23, byte(157-100+dB)))
				r.write(kissFrame(0x24, byte(4*dB)))
				r.write(kissFrame(0, f.Data...))
			}
		},
	})
}

func (r *rnode) connected() { r.in = nil }

func (r *rnode) reboot() {
	r.write([]byte("\xc0\x00cut\xdbrst:0xc (SW_CPU_RESET)\r\n"))
	r.in = nil
	r.lora = air.LoRa{}
	r.on = false
}

func (r *rnode) input(b []byte) {
	r.in.each(b, func(command byte, data []byte) {
		if command == 0 {
			r.send(data)
		} else if answer := r.command(command, data); answer != nil {
			r.write(kissFrame(command, answer...))
		}
	})
}

func (r *rnode) send(data []byte) {
	if r.radio.Queued() >= rnodeQueue {
		r.overflows++
		data = data[:len(data)/2]
	}
	if r.on && r.radio.Queued() <= rnodeQueue {
		r.radio.Send(air.Packet{Data: data, Size: len(data) + 1})
	}
}

func (r *rnode) command(command byte, data []byte) (answer []byte) {
	switch {
	case command == 0x01 && len(data) == 4: // the synthesiser has steps of 61 Hz
		return binary.BigEndian.AppendUint32(nil, min(max(binary.BigEndian.Uint32(data), 820e6), 1020e6)/61*61)
	case command == 0x02 && len(data) == 4:
		r.lora.BandwidthHz = int(binary.BigEndian.Uint32(data))
	case command == 0x03:
		return []byte{min(data[0], 17)}
	case command == 0x04:
		r.lora.SF = int(data[0])
	case command == 0x05:
		r.lora.CodingRate, r.lora.Preamble = int(data[0]), 18
	case command == 0x06:
		if data[0] != 0xFF {
			r.on = data[0] == 1 && r.lora.BandwidthHz > 0 && r.lora.SF > 0
		}
		return []byte{byte(bit(r.on))}
	case command == 0x08 && data[0] == 0x73:
		return []byte{0x46}
	case command == 0x0F:
		return []byte{byte(bit(r.radio.Queued() < rnodeQueue))}
	case command == 0x50:
		return []byte{1, 82}
	case command != 0x0B && command != 0x0C:
		return nil
	}
	return data
}

func bit(b bool) int {
	if b {
		return 1
	}
	return 0
}
