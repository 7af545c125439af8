package modem

import (
	"bytes"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"time"
)

// KISS framing, which RNodes use too.
const (
	fend, fesc   = 0xC0, 0xDB
	tfend, tfesc = 0xDC, 0xDD
)

// The commands for port 0 of a TNC.
const (
	kissData = iota
	kissTxDelay
	kissPersistence
	kissSlotTime
	kissTxTail
	kissFullDuplex
)

// appendKISS begins with a delimiter too, which ends any noise on the line.
func appendKISS(out []byte, command byte, data ...byte) []byte {
	out = append(out, fend, command)
	for _, c := range data {
		switch c {
		case fend:
			out = append(out, fesc, tfend)
		case fesc:
			out = append(out, fesc, tfesc)
		default:
			out = append(out, c)
		}
	}
	return append(out, fend)
}

// unescapeKISS decodes a frame in place. It returns nil for an invalid escape.
func unescapeKISS(frame []byte) []byte {
	out := frame[:0]
	for i := 0; i < len(frame); i++ {
		c := frame[i]
		if c == fesc {
			i++
			if i == len(frame) || frame[i] != tfend && frame[i] != tfesc {
				return nil
			}
			if frame[i] == tfend {
				c = fend
			}
		}
		out = append(out, c)
	}
	return out
}

const (
	ax25Destination = "OUTRDR"
	ax25Address     = 7
	ax25UI          = "\x03\xf0" // unnumbered information, no layer 3
)

func ax25Header(source string) ([]byte, error) {
	m := regexp.MustCompile(`^([A-Z0-9]{1,6})(?:-([0-9]|1[0-5]))?$`).FindStringSubmatch(strings.ToUpper(source))
	if m == nil {
		return nil, fmt.Errorf("%q is not a call sign: use up to 6 letters and digits, and optionally -0 to -15", source)
	}
	ssid, _ := strconv.Atoi(m[2])
	h := fmt.Appendf(nil, "%-7s%-7s", ax25Destination, m[1])
	for i := range h {
		h[i] <<= 1
	}
	h[ax25Address-1], h[2*ax25Address-1] = 0xE0, 0x61|byte(ssid)<<1 // a command; the last address
	return append(h, ax25UI...), nil
}

// ax25Body returns what follows destination, source and up to 8 digipeaters.
func ax25Body(frame []byte) (body []byte, ok bool) {
	for end := 2 * ax25Address; end < len(frame) && end <= 10*ax25Address; end += ax25Address {
		if frame[end-1]&1 == 1 {
			return frame[end:], true
		}
	}
	return nil, false
}

const (
	kissUnit = 10 * time.Millisecond
	kissSlot = 100 * time.Millisecond
	kissTail = 50 * time.Millisecond
	// A TNC does not report a restart, so its parameters are repeated.
	kissRefresh = 5 * time.Minute
)

// A tnc sends AX.25 UI frames through a KISS modem, which listens before it talks.
type tnc struct {
	*device
	header    []byte
	keyUp     time.Duration
	bps       int
	in        splitter
	configure time.Time
}

func newTNC(c Config, d *device) *tnc {
	header, _ := ax25Header(c.Callsign) // Check has accepted it
	d.overhead = len(header) + 4        // checksum and flags
	d.access, d.defers = 4*kissSlot, true
	if isPath(c.Device) {
		d.access += lineTime(d.frameSize+d.overhead, c.Baud)
	}
	return &tnc{device: d, header: header, keyUp: c.KeyUp, bps: c.AirBps}
}

func (t *tnc) start(now time.Time) { t.in, t.configure = splitter{}, now.Add(bootTime) }

func (t *tnc) tick(now time.Time) (time.Time, error) {
	if !now.Before(t.configure) {
		t.up, t.problem = true, nil
		if t.silent { // a TNC that is not in KISS mode might transmit these bytes
			return now.Add(kissRefresh), nil
		}
		t.setParameters(now)
	}
	return t.configure, nil
}

func (t *tnc) setParameters(now time.Time) {
	t.out = appendKISS(t.out, kissTxDelay, byte(t.keyUp/kissUnit))
	t.out = appendKISS(t.out, kissPersistence, 63) // one free slot in four
	t.out = appendKISS(t.out, kissSlotTime, byte(kissSlot/kissUnit))
	t.out = appendKISS(t.out, kissTxTail, byte(kissTail/kissUnit))
	t.out = appendKISS(t.out, kissFullDuplex, 0)
	t.configure = now.Add(kissRefresh)
}

func (t *tnc) input(_ time.Time, b []byte) error {
	for _, raw := range t.in.split(b, fend) {
		if raw[0] != kissData { // another port, or the CR LF that some TNCs add
			continue
		}
		frame := bytes.TrimPrefix(unescapeKISS(raw), []byte{kissData})
		body, ok := ax25Body(frame)
		if !ok || len(body) > len(ax25UI)+maxFrame {
			t.damaged++
			continue
		}
		t.noise = 0
		if info, ui := bytes.CutPrefix(body, []byte(ax25UI)); ui && len(info) > 0 && bytes.HasPrefix(frame, t.header[:len(ax25Destination)]) {
			t.frames = append(t.frames, info)
		}
	}
	return nil
}

func (t *tnc) transmit(_ time.Time, p packet) {
	t.out = appendKISS(t.out, kissData, append(bytes.Clone(t.header), p.data...)...)
}

// airtime allows one stuffed bit in 32, twice the average of encrypted data.
func (t *tnc) airtime(size int) time.Duration {
	return t.keyUp + kissTail + time.Duration(size+t.overhead)*8*time.Second*33/32/time.Duration(t.bps)
}
