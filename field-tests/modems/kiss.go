package modems

import (
	"bytes"
	"strings"
	"time"

	"outrider/mesh/sim/air"
)

var (
	escape   = strings.NewReplacer("\xc0", "\xdb\xdc", "\xdb", "\xdb\xdd")
	unescape = strings.NewReplacer("\xdb\xdc", "\xc0", "\xdb\xdd", "\xdb")
)

func kissFrame(command byte, data ...byte) []byte {
	return append([]byte{0xC0, command}, escape.Replace(string(data))+"\xc0"...)
}

// kissInput holds the host's bytes since the last delimiter.
type kissInput []byte

func (in *kissInput) each(b []byte, do func(command byte, data []byte)) {
	parts := bytes.Split(append(*in, b...), []byte{0xC0})
	*in = parts[len(parts)-1]
	for _, p := range parts[:len(parts)-1] {
		if len(p) > 1 {
			do(p[0], []byte(unescape.Replace(string(p[1:]))))
		}
	}
}

type tnc struct {
	Device
	in                         kissInput
	txDelay, persistence, tail int
}

// KISS adds a TNC with that rate on the air. It has room for four frames, never says that
// one was sent or dropped, and adds CR LF to those that it receives.
func (a *Air) KISS(bps int) *Device {
	t := &tnc{}
	t.reboot()
	return a.add(&t.Device, t, air.Radio{
		Airtime: func(size int) time.Duration {
			bits := size * 8 * 63 / 62 // with stuffing
			return time.Duration(t.txDelay+t.tail)*10*time.Millisecond + time.Duration(bits)*time.Second/time.Duration(bps)
		},
		Slot:    100 * time.Millisecond,
		Window:  func() int { return 512/(t.persistence+1) - 1 }, // the mean wait of p-persistence
		Receive: func(f air.Frame, _ int) { t.write(append(kissFrame(0, f.Data...), "\r\n"...)) },
	})
}

func (t *tnc) connected() { t.in = nil }

func (t *tnc) reboot() {
	t.write([]byte("\xc0\x00\x9e\xaa\xdbTNC ready\r\n"))
	t.in = nil
	t.txDelay = 30
	t.persistence = 63
	t.tail = 10
}

func (t *tnc) input(b []byte) {
	t.in.each(b, func(command byte, data []byte) {
		switch {
		case command == 1:
			t.txDelay = int(data[0])
		case command == 2:
			t.persistence = int(data[0])
		case command == 4:
			t.tail = int(data[0])
		case command != 0 || len(data) < 15:
		case t.radio.Queued() >= 4:
			t.overflows++
		default:
			t.radio.Send(air.Packet{Data: data, Size: len(data) + 4})
		}
	})
}
