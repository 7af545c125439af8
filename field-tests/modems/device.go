package modems

import (
	"context"
	"fmt"
	"io"
	"io/fs"
	"net"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"
	"golang.org/x/term"

	"outrider/mesh/sim/air"
)

// firmware is the protocol end of a device.
type firmware interface {
	connected()
	input(b []byte)
	reboot()
}

// A Device is a radio with a port for one host. A new host displaces the old one.
type Device struct {
	Station int // its number on the channel

	air       *Air
	radio     *air.Station
	firmware  firmware
	host      io.Closer
	output    chan []byte
	link      string // to the pseudo terminal
	slave     *os.File
	unplugged bool
	overflows int
}

func (a *Air) add(d *Device, f firmware, r air.Radio) *Device {
	a.do(func() {
		d.air = a
		d.firmware = f
		d.radio = a.channel.Join(r)
		d.Station = d.radio.ID
		a.devices = append(a.devices, d)
	})
	return d
}

// Open connects a host in memory.
func (d *Device) Open(context.Context) (port io.ReadWriteCloser, err error) {
	d.air.do(func() {
		if d.unplugged {
			err = fs.ErrNotExist
			return
		}
		host, device := net.Pipe()
		d.attach(device)
		port = host
	})
	return port, err
}

// TCP returns a loopback address at which the device listens.
func (d *Device) TCP() string {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		d.air.tb.Fatal(err)
	}
	d.air.tb.Cleanup(func() { l.Close() })
	d.air.workers.Go(func() {
		for conn, err := l.Accept(); err == nil; conn, err = l.Accept() {
			d.air.do(func() { d.attach(conn) })
		}
	})
	return l.Addr().String()
}

// PTY returns a link to a pseudo terminal. Like a name in /dev/serial/by-id, it is missing
// while the device is unplugged, and then leads to a new terminal.
func (d *Device) PTY() string {
	link := filepath.Join(d.air.tb.TempDir(), "radio")
	d.air.do(func() { d.link = link })
	d.Plug()
	return link
}

func (d *Device) openPTY() error {
	fd, err := unix.Open("/dev/ptmx", unix.O_RDWR|unix.O_NOCTTY|unix.O_NONBLOCK|unix.O_CLOEXEC, 0)
	if err != nil {
		return err
	}
	master := os.NewFile(uintptr(fd), "ptmx")
	n, err := unix.IoctlGetUint32(fd, unix.TIOCGPTN)
	if err == nil {
		err = unix.IoctlSetPointerInt(fd, unix.TIOCSPTLCK, 0)
	}
	if err == nil { // no echo before a host has opened it
		_, err = term.MakeRaw(fd)
	}
	if err == nil { // held open, or reading the master would fail between hosts
		d.slave, err = os.OpenFile(fmt.Sprintf("/dev/pts/%d", n), os.O_RDWR|unix.O_NOCTTY, 0)
	}
	if err != nil {
		master.Close()
		return err
	}
	d.attach(master)
	return os.Symlink(d.slave.Name(), d.link)
}

func (d *Device) attach(host io.ReadWriteCloser) {
	d.detach()
	if d.unplugged {
		host.Close()
		return
	}
	output := make(chan []byte, 256)
	d.host, d.output = host, output
	d.air.workers.Go(func() {
		for b := range output {
			_, _ = host.Write(b) // a device does not notice that nobody listens
		}
	})
	d.air.workers.Go(func() {
		buf := make([]byte, 4096)
		for n, err := host.Read(buf); err == nil; n, err = host.Read(buf) {
			d.air.do(func() {
				if d.output == output {
					d.firmware.input(buf[:n])
				}
			})
		}
	})
	d.firmware.connected()
}

func (d *Device) detach() {
	if d.host != nil {
		d.host.Close()
		close(d.output)
		d.host, d.output = nil, nil
	}
}

// write loses what the host does not collect.
func (d *Device) write(b []byte) {
	select {
	case d.output <- b:
	default:
	}
}

// Unplug cuts the connection to the host. The device runs on.
func (d *Device) Unplug() { d.air.do(d.unplug) }

func (d *Device) unplug() {
	if d.slave != nil {
		os.Remove(d.link)
		d.slave.Close()
	}
	d.unplugged, d.slave = true, nil
	d.detach()
}

// Plug lets a host connect again.
func (d *Device) Plug() {
	d.air.do(func() {
		d.unplugged = false
		if d.link != "" && d.slave == nil {
			if err := d.openPTY(); err != nil {
				d.air.tb.Fatal(err)
			}
		}
	})
}

// Reboot restarts the device in the middle of a frame to the host. Its queue is lost.
func (d *Device) Reboot() {
	d.air.do(func() {
		d.dropQueue()
		d.firmware.reboot()
	})
}

func (d *Device) dropQueue() { d.radio.Cancel(func(air.Packet) bool { return true }) }

// Garble sends the host these bytes as they are.
func (d *Device) Garble(b []byte) { d.air.do(func() { d.write(b) }) }

// Overflows counts the host's frames that found the queue full.
func (d *Device) Overflows() (n int) {
	d.air.do(func() { n = d.overflows })
	return n
}
