// Package radios tests packet radios and radio silence with real processes and simulated devices.
package radios

import (
	"bytes"
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"outrider/field-tests/modems"
	"outrider/field-tests/netns"
	"outrider/field-tests/plainsearch"
	"outrider/field-tests/scenario"
	"outrider/node/api/wire"
)

func TestMain(m *testing.M) {
	_ = flag.Set("test.parallel", "10") // they mostly wait for the air
	os.Exit(netns.Main(func() int {
		defer scenario.Clean()
		return m.Run()
	}))
}

// patience covers the repair of a frame that collided.
const patience = 4 * time.Minute

// A station is a node with its user.
type station struct {
	*scenario.Box
	t    *testing.T
	rig  *scenario.Rig
	user string
}

// pair returns two stations that have talked over a wire.
func pair(t *testing.T, r *scenario.Rig, prepare ...func(*scenario.Box)) (a, b station, w *netns.Wire) {
	w = netns.NewWire(t, 2)
	node := func(i int, user string) station {
		box := r.Alone(user, scenario.Binary(t), w.Addr(i).String(), w.Node(i).Do)
		_, err := box.Init(r.Step())
		r.Must(err)
		for _, f := range prepare {
			f(box)
		}
		return station{box, t, r, user}
	}
	a, b = node(0, "alexandra"), node(1, "bartholomew")
	r.Found(a.Box, "eagle", a.user)
	r.Join(a.Box, b.Box, b.user)
	a.start()
	b.start()
	for s, other := range map[station]station{a: b, b: a} {
		s.until(other.user, "user", "list")
	}
	talk(a, b, "before we leave")
	return a, b, w
}

// part leaves the stations only their radios. The restart spares waiting for the link to time out.
func part(a, b station, w *netns.Wire) {
	talk(a, b, "with the radios on")
	a.rig.Must(a.Stop())
	a.rig.Must(w.Unplug(0))
	a.start()
}

func talk(a, b station, text string) {
	a.t.Helper()
	a.run("send", b.user, text+", over")
	b.reads(text + ", over")
	b.run("send", a.user, text+", out")
	a.reads(text + ", out")
}

func (s station) start() {
	s.t.Helper()
	s.rig.Start(s.Box, s.user)
	_, err := s.CLI(s.rig.Step(), scenario.UserPassword+"\n", "login", s.user, "--password-file", "-")
	s.rig.Must(err)
}

func (s station) run(args ...string) string {
	s.t.Helper()
	out, err := s.CLI(s.rig.Step(), "", args...)
	s.rig.Must(err)
	return out
}

// output includes a failure's message.
func (s station) output(args ...string) string {
	return fmt.Sprint(s.CLI(s.rig.Step(), "", args...))
}

func (s station) says(want string, args ...string) {
	s.t.Helper()
	if out := s.output(args...); !strings.Contains(out, want) {
		s.t.Fatalf("%v does not say %q:\n%s", args, want, out)
	}
}

func (s station) until(want string, args ...string) {
	s.t.Helper()
	s.rig.Await(want, func() (bool, error) { return strings.Contains(s.output(args...), want), nil })
}

func (s station) decode(into any, args ...string) {
	s.t.Helper()
	s.rig.Must(json.Unmarshal([]byte(s.run(append(args, "--json")...)), into))
}

func (s station) awaitRadio(what string, holds func(wire.Radio) bool) {
	s.t.Helper()
	s.rig.Await(what, func() (bool, error) {
		st, err := s.API.Status(s.rig.Step())
		if err == nil && !holds(st.Radios[0]) {
			err = fmt.Errorf("%+v", st.Radios[0])
		}
		return err == nil, err
	})
}

func (s station) copies(text string) (found []wire.Message) {
	s.t.Helper()
	inbox, err := s.API.Inbox(s.rig.Step())
	s.rig.Must(err)
	for _, m := range inbox {
		if m.Text != nil && *m.Text == text || m.File != nil && m.File.Name == text || m.Location != nil && m.Location.Note == text {
			found = append(found, m)
		}
	}
	return found
}

// reads waits for a text, a file's name or a position's note.
func (s station) reads(text string) wire.Message {
	s.t.Helper()
	s.rig.Await(s.user+" to read "+text, func() (bool, error) { return len(s.copies(text)) > 0, nil })
	found := s.copies(text)
	if len(found) != 1 {
		s.t.Fatalf("%q came %d times", text, len(found))
	}
	return found[0]
}

// A kind of radio, with settings that make it fast.
type kind struct {
	name   string
	device func(*modems.Air) *modems.Device
	flags  []string
}

var kinds = []kind{
	{"meshtastic", func(a *modems.Air) *modems.Device {
		return a.Meshtastic(modems.MeshtasticConfig{Preset: "short-turbo", US: true})
	}, nil},
	{"rnode", (*modems.Air).RNode, []string{"--region", "us", "--preset", "short-turbo"}},
	{"kiss", func(a *modems.Air) *modems.Device { return a.KISS(38400) }, []string{"--air-rate", "38400", "--baud", "115200", "--key-up", "20ms"}},
	{"serial", func(a *modems.Air) *modems.Device { return a.Serial(38400) }, []string{"--baud", "38400"}},
}

// equip gives a its radio on a pseudo terminal, and b over TCP. It returns that of a.
func (k kind) equip(channel *modems.Air, a, b station, w *netns.Wire) *modems.Device {
	a.t.Helper()
	device := k.device(channel)
	var address string
	a.rig.Must(w.Node(1).Do(func() error { address = k.device(channel).TCP(); return nil }))
	for s, at := range map[station]string{a: device.PTY(), b: address} {
		s.run(append([]string{"radio", "add", k.name, at}, k.flags...)...)
		s.awaitRadio("the radio to be up", func(r wire.Radio) bool { return r.Up })
	}
	return device
}

func noPlaintext(t *testing.T, channel *modems.Air, needles []plainsearch.Needle, texts ...string) {
	t.Helper()
	for _, text := range texts {
		needles = append(needles, plainsearch.Text(text, text))
	}
	var capture bytes.Buffer
	for _, f := range channel.Frames() {
		capture.Write(f.Data)
	}
	search, err := plainsearch.New(needles)
	if err != nil || capture.Len() == 0 {
		t.Fatalf("%d bytes were captured: %v", capture.Len(), err)
	}
	if hits, err := search.Reader("the air", &capture); err != nil || len(hits) > 0 {
		t.Errorf("%s %v", plainsearch.Summary(hits), err)
	}
}
