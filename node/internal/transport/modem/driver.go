package modem

import (
	"time"

	"outrider/mesh/sim/air"
)

// A driver is the state machine of one protocol. It has no clock, lock or I/O: it works
// on a device record, and an error from it makes the modem open the port again.
type driver interface {
	// start begins a connection.
	start(now time.Time)
	// input takes bytes from the port, split anywhere.
	input(now time.Time, b []byte) error
	// tick does what is due, and returns when more will be.
	tick(now time.Time) (time.Time, error)
	transmit(now time.Time, p packet)
	// airtime returns how long a payload keeps the transmitter on.
	airtime(size int) time.Duration
}

// A packet is a frame of the broadcast link, or a plain text.
type packet struct {
	data    []byte
	urgent  bool
	text    bool
	channel int // of a text
	tries   int
}

// A device is what a driver knows of its radio, and the driver's outputs.
type device struct {
	frameSize, overhead int
	access              time.Duration // usual time from the port to the start of a transmission
	burst               int           // bytes that may share one keying
	defers              bool          // the device holds frames back while it hears a carrier
	region              air.Region
	share               float64 // of the region's duty cycle that the node may use
	overTCP             bool

	firmware, preset string
	tuning           Tuning
	directText       time.Time // when a direct message last came for the device
	channels         []string  // by index; empty if disabled
	rssi             int
	snr              float64
	damaged          uint64
	noise            int // bytes since the last good frame

	up         bool
	problem    *Problem
	warnings   []Problem
	busyUntil  time.Time // it takes no frame before
	spentUntil time.Time // by its own count the duty cycle is used up

	urgentOnlyUntil time.Time // other frames wait until then

	findings []Finding // the most serious first
	auditing bool      // Modem.Audit waits for new findings

	silent     bool   // wanted by the operator
	autonomous bool   // it may transmit by itself
	muted      uint32 // see State

	out     []byte
	frames  [][]byte
	texts   []Text
	refused []packet // to be sent again

	reportedAirtime *time.Duration // all that it has sent in the last hour, by its own count
}

func newDriver(c Config, d *device) driver {
	*d = device{frameSize: c.FrameSize, region: c.region(), share: 1, silent: c.Silent, muted: c.State.Muted}
	d.overTCP = c.Device != "" && !isPath(c.Device)
	switch c.Kind {
	case Meshtastic:
		return newMeshtastic(c, d)
	case RNode:
		return newRNode(c, d)
	case KISS:
		return newTNC(c, d)
	}
	return newSerial(c, d)
}

// bootTime is allowed for a device that restarts when its port is opened.
const bootTime = 2 * time.Second

func noAnswer(name string) *Problem {
	return &Problem{"no-answer", "the device does not answer as " + name + " does",
		"Check the kind of radio, the port and the baud rate, and disconnect other apps from the device."}
}

func earlier(a, b time.Time) time.Time {
	if a.Before(b) {
		return a
	}
	return b
}

func later(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}

// A splitter cuts a stream at a delimiter. It skips empty frames, and cuts off long ones.
type splitter struct{ partial []byte }

const maxEncoded = 2*maxFrame + 256 // every byte escaped, and the longest AX.25 header

func (s *splitter) split(b []byte, delimiter byte) (frames [][]byte) {
	for _, c := range b {
		switch {
		case c != delimiter && len(s.partial) < maxEncoded:
			s.partial = append(s.partial, c)
		case c == delimiter && len(s.partial) > 0:
			frames = append(frames, s.partial)
			s.partial = nil
		}
	}
	return frames
}
