package calls

import (
	"context"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"testing"

	"outrider/field-tests/browser"
	"outrider/field-tests/netns"
	"outrider/field-tests/scenario"
	"outrider/field-tests/wait"
	"outrider/node/api/wire"
)

// world is what all tests share: two Chromiums and a node with three users.
type world struct {
	browsers [2]*browser.Browser
	box      *scenario.Box
	dir      string
	port     int // of calls
}

// shared is ready once a test has called needWorld.
var shared world

func TestMain(m *testing.M) { os.Exit(netns.Main(func() int { return run(m) })) }

func run(m *testing.M) int {
	defer scenario.Clean()
	if err := network(); err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	code := m.Run()
	if err := shared.close(); err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	return code
}

// names are the users of the node.
var names = []string{"alice", "bob", "carol"}

// needWorld starts the browsers, and a node that is built with the tap.
var needWorld = scenario.Shared(func(_ testing.TB, r *scenario.Rig) *world {
	w := &shared
	w.dir, w.port = r.Dir, r.Ports(1)[0]
	for i := range w.browsers {
		b, err := browser.Start(context.Background(), browser.Options{IgnoreCertificates: true, NoServiceWorker: true, Flags: map[string]any{
			"use-fake-device-for-media-stream": true, "use-fake-ui-for-media-stream": true,
		}})
		r.Must(err)
		w.browsers[i] = b
	}
	bin := filepath.Join(r.Dir, "outrider")
	r.Must(scenario.Program{Flags: []string{"-tags", "calltap"}}.Build(bin))
	r.Must(os.Setenv("OUTRIDER_CALL_TAP", w.tap()))
	w.box = r.Blank("alpha", bin, "127.0.0.1")
	r.Prepare(w.box, fmt.Sprintf("\n[calls]\nlisten = \"127.0.0.1:%d\"\n", w.port))
	r.Found(w.box, "eagle", names[0])
	for _, name := range names[1:] {
		r.Must(w.box.HostUser(r.Step(), name))
	}
	r.Must(w.box.Up(r.Step()))
	return w
})

func (w *world) tap() string { return filepath.Join(w.dir, "tap") }

func (w *world) close() error {
	for _, b := range w.browsers {
		if b != nil {
			b.Close()
		}
	}
	if w.box == nil {
		return nil
	}
	return w.box.Stop()
}

// payloads empties the tap: everything that the node has forwarded since.
func (w *world) payloads(t *testing.T) (out [][]byte) {
	t.Helper()
	raw, err := os.ReadFile(w.tap())
	if err == nil {
		err = os.Truncate(w.tap(), 0)
	}
	if err != nil {
		t.Fatal(err)
	}
	for len(raw) >= 2 && len(raw) >= 2+int(binary.BigEndian.Uint16(raw)) {
		n := int(binary.BigEndian.Uint16(raw))
		out = append(out, raw[2:2+n])
		raw = raw[2+n:]
	}
	return out
}

func (w *world) figures(t *testing.T) wire.HealthCalls {
	t.Helper()
	var h wire.Health
	if err := w.box.API.Do(t.Context(), "GET", "/v1/health", nil, &h); err != nil {
		t.Fatal(err)
	}
	return h.Calls
}

// idle waits until the node has nothing of a call any more, its port included.
func (w *world) idle(t *testing.T) {
	t.Helper()
	wait.Until(t, "an idle node", func() bool {
		f := w.figures(t)
		return f.Running == 0 && f.Participants == 0
	})
	wait.Until(t, "a closed port", func() bool {
		c, err := net.ListenUDP("udp4", &net.UDPAddr{IP: net.IPv4(127, 0, 0, 1), Port: w.port})
		if err != nil {
			return false
		}
		defer c.Close()
		l, err := net.ListenTCP("tcp4", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: w.port})
		if err != nil {
			return false
		}
		return l.Close() == nil
	})
}

// A phone is a window of a logged-in user.
type phone struct {
	t    *testing.T
	name string
	*browser.Page
}

// options alter the windows of a pair.
type options struct {
	script [2]string // run before the page, in alice's and bob's window
	url    string    // of the page; the node's own
}

// pair is alice and bob at their windows, each with the other's chat open.
func pair(t *testing.T, o options) (alice, bob *phone) {
	t.Helper()
	needWorld(t)
	if o.url == "" {
		o.url = shared.box.PageURL()
	}
	var phones [2]*phone
	for i, name := range names[:2] {
		p, err := shared.browsers[i].Page(browser.PageOptions{Width: 900, Height: 700, Script: o.script[i]})
		if err != nil {
			t.Fatal(err)
		}
		ph := &phone{t, name, p}
		t.Cleanup(func() {
			for _, problem := range p.Problems() {
				t.Errorf("%s's page: %s", name, problem)
			}
			ph.do(`fetch('/v1/session', { method: 'DELETE', headers: { 'X-Outrider': '1' } }).then(() => true)`)
			p.Close()
		})
		ph.must(p.Open(o.url))
		ph.must(p.Login(name, scenario.UserPassword))
		phones[i] = ph
	}
	for i, ph := range phones {
		ph.must(ph.OpenChat(names[1-i]))
		ph.must(ph.Wait("the button to call", `document.querySelector('#call-start')`))
	}
	shared.idle(t)
	_, _ = os.Create(shared.tap())
	return phones[0], phones[1]
}

func (p *phone) must(err error) {
	p.t.Helper()
	if err != nil {
		p.t.Fatalf("%s: %v", p.name, err)
	}
}

func (p *phone) do(expression string) {
	_, _ = browser.Eval[bool](p.Page, expression)
}

// call is the JavaScript of a module of calls.
func call(module string) string {
	return `(await import(new URL('call/` + module + `', document.querySelector('script[type="module"]').src).href))`
}

// report is how a window's call is.
type report struct {
	State      string  `json:"state"`
	Stage      string  `json:"stage"`
	Code       string  `json:"code"`
	Sealed     int     `json:"sealed"`
	Opened     int     `json:"opened"`
	Failed     int     `json:"failed"`
	Packets    int     `json:"packets"`
	Energy     float64 `json:"energy"`
	Silent     bool    `json:"silent"`
	Speaking   bool    `json:"speaking"`
	Rebuilds   int     `json:"rebuilds"`
	Connection string  `json:"connection"`
}

// plays tells whether anything of the call can be heard.
func (r report) plays() bool { return r.Connection != "" && (r.Opened != 0 || !r.Silent) }

// report asks a window; there is none without a call.
func (p *phone) report() (r report, ok bool) {
	p.t.Helper()
	text, err := browser.Eval[string](p.Page, `(async () => JSON.stringify(`+call("call.mjs")+`.report()))()`)
	p.must(err)
	if text == "null" {
		return r, false
	}
	p.must(json.Unmarshal([]byte(text), &r))
	return r, true
}

// ring lets alice call and waits until it rings at bob.
func ring(alice, bob *phone) {
	alice.t.Helper()
	alice.must(alice.Click("#call-start"))
	bob.must(bob.Wait("the ringing", `document.querySelector('#call-accept')`))
}

// talking is ring, and bob accepts.
func talking(alice, bob *phone) {
	alice.t.Helper()
	ring(alice, bob)
	bob.must(bob.Click("#call-accept"))
}

// heard waits until both have opened n frames and both speak.
func heard(t *testing.T, n int, phones ...*phone) {
	t.Helper()
	for _, p := range phones {
		wait.Until(t, p.name+" hears", func() bool {
			r, ok := p.report()
			return ok && r.Opened >= n && r.Speaking && !r.Silent
		})
	}
}

// hangUp ends the call at one window and waits until the other knows.
func hangUp(by, other *phone) {
	by.t.Helper()
	by.must(by.Click("#call-end"))
	wait.Until(by.t, "the end at "+other.name, func() bool { _, ok := other.report(); return !ok })
}

// over ends a call that may have ended by itself meanwhile, and waits until both
// windows know.
func over(phones ...*phone) {
	phones[0].t.Helper()
	phones[0].do(`(document.querySelector('#call-end')?.click(), true)`)
	for _, p := range phones {
		wait.Until(p.t, "the end at "+p.name, func() bool { _, ok := p.report(); return !ok })
	}
}
