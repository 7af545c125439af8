package position

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"math"
	"net"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"go.uber.org/goleak"
	"golang.org/x/sys/unix"

	"outrider/field-tests/wait"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func near(t *testing.T, what string, got, want, within float64) {
	t.Helper()
	if !(math.Abs(got-want) <= within) {
		t.Errorf("%s is %v, want %v within %v", what, got, want, within)
	}
}

func TestL01MGRSAtThePolesAndOffEarth(t *testing.T) {
	for p, want := range map[[2]float64]string{{84, 0}: "Z AA 00000 33272", {90, 0}: "Z AH 00000 00000", {-80.0001, 10}: "B BY 93259 96031", {-90, 0}: "B AN 00000 00000"} {
		if got, err := MGRS(p[0], p[1]); err != nil || got != want {
			t.Errorf("%v: %s %v", p, got, err)
		}
		if _, err := ToUTM(p[0], p[1]); !errors.Is(err, ErrPolar) {
			t.Errorf("%v: %v", p, err)
		}
	}
	for _, p := range [][2]float64{{91, 0}, {0, 181}, {math.NaN(), 0}, {0, math.Inf(1)}} {
		if _, err := MGRS(p[0], p[1]); !errors.Is(err, ErrOffEarth) {
			t.Errorf("%v: %v", p, err)
		}
	}
}

// The projection is conformal and of known scale: a step north or east of a
// point in the grid is as long as on the ellipsoid, times the scale.
func TestUTMStepsHaveTheRightLength(t *testing.T) {
	const step = 1e-5 // degrees
	e2 := flattening * (2 - flattening)
	for lat := -79.5; lat < 84; lat += 3.1 {
		for lon := -179.5; lon < 180; lon += 7.3 {
			a, err1 := ToUTM(lat, lon)
			b, err2 := ToUTM(lat+step, lon)
			if err1 != nil || err2 != nil || a.Zone != b.Zone || a.South != b.South {
				continue
			}
			w := math.Sqrt(1 - e2*math.Pow(math.Sin((lat+step/2)*math.Pi/180), 2))
			north := axis * (1 - e2) / (w * w * w) * step * math.Pi / 180
			d := math.Hypot(b.Easting-a.Easting, b.Northing-a.Northing)
			x := a.Easting - falseEasting
			scale := utmScale * (1 + x*x/(2*axis*axis))
			if math.Abs(d/north-scale) > 2e-5 {
				t.Fatalf("%v %v: scale %v, want %v", lat, lon, d/north, scale)
			}
		}
	}
}

func TestL01Between(t *testing.T) {
	d, b := Between(0, 0, 0, 1)
	near(t, "a degree of the equator", d, 111195.08, 0.01)
	near(t, "east", b, 90, 1e-9)
	d, b = Between(48.137154, 11.576124, 52.52, 13.405) // Munich to Berlin
	near(t, "distance", d, 504_200, 1500)
	near(t, "bearing", b, 13.9, 1)
	d, _ = Between(10, 20, 10, 20)
	near(t, "no way", d, 0, 0)
	_, b = Between(1, 179.5, 1, -179.5)
	near(t, "over the date line", b, 90, 0.1)
	d, _ = Between(0, 0, 0, 180)
	near(t, "half the way round", d, math.Pi*meanRadius, 1)
	_, b = Between(1, 0, 0, 0)
	near(t, "south", b, 180, 1e-9)
}

// Lines of receivers, as they were read; the first two are the examples of
// the NMEA 0183 reference that every manual prints.
const (
	ggaLine = "$GPGGA,123519,4807.038,N,01131.000,E,1,08,0.9,545.4,M,46.9,M,,*47"
	rmcLine = "$GPRMC,123519,A,4807.038,N,01131.000,E,022.4,084.4,230394,003.1,W*6A"
)

func TestL01NMEA(t *testing.T) {
	now := time.Now()
	var r nmea
	f, ok, err := r.line([]byte(ggaLine+"\r"), now)
	if err != nil || !ok {
		t.Fatal(ok, err)
	}
	near(t, "latitude", f.Lat, 48.1173, 1e-4)
	near(t, "longitude", f.Lon, 11.516667, 1e-5)
	near(t, "height", f.AltitudeM, 592.3, 1e-9)
	near(t, "accuracy", f.AccuracyM, 7.2, 1e-9)
	if !math.IsNaN(f.SpeedMS) {
		t.Error("a speed from nowhere")
	}
	f, ok, err = r.line([]byte(rmcLine), now.Add(time.Second))
	if err != nil || !ok {
		t.Fatal(ok, err)
	}
	near(t, "speed", f.SpeedMS, 11.5236, 1e-3)
	near(t, "course", f.CourseDeg, 84.4, 1e-9)
	near(t, "height of a second ago", f.AltitudeM, 592.3, 1e-9)
	if f, _, _ = r.line([]byte(rmcLine), now.Add(joinWithin+time.Second)); !math.IsNaN(f.AltitudeM) {
		t.Error("an old height with a new place")
	}
}

// sum adds the checksum.
func sum(body string) string {
	var x byte
	for i := range len(body) {
		x ^= body[i]
	}
	return fmt.Sprintf("$%s*%02X", body, x)
}

// What receivers say beside the usual: binary messages without a line end before
// a sentence, two dollars, the place alone.
func TestL01NMEABehindOtherBytes(t *testing.T) {
	var r nmea
	now := time.Now()
	f, ok, err := r.line([]byte("\xb5b\x01\x07\x5c\x00$\x11*\x00"+rmcLine+"\r"), now)
	if err != nil || !ok || !(f.SpeedMS > 11) || !(f.CourseDeg > 84) {
		t.Errorf("behind binary: %+v, %v, %v", f, ok, err)
	}
	if f, ok, err = r.line([]byte("$"+ggaLine), now); err != nil || !ok || !(f.AltitudeM > 592) {
		t.Errorf("with two dollars: %+v, %v, %v", f, ok, err)
	}
	alone := sum("ECGLL,4807.038,N,01131.000,E,123519,A,D")
	if _, ok, err = r.line([]byte(alone), now.Add(joinWithin)); ok || err != nil {
		t.Errorf("a place with nothing else took the place of a better one: %v, %v", ok, err)
	}
	if f, ok, err = r.line([]byte(alone), now.Add(joinWithin+time.Second)); err != nil || !ok || !math.IsNaN(f.AltitudeM) || !math.IsNaN(f.SpeedMS) {
		t.Errorf("the place alone: %+v, %v, %v", f, ok, err)
	}
	near(t, "latitude", f.Lat, 48.1173, 1e-4)
	near(t, "longitude", f.Lon, 11.516667, 1e-5)
	for _, s := range []string{sum("GPGLL,,,,,123519,V,N"), sum("GPGLL,4807.038,N,01131.000,E,123519,V"), sum("GPGLL,4807.038,N,01131.000,E,123519,A,S")} {
		if _, ok, err := new(nmea).line([]byte(s), now); ok || err != nil {
			t.Errorf("%s: %v, %v", s, ok, err)
		}
	}
}

func TestL01NMEARefuses(t *testing.T) {
	long := sum("GPGGA,123519,4807.038,N,01131.000,E,1,08,0.9,545.4,M,46.9,M,," + strings.Repeat("0", maxSentence))
	for _, s := range []string{
		"", "$", "$*00", "garbage", strings.Replace(ggaLine, "*47", "*46", 1), strings.Replace(ggaLine, "*47", "", 1), strings.Replace(ggaLine, "$", "!", 1), long,
		sum("GPGGA,1,2"), sum("GPGGA,123519,4860.000,N,01131.000,E,1,08,0.9,545.4,M,46.9,M,,"), sum("GPGGA,123519,9107.038,N,01131.000,E,1,08,0.9,545.4,M,46.9,M,,"),
		sum("GPGGA,123519,4807.038,X,01131.000,E,1,08,0.9,545.4,M,46.9,M,,"), sum("GPGGA,123519,,N,,E,1,08,0.9,545.4,M,46.9,M,,"), sum("GPRMC,123519,A,4807.038,N,18131.000,E,1,1,1"),
		sum("GPRMC,123519,A,48e1.038,N,01131.000,E,1,1,1"),
	} {
		if f, ok, err := new(nmea).line([]byte(s), time.Now()); ok || err == nil {
			t.Errorf("%.60q: %v, %v, %v", s, f, ok, err)
		}
	}
	for _, s := range []string{ // good, but no fix
		sum("GPGGA,123519,,,,,0,00,99.99,,,,,,"), sum("GPGGA,123519,4807.038,N,01131.000,E,8,08,0.9,545.4,M,46.9,M,,"),
		sum("GPRMC,123519,V,,,,,,,230394,,,N"), sum("GNRMC,123519,A,4807.038,N,01131.000,E,1,1,230394,,,S"), sum("GPGSV,3,1,11,03,03,111,00"),
	} {
		if _, ok, err := new(nmea).line([]byte(s), time.Now()); ok || err != nil {
			t.Errorf("%q: %v, %v", s, ok, err)
		}
	}
}

// What gpsd 3.25 says, from the manual page gpsd_json(5) and a run with a
// recorded receiver.
const (
	gpsdHello = `{"class":"VERSION","release":"3.25","rev":"3.25","proto_major":3,"proto_minor":15}`
	gpsdNoFix = `{"class":"TPV","device":"/dev/ttyACM0","mode":1}`
	gpsdFix   = `{"class":"TPV","device":"/dev/ttyACM0","mode":3,"time":"2026-03-04T05:06:07.000Z","ept":0.005,"lat":48.137154,"lon":11.576124,"altHAE":565.1,"altMSL":519.0,"epx":3.0,"epy":4.0,"epv":9.2,"track":84.4,"magtrack":88.0,"speed":1.5,"climb":0.0,"eph":6.5}`
)

func TestL01GPSD(t *testing.T) {
	now := time.Now()
	f, ok, err := parseGPSD([]byte(gpsdFix), now)
	if err != nil || !ok || f.Lat != 48.137154 || f.Lon != 11.576124 || f.AccuracyM != 6.5 || f.AltitudeM != 565.1 || f.CourseDeg != 84.4 || f.SpeedMS != 1.5 || f.At != now {
		t.Errorf("%+v %v %v", f, ok, err)
	}
	if f, ok, _ := parseGPSD([]byte(`{"class":"TPV","mode":2,"lat":1,"lon":2,"altHAE":5,"epx":3,"epy":4}`), now); !ok || f.AccuracyM != 5 || !math.IsNaN(f.AltitudeM) {
		t.Errorf("%+v", f)
	}
	for _, s := range []string{gpsdHello, gpsdNoFix, strings.Replace(gpsdFix, `"mode"`, `"status":8,"mode"`, 1), `{"class":"TPV","mode":3}`, `{"class":"SKY","lat":1,"lon":2,"mode":3}`} {
		if _, ok, err := parseGPSD([]byte(s), now); ok || err != nil {
			t.Errorf("%s: %v %v", s, ok, err)
		}
	}
	for _, s := range []string{"", "{", `{"class":"TPV","mode":3,"lat":91,"lon":0}`, `{"class":"TPV","mode":"3"}`} {
		if _, ok, err := parseGPSD([]byte(s), now); ok || err == nil {
			t.Errorf("%s: %v", s, ok)
		}
	}
}

// runSource runs a source until the test ends.
func runSource(t *testing.T, o Options) *Source {
	s := New(o)
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error, 1)
	go func() { done <- s.Run(ctx) }()
	t.Cleanup(func() {
		cancel()
		if err := <-done; err != nil {
			t.Error(err)
		}
	})
	return s
}

func waitFix(t *testing.T, s *Source, is func(Fix) bool) (found Fix) {
	t.Helper()
	wait.Until(t, "the fix", func() bool {
		f, age, ok := s.Latest()
		found = f
		return ok && age < time.Minute && is(f)
	})
	return found
}

func TestL01SourceReadsGPSDAndConnectsAgain(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	s := runSource(t, Options{GPSD: l.Addr().String()})
	accept := func() net.Conn {
		c, err := l.Accept()
		if err != nil {
			t.Fatal(err)
		}
		fmt.Fprintln(c, gpsdHello)
		if got, err := bufio.NewReader(c).ReadString('\n'); err != nil || got != watch {
			t.Fatalf("asked %q, %v", got, err)
		}
		return c
	}
	c := accept()
	fmt.Fprintf(c, "%s\r\nnonsense\n%s\n", gpsdNoFix, gpsdFix)
	waitFix(t, s, func(f Fix) bool { return f.Lat == 48.137154 })
	if s.State() != Fixed {
		t.Error("state", s.State())
	}
	fmt.Fprint(c, strings.Repeat("x", maxReport+1)) // a line without end: gpsd is asked anew
	c2 := accept()
	c.Close()
	fmt.Fprintln(c2, strings.Replace(gpsdFix, "48.137154", "49", 1))
	waitFix(t, s, func(f Fix) bool { return f.Lat == 49 })
	c2.Close()
}

func TestL01SourceReadsASerialDevice(t *testing.T) {
	master, slave := openPTY(t)
	s := runSource(t, Options{Device: slave})
	wait.Until(t, "a fix", func() bool {
		fmt.Fprintf(master, "038,N,half a line\r\n%s\r\n%s\r\n", ggaLine, rmcLine)
		f, _, ok := s.Latest()
		return ok && f.SpeedMS > 11 && f.AltitudeM > 592
	})
}

// A receiver that speaks at 4800 is understood, whatever speed was set: at others
// it is noise.
func TestL01SourceFindsTheSpeed(t *testing.T) {
	master, slave := openPTY(t)
	s := runSource(t, Options{Device: slave})
	wait.Until(t, "a fix", func() bool {
		said := rmcLine + "\r\n"
		if speed, err := speedOf(master); err != nil {
			t.Fatal(err)
		} else if speed != unix.B4800 {
			said = strings.Map(func(r rune) rune { return r>>1 | 0x40 }, said)
		}
		if _, err := master.WriteString(said); err != nil {
			t.Fatal(err)
		}
		_, _, ok := s.Latest()
		return ok
	})
}

func openPTY(t *testing.T) (*os.File, string) {
	t.Helper()
	m, err := os.OpenFile("/dev/ptmx", os.O_RDWR|unix.O_NOCTTY, 0)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { m.Close() })
	raw, err := m.SyscallConn()
	if err != nil {
		t.Fatal(err)
	}
	var n int
	var e1, e2 error
	if err := raw.Control(func(fd uintptr) {
		e1 = unix.IoctlSetPointerInt(int(fd), unix.TIOCSPTLCK, 0)
		n, e2 = unix.IoctlGetInt(int(fd), unix.TIOCGPTN)
	}); err != nil || e1 != nil || e2 != nil {
		t.Fatal(err, e1, e2)
	}
	return m, fmt.Sprintf("/dev/pts/%d", n)
}

func TestL01SourceWithoutReceiver(t *testing.T) {
	if s := runSource(t, Options{}); s.State() != Off {
		t.Error(s.State())
	}
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	addr := l.Addr().String()
	l.Close()
	if s := runSource(t, Options{GPSD: addr}); s.State() != Unreachable {
		t.Error(s.State())
	}
	if _, err := openSerial("/dev/null"); err == nil {
		t.Error("a file that is no serial device was taken")
	}
	s := New(Options{GPSD: addr})
	s.up, s.fix = true, &Fix{At: time.Now().Add(-FreshFor - time.Second)}
	if s.State() != Searching {
		t.Error("an old fix is", s.State())
	}
}

func FuzzNMEA(f *testing.F) {
	for _, s := range []string{ggaLine, rmcLine, "$GPGGA,,,,,,0,,,,,,,*66", "$GPTXT,01*00", ""} {
		f.Add([]byte(s))
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		var r nmea
		x, ok, err := r.line(b, time.Now())
		if ok && (err != nil || !(math.Abs(x.Lat) <= 90 && math.Abs(x.Lon) <= 180) || x.AccuracyM < 0 || x.SpeedMS < 0) {
			t.Fatalf("%q: %+v, %v", b, x, err)
		}
	})
}

// However a receiver's words are cut, they are the same lines.
func FuzzLines(f *testing.F) {
	f.Add([]byte("\xb5b\x00"+ggaLine+"\r\n"+rmcLine+"\r\n"), uint16(20))
	f.Add(append(bytes.Repeat([]byte{7}, 3*maxSentence), rmcLine+"\n"...), uint16(300))
	f.Fuzz(func(t *testing.T, b []byte, cut uint16) {
		read := func(pieces ...[]byte) (out []string) {
			var l lines
			for _, p := range pieces {
				l.add(p, func(line []byte) { out = append(out, string(line)) })
			}
			return out
		}
		at := min(int(cut), len(b))
		whole := read(b)
		if parts := read(b[:at], b[at:]); !slices.Equal(whole, parts) {
			t.Fatalf("%q in one piece, %q in two", whole, parts)
		}
		for i, line := range bytes.Split(b, []byte{'\n'})[:len(whole)] {
			if !strings.HasSuffix(string(line), whole[i]) || len(whole[i]) < min(len(line), maxSentence) {
				t.Fatalf("%q became %q", line, whole[i])
			}
		}
	})
}

func FuzzGPSD(f *testing.F) {
	for _, s := range []string{gpsdHello, gpsdNoFix, gpsdFix} {
		f.Add([]byte(s))
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		if x, ok, err := parseGPSD(b, time.Now()); ok && (err != nil || !(math.Abs(x.Lat) <= 90 && math.Abs(x.Lon) <= 180)) {
			t.Fatalf("%q: %+v, %v", b, x, err)
		}
	})
}
