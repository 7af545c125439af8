// Package position provides the node's position from a GPS receiver, MGRS conversion, and
// distance and bearing. Start with [New] for a receiver, and with [MGRS], [Parse] and [Between]
// for coordinates.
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
	"outrider/node/internal/base/sleep"
)

// FreshFor is how long a fix counts as the node's position. Receivers report every second.
const FreshFor = 30 * time.Second

const (
	maxReport      = 16 << 10         // bytes of a line of gpsd; its own limit is 10,240
	silenceTimeout = 60 * time.Second // without data, until the connection is reopened
	dialTimeout    = 10 * time.Second
	pauseMin       = time.Second // between attempts; doubles up to pauseMax
	pauseMax       = 30 * time.Second
)

// A Fix is a position at a point in time. NaN means unknown.
type Fix struct {
	Lat, Lon  float64   // degrees, WGS 84
	At        time.Time // when it was read, with the monotonic clock
	AccuracyM float64   // radius of uncertainty, 95 %
	AltitudeM float64   // above the ellipsoid
	CourseDeg float64   // from true north
	SpeedMS   float64

	UTC time.Time // by the receiver; zero if it did not say
}

func unknownFix() Fix {
	nan := math.NaN()
	return Fix{AccuracyM: nan, AltitudeM: nan, CourseDeg: nan, SpeedMS: nan}
}

// A State is the status of a Source.
type State string

// The states.
const (
	Off         State = "off"         // no receiver is configured
	Unreachable State = "unreachable" // there is no connection to it
	Searching   State = "searching"   // it has no fix yet, or lost it
	Fixed       State = "fix"         // the latest fix is fresh
)

// Options locates the receiver. Set GPSD or Device, or neither if there is none.
type Options struct {
	GPSD   string // address:port
	Device string // path of a serial device
	Log    *slog.Logger
}

// A Source reads one receiver.
type Source struct {
	o    Options
	tell *func(time.Time) // receives the receiver's time; may be nil; a pointer keeps Source comparable

	mu  sync.Mutex
	up  bool // there is a connection
	fix *Fix
}

// New returns a Source. Nothing is opened before Run.
func New(o Options) *Source {
	if o.Log == nil {
		o.Log = slog.New(slog.DiscardHandler)
	}
	return &Source{o: o}
}

// OnTime registers a function that is called with the receiver's time at each fix that has one.
// Call it before Run.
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

// State returns the receiver's status.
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
		err := s.connectAndRead(ctx)
		if ctx.Err() != nil {
			return nil
		}
		if time.Since(began) > silenceTimeout {
			pause, told = pauseMin, false
		}
		if !told {
			s.o.Log.Warn("position: cannot read the receiver; retrying", "err", err)
			told = true
		}
		if !sleep.For(ctx, pause) {
			return nil
		}
	}
}

// connectAndRead connects and reads until something fails.
func (s *Source) connectAndRead(ctx context.Context) error {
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

// connected records that there is a connection, and closes the connection when ctx ends or the
// returned function is called.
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

// firstYear is the earliest year that is accepted as the receiver's time. Old receivers count weeks
// modulo 1,024, and so report a date 19 years in the past.
const firstYear = 2026

// found stores a fix and reports its time.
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
		if err := c.SetReadDeadline(time.Now().Add(silenceTimeout)); err != nil {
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

// ended returns the error for a stream that has ended. A bufio.Scanner reports none at EOF.
func ended(err error) error {
	if err == nil {
		return io.ErrUnexpectedEOF
	}
	return err
}
