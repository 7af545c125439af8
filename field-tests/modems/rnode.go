package modems

import (
	"bytes"
	"encoding/binary"
	"time"

	"outrider/mesh/sim/air"
)

const rnodeQueue = 4

// RNodeConfig describes what earlier use has left in an RNode.
type RNodeConfig struct {
	TNC             bool // it starts on 433.775 MHz, and applies settings only when its radio is switched on
	Bluetooth, WiFi bool
	MinPower        byte // of its amplifier, in dBm

	// These last until a restart.
	Promiscuous bool // it sends no header byte, and passes that of others to the host
	Implicit    bool // it expects packets without a LoRa header
	AirtimeLock bool // its short-term airtime limit is reached
}

type rnodeTuning struct {
	lora  air.LoRa
	hertz uint32
	power byte
}

type rnode struct {
	Device
	config      RNodeConfig
	in          kissInput
	rnodeTuning // as the host has set it
	applied     rnodeTuning
	on, tnc     bool
}

// RNode adds an RNode for 820 to 1,020 MHz and at most 17 dBm. It says "ready" only when
// asked, cuts or drops frames when it is full, and forgets its settings in a reset.
func (a *Air) RNode() *Device { return a.UsedRNode(RNodeConfig{}) }

// UsedRNode adds an RNode that another program has set up.
func (a *Air) UsedRNode(c RNodeConfig) *Device {
	r := &rnode{config: c}
	r.boot()
	return a.add(&r.Device, r, air.Radio{
		Airtime: func(size int) time.Duration { return r.applied.lora.Airtime(size) },
		Slot:    24 * time.Millisecond,
		Window:  func() int { return 15 },
		Receive: r.hear,
	})
}

func (r *rnode) hear(f air.Frame, dB int) {
	sender, ok := r.air.firmwareAt(f.From).(*rnode)
	if !ok || !r.on || len(f.Data) == 0 || r.config.Implicit || sender.applied.hertz != r.applied.hertz || sender.applied.lora != r.applied.lora {
		return
	}
	data := f.Data
	if !sender.config.Promiscuous {
		data = append([]byte{0x50}, data...)
	}
	if !r.config.Promiscuous {
		data = data[1:]
	}
	r.write(kissFrame(0x23, byte(157-100+dB)))
	r.write(kissFrame(0x24, byte(4*dB)))
	r.write(kissFrame(0, data...))
}

func (r *rnode) boot() {
	r.rnodeTuning = rnodeTuning{}
	r.on, r.tnc = r.config.TNC, r.config.TNC
	if r.tnc {
		r.rnodeTuning = rnodeTuning{air.LoRa{SF: 8, BandwidthHz: 125_000, CodingRate: 5, Preamble: 18}, 433_775_000, 17}
		r.applied = r.rnodeTuning
	}
}

func (r *rnode) connected() { r.in = nil }

func (r *rnode) reboot() {
	r.write([]byte("\xc0\x00cut\xdbrst:0xc (SW_CPU_RESET)\r\n"))
	r.in = nil
	r.config.Promiscuous, r.config.Implicit, r.config.AirtimeLock = false, false, false
	r.boot()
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
	if r.on && !r.config.AirtimeLock && r.radio.Queued() <= rnodeQueue {
		r.radio.Send(air.Packet{Data: data, Size: len(data) + 1})
	}
}

// tune stores a radio setting, unless the value is a query, and returns the stored one.
func (r *rnode) tune(command byte, data []byte) (answer []byte) {
	wide := len(data) == 4
	switch {
	case wide && binary.BigEndian.Uint32(data) == 0, data[0] == 0xFF:
	case command == 0x01 && wide: // the synthesiser has steps of 61 Hz
		r.hertz = min(max(binary.BigEndian.Uint32(data), 820e6), 1020e6) / 61 * 61
	case command == 0x02 && wide:
		r.lora.BandwidthHz = int(binary.BigEndian.Uint32(data))
	case command == 0x03:
		r.power = min(data[0], 17)
	case command == 0x04:
		r.lora.SF = int(data[0])
	case command == 0x05:
		r.lora.CodingRate, r.lora.Preamble = int(data[0]), 18
	}
	if r.on && !r.tnc {
		r.apply()
	}
	return [][]byte{
		binary.BigEndian.AppendUint32(nil, r.hertz), binary.BigEndian.AppendUint32(nil, uint32(r.lora.BandwidthHz)),
		{r.power}, {byte(r.lora.SF)}, {byte(r.lora.CodingRate)},
	}[command-1]
}

func (r *rnode) apply() {
	r.power = max(r.power, r.config.MinPower)
	r.applied = r.rnodeTuning
}

func (r *rnode) eeprom() []byte {
	b := bytes.Repeat([]byte{0xFF}, 200)
	b[0xA7] = byte(0x73 * bit(r.config.TNC))
	b[0xB0] = byte(0x73 * bit(r.config.Bluetooth))
	b[0xBA] = byte(bit(r.config.WiFi))
	return b
}

func (r *rnode) command(command byte, data []byte) (answer []byte) {
	switch {
	case command <= 0x05:
		return r.tune(command, data)
	case command == 0x06:
		if data[0] == 0 {
			r.on = false
		} else if data[0] == 1 && !r.on && r.lora.BandwidthHz > 0 && r.lora.SF > 0 {
			r.on = true
			r.apply()
		}
		return []byte{byte(bit(r.on))}
	case command == 0x09:
		r.config.Implicit = data[0] != 0
	case command == 0x0B:
		r.config.AirtimeLock = r.config.AirtimeLock && !bytes.Equal(data, []byte{0, 0})
	case command == 0x0E:
		r.config.Promiscuous = data[0] == 1
	case command == 0x46:
		r.config.Bluetooth = data[0] != 0
		return nil
	case command == 0x51:
		return r.eeprom()
	case command == 0x54:
		r.config.TNC = false
		return nil
	case command == 0x6A:
		r.config.WiFi = data[0] != 0
		return nil
	case command == 0x08 && data[0] == 0x73:
		return []byte{0x46}
	case command == 0x0F:
		return []byte{byte(bit(r.radio.Queued() < rnodeQueue))}
	case command == 0x50:
		return []byte{1, 82}
	case command != 0x0C:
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
