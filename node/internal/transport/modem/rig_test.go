package modem

import (
	"bytes"
	"context"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"outrider/field-tests/modems"
	"outrider/mesh/sim/air"
)

// A station is a running modem, with all that it has received and saved.
type station struct {
	*Modem
	t    *testing.T
	end  *modems.Device
	stop func()

	lock   sync.Mutex
	frames [][]byte
	texts  []Text
	states []State
}

func run(t *testing.T, c Config) *station {
	t.Helper()
	s := &station{t: t}
	c.OnText = func(text Text) { record(s, &s.texts, text) }
	if c.Save == nil {
		c.Save = func(state State) error { record(s, &s.states, state); return nil }
	}
	if c.Kind == RNode && c.Region == "" {
		c.Region = "eu868"
	}
	var err error
	if s.Modem, err = New(c); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	running.Go(func() { s.Run(ctx) })
	running.Go(func() {
		for f, _, err := s.Recv(ctx); err == nil; f, _, err = s.Recv(ctx) {
			record(s, &s.frames, f)
		}
	})
	s.stop = func() { cancel(); running.Wait() }
	t.Cleanup(s.stop)
	return s
}

func record[T any](s *station, list *[]T, v T) {
	s.lock.Lock()
	defer s.lock.Unlock()
	*list = append(*list, v)
}

func recorded[T any](s *station, list *[]T) []T {
	s.lock.Lock()
	defer s.lock.Unlock()
	return slices.Clone(*list)
}

func (s *station) saved() State {
	states := recorded(s, &s.states)
	return states[len(states)-1]
}

func (s *station) heard(frame []byte) bool {
	return slices.ContainsFunc(recorded(s, &s.frames), func(f []byte) bool { return bytes.Equal(f, frame) })
}

func (s *station) reports(code string) bool {
	st := s.Status()
	for _, f := range st.Findings {
		st.Warnings = append(st.Warnings, f.Problem)
	}
	return st.Problem != nil && st.Problem.Code == code || slices.ContainsFunc(st.Warnings, func(p Problem) bool { return p.Code == code })
}

func (s *station) mustReport(code string) {
	s.t.Helper()
	if !s.reports(code) {
		s.t.Fatalf("no diagnosis %q in %+v", code, s.Status())
	}
}

func (s *station) send(frame []byte) {
	s.t.Helper()
	if err := s.Send(frame); err != nil {
		s.t.Fatalf("%v: %+v", err, s.Status())
	}
}

// saturate sends frames for that long, as fast as Wait allows, and returns their number.
func (s *station) saturate(d time.Duration, urgent bool) (n int) {
	for end := time.Now().Add(d); time.Until(end) > 0; {
		if wait, _ := s.Wait(200, urgent); wait > 0 {
			time.Sleep(min(wait, time.Until(end)))
		} else if s.sendFrame(pattern(200, n), urgent) == nil {
			n++
		}
	}
	return n
}

// pattern counts through all byte values, which include every delimiter and control character.
func pattern(size, first int) []byte {
	b := make([]byte, size)
	for i := range b {
		b[i] = byte(first + i)
	}
	return b
}

func newDevice(a *modems.Air, kind Kind) *modems.Device {
	switch kind {
	case Meshtastic:
		return a.Meshtastic(modems.MeshtasticConfig{})
	case KISS:
		return a.KISS(1200)
	case RNode:
		return a.RNode()
	}
	return a.Serial(9600)
}

// pass lets virtual time go by.
func pass(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}

// attach runs a modem on a device in virtual time, and lets it start.
func attach(t *testing.T, d *modems.Device, c Config) *station {
	t.Helper()
	c.Open = d.Open
	s := run(t, c)
	s.end = d
	pass(5 * time.Second)
	return s
}

func onAir(t *testing.T, test func(*testing.T, *modems.Air)) {
	synctest.Test(t, func(t *testing.T) { test(t, modems.NewAir(t, air.Config{Seed: 1})) })
}

// eachPair runs a test in virtual time with two radios of each kind.
func eachPair(t *testing.T, test func(t *testing.T, channel *modems.Air, a, b *station)) {
	for _, kind := range Kinds {
		t.Run(string(kind), func(t *testing.T) {
			onAir(t, func(t *testing.T, channel *modems.Air) {
				c := Config{Kind: kind}
				test(t, channel, attach(t, newDevice(channel, kind), c), attach(t, newDevice(channel, kind), c))
			})
		})
	}
}

func mustCarry(t *testing.T, from, to *station, frame []byte) {
	t.Helper()
	from.send(frame)
	if pass(10 * time.Second); !to.heard(frame) {
		t.Fatalf("a frame of %d bytes did not arrive\nfrom %+v\nto %+v", len(frame), from.Status(), to.Status())
	}
}

func transmissions(a *modems.Air, s *station) (frames []air.Frame) {
	for _, f := range a.Frames() {
		if f.From == s.end.Station {
			frames = append(frames, f)
		}
	}
	return frames
}
