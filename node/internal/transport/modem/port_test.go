package modem

import (
	"context"
	"io"
	"net"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"outrider/field-tests/modems"
	"outrider/field-tests/wait"
	"outrider/mesh/sim/air"
)

func TestPseudoTerminalToTCP(t *testing.T) {
	for _, c := range []Config{{Kind: Meshtastic}, {Kind: KISS}, {Kind: RNode, Preset: "short-fast"}, {Kind: Serial}} {
		t.Run(string(c.Kind), func(t *testing.T) {
			t.Parallel()
			channel := modems.NewAir(t, air.Config{})
			near, far := newDevice(channel, c.Kind), newDevice(channel, c.Kind)
			c.Device = far.TCP()
			b := run(t, c)
			c.Device = near.PTY()
			a := run(t, c)
			carry := func(from, to *station) {
				wait.Until(t, "both radios", func() bool { return a.Status().Up && b.Status().Up })
				frame := []byte("\x00\x03\n\r\x11\x13\x1a\x7f\x94\xc3\xc0\xdb\xff")
				wait.Until(t, "the frame", func() bool {
					if d, _ := from.Wait(len(frame), false); d == 0 && !to.heard(frame) {
						_ = from.Send(frame) // again, if a device had not yet accepted its connection
					}
					return to.heard(frame)
				})
			}
			carry(a, b)
			if _, err := a.config.open(t.Context()); diagnoseOpen(c.Device, err).Code != "in-use" {
				t.Errorf("opened twice: %v", err)
			}
			near.Unplug()
			wait.Until(t, "the loss", func() bool { return !a.Status().Up })
			near.Plug()
			carry(b, a)
		})
	}
}

func TestOpeningIsDiagnosed(t *testing.T) {
	dir := t.TempDir()
	for device, code := range map[string]string{dir: "not-serial", filepath.Join(dir, "ttyUSB0"): "missing"} {
		s := run(t, Config{Kind: KISS, Device: device})
		wait.Until(t, code, func() bool { return s.reports(code) })
	}
	s := run(t, Config{Kind: Serial, KeyRTS: true, Device: modems.NewAir(t, air.Config{}).Serial(9600).PTY()})
	wait.Until(t, "no-rts", func() bool { return s.reports("no-rts") })
	for code, err := range map[string]error{"permission": os.ErrPermission, "unreachable": &net.OpError{Err: os.ErrPermission}} {
		if p := diagnoseOpen("radio", err); p.Code != code {
			t.Errorf("%s: %v", code, p)
		}
	}
}

func TestWrongDevicesAreDiagnosed(t *testing.T) {
	onAir(t, func(t *testing.T, channel *modems.Air) {
		for _, c := range []struct {
			code   string
			device Kind
			config Config
		}{
			{"no-answer", RNode, Config{Kind: Meshtastic}},
			{"no-answer", KISS, Config{Kind: RNode}},
			{"setting", RNode, Config{Kind: RNode, Region: "eu433"}},
			{"power", RNode, Config{Kind: RNode, PowerDBm: 22}},
		} {
			s := attach(t, newDevice(channel, c.device), c.config)
			pass(time.Minute)
			s.mustReport(c.code)
		}
		s := attach(t, channel.KISS(1200), Config{Kind: KISS})
		s.end.Garble(slices.Repeat([]byte("cmd: "), 1000))
		pass(0)
		s.mustReport("noise")

		rival := attach(t, s.end, Config{Kind: KISS})
		pass(time.Minute)
		rival.mustReport("unstable")

		s = run(t, Config{Kind: KISS, Open: func(context.Context) (io.ReadWriteCloser, error) {
			deaf, _ := net.Pipe()
			return deaf, nil
		}})
		pass(bootTime + writeTimeout)
		s.mustReport("stalled")
	})
}

func TestStableName(t *testing.T) {
	dir := t.TempDir()
	for link, port := range map[string]string{"by-id/radio": "tty0", "by-path/usb1": "tty0", "by-path/usb2": "tty1", "own/name": "tty0"} {
		link, port = filepath.Join(dir, link), filepath.Join(dir, port)
		if os.MkdirAll(filepath.Dir(link), 0o700) != nil || os.WriteFile(port, nil, 0o600) != nil || os.Symlink(port, link) != nil {
			t.Fatal("cannot make", link)
		}
	}
	for device, want := range map[string]string{"tty0": "by-id/radio", "tty1": "by-path/usb2", "tty2": "tty2", "own/name": "own/name"} {
		if got := stableName(dir, filepath.Join(dir, device)); got != filepath.Join(dir, want) {
			t.Errorf("%s: %s", device, got)
		}
	}
}

func TestRTSCoversTheWholeFrame(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		host, radio := net.Pipe()
		start, keyed := time.Now(), map[bool]time.Duration{}
		key := func(on bool) error { keyed[on] = time.Since(start); return nil }
		go keyedPort{host, key, time.Second, 1200}.Write(make([]byte, 240))
		if n, _ := radio.Read(make([]byte, 500)); n != 240 || time.Since(start) != time.Second {
			t.Errorf("%d bytes after %v", n, time.Since(start))
		}
		if pass(time.Minute); len(keyed) != 2 || keyed[true] != 0 || keyed[false] != 3*time.Second+serialTail {
			t.Errorf("keyed %v", keyed)
		}
	})
}
