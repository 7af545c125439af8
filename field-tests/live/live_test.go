package live

import (
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"os/exec"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"outrider/field-tests/linkemu"
	"outrider/field-tests/netns"
	"outrider/field-tests/scenario"
)

func TestMain(m *testing.M) {
	if role := os.Getenv(roleEnv); role != "" {
		fmt.Fprintln(os.Stderr, inCall(os.Args[2], role))
		os.Exit(1)
	}
	os.Exit(netns.Main(func() int {
		code := m.Run()
		scenario.Clean()
		return code
	}))
}

// Limits on delay, in real time. They need a machine that is otherwise idle, as in make field.
const (
	maxRelayedDelay    = 250 * time.Millisecond // p95 over two hops of 75 ms
	maxHealingGap      = 3 * time.Second        // silence after the relay is lost
	maxDelayBesideFile = 400 * time.Millisecond // p95 at 64 kb/s, during a file transfer
	maxFlashDelay      = 3 * time.Second        // a FLASH message beside that speech and file
	maxFirstSpeech     = 10 * time.Second       // until speech is heard, if links must be opened first
	maxNextSpeech      = 500 * time.Millisecond // the same after a silence, with the links still open
)

// A unit is nodes on one radio. The first talks, the last listens, and those
// between are the program as it is shipped.
type unit struct {
	testing.TB
	ctx   context.Context
	world *netns.World
	boxes map[string]*scenario.Box
	ear   *scenario.Box
}

func newUnit(t testing.TB, profile, broadcast, duplex string, names []string, apart ...[2]string) *unit {
	ctx, cancel := context.WithTimeout(t.Context(), 15*time.Minute)
	t.Cleanup(cancel)
	u := &unit{TB: t, ctx: ctx, boxes: map[string]*scenario.Box{}}
	u.world = netns.New(t, linkemu.Scenario{Nodes: names, Nets: []linkemu.Net{{Name: "air", Subnet: "10.79.0.0/24", Duplex: duplex, Rate: 10e6, DelayMS: 1}}})
	for _, pair := range apart {
		u.must(u.world.Cut("air", pair[0], pair[1]))
	}
	r := scenario.NewRig(t)
	for i, name := range names {
		b := r.Alone(name, scenario.Binary(t), u.world.Addr(name, "air").String(), nil)
		role := map[int]string{0: "mouth", len(names) - 1: "ear"}[i]
		b.Launch = func(cmd *exec.Cmd) error {
			if role != "" {
				cmd.Path, cmd.Env = "/proc/self/exe", append(os.Environ(), roleEnv+"="+role)
			}
			return u.world.Node(name).Do(cmd.Start)
		}
		_, err := b.Init(ctx)
		u.must(err)
		b.Broadcast = broadcast
		u.must(b.Configure(profile, ""))
		u.boxes[name], u.ear = b, b
	}
	first := u.boxes[names[0]]
	u.must(first.CreateNetwork(ctx, "unit"))
	u.must(first.HostUser(ctx, names[0]))
	for i, name := range names[1:] {
		inv, err := first.Invite(ctx, name, u.boxes[names[max(i-1, 0)]].GossipAddr(), u.boxes[names[i]].GossipAddr())
		u.must(err)
		u.must(u.boxes[name].Join(ctx, inv))
	}
	for _, name := range names {
		u.must(u.boxes[name].Up(ctx))
	}
	t.Cleanup(func() {
		for line := range strings.Lines(u.logOf(first)) {
			if strings.HasPrefix(line, "way") || t.Failed() {
				t.Log(strings.TrimSpace(line))
			}
		}
	})
	return u
}

func (u *unit) press() { u.must(syscall.Kill(u.boxes["alice"].Pid(), syscall.SIGUSR1)) }

// speak has the mouth begin, and tells when it was first heard.
func (u *unit) speak() time.Duration {
	began := time.Now()
	u.press()
	u.must(scenario.Poll(u.ctx, "a voice", func() (bool, error) { return len(u.heard(began)) > 0, nil }))
	return u.heard(began)[0].heard.Sub(began)
}

func (u *unit) links(name string) int {
	links, err := u.boxes[name].API.Links(u.ctx)
	u.must(err)
	return len(slices.DeleteFunc(links, func(l scenario.Link) bool { return !l.Up }))
}

func (u *unit) awaitLinks(name string, n int) {
	u.must(scenario.Poll(u.ctx, fmt.Sprint(name, " to have ", n, " links"), func() (bool, error) { return u.links(name) == n, nil }))
}

func (u *unit) must(err error) {
	u.Helper()
	if err != nil {
		u.Fatal(err)
	}
}

func (u *unit) logOf(b *scenario.Box) string {
	raw, err := os.ReadFile(b.Log())
	u.must(err)
	return string(raw)
}

func (u *unit) narrow(rate, delayMS, loss float64) {
	u.must(u.world.Apply(linkemu.Change{Net: "air", Rate: &rate, DelayMS: &delayMS, Loss: &loss}))
}

type frame struct {
	number      int
	sent, heard time.Time
}

func (u *unit) heard(since time.Time) (all []frame) {
	seen := map[int]bool{}
	for line := range strings.Lines(u.logOf(u.ear)) {
		var seq int
		var sent, heard int64
		if n, _ := fmt.Sscanf(line, "heard %d %d %d\n", &seq, &sent, &heard); n != 3 || time.Unix(0, sent).Before(since) {
			continue
		}
		if seen[seq] {
			u.Errorf("frame %d came twice", seq)
		}
		seen[seq], all = true, append(all, frame{seq, time.Unix(0, sent), time.Unix(0, heard)})
	}
	return all
}

// listen tells how the voice came through that was spoken in the next while.
func (u *unit) listen(what string, d time.Duration) (share float64, p95, gap time.Duration) {
	began := time.Now()
	var all []frame
	u.must(scenario.Poll(u.ctx, "the voice to go on", func() (bool, error) {
		all = u.heard(began)
		return len(all) > 0 && all[len(all)-1].sent.Sub(began) > d, nil
	}))
	var delays []time.Duration
	last := began
	for _, f := range all {
		delays, gap, last = append(delays, f.heard.Sub(f.sent)), max(gap, f.sent.Sub(last)), f.sent
	}
	slices.Sort(delays)
	byNumber := func(a, b frame) int { return a.number - b.number }
	// Count from the last frame before the period, so that an outage at its start is a loss too.
	earlier := slices.DeleteFunc(u.heard(time.Time{}), func(f frame) bool { return !f.sent.Before(began) })
	spoken := slices.MaxFunc(all, byNumber).number - slices.MaxFunc(earlier, byNumber).number
	share, p95 = float64(len(all))/float64(spoken), delays[len(delays)*95/100]
	u.Logf("%s: %.0f %% of the frames, 95 %% of them within %v, the longest gap %v", what, 100*share, p95.Round(time.Millisecond), gap.Round(time.Millisecond))
	return share, p95, gap
}

// checkDelay fails a test if the delay is above its limit. A benchmark reports the delay instead.
func (u *unit) checkDelay(metric string, got, limit time.Duration) {
	u.Helper()
	if b, ok := u.TB.(*testing.B); ok {
		b.ReportMetric(float64(got.Milliseconds()), metric)
	} else if got > limit {
		u.Errorf("%s = %d, want at most %d", metric, got.Milliseconds(), limit.Milliseconds())
	}
}

func (u *unit) received(name string) int64 {
	_, rx := u.world.Bytes(name, "air")
	return rx
}

func voiceOutlivesARelay(t testing.TB) {
	u := newUnit(t, "wifi", "off", "full", []string{"alice", "bob", "carol", "dave"}, [2]string{"alice", "dave"})
	u.awaitLinks("bob", 3)
	u.awaitLinks("carol", 3)
	u.speak()
	u.narrow(256_000, 75, 0.025) // 300 ms and 5 % from end to end
	u.listen("while the nodes learn of it", 8*time.Second)
	bob, carol := u.received("bob"), u.received("carol")
	share, p95, _ := u.listen("through a relay", 10*time.Second)
	if share < 0.88 {
		t.Error("too many frames are lost")
	}
	u.checkDelay("p95-ms", p95, maxRelayedDelay)
	relay := "bob"
	if u.received("carol")-carol > u.received("bob")-bob {
		relay = "carol"
	}
	u.must(u.world.Cut("air", relay, ""))
	u.boxes[relay].Kill()
	_, _, gap := u.listen("the relay is lost", 6*time.Second)
	u.checkDelay("gap-ms", gap, maxHealingGap)
}

func voiceAndFlashPassAFile(t testing.TB, broadcast string) {
	u := newUnit(t, "radio", broadcast, "half", []string{"alice", "bob"})
	u.awaitLinks("bob", 1)
	alice, bob := u.boxes["alice"].API, u.boxes["bob"].API
	_, err := alice.Login(u.ctx, "alice", scenario.UserPassword)
	u.must(err)
	to, err := bob.Login(u.ctx, "bob", scenario.UserPassword)
	u.must(err)
	arrives := func(text, precedence string) time.Duration {
		u.must(scenario.Poll(u.ctx, "the message to be taken", func() (bool, error) {
			err := alice.Do(u.ctx, "POST", "/v1/messages", map[string]string{"to": to.ID, "text": text, "precedence": precedence}, nil)
			return err == nil, err
		}))
		began := time.Now()
		u.must(scenario.Poll(u.ctx, "the message", func() (bool, error) {
			inbox, err := bob.Inbox(u.ctx)
			return slices.ContainsFunc(inbox, func(m scenario.Message) bool { return m.Text != nil && *m.Text == text }), err
		}))
		return time.Since(began)
	}
	arrives("radio check", "routine")
	u.narrow(64_000, 20, 0.05)
	u.speak()
	_, err = alice.SendFile(u.ctx, to.ID, "noise.bin", io.LimitReader(rand.NewChaCha8([32]byte{}), 1<<20))
	u.must(err)
	u.listen("while the nodes learn of it", 10*time.Second)
	before := u.received("bob")
	share, p95, _ := u.listen("beside a file", 15*time.Second)
	if share < 0.88 {
		t.Error("too many frames are lost")
	}
	u.checkDelay("p95-ms", p95, maxDelayBesideFile)
	rate := (u.received("bob") - before) * 8 / 15
	took := arrives("contact north", "flash")
	t.Logf("%d b/s come to the listener in all; FLASH in %v", rate, took.Round(time.Millisecond))
	u.checkDelay("flash-ms", took, maxFlashDelay)
	if rate < 20_000 {
		t.Error("the voice keeps the file out")
	}
	inbox, err := bob.Inbox(u.ctx)
	u.must(err)
	if slices.ContainsFunc(inbox, func(m scenario.Message) bool { return m.File != nil && m.File.Complete }) {
		t.Error("FLASH has waited for the file")
	}
}

func voiceCrossesABroadcastChannel(t testing.TB) {
	u := newUnit(t, "lan", "on", "half", []string{"alice", "bob", "carol"}, [2]string{"alice", "carol"})
	u.awaitLinks("bob", 2)
	u.narrow(128_000, 20, 0.02)
	if strings.Contains(u.logOf(u.boxes["bob"]), "link up") {
		t.Error("a link before anybody needs one")
	}
	first := u.speak()
	t.Logf("heard %v after the join", first)
	u.checkDelay("first-ms", first, maxFirstSpeech)
	if share, _, _ := u.listen("through a relay", 10*time.Second); share < 0.8 {
		t.Error("too many frames are lost")
	}
}

// A radio's links close after a minute without a frame.
func netWakesIdleRadios(t testing.TB) {
	u := newUnit(t, "radio", "off", "half", []string{"alice", "bob", "carol"}, [2]string{"alice", "carol"})
	u.awaitLinks("bob", 2)
	u.narrow(64_000, 20, 0)
	u.awaitLinks("bob", 0)
	first := u.speak()
	u.press()
	before := u.received("bob")
	for end := time.Now().Add(100 * time.Second); time.Now().Before(end); time.Sleep(time.Second) {
		if u.links("bob") != 2 {
			t.Fatal("a link between listeners has closed")
		}
	}
	bytes, second := u.received("bob")-before, u.speak()
	t.Logf("heard %v after the join; %d B to the relay in 100 s of silence; then heard after %v", first, bytes, second)
	u.checkDelay("first-ms", first, maxFirstSpeech)
	u.checkDelay("second-ms", second, maxNextSpeech)
}
