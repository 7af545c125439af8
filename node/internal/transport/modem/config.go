package modem

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"outrider/mesh/sim/air"
)

// A Kind is the protocol that a device speaks.
type Kind string

// The kinds of devices.
const (
	Meshtastic Kind = "meshtastic"
	KISS       Kind = "kiss"
	RNode      Kind = "rnode"
	Serial     Kind = "serial"
)

// Kinds lists all kinds.
var Kinds = []Kind{Meshtastic, KISS, RNode, Serial}

// Config describes one radio. Zero values take defaults.
type Config struct {
	Kind        Kind
	Device      string // the path of a serial port, or host[:port]
	Baud        int
	Region      string  // one of air.Regions; a Meshtastic device's own applies as well
	DutyPercent float64 // can only lower the region's limit

	// Meshtastic.
	Channel string // name or index; by default the first with a private key, else the primary
	Hops    int    // how often other devices repeat a frame

	// RNode.
	Preset      string // one of air.Presets
	FrequencyHz int64
	PowerDBm    int

	// KISS and serial.
	AirBps    int
	KeyUp     time.Duration // from keying the transmitter until data passes
	FrameSize int
	Callsign  string // KISS: the source address
	Cable     bool   // serial: full duplex, with nobody else on it
	KeyRTS    bool   // serial: RTS keys the transmitter

	// Open, if set, replaces the opening of Device.
	Open func(context.Context) (io.ReadWriteCloser, error)
	// State is what Save was last given. Save must store it durably before it returns.
	State State
	Save  func(State) error
	// Silent starts the modem in radio silence.
	Silent bool
	// Changed is called when Wait, Link or Status may answer differently, and OnText with
	// each plain Meshtastic text. Neither may block.
	Changed func()
	OnText  func(Text)
}

// State is what must survive a restart.
type State struct {
	At      time.Time `json:"at"`
	Airtime []int64   `json:"airtime_ms,omitempty"` // by minute, from At backwards
	Muted   uint32    `json:"muted,omitempty"`      // the Meshtastic device whose transmitter we switched off
}

const (
	minFrame = 200 // what the broadcast link needs
	maxFrame = 1024
)

func (c Config) withDefaults() Config {
	c.DutyPercent = cmp.Or(c.DutyPercent, 100)
	switch c.Kind {
	case Meshtastic:
		c.Baud = cmp.Or(c.Baud, 115200)
	case RNode:
		r := c.region()
		c.Baud, c.Preset = cmp.Or(c.Baud, 115200), cmp.Or(c.Preset, "long-fast")
		c.FrequencyHz, c.PowerDBm = cmp.Or(c.FrequencyHz, (r.LowHz+r.HighHz)/2), cmp.Or(c.PowerDBm, min(r.PowerDBm, 17))
	case KISS:
		c.AirBps, c.Callsign = cmp.Or(c.AirBps, 1200), cmp.Or(c.Callsign, "NOCALL")
	}
	c.Baud, c.FrameSize = cmp.Or(c.Baud, 9600), cmp.Or(c.FrameSize, 256)
	c.AirBps = cmp.Or(c.AirBps, c.Baud)
	if !c.Cable {
		c.KeyUp = cmp.Or(c.KeyUp, 300*time.Millisecond)
	}
	return c
}

// region returns the configured region, or one without limits.
func (c Config) region() air.Region {
	if r, err := air.FindRegion(c.Region); err == nil {
		return r
	}
	return air.Region{DutyPercent: 100}
}

// Check reports the first setting that cannot work. It does not open the device.
func (c Config) Check() error {
	if !slices.Contains(Kinds, c.Kind) {
		return fmt.Errorf("unknown kind of radio %q: use meshtastic, kiss, rnode or serial", c.Kind)
	}
	if _, err := c.address(); err != nil && c.Open == nil && !isPath(c.Device) {
		return err
	}
	if _, err := air.FindRegion(c.Region); err != nil && c.Region != "" {
		return err
	}
	if err := c.checkApplicable(); err != nil {
		return err
	}
	c = c.withDefaults()
	if err := c.checkRanges(); err != nil {
		return err
	}
	switch c.Kind {
	case RNode:
		return checkRNode(c)
	case KISS:
		_, err := ax25Header(c.Callsign)
		return err
	case Serial:
		return checkSerial(c)
	}
	return nil
}

func (c Config) checkApplicable() error {
	switch {
	case c.Kind != Meshtastic && (c.Channel != "" || c.Hops != 0):
		return errors.New("channel and hops apply only to meshtastic")
	case c.Kind != RNode && (c.Preset != "" || c.FrequencyHz != 0 || c.PowerDBm != 0):
		return errors.New("preset, frequency and power apply only to rnode: set them on the radio itself")
	case c.Kind != KISS && c.Kind != Serial && (c.AirBps != 0 || c.KeyUp != 0 || c.FrameSize != 0):
		return errors.New("air rate, key-up time and frame size apply only to kiss and serial")
	case c.Kind != KISS && c.Callsign != "":
		return errors.New("a call sign applies only to kiss")
	case c.Kind != Serial && (c.Cable || c.KeyRTS):
		return errors.New("cable and RTS keying apply only to serial")
	}
	return nil
}

func (c Config) checkRanges() error {
	switch {
	case c.Baud < 300 || c.Baud > 4_000_000:
		return errors.New("the baud rate must be from 300 to 4000000")
	case c.AirBps < 50 || c.AirBps > 4_000_000:
		return errors.New("the air rate must be from 50 to 4000000 bit/s")
	case !(c.DutyPercent > 0 && c.DutyPercent <= 100):
		return errors.New("the duty cycle must be above 0 and at most 100 percent")
	case c.Hops < 0 || c.Hops > 7:
		return errors.New("hops must be from 0 to 7")
	case c.KeyUp < 0 || c.KeyUp > 2550*time.Millisecond:
		return errors.New("the key-up time must be from 0 to 2.55s")
	case c.FrameSize < minFrame || c.FrameSize > maxFrame:
		return fmt.Errorf("the frame size must be from %d to %d bytes", minFrame, maxFrame)
	}
	return nil
}
