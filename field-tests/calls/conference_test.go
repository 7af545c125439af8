package calls

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"outrider/field-tests/browser"
	"outrider/field-tests/scenario"
	"outrider/field-tests/wait"
)

// seatReport is how a window's conference is.
type seatReport struct {
	Stage, Protocol                 string
	Connections, People, Listeners  int
	Sealed, Opened, Failed, Decoded int
	Energy                          float64
	Silent                          bool
	Heard                           []string
}

// seat asks a window; the zero report is of one that is in no conference.
func (p *phone) seat() (r seatReport) {
	p.t.Helper()
	text, err := browser.Eval[string](p.Page, `(async () => JSON.stringify(`+call("conference.mjs")+`.report()))()`)
	p.must(err)
	p.must(json.Unmarshal([]byte(text), &r))
	return r
}

func (p *phone) until(what string, holds func(seatReport) bool) {
	p.t.Helper()
	wait.Until(p.t, p.name+": "+what, func() bool { return holds(p.seat()) })
}

// hears waits for frames of each of some people that open, and for sound.
func (p *phone) hears(names ...string) {
	p.t.Helper()
	names = slices.Clone(names)
	p.until("the voices of "+strings.Join(names, ", "), func(r seatReport) bool {
		names = slices.DeleteFunc(names, func(n string) bool { return slices.Contains(r.Heard, n) })
		return len(names) == 0 && r.Energy > 1e-4
	})
}

// tone makes the microphone a sound that never pauses, and that a test can switch.
const tone = `{ const get = navigator.mediaDevices?.getUserMedia.bind(navigator.mediaDevices);
	if (get) navigator.mediaDevices.getUserMedia = async (wish) => {
		if (!wish.audio) return get(wish);
		(await get(wish)).getTracks().forEach((t) => t.stop());
		const context = new AudioContext(), source = new OscillatorNode(context, { frequency: 440 }), out = context.createMediaStreamDestination();
		window.loudness = new GainNode(context, { gain: 0.3 });
		source.connect(window.loudness).connect(out);
		source.start();
		return out.stream;
	};
	if (get) navigator.mediaDevices.getDisplayMedia = () => get({ video: true });
}`

// home is the page of the node that the tests share.
func home(t *testing.T) string {
	t.Helper()
	needWorld(t)
	return shared.box.PageURL()
}

// sitDown logs somebody in at a window of their own.
func sitDown(t *testing.T, b int, url, name string, o browser.PageOptions) *phone {
	t.Helper()
	o.Script = tone + o.Script
	page, err := shared.browsers[b].Page(o)
	if err != nil {
		t.Fatal(err)
	}
	p := &phone{t, name, page}
	t.Cleanup(func() {
		if t.Failed() {
			said, _ := browser.Eval[string](page, `(async () => document.querySelector('#conference')?.textContent + ' ' + JSON.stringify(`+call("conference.mjs")+`.report()))()`)
			t.Logf("%s: %s %q", name, said, p.Problems())
		}
		p.do(`fetch('/v1/session', { method: 'DELETE', headers: { 'X-Outrider': '1' }, signal: AbortSignal.timeout(2000) }).then(() => true)`)
		p.Close()
	})
	p.must(p.Open(url))
	p.must(p.Login(name, scenario.UserPassword))
	return p
}

// makeRoom makes a room of which p is the owner, once the others' keys are there.
func (p *phone) makeRoom(title string, others ...string) {
	p.t.Helper()
	list, _ := json.Marshal(others)
	wait.Until(p.t, "the room", func() bool {
		ok, err := browser.Eval[bool](p.Page, fmt.Sprintf(`(async () => { const api = %s;
			const members = (await api.call('GET', '/users')).users.filter((u) => u.has_keys && %s.includes(u.name)).map((u) => u.id);
			return members.length === %d && Boolean(await api.call('POST', '/rooms', { body: { title: %q, members } })); })()`, call("../lib/api.mjs"), list, len(others), title))
		p.must(err)
		return ok
	})
}

func (p *phone) press(selectors ...string) {
	p.t.Helper()
	for _, s := range selectors {
		p.must(p.Wait(s, fmt.Sprintf(`document.querySelector(%q)`, s)))
		p.must(p.Click(s))
	}
}

// openRoom opens a conversation from the list, also on a phone.
func (p *phone) openRoom(title string) {
	p.t.Helper()
	p.must(p.Go("#/chats"))
	p.must(p.Wait("the room "+title, fmt.Sprintf(`((a) => a && (a.click(), true))([...document.querySelectorAll('a[href^="#/chats/"]')].find((a) => a.textContent.includes(%q)))`, title)))
	p.must(p.Wait("the key to call it", `document.querySelector('#room-open') && document.querySelector('#conference-start')`))
}

// tile is the JavaScript of somebody's tile.
func tile(name string) string {
	return fmt.Sprintf(`[...document.querySelectorAll('.conf-tile.camera')].find((li) => li.querySelector('bdi').textContent === %q)`, name)
}

func (p *phone) moderate(name, key string) {
	p.t.Helper()
	p.must(p.Wait("the key for "+name, `((k) => k && (k.click(), true))(`+tile(name)+`?.querySelector('[data-focus="moderate"]'))`))
	p.press(key)
}

func (p *phone) digits() string {
	p.t.Helper()
	p.press("#conference-code")
	p.must(p.Wait("the digits", `/\d/.test(document.querySelector('#conference-digits')?.textContent)`))
	digits, err := browser.Eval[string](p.Page, `document.querySelector('#conference-digits').textContent`)
	p.must(err)
	p.look("code")
	p.do(`(document.querySelector('#conference-digits').closest('dialog').close(), true)`)
	return digits
}

// look holds what is on the screen to the rules of accessibility, and keeps a picture of it in the folder OUTRIDER_SHOTS.
func (p *phone) look(what string) {
	p.t.Helper()
	faults, err := p.Axe()
	p.must(err)
	for _, f := range faults {
		p.t.Errorf("%s, %s: %s", p.name, what, f)
	}
	if dir := os.Getenv("OUTRIDER_SHOTS"); dir != "" {
		p.must(p.SaveScreenshot(filepath.Join(dir, p.name+"-"+what+".png")))
	}
}

func (p *phone) calm() {
	p.t.Helper()
	for _, problem := range p.Problems() {
		p.t.Errorf("%s's page: %s", p.name, problem)
	}
}

var (
	desk   = browser.PageOptions{Width: 1100, Height: 700}
	pocket = browser.PageOptions{Width: 360, Height: 700, Mobile: true}
)

// newsHang leaves a page's next question for news unanswered, as one is that went from an
// address which is gone. Once the page has asked for a key, timers of more than 4 s stand still
// until it gives the question up: only the short timer for a missing key can end the wait.
const newsHang = `(() => { const real = window.fetch, later = window.setTimeout, held = [];
	window.setTimeout = (f, ms, ...more) => later(() => {
		if (ms > 4000 && window.hang?.asked && !window.hang.ended) held.push(() => f(...more));
		else f(...more);
	}, ms);
	window.fetch = (url, how) => {
		if (window.hang && url.endsWith('/boxes')) window.hang.asked = true;
		if (window.hang || !/seats.*after=/.test(url)) return real(url, how);
		window.hang = {};
		return new Promise((_, reject) => how.signal.addEventListener('abort', () => { window.hang.ended = true; held.forEach((f) => later(f)); reject(how.signal.reason); }));
	};
	return true; })()`

// Three people of a room: it rings, one comes late, all hear and see each other, the
// moderator mutes and removes, and the node forwards nothing that it could play.
func TestC01C03Conference(t *testing.T) {
	url := home(t)
	alice, bob, carol := sitDown(t, 0, url, "alice", desk), sitDown(t, 1, url, "bob", pocket), sitDown(t, 1, url, "carol", desk)
	alice.makeRoom("Ridge", "bob", "carol")
	alice.openRoom("Ridge")
	shared.idle(t)
	_, _ = os.Create(shared.tap())
	alice.press("#conference-start")
	alice.must(alice.Wait("the ways", `document.querySelector('#conference-voice')`))
	alice.look("ways")
	alice.press("#conference-voice")
	bob.must(bob.WaitText("is calling in"))
	bob.look("ring")
	bob.press("#conference-accept")
	carol.press("#conference-later")
	alice.hears("bob")
	bob.hears("alice")

	carol.openRoom("Ridge")
	carol.must(carol.Wait("the key to join", `document.querySelector('[data-conference]')`))
	carol.look("row")
	carol.press("[data-conference]")
	carol.hears("alice", "bob")
	alice.hears("carol")
	bob.hears("carol") // the digits cover all who speak
	if a, b := alice.digits(), bob.digits(); a != b {
		t.Errorf("alice reads %s, bob %s", a, b)
	}
	payloads := shared.payloads(t)
	for _, frame := range payloads { // 80 bytes, a seat, a tag, and a header that grows with the count alone
		if n := len(frame) - 80 - 4 - 16; n < 1 || n != headerSize(frame[4]) {
			t.Fatalf("a frame of speech has %d bytes", len(frame))
		}
	}
	if len(payloads) < 20 {
		t.Errorf("the node has forwarded %d frames", len(payloads))
	}

	bob.press("#conference-hand", "#conference-camera")
	alice.must(alice.Wait("bob's hand and picture", tile("bob")+`?.querySelector('.conf-hand') && `+tile("bob")+`.querySelector('video')?.videoWidth > 0`))
	alice.look("stage")
	bob.look("stage")
	bob.press("#conference-camera")
	carol.press("#conference-screen")
	bob.must(bob.Wait("carol's screen", `document.querySelector('.conf-tile.screen video')?.videoWidth > 0`))
	bob.look("screen")
	carol.press("#conference-screen")

	alice.moderate("bob", "#conference-hush")
	bob.must(bob.WaitText("A moderator has muted you"))
	carol.until("silence of bob", func(r seatReport) bool { return slices.Equal(r.Heard, []string{"alice"}) })
	bob.look("hushed")
	alice.moderate("bob", "#conference-hush")
	bob.press("#conference-mute:not(:disabled)")
	carol.hears("bob")

	bob.do(newsHang)
	alice.press("#conference-hand") // ends the question that he has open
	bob.must(bob.Wait("his next question", `window.hang`))
	alice.moderate("carol", "#conference-remove")
	carol.must(carol.WaitText("You were removed"))
	opened := bob.seat().Opened
	bob.until("alice under her new key", func(r seatReport) bool { return r.People == 2 && r.Opened > opened+75 })
	bob.must(bob.Wait("the end of the question that hung", `window.hang.ended`))
	bob.press("#conference-fold")
	bob.openRoom("Ridge")
	bob.look("bar")
	bob.press("#conference-bar-leave")
	alice.must(alice.WaitText("Nobody else is here"))
	alice.press("#conference-leave")
	carol.must(carol.Wait("the record", `document.querySelectorAll('.call-log').length === 2 && !document.querySelector('[data-conference]')`))
	shared.idle(t)
	for _, p := range []*phone{alice, bob, carol} {
		p.calm()
	}
}

// An open microphone that hears nothing costs no air, and the first sound after it is heard.
func TestC01PausesStayOffTheAir(t *testing.T) {
	url := home(t)
	alice, bob := sitDown(t, 0, url, "alice", desk), sitDown(t, 1, url, "bob", desk)
	alice.must(alice.OpenChat("bob"))
	alice.press("#conference-start", "#conference-voice")
	bob.press("#conference-accept")
	bob.hears("alice")
	alice.hears("bob")

	alice.do(`(window.loudness.gain.value = 0, true)`)
	var since seatReport
	alice.until("a second of bob's voice in which she sends nothing", func(r seatReport) bool {
		if r.Sealed != since.Sealed {
			since = r
		}
		return r.Opened > since.Opened+50
	})
	bob.until("her silence", func(r seatReport) bool { return len(r.Heard) == 0 })

	energy := bob.seat().Energy
	alice.do(`(window.loudness.gain.value = 0.3, true)`)
	bob.until("her voice again", func(r seatReport) bool { return slices.Contains(r.Heard, "alice") && r.Energy > energy+1e-3 })
	alice.press("#conference-leave")
	bob.press("#conference-leave")
	shared.idle(t)
	alice.calm()
	bob.calm()
}

// headerSize is the length of an SFrame header by its first byte.
func headerSize(config byte) int {
	n := 1
	for _, field := range []byte{config >> 4, config & 15} {
		if field >= 8 {
			n += int(field&7) + 1
		}
	}
	return n
}

// A browser that never calls the worker neither sends a voice nor plays one, and
// one whose keys are wrong plays nothing.
func TestC01ConferenceStaysClosed(t *testing.T) {
	const noTransform = `for (const end of [RTCRtpSender, RTCRtpReceiver]) Object.defineProperty(end.prototype, 'transform', { set() {} });
		window.opened = [];
		for (const [of, name, open] of [[MediaStreamTrack, 'enabled', true], [HTMLMediaElement, 'muted', false]]) {
			const { get, set } = Object.getOwnPropertyDescriptor(of.prototype, name);
			Object.defineProperty(of.prototype, name, { get, set(v) { if (v === open) window.opened.push(name); set.call(this, v); } });
		}`
	const wrongKeys = `{ const post = Worker.prototype.postMessage;
		Worker.prototype.postMessage = function (m, ...rest) { if (m.seated) m.seated.context[0] ^= 1; return post.call(this, m, ...rest); }; }`
	url := home(t)
	alice := sitDown(t, 0, url, "alice", desk)
	bob := sitDown(t, 1, url, "bob", browser.PageOptions{Script: noTransform})
	carol := sitDown(t, 1, url, "carol", browser.PageOptions{Script: wrongKeys})
	alice.must(alice.OpenChat("carol"))
	alice.press("#conference-start", "#conference-voice")
	carol.press("#conference-accept")
	for _, p := range []*phone{alice, carol} {
		p.must(p.WaitText("not heard: no key"))
		if r := p.seat(); r.Opened != 0 || r.Energy != 0 || r.Failed == 0 {
			t.Errorf("%s with wrong keys: %+v", p.name, r)
		}
	}
	if a, c := alice.digits(), carol.digits(); a == c {
		t.Errorf("both read %s", a)
	}
	alice.press("#conference-invite", ".conf-way[data-peer]")
	bob.press("#conference-accept")
	bob.must(bob.WaitText("was not encrypted"))
	if opened, err := browser.Eval[[]string](bob.Page, `window.opened`); err != nil || len(opened) > 0 {
		t.Errorf("without the worker the page has set %v: %v", opened, err)
	}
}

// A listener of a broadcast needs no microphone, and leaves with the presenter.
func TestC02Broadcast(t *testing.T) {
	url := home(t)
	alice := sitDown(t, 0, url, "alice", desk)
	bob := sitDown(t, 1, url, "bob", browser.PageOptions{Script: `navigator.mediaDevices.getUserMedia = () => Promise.reject(new Error('a listener is asked for a microphone'));`})
	alice.makeRoom("Orders", "bob")
	alice.openRoom("Orders")
	alice.press("#conference-start", "#conference-broadcast")
	bob.press("#conference-accept")
	bob.hears("alice")
	alice.must(alice.WaitText("Listening: 1"))
	bob.must(bob.Wait("no keys but one", `document.querySelectorAll('.conf-keys button').length === 1 && document.querySelector('#conference-notice').hidden`))
	alice.press("#conference-leave")
	bob.must(bob.WaitText("The conference is over"))
	alice.calm()
	bob.calm()
}

func TestABroadcastEndsIfItsRecordOvertakesTheSpeakersDeparture(t *testing.T) {
	const holdPolls = `{ const real = fetch;
		window.fetch = async (url, options) => {
			const response = await real(url, options);
			if (/seats.*after=/.test(url)) await window.held?.promise;
			return response;
		};
	}`
	url := home(t)
	alice := sitDown(t, 0, url, "alice", desk)
	bob := sitDown(t, 1, url, "bob", browser.PageOptions{Script: holdPolls})
	alice.makeRoom("Briefing", "bob")
	alice.openRoom("Briefing")
	alice.press("#conference-start", "#conference-broadcast")
	bob.press("#conference-accept")
	bob.hears("alice")
	bob.do(`(async () => {
		window.held = Promise.withResolvers();
		` + call("../model.mjs") + `.listen((type, m) => { if (m?.call?.status === 'completed') held.resolve(); });
		return true;
	})()`)
	alice.press("#conference-leave")
	bob.must(bob.WaitText("The conference is over"))
}
