package modems

import (
	"bytes"
	"time"

	"outrider/mesh/sim/air"
)

type transparent struct{ Device }

// Serial adds a half-duplex radio that keys itself on the first byte, takes 300 ms to do
// so, and does not listen first. Of a transmission that is lost, the host gets the beginning.
func (a *Air) Serial(bps int) *Device {
	const early = 2 // bytes
	airtime := func(size int) time.Duration {
		return 300*time.Millisecond + time.Duration(size)*10*time.Second/time.Duration(bps)
	}
	t := &transparent{}
	return a.add(&t.Device, t, air.Radio{
		Airtime: airtime,
		Slot:    airtime(early),
		Carrier: func(f air.Frame) { t.write(f.Data[:min(early, len(f.Data))]) },
		Receive: func(f air.Frame, _ int) { t.write(f.Data[min(early, len(f.Data)):]) },
	})
}

func (t *transparent) connected() {}

func (t *transparent) reboot() { t.write([]byte("\x00\x40cut\xff\xfe")) }

func (t *transparent) input(b []byte) {
	if t.radio.Queued() >= 2 {
		t.overflows++
		return
	}
	t.radio.Send(air.Packet{Data: bytes.Clone(b), Size: len(b)})
}
