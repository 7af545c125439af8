package position

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"slices"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
	"golang.org/x/term"
)

// speeds are the baud rates that receivers use: that of NMEA 0183 itself, of most modules, and of
// newer ones. The kernel resets the rate when a device is plugged in again.
var speeds = []uint32{unix.B4800, unix.B9600, unix.B38400, unix.B115200}

// speedTime is how long each rate is tried in the first round, enough for several reports. Each
// further round adds the same time.
const speedTime = 3 * time.Second

// openSerial opens a device for reading.
func openSerial(path string) (*os.File, error) {
	// Without O_NONBLOCK opening would wait for a modem's carrier.
	f, err := os.OpenFile(path, os.O_RDWR|syscall.O_NOCTTY|syscall.O_NONBLOCK, 0)
	if err != nil {
		return nil, fmt.Errorf("position: open the receiver: %w", err)
	}
	err = control(f, func(fd int) error {
		_, err := term.MakeRaw(fd) // no echo back into the receiver
		return err
	})
	if err != nil {
		f.Close()
		return nil, fmt.Errorf("position: the receiver is not a serial device: %w", err)
	}
	return f, nil
}

func control(f *os.File, do func(fd int) error) error {
	raw, err := f.SyscallConn()
	if err != nil {
		return err
	}
	var done error
	err = raw.Control(func(fd uintptr) { done = do(int(fd)) })
	return errors.Join(err, done)
}

// speedOf returns the speed that is set.
func speedOf(f *os.File) (speed uint32, err error) {
	err = control(f, func(fd int) error {
		t, err := unix.IoctlGetTermios(fd, unix.TCGETS)
		if err == nil {
			speed = t.Cflag & unix.CBAUD
		}
		return err
	})
	return speed, err
}

func setSpeed(f *os.File, speed uint32) error {
	return control(f, func(fd int) error {
		t, err := unix.IoctlGetTermios(fd, unix.TCGETS)
		if err != nil {
			return err
		}
		t.Cflag = t.Cflag&^unix.CBAUD | speed
		t.Ispeed, t.Ospeed = speed, speed
		return unix.IoctlSetTermios(fd, unix.TCSETS, t)
	})
}

// listen reads a receiver until it fails or sends nothing valid for too long. At the wrong baud
// rate the input is noise, so it tries each rate, starting with the current one, until a checksum
// is valid.
func (s *Source) listen(f *os.File) error {
	set, err := speedOf(f)
	if err != nil {
		return fmt.Errorf("position: get the receiver's speed: %w", err)
	}
	tries := append([]uint32{set}, slices.DeleteFunc(slices.Clone(speeds), func(v uint32) bool { return v == set })...)
	var r nmea
	var in lines
	lastValid, known := time.Now(), false
	for try, since := 1, lastValid; ; {
		wait := speedTime * time.Duration(1+(try-1)/len(tries))
		err := f.SetReadDeadline(time.Now().Add(min(wait, silenceTimeout)))
		if err == nil {
			err = in.read(f, func(line []byte) {
				fix, ok, err := r.line(line, time.Now())
				if err == nil {
					lastValid, known = time.Now(), true
				}
				if ok {
					s.found(fix)
				}
			})
		}
		if err != nil && !errors.Is(err, os.ErrDeadlineExceeded) {
			return fmt.Errorf("position: read the receiver: %w", err)
		}
		if time.Since(lastValid) > silenceTimeout {
			return errors.New("position: the receiver sends no readable data")
		}
		if !known && time.Since(since) >= wait {
			if err := setSpeed(f, tries[try%len(tries)]); err != nil {
				return fmt.Errorf("position: set the receiver's speed: %w", err)
			}
			try, since = try+1, time.Now()
		}
	}
}

// lines splits a receiver's output into lines, however it is fragmented. Of an overlong line only
// the end is kept: binary messages have no line end, and the sentence after them is complete.
type lines struct{ rest []byte }

func (l *lines) read(f *os.File, each func([]byte)) error {
	piece := make([]byte, 1024)
	n, err := f.Read(piece)
	l.add(piece[:n], each)
	return err
}

func (l *lines) add(piece []byte, each func([]byte)) {
	for {
		line, more, found := bytes.Cut(piece, []byte{'\n'})
		l.rest = append(l.rest, line...)
		l.rest = l.rest[max(0, len(l.rest)-2*maxSentence):]
		if !found {
			return
		}
		each(l.rest)
		l.rest, piece = l.rest[:0], more
	}
}
