package modems

import (
	"bytes"
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"outrider/field-tests/wait"
)

const (
	sampleRate = 44100
	soundStep  = 20 * time.Millisecond
	stepBytes  = 2 * sampleRate / int(time.Second/soundStep)
)

// A Direwolf is a process of the real sound-card modem.
type Direwolf struct {
	Addr string // of its KISS port

	dir        string
	microphone io.Writer
	speaker    *os.File // all that it has transmitted
}

// Direwolves starts two modems that hear each other's sound, with noise, and not while they
// transmit. Direwolf listens on all addresses, so the test must run under .ci/test, which
// gives it a network namespace of its own.
func Direwolves(tb testing.TB, bps int) (pair [2]*Direwolf) {
	if _, err := net.InterfaceByName("lan1"); err != nil {
		tb.Fatal("run this test with .ci/test: Direwolf would be open to the network")
	}
	for i := range pair {
		pair[i] = startDirewolf(tb, bps, 8001+10*i)
	}
	var sound sync.WaitGroup
	sound.Go(func() { carrySound(tb.Context(), pair) })
	tb.Cleanup(sound.Wait)
	for _, d := range pair {
		wait.NoError(tb, "Direwolf to listen", func() error {
			conn, err := net.Dial("tcp", d.Addr)
			if err != nil {
				return err
			}
			return conn.Close()
		})
	}
	return pair
}

func startDirewolf(tb testing.TB, bps, port int) *Direwolf {
	must := func(err error) {
		if err != nil {
			tb.Fatalf("%v (.ci/setup radios installs Direwolf)", err)
		}
	}
	d := &Direwolf{Addr: fmt.Sprintf("127.0.0.1:%d", port), dir: tb.TempDir()}
	for name, text := range map[string]string{
		".asoundrc":     `pcm.speaker { type file slave.pcm { type null } file "sound.raw" format raw }`,
		"direwolf.conf": fmt.Sprintf("ADEVICE stdin speaker\nARATE %d\nMODEM %d\nAGWPORT 0\nKISSPORT %d\n", sampleRate, bps, port),
		"sound.raw":     "",
	} {
		must(os.WriteFile(filepath.Join(d.dir, name), []byte(text), 0o600))
	}
	var log bytes.Buffer
	cmd := exec.CommandContext(tb.Context(), "direwolf", "-t", "0", "-q", "hd", "-c", "direwolf.conf")
	cmd.Dir = d.dir
	cmd.Env = []string{"HOME=" + d.dir}
	cmd.Stdout = &log
	cmd.Stderr = &log
	var err error
	d.microphone, err = cmd.StdinPipe()
	must(err)
	d.speaker, err = os.Open(filepath.Join(d.dir, "sound.raw"))
	must(err)
	must(cmd.Start())
	tb.Cleanup(func() {
		_ = cmd.Wait() // it was killed
		d.speaker.Close()
		if tb.Failed() {
			tb.Logf("Direwolf at %s: %.2000q", d.Addr, log.Bytes())
		}
	})
	return d
}

// carrySound plays each modem's output to the other in real time, pauses included.
func carrySound(ctx context.Context, pair [2]*Direwolf) {
	for next := time.Now(); ctx.Err() == nil; next = next.Add(soundStep) {
		time.Sleep(time.Until(next))
		var sound [2][stepBytes]byte
		var sending [2]bool
		for i, d := range pair {
			n, _ := d.speaker.Read(sound[i][:]) // at the end of the file it is silent
			sending[i] = n > 0
		}
		for i, d := range pair {
			heard := sound[1-i][:]
			if sending[i] {
				clear(heard)
			}
			for at := 0; at < len(heard); at += 2 {
				sample := int16(binary.LittleEndian.Uint16(heard[at:]))/2 + rand.N[int16](1000) - 500
				binary.LittleEndian.PutUint16(heard[at:], uint16(sample))
			}
			if _, err := d.microphone.Write(heard); err != nil {
				return
			}
		}
	}
}

// Airtime returns the length of all sound that the modem has made.
func (d *Direwolf) Airtime(tb testing.TB) time.Duration {
	info, err := d.speaker.Stat()
	if err != nil {
		tb.Fatal(err)
	}
	return time.Duration(info.Size()) * time.Second / (2 * sampleRate)
}

// Monitor connects another KISS client. The function that it returns ends the capture, and
// returns the AX.25 frames that the modem has demodulated.
func (d *Direwolf) Monitor(tb testing.TB) func() [][]byte {
	conn, err := net.Dial("tcp", d.Addr)
	if err != nil {
		tb.Fatal(err)
	}
	captured := make(chan []byte, 1)
	go func() {
		b, _ := io.ReadAll(conn) // until either end closes
		captured <- b
	}()
	return func() (frames [][]byte) {
		conn.Close()
		new(kissInput).each(<-captured, func(_ byte, data []byte) { frames = append(frames, data) })
		return frames
	}
}
