package modem

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"outrider/mesh/egress"
	"outrider/store/keep"
)

var defaultPorts = map[Kind]string{Meshtastic: "4403", KISS: "8001", RNode: "7633"}

func isPath(device string) bool { return filepath.IsAbs(device) }

// address returns Device as a TCP address.
func (c Config) address() (string, error) {
	device := strings.TrimPrefix(c.Device, "tcp://")
	host, port, err := net.SplitHostPort(device)
	if err != nil {
		host, port = strings.Trim(device, "[]"), defaultPorts[c.Kind]
	}
	_, notIP := netip.ParseAddr(host)
	mistyped := host == "" || notIP != nil && strings.ContainsAny(host, "/: ") || strings.HasPrefix(host, "tty") && host == c.Device
	if n, err := strconv.ParseUint(port, 10, 16); err != nil || n == 0 || mistyped {
		return "", fmt.Errorf("%q is not a device: give a path such as /dev/ttyUSB0, or host:port", c.Device)
	}
	return net.JoinHostPort(host, port), nil
}

// StableName returns a name of a serial port that stays the same when it is plugged in
// again, or device itself if there is none.
func StableName(device string) string { return stableName("/dev/serial", device) }

func stableName(dir, device string) string {
	port, err := os.Lstat(device) // a link is the operator's choice, and matches nothing below
	if err != nil || !isPath(device) {
		return device
	}
	// Adapters without a serial number share one name in by-id, so all but one are only in by-path.
	links, _ := filepath.Glob(filepath.Join(dir, "by-*", "*"))
	for _, link := range links {
		if target, err := os.Stat(link); err == nil && os.SameFile(port, target) {
			return link
		}
	}
	return device
}

func (c Config) open(ctx context.Context) (io.ReadWriteCloser, error) {
	switch {
	case c.Open != nil:
		return c.Open(ctx)
	case isPath(c.Device):
		return openSerial(c)
	}
	address, err := c.address()
	if err != nil {
		return nil, err
	}
	return egress.Dialer(net.Dialer{Timeout: 10 * time.Second}).DialContext(ctx, "tcp", address)
}

// diagnoseOpen explains why a device could not be opened.
func diagnoseOpen(device string, err error) *Problem {
	const allowedPorts = "For the ports that the packaged service may open, see `outrider help lora`."
	var network *net.OpError
	switch {
	case errors.As(err, &network):
		return &Problem{"unreachable", fmt.Sprintf("cannot connect to %s: %v", device, network.Err), "Check the address, and that the radio or its modem program is running."}
	case errors.Is(err, fs.ErrNotExist), errors.Is(err, unix.ENXIO), errors.Is(err, unix.ENODEV):
		return &Problem{"missing", device + " is not plugged in", "Connect the radio with a data cable, and look for it in /dev/serial/by-id. " + allowedPorts}
	case errors.Is(err, fs.ErrPermission):
		return &Problem{"permission", "the node may not open " + device, "Add the node's user to the group dialout. " + allowedPorts}
	case errors.Is(err, keep.ErrLocked), errors.Is(err, unix.EBUSY):
		return &Problem{"in-use", "another program is using " + device, "Stop that program. ModemManager, gpsd and serial consoles are the usual ones."}
	case errors.Is(err, unix.ENOTTY):
		return &Problem{"not-serial", device + " is not a serial port", "Look for the radio in /dev/serial/by-id."}
	}
	return &Problem{"cannot-open", fmt.Sprintf("cannot open %s: %v", device, err), "Unplug the radio and plug it in again."}
}

// A serialPort is a non-blocking file, so Close ends a write that the radio does not take.
type serialPort struct{ *os.File }

func openSerial(c Config) (io.ReadWriteCloser, error) {
	if info, err := os.Stat(c.Device); err == nil && info.Mode()&fs.ModeCharDevice == 0 {
		return nil, unix.ENOTTY
	}
	f, err := os.OpenFile(c.Device, os.O_RDWR|unix.O_NOCTTY|unix.O_NONBLOCK, 0)
	if err != nil {
		return nil, err
	}
	p := serialPort{f}
	if err = keep.Lock(f, keep.Try); !errors.Is(err, keep.ErrLocked) { // TIOCEXCL does not stop root
		err = p.control(func(fd int) error { return makeRaw(fd, c) })
	}
	if err != nil {
		f.Close()
		return nil, err
	}
	_ = p.setLine(unix.TIOCM_DTR, true) // nRF52 devices answer only then; a pseudo terminal has no such line
	if !c.KeyRTS {
		return p, nil
	}
	key := func(on bool) error { return p.setLine(unix.TIOCM_RTS, on) }
	if key(false) != nil {
		p.Close()
		return nil, &Problem{"no-rts", c.Device + " has no RTS line", "Use another adapter, or let the radio key itself."}
	}
	return keyedPort{p, key, c.KeyUp, min(c.Baud, c.AirBps)}, nil
}

// makeRaw sets 8N1 without echo, translation or flow control.
func makeRaw(fd int, c Config) error {
	t := unix.Termios{Cflag: unix.CS8 | unix.CREAD | unix.CLOCAL | unix.BOTHER, Ispeed: uint32(c.Baud), Ospeed: uint32(c.Baud)}
	t.Cc[unix.VMIN] = 1
	if c.KeyRTS {
		// A crash must not leave the transmitter keyed. Other ports keep their lines up,
		// because a change reboots ESP32 devices.
		t.Cflag |= unix.HUPCL
	}
	if err := unix.IoctlSetTermios(fd, unix.TCSETS2, &t); err != nil {
		return err
	}
	return unix.IoctlSetInt(fd, unix.TIOCEXCL, 0)
}

func (p serialPort) control(do func(fd int) error) error {
	raw, err := p.SyscallConn()
	if err != nil {
		return err
	}
	var result error
	err = raw.Control(func(fd uintptr) { result = do(int(fd)) })
	return errors.Join(err, result)
}

func (p serialPort) setLine(line int, on bool) error {
	request := uint(unix.TIOCMBIC)
	if on {
		request = unix.TIOCMBIS
	}
	return p.control(func(fd int) error { return unix.IoctlSetPointerInt(fd, request, line) })
}

// Close discards unsent bytes, for which the kernel would wait up to 30 s.
func (p serialPort) Close() error {
	_ = p.control(func(fd int) error { // fails if the device is gone
		return errors.Join(unix.IoctlSetInt(fd, unix.TCFLSH, unix.TCOFLUSH), unix.IoctlSetInt(fd, unix.TIOCNXCL, 0))
	})
	return p.File.Close()
}

// A keyedPort keys the transmitter for the duration of each write.
type keyedPort struct {
	io.ReadWriteCloser
	key   func(on bool) error
	keyUp time.Duration
	bps   int
}

func (p keyedPort) Write(b []byte) (int, error) {
	if err := p.key(true); err != nil {
		return 0, err
	}
	time.Sleep(p.keyUp)
	n, err := p.ReadWriteCloser.Write(b)
	time.Sleep(lineTime(n, p.bps) + serialTail) // USB adapters do not report when their buffer is empty
	return n, errors.Join(err, p.key(false))
}

// lineTime is how long bytes take with a start and a stop bit.
func lineTime(bytes, bps int) time.Duration {
	return time.Duration(bytes) * 10 * time.Second / time.Duration(bps)
}
