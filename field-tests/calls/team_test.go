//go:build field

package calls

import (
	"errors"
	"fmt"
	"os"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"outrider/field-tests/browser"
	"outrider/field-tests/browser/engines"
	"outrider/field-tests/linkemu"
	"outrider/field-tests/netns"
	"outrider/field-tests/scenario"
	"outrider/field-tests/wait"
)

// A team is three nodes on an emulated medium: alice and dave at alpha, bob at bravo, carol
// at charlie. Alpha and charlie hear each other only through bravo. Each node has a cable
// to this machine, where the browsers run.
type team struct {
	t     *testing.T
	world *netns.World
	boxes [3]*scenario.Box
}

var nodeNames = []string{"alpha", "bravo", "charlie"}

func must(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

func newTeam(t *testing.T) *team {
	needWorld(t)
	ctx, r := t.Context(), scenario.NewRig(t)
	m := &team{t: t, world: netns.New(t, linkemu.Scenario{Seed: 1, Nodes: nodeNames, Nets: []linkemu.Net{{Name: "air", Subnet: "10.77.0.0/24", Duplex: "full", Rate: 50e6, DelayMS: 1}}})}
	must(t, m.world.Cut("air", "alpha", "charlie"))
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	here := fmt.Sprintf("/proc/%d/task/%d/ns/net", os.Getpid(), unix.Gettid())
	for i, name := range nodeNames {
		node := m.world.Node(name)
		must(t, node.Do(func() error {
			return errors.Join(ip("link", "add", "desk", "type", "veth", "peer", "name", name), ip("link", "set", name, "netns", here),
				ip("addr", "add", fmt.Sprintf("10.9.%d.1/24", i), "dev", "desk"), ip("link", "set", "desk", "up"))
		}), ip("addr", "add", fmt.Sprintf("10.9.%d.2/24", i), "dev", name), ip("link", "set", name, "up"))
		t.Cleanup(func() { _ = ip("link", "del", name) })
		b := r.Alone(name, shared.box.Bin, m.world.Addr(name, "air").String(), node.Do)
		_, err := b.Init(ctx)
		must(t, err, os.WriteFile(b.Dir+"/outrider.toml", fmt.Appendf(nil, "[gossip]\nlisten = %q\n[mesh]\nbroadcast = \"off\" # standing links are shaped and cut here\nlisten = [\"%s:%d\"]\n[page]\nlisten = [\"127.0.0.1\", \"10.9.%d.1\"]\n", b.GossipAddr(), b.IP, b.Mesh, i), 0o640))
		m.boxes[i] = b
	}
	alpha := m.boxes[0]
	must(t, alpha.CreateNetwork(ctx, "eagle"), alpha.HostUser(ctx, "alice"), alpha.HostUser(ctx, "dave"))
	for i, name := range []string{"bob", "carol"} {
		link, err := alpha.Invite(ctx, name, m.boxes[i].GossipAddr(), alpha.GossipAddr())
		must(t, err, m.boxes[i+1].Join(ctx, link))
	}
	for _, b := range m.boxes {
		must(t, b.Up(ctx))
	}
	for i, name := range []string{"bob", "carol"} {
		must(t, scenario.Poll(ctx, name+"'s node to have met the network", func() (bool, error) {
			_, err := m.boxes[i+1].API.Login(ctx, name, scenario.UserPassword)
			return err == nil, err
		}))
	}
	return m
}

func (m *team) url(node int) string { return fmt.Sprintf("https://10.9.%d.1:7443/", node) }

func (m *team) shape(rate, delayMS, loss float64) {
	must(m.t, m.world.Apply(linkemu.Change{Net: "air", Rate: &rate, DelayMS: &delayMS, Loss: &loss}))
}

// back waits until p opens speech again, and logs how long that took.
func (m *team) back(what string, p *phone) {
	m.t.Helper()
	const frames = 50 // a second: some were on their way
	begun, before := time.Now(), p.seat()
	p.until("speech after "+what, func(r seatReport) bool {
		if r.Connections != before.Connections || r.Opened < before.Opened { // a new connection counts anew, a moment later
			before.Connections, before.Opened = r.Connections, 0
		}
		return r.Opened >= before.Opened+frames
	})
	m.t.Logf("%s: %s hears again after %v", what, p.name, (time.Since(begun) - frames*20*time.Millisecond).Round(100*time.Millisecond))
}

// openPerson opens the conversation with somebody whose keys have to come from another node first.
func (p *phone) openPerson(name string) {
	p.t.Helper()
	wait.Until(p.t, "the keys of "+name, func() bool {
		ok, err := browser.Eval[bool](p.Page, `(async () => (await `+call("../lib/api.mjs")+`.call('GET', '/users')).users.some((u) => u.has_keys && u.name === '`+name+`'))()`)
		p.must(err)
		return ok
	})
	p.must(p.OpenChat(name))
}

// A call of two through a node between them, on a poor link; where no link is left for a voice the caller is told, and offered a memo.
func TestC01TeamCallOfTwo(t *testing.T) {
	m := newTeam(t)
	alice, carol := sitDown(t, 0, m.url(0), "alice", pocket), sitDown(t, 1, m.url(2), "carol", desk)
	alice.openPerson("carol")
	m.shape(256e3, 75, 0.025) // over both links 300 ms there and back, and 5 % lost
	alice.press("#call-start")
	carol.press("#call-accept")
	heard(t, 150, alice, carol)
	for _, p := range []*phone{alice, carol} {
		wait.Until(t, "sound at "+p.name, func() bool { r, _ := p.report(); return r.Energy > 1e-4 })
	}
	a, _ := alice.report()
	if c, _ := carol.report(); a.Code != c.Code {
		t.Errorf("alice has %+v, carol %+v", a, c)
	}
	must(t, m.world.Cut("air", "bravo", "charlie"))
	cut := time.Now()
	alice.must(alice.WaitText("No link to the other side"))
	t.Logf("a cut: said after %v", time.Since(cut).Round(100*time.Millisecond))
	must(t, m.world.Heal("air", "bravo", "charlie"))
	a, _ = alice.report()
	heard(t, a.Opened+50, alice)
	hangUp(alice, carol)

	must(t, m.world.Cut("air", "bravo", "charlie"))
	pressed := time.Now()
	alice.press("#call-start")
	alice.must(alice.Wait("the memo", `document.querySelector('#call-memo')`))
	t.Logf("no link: said after %v", time.Since(pressed).Round(100*time.Millisecond))
	alice.look("memo")
	alice.press("#call-memo")
	alice.must(alice.Wait("the recording", `document.querySelector('#voice-send')`))
}

// Four browsers, one of them Firefox, on three nodes, and all that can happen to them.
func TestC01TeamConference(t *testing.T) {
	m := newTeam(t)
	alice, bob, carol := sitDown(t, 0, m.url(0), "alice", desk), sitDown(t, 1, m.url(1), "bob", pocket), sitDown(t, 1, m.url(2), "carol", desk)
	dave := engines.Firefox(t)
	dave.Login(m.url(0), "dave")
	daveHas := func(what, condition string) {
		t.Helper()
		dave.Until(what, `((r) => r?.stage && `+condition+`)(`+call("conference.mjs")+`.report())`)
	}
	davePresses := func(key string) {
		t.Helper()
		dave.Until(key, `((e) => e && (e.click(), true))(document.querySelector('`+key+`'))`)
	}
	alice.makeRoom("Ridge", "bob", "carol", "dave")
	for _, p := range []*phone{alice, bob, carol} {
		p.openRoom("Ridge")
	}
	alice.press("#conference-start", "#conference-voice")
	davePresses("#conference-accept")
	alice.hears("dave") // one node
	daveHas("alice's voice", `r.heard.includes('alice') && r.energy > 1e-4`)
	daveHas("more of his voice than a pause lets through", `r.sealed > 200`)
	davePresses("#conference-camera")
	alice.until("dave's picture", func(r seatReport) bool { return r.Decoded > 5 })
	davePresses("#conference-camera")
	bob.press("[data-conference]")
	bob.hears("alice", "dave") // two
	davePresses("#conference-mute")
	carol.press("[data-conference]")
	carol.hears("alice", "bob") // three
	alice.hears("bob", "carol")
	carol.press("#conference-camera")
	daveHas("carol's voice and picture", `r.heard.includes('carol') && r.decoded > 5`)
	alice.look("four")
	carol.press("#conference-camera")
	if a, c := alice.digits(), carol.digits(); a != c {
		t.Errorf("alice reads %s, carol %s", a, c)
	}
	bob.press("#conference-mute")

	m.shape(256e3, 75, 0.025)
	m.back("256 kb/s, 5 % loss and 300 ms", carol)
	sent, got := alice.seat().Sealed, carol.seat().Opened
	alice.until("ten seconds of speech", func(r seatReport) bool { return r.Sealed >= sent+500 })
	share := float64(carol.seat().Opened-got) / float64(alice.seat().Sealed-sent)
	if t.Logf("on that link carol opens %.0f %% of alice's frames", 100*share); share < 0.85 {
		t.Error("that is too few")
	}
	m.shape(50e6, 1, 0)

	must(t, ip("addr", "flush", "dev", "charlie"), ip("addr", "add", "10.9.2.77/24", "dev", "charlie"))
	m.back("a new address", carol)

	// The way round bravo has no link yet: its ends have never been in each other's reach.
	must(t, m.world.Heal("air", "alpha", "charlie"))
	m.boxes[1].Kill()
	m.back("a node that was killed", carol)
	alice.until("bob to be gone", func(r seatReport) bool { return r.People == 3 })
	m.back("the new keys", carol)

	must(t, m.world.Cut("air", "alpha", "charlie"))
	alice.until("carol to be gone", func(r seatReport) bool { return r.People == 2 })
	must(t, m.world.Heal("air", "alpha", "charlie"))
	m.back("a link that was cut", carol)
	alice.hears("carol")

	rule(t, m.boxes[0], "--tcp-only", "on")
	carol.until("voices over TCP", func(r seatReport) bool { return r.Protocol == "tcp" && slices.Contains(r.Heard, "alice") })
	daveHas("voices over TCP", `r.protocol === 'tcp' && r.heard.includes('carol')`)
	rule(t, m.boxes[0], "--audio", "off")
	carol.must(carol.WaitText("A new policy allows you no calls"))
}

// Mouth to ear is the time from a sound at one page's microphone track to the other's
// loudspeaker track, through one node. A real microphone and loudspeaker add their own.
func TestC01TeamMouthToEar(t *testing.T) {
	url := home(t)
	alice, bob := sitDown(t, 0, url, "alice", desk), sitDown(t, 1, url, "bob", desk)
	alice.must(alice.OpenChat("bob"))
	alice.press("#conference-start", "#conference-voice")
	bob.press("#conference-accept")
	bob.hears("alice")
	bob.press("#conference-mute")
	bob.until("the buffer to settle", func(r seatReport) bool { return r.Opened > 250 })
	// Both browsers read one clock. Alice goes from quiet to loud, so that she is forwarded all the time.
	bob.do(`(async () => { const context = new AudioContext(), ear = new AnalyserNode(context, { fftSize: 256 }), wave = new Float32Array(256);
		for (const el of ` + call("conference.mjs") + `.voices()) context.createMediaStreamSource(el.srcObject).connect(ear);
		let loud = true;
		window.onsets = [];
		setInterval(() => { ear.getFloatTimeDomainData(wave); const peak = Math.max(...wave); if (!loud && peak > 0.3) window.onsets.push(Date.now()); if (peak > 0.3 || peak < 0.15) loud = peak > 0.3; }, 2);
		return true; })()`)
	said, err := browser.Eval[[]int](alice.Page, `(async () => { const at = [], pause = () => new Promise((r) => setTimeout(r, 500));
		for (let i = 0; i < 15; i++) { window.loudness.gain.value = 0.08; await pause(); window.loudness.gain.value = 0.6; at.push(Date.now()); await pause(); }
		return at; })()`)
	must(t, err)
	came, err := browser.Eval[[]int](bob.Page, `window.onsets`)
	must(t, err)
	var delays []int
	for _, at := range said {
		if i, _ := slices.BinarySearch(came, at); i < len(came) && came[i]-at < 1000 {
			delays = append(delays, came[i]-at)
		}
	}
	if slices.Sort(delays); len(delays) < len(said)/2 {
		t.Fatalf("%d of %d sounds were heard", len(delays), len(said))
	}
	t.Logf("mouth to ear: median %d ms of %s", delays[len(delays)/2], strings.Trim(fmt.Sprint(delays), "[]"))
}
