// Package position provides the node's position from a GPS receiver, MGRS conversion, and
// distance and bearing.
//
// A Source reads a receiver, through gpsd or straight from its serial device (NMEA 0183),
// for as long as it runs, and connects again whenever it must. A fix's age is measured
// from when it was read, by the monotonic clock, so it is never understated. Line length
// is bounded, and unknown input is skipped. Positions never appear in logs or errors.
package position

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"log/slog"
	"math"
	"net"
	"sync"
	"time"

	"outrider/mesh/egress"
)

// FreshFor is how long a fix is where the node is. Receivers report each
// second; after this the node may be elsewhere.
const FreshFor = 30 * time.Second

const (
	maxReport   = 16 << 10         // bytes of a line of gpsd; its own limit is 10,240
	silence     = 60 * time.Second // after which a receiver is connected anew
	dialTimeout = 10 * time.Second
	pauseMin    = time.Second // between two tries, doubled up to
	pauseMax    = 30 * time.Second
)

// A Fix is a place at a time. NaN is unknown.
type Fix struct {
	Lat, Lon  float64   // degrees, WGS 84
	At        time.Time // when it was read, with the monotonic clock
	AccuracyM float64   // radius of uncertainty, 95 %
	AltitudeM float64   // above the ellipsoid
	CourseDeg float64   // from true north
	SpeedMS   float64

	UTC time.Time // by the receiver; zero if it did not say
}

func blank() Fix {
	nan := math.NaN()
	return Fix{AccuracyM: nan, AltitudeM: nan, CourseDeg: nan, SpeedMS: nan}
}

// A State says what a Source is doing.
type State string

// The states.
const (
	Off         State = "off"         // no receiver is set
	Unreachable State = "unreachable" // there is no connection to it
	Searching   State = "searching"   // it has no fix yet, or lost it
	Fixed       State = "fix"         // the latest fix is fresh
)

// Options is where a receiver is: one of the two, or neither.
type Options struct {
	GPSD   string // address:port
	Device string // path of a serial device
	Log    *slog.Logger
}

// A Source reads one receiver.
type Source struct {
	o    Options
	tell *func(time.Time) // may be nil; a pointer keeps Source comparable

	mu  sync.Mutex
	up  bool // there is a connection
	fix *Fix
}

// New makes a source. Nothing is opened before Run.
func New(o Options) *Source {
	if o.Log == nil {
		o.Log = slog.New(slog.DiscardHandler)
	}
	return &Source{o: o}
}

// OnTime has tell called with the receiver's time at each fix that has one. It comes
// before Run.
func (s *Source) OnTime(tell func(time.Time)) { s.tell = &tell }

// Latest returns the newest fix and its age; ok is false when there was none.
func (s *Source) Latest() (f Fix, age time.Duration, ok bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.fix == nil {
		return f, 0, false
	}
	return *s.fix, time.Since(s.fix.At), true
}

// State says how the receiver is.
func (s *Source) State() State {
	_, age, ok := s.Latest()
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case s.o.GPSD == "" && s.o.Device == "":
		return Off
	case ok && age <= FreshFor:
		return Fixed
	case !s.up:
		return Unreachable
	}
	return Searching
}

// Run reads the receiver until ctx ends.
func (s *Source) Run(ctx context.Context) error {
	if s.o.GPSD == "" && s.o.Device == "" {
		return nil
	}
	told := false
	for pause := pauseMin; ; pause = min(2*pause, pauseMax) {
		began := time.Now()
		err := s.once(ctx)
		if ctx.Err() != nil {
			return nil
		}
		if time.Since(began) > silence {
			pause, told = pauseMin, false
		}
		if !told {
			s.o.Log.Warn("position: cannot read the receiver; retrying", "err", err)
			told = true
		}
		select {
		case <-time.After(pause):
		case <-ctx.Done():
			return nil
		}
	}
}

// once connects and reads until something fails.
func (s *Source) once(ctx context.Context) error {
	if s.o.GPSD == "" {
		f, err := openSerial(s.o.Device)
		if err != nil {
			return err
		}
		defer s.connected(ctx, f)()
		return s.listen(f)
	}
	d := egress.Dialer(net.Dialer{Timeout: dialTimeout})
	c, err := d.DialContext(ctx, "tcp", s.o.GPSD)
	if err != nil {
		return fmt.Errorf("position: connect to gpsd: %w", err)
	}
	defer s.connected(ctx, c)()
	if _, err := io.WriteString(c, watch); err != nil {
		return fmt.Errorf("position: ask gpsd: %w", err)
	}
	return s.read(c)
}

// connected notes that there is a connection, which ends with ctx. The function
// it returns ends it.
func (s *Source) connected(ctx context.Context, c io.Closer) (end func()) {
	s.connect(true)
	stop := context.AfterFunc(ctx, func() { c.Close() })
	return func() {
		if stop() {
			c.Close()
		}
		s.connect(false)
	}
}

func (s *Source) connect(up bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.up = up
}

// firstYear had begun when this was written. Old receivers count weeks modulo 1,024,
// and so report a date 19 years ago.
const firstYear = 2026

// found keeps a fix.
func (s *Source) found(f Fix) {
	if s.tell != nil && *s.tell != nil && f.UTC.Year() >= firstYear {
		(*s.tell)(f.UTC)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.fix = &f
}

// read takes gpsd's reports until the connection fails or is silent for too long.
func (s *Source) read(c net.Conn) error {
	in := bufio.NewScanner(c)
	in.Buffer(make([]byte, 0, 1024), maxReport)
	for {
		if err := c.SetReadDeadline(time.Now().Add(silence)); err != nil {
			return fmt.Errorf("position: read gpsd: %w", err)
		}
		if !in.Scan() {
			return fmt.Errorf("position: read gpsd: %w", ended(in.Err()))
		}
		if f, ok, err := parseGPSD(in.Bytes(), time.Now()); err == nil && ok {
			s.found(f)
		}
	}
}

// ended names the end of a stream, which a scanner does not.
func ended(err error) error {
	if err == nil {
		return io.ErrUnexpectedEOF
	}
	return err
}
