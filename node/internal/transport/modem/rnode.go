package modem

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"strings"
	"time"

	"outrider/mesh/sim/air"
)

// The commands of an RNode.
const (
	rnodeData       = 0x00
	rnodeFrequency  = 0x01
	rnodeBandwidth  = 0x02
	rnodePower      = 0x03
	rnodeSF         = 0x04
	rnodeCodingRate = 0x05
	rnodeState      = 0x06
	rnodeDetect     = 0x08
	rnodeImplicit   = 0x09
	rnodeShortLimit = 0x0B
	rnodeHourLimit  = 0x0C
	rnodeRawMode    = 0x0E
	rnodeReady      = 0x0F
	rnodeRSSI       = 0x23
	rnodeSNR        = 0x24
	rnodeBluetooth  = 0x46
	rnodeVersion    = 0x50
	rnodeReadEEPROM = 0x51
	rnodeLeaveTNC   = 0x54
	rnodeReset      = 0x55
	rnodeWiFi       = 0x6A
	rnodeError      = 0x90
)

const (
	rnodeMinVersion = 1<<8 | 52
	rnodeRetry      = 3 * time.Second
	rnodeTimeout    = 70 * time.Second // two polls
)

func checkRNode(c Config) error {
	l, err := air.Preset(c.Preset)
	r, half := c.region(), int64(l.BandwidthHz/2)
	switch {
	case c.Region == "":
		return fmt.Errorf("an RNode needs a region: use one of %s", strings.Join(air.Regions(), ", "))
	case err != nil:
		return err
	case c.FrequencyHz < 137e6 || c.FrequencyHz > 3e9:
		return errors.New("an RNode needs a frequency from 137 to 3000 MHz")
	case r.HighHz > 0 && (c.FrequencyHz-half < r.LowHz || c.FrequencyHz+half > r.HighHz):
		return fmt.Errorf("%d kHz around %g MHz do not fit into region %s, %g to %g MHz: change the frequency or the preset",
			l.BandwidthHz/1000, float64(c.FrequencyHz)/1e6, r.Name, float64(r.LowHz)/1e6, float64(r.HighHz)/1e6)
	case c.PowerDBm < 0 || c.PowerDBm > r.PowerDBm:
		return fmt.Errorf("the power must be from 1 to %d dBm in region %s", r.PowerDBm, r.Name)
	}
	return nil
}

// An rnodeSetting is echoed by the device with the value that it took.
type rnodeSetting struct {
	name         string
	command      byte
	size         int
	value        int64
	below, above int64 // by how much the answer may differ
}

// An rnode drives an RNode, which listens before it talks but knows no regions.
type rnode struct {
	*device
	lora     air.LoRa
	settings []rnodeSetting
	period   time.Duration // of polls

	overBluetooth bool

	in       splitter
	detected bool
	wasOff   bool           // the radio was seen off since it was detected
	echoed   map[byte]int64 // nil until the settings are sent
	running  map[byte]int64 // as read back with the radio on
	poll     time.Time
	deadline time.Time
	askReady time.Time // zero unless the queue may be full
}

func newRNode(c Config, d *device) *rnode {
	l, _ := air.Preset(c.Preset)                                // Check has accepted it
	l.Preamble = max(18, int(24*time.Millisecond/l.Symbol())+1) // as the firmware chooses it
	d.frameSize, d.overhead = 254, 1                            // more would take two frames, which must both arrive
	d.preset = c.Preset
	d.access = 8 * l.Slot()
	d.defers = true
	r := &rnode{device: d, lora: l, period: 30 * time.Second, settings: []rnodeSetting{
		{"frequency", rnodeFrequency, 4, c.FrequencyHz, 200, 200},
		{"bandwidth", rnodeBandwidth, 4, int64(l.BandwidthHz), 0, 0},
		{"power", rnodePower, 1, int64(c.PowerDBm), int64(c.PowerDBm), 0},
		{"spreading factor", rnodeSF, 1, int64(l.SF), 0, 0},
		{"coding rate", rnodeCodingRate, 1, int64(l.CodingRate), 0, 0},
	}}
	r.overBluetooth = strings.Contains(c.Device, "rfcomm")
	if d.overTCP {
		r.period = rnodeRetry // over Wi-Fi the device drops an idle client within seconds
	}
	return r
}

func (r *rnode) start(now time.Time) {
	r.in = splitter{}
	r.up = false
	r.detected = false
	r.echoed = nil
	r.running = map[byte]int64{}
	r.poll = now.Add(bootTime)
	r.deadline = now.Add(bootTime + 5*rnodeRetry)
	r.askReady = time.Time{}
}

func (r *rnode) tick(now time.Time) (time.Time, error) {
	switch {
	case now.Before(r.poll):
	case !now.Before(r.deadline):
		return now, noAnswer("an RNode")
	case r.up:
		r.askRunning()
		r.poll = now.Add(r.period)
	default:
		r.out = appendKISS(r.out, rnodeDetect, 0x73)
		r.out = appendKISS(r.out, rnodeState, 0xFF)
		r.out = appendKISS(r.out, rnodeVersion, 0)
		r.poll = now.Add(rnodeRetry)
	}
	if r.askReady.After(now) {
		return earlier(r.poll, r.askReady), nil
	}
	if !r.askReady.IsZero() { // it says so only when asked
		r.out, r.askReady = appendKISS(r.out, rnodeReady, 1), time.Time{}
	}
	return r.poll, nil
}

func (r *rnode) input(now time.Time, b []byte) error {
	for _, raw := range r.in.split(b, fend) {
		switch f := unescapeKISS(raw); {
		case len(f) < 2 || len(f) > 1+2*r.frameSize:
			r.damaged++
		case f[0] == rnodeData:
			r.frames = append(r.frames, f[1:])
			r.noise = 0
		case f[0] == rnodeReadEEPROM && len(f) > eepromSize:
			r.inspect(f[1:])
		case len(f) <= 5:
			var value int64
			for _, c := range f[1:] {
				value = value<<8 | int64(c)
			}
			if err := r.report(now, f[0], value); err != nil {
				return err
			}
		}
	}
	return nil
}

func (r *rnode) report(now time.Time, command byte, value int64) error {
	switch command {
	case rnodeDetect:
		r.detected = value == 0x46
		if !r.up {
			r.echoed, r.wasOff = nil, false
		}
	case rnodeVersion:
		if r.detected && !r.up {
			return r.configure(value)
		}
	case rnodeState:
		return r.radioState(now, value == 1)
	case rnodeReady:
		r.busyUntil = now
		if value == 0 {
			r.awaitReady(now.Add(time.Second))
		}
	case rnodeRSSI:
		r.rssi = int(byte(value)) - 157
	case rnodeSNR:
		r.snr = float64(int8(value)) / 4
	case rnodeReset:
		r.start(now)
	case rnodeError:
		if value != 4 {
			return &Problem{"hardware", fmt.Sprintf("the RNode reports hardware error %d", value), "Check its antenna and power supply, and switch it off and on."}
		}
		r.awaitReady(now.Add(time.Second)) // its queue is full
	default:
		if r.up {
			r.checkRunning(now, command, value)
		} else if r.echoed != nil {
			r.echoed[command] = value
		}
	}
	return nil
}

func (r *rnode) configure(version int64) error {
	r.firmware = fmt.Sprintf("%d.%d", version>>8, version&0xFF)
	if version < rnodeMinVersion {
		return &Problem{"firmware", "RNode firmware " + r.firmware + " is too old", "Update it to 1.52 or later with rnodeconf."}
	}
	r.echoed = map[byte]int64{}
	if !r.wasOff { // in TNC mode, settings are echoed at once but applied only when the radio is switched on
		r.out = appendKISS(r.out, rnodeState, 0)
	}
	for _, s := range r.settings {
		r.out = appendKISS(r.out, s.command, binary.BigEndian.AppendUint32(nil, uint32(s.value))[4-s.size:]...)
	}
	// The node keeps the duty cycle. A limit in the device would hold frames back, and
	// could release them during radio silence.
	r.out = appendKISS(appendKISS(r.out, rnodeShortLimit, 0, 0), rnodeHourLimit, 0, 0)
	// Another program may have left these on. Both change the format on the air.
	r.out = appendKISS(appendKISS(r.out, rnodeRawMode, 0), rnodeImplicit, 0)
	r.out = appendKISS(appendKISS(r.out, rnodeReadEEPROM, 0), rnodeState, 1)
	return nil
}

func (r *rnode) radioState(now time.Time, on bool) error {
	switch {
	case r.echoed == nil || !r.wasOff:
		r.wasOff = !on
		return nil
	case !on && r.up:
		r.start(now)
		return nil
	case !on:
		return &Problem{"hardware", "the RNode cannot switch its radio on", "Check with rnodeconf that its firmware is valid and that it covers this frequency."}
	}
	r.warnings = dwellWarning(r.region, r.lora)
	for _, s := range r.settings {
		got, answered := r.echoed[s.command]
		what := fmt.Sprintf("the RNode set its %s to %d instead of %d", s.name, got, s.value)
		switch {
		case !answered: // the next poll repeats the settings
			return nil
		case got < s.value-s.below || got > s.value+s.above:
			return &Problem{"setting", what, "Choose a region and a preset that this device supports."}
		case s.command == rnodePower && got < s.value:
			r.warnings = append(r.warnings, Problem{"power", what, "Expect less range, or use a stronger device."})
		}
	}
	power := cmp.Or(r.running[rnodePower], r.echoed[rnodePower])
	if power > int64(r.region.PowerDBm) { // an amplifier has a minimum
		r.warnings = append(r.warnings, Problem{"power", fmt.Sprintf("the RNode transmits with %d dBm, more than region %s allows", power, r.region.Name), "Lower --power, or use a device without an amplifier."})
	}
	r.tuning = Tuning{FrequencyHz: r.echoed[rnodeFrequency], PowerDBm: int(power)}
	if !r.up {
		r.poll = now
	}
	r.up = true
	r.problem = nil
	r.noise = 0
	r.deadline = now.Add(rnodeTimeout)
	return nil
}

// awaitReady holds frames until the device, asked at that time, has room or fails to answer.
func (r *rnode) awaitReady(at time.Time) { r.askReady, r.busyUntil = at, at.Add(rnodeRetry) }

func (r *rnode) transmit(now time.Time, p packet) {
	r.out = appendKISS(r.out, rnodeData, p.data...)
	r.awaitReady(now)
}

func (r *rnode) airtime(size int) time.Duration { return r.lora.Airtime(size + r.overhead) }
