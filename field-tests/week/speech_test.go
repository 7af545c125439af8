package week

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"outrider/field-tests/exercise"
	"outrider/node/api/wire"
)

const turnLength = 10 * time.Second

func upTo(n int) (all []int) {
	for i := range n {
		all = append(all, i)
	}
	return all
}

// A speechCase is a squad on one radio channel.
type speechCase struct {
	speechNet
	seed   uint64
	file   bool          // a photo is sent meanwhile
	within time.Duration // the p95 of each transmission; 0 if the channel is unfit for speech
}

var speechCases = map[string]speechCase{
	"twelve listeners": {speechNet: speechNet{Radio: exercise.Radio{Bps: 32_000, Loss: .05}, nodes: upTo(13)}, within: 2 * time.Second},
	"beside a file":    {speechNet: speechNet{Radio: exercise.Radio{Bps: 32_000, Loss: .05}, nodes: upTo(4)}, within: 2 * time.Second, file: true},
	"through a relay":  {speechNet: speechNet{Radio: exercise.Radio{Bps: 64_000, Loss: .05}, nodes: upTo(5), reach: 2}, within: 2 * time.Second},
	"too slow":         {speechNet: speechNet{Radio: exercise.Radio{Bps: 9600, Loss: .05}, nodes: upTo(3)}},
}

// drawSpeech draws a channel that carries speech with room to spare.
func drawSpeech(seed uint64) speechCase {
	r := rand.New(rand.NewPCG(seed, 2))
	c := speechCase{seed: seed, within: 3 * time.Second, file: r.IntN(3) == 0}
	c.nodes = upTo(2 + r.IntN(7))
	c.Bps = 48_000 << r.IntN(5)
	c.Keying = []time.Duration{0, 20, 50, 100}[r.IntN(4)] * time.Millisecond
	c.Loss = float64(r.IntN(4)) / 20
	c.Collisions = r.IntN(3) == 0
	if c.Bps > 48_000 && c.Keying <= 20*time.Millisecond && r.IntN(2) == 0 {
		c.reach = (len(c.nodes) + 1) / 2
	}
	return c
}

// TestSpeechOnOneChannel has a squad speak in turn, beside positions and FLASH messages. It plays
// the named cases and SPEECH_SEEDS drawn ones. A case of the form "13 32000 0 5" (nodes, bit/s,
// keying in ms, loss in per cent) in WEEK_RADIO is only measured against the target of 2 s.
func TestSpeechOnOneChannel(t *testing.T) {
	if name := os.Getenv(radioEnv); name != "" {
		playSpeech(t, speechCaseOf(t, name))
		return
	}
	t.Parallel()
	names := []string{"beside a file", "too slow"}
	if !testing.Short() {
		names = append(names, "twelve listeners", "through a relay", "seed 1", "seed 2")
	}
	if os.Getenv("SPEECH_SEEDS") != "" {
		names = nil
		for seed := range number(t, "SPEECH_SEEDS") {
			names = append(names, fmt.Sprint("seed ", seed+1))
		}
	}
	for _, name := range names {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			t.Log(radioProcess(t, "TestSpeechOnOneChannel", name))
		})
	}
}

func speechCaseOf(t *testing.T, name string) speechCase {
	if c, ok := speechCases[name]; ok {
		return c
	}
	var seed uint64
	if _, err := fmt.Sscanf(name, "seed %d", &seed); err == nil {
		return drawSpeech(seed)
	}
	var nodes, bps, keying, loss int
	if _, err := fmt.Sscan(name, &nodes, &bps, &keying, &loss); err != nil {
		t.Fatalf("case %q: %v", name, err)
	}
	radio := exercise.Radio{Bps: bps, Keying: time.Duration(keying) * time.Millisecond, Loss: float64(loss) / 100}
	return speechCase{speechNet: speechNet{Radio: radio, nodes: upTo(nodes)}, within: 2 * time.Second}
}

func playSpeech(t *testing.T, c speechCase) {
	fmt.Printf("%d nodes, %+v, reach %d, file %t\n", len(c.nodes), c.Radio, c.reach, c.file)
	withSpeechUnit(t, len(c.nodes), c.seed, func(u *speechUnit) {
		room := u.room(c.nodes)
		u.deploy([]*speechNet{&c.speechNet})
		u.watch(c.nodes)
		u.patrol(room, c.nodes)
		time.Sleep(time.Minute)
		closed := u.load(func() { time.Sleep(time.Minute) })[0]
		pages := u.listen(room, c.nodes)
		if c.within == 0 {
			u.checkRefusal(pages[0])
			return
		}
		var met time.Duration
		joining := u.load(func() { met = u.meet(pages, len(pages)) })[0]
		time.Sleep(15 * time.Second)
		silent := u.load(func() { time.Sleep(time.Minute) })[0]
		fmt.Printf("all listen after %v at %.0f %% airtime; closed %.1f %%, open and silent %.1f %%\n", met, joining, closed, silent)
		if silent > closed*1.3+2 {
			u.t.Errorf("an open channel takes %.1f %% of the airtime, want about the %.1f %% of a closed one", silent, closed)
		}
		if c.file {
			u.sendPhoto(room, c.Bps/8*40)
		}
		u.speakInTurn(room, pages, c.within)
		if c.file {
			u.awaitArrival(1, "photo.bin", 10*time.Minute)
		}
		if got := u.channel(0); got.UnfitForSpeech || got.AirtimeS["speech"] == 0 {
			u.t.Errorf("channel status = %+v, want one that is fit for speech and counts its airtime", got)
		}
	})
}

func (u *speechUnit) meet(pages []*exercise.Talker, listeners int) time.Duration {
	u.t.Helper()
	return u.await("the list of listeners", 90*time.Second, func() bool {
		return !slices.ContainsFunc(pages, func(p *exercise.Talker) bool { return p.Listeners() != listeners })
	})
}

func (u *speechUnit) channel(i int) wire.Channel {
	var status wire.Status
	u.insist(i, "GET", "status", nil, &status)
	return status.Channels[len(status.Channels)-1]
}

func (u *speechUnit) checkRefusal(p *exercise.Talker) {
	time.Sleep(time.Minute)
	if got := p.Speak(u.ctx, turnLength).Refusal; got != "busy slow" {
		u.t.Errorf("a press is answered with %q, want busy slow", got)
	}
	if got := u.channel(0); !got.UnfitForSpeech || !got.TalkOpen {
		u.t.Errorf("channel status = %+v, want unfit for speech with talk open", got)
	}
}

func (u *speechUnit) sendPhoto(room string, size int) {
	noise := make([]byte, size)
	_, _ = rand.NewChaCha8([32]byte{}).Read(noise)
	_, err := readBody(u.apis[0].Send(u.ctx, wire.Request{
		Method: "POST", Path: "/v1/files?name=photo.bin&in=" + room, Type: "application/octet-stream", Body: bytes.NewReader(noise), Size: int64(size),
	}))
	u.must(err)
	time.Sleep(5 * time.Second)
}

// speakInTurn has six transmissions, each with a FLASH from another node in its middle.
func (u *speechUnit) speakInTurn(room string, pages []*exercise.Talker, within time.Duration) {
	var spurts []exercise.Spurt
	var flashes, all exercise.Delays
	load := u.load(func() {
		for i := range 6 {
			text, due := fmt.Sprint("contact ", i, strings.Repeat(" north", 11)), time.Now().Add(4*time.Second)
			u.tasks.Go(func() {
				time.Sleep(time.Until(due))
				u.insist((5*i+1)%len(pages), "POST", "messages", object{"in": room, "text": text, "precedence": "flash"}, nil)
			})
			spurts = append(spurts, pages[i%len(pages)].Speak(u.ctx, turnLength))
			time.Sleep(turnLength)
			for k := range pages {
				if k != (5*i+1)%len(pages) {
					flashes = append(flashes, u.awaitArrival(k, text, time.Minute).Sub(due))
				}
			}
		}
	})
	for _, s := range spurts {
		all = append(all, u.checkSpurt(s, pages, within)...)
	}
	slices.Sort(flashes)
	slices.Sort(all)
	fmt.Printf("speech median %v, p95 %v; FLASH p95 %v; airtime %.0f %%\n", all.Percentile(50), all.Percentile(95), flashes.Percentile(95), load[0])
	if got := flashes.Percentile(90); got > 5*time.Second {
		u.t.Errorf("FLASH during speech takes %v (p90), want 5 s at most", got)
	}
}

// checkSpurt wants a transmission live at all listeners, and confirmed by them.
func (u *speechUnit) checkSpurt(s exercise.Spurt, pages []*exercise.Talker, within time.Duration) exercise.Delays {
	u.t.Helper()
	delays := s.Delays(pages)
	fmt.Printf("  p95 %v, most %v, confirmed by %d\n", delays.Percentile(95), delays.Percentile(100), s.Confirmations())
	switch {
	case s.Refusal != "":
		u.t.Errorf("the speaker is told %q, want to stay on the air", s.Refusal)
	case delays.Percentile(95) > within:
		u.t.Errorf("speech is %v late (p95), want %v at most", delays.Percentile(95), within)
	case s.Confirmations() < len(pages)-2:
		u.t.Errorf("%d of %d listeners confirm, want all but one at least", s.Confirmations(), len(pages)-1)
	}
	return delays
}

// TestSpeechInACompany has two platoons on nets of their own, a command net between their leaders,
// and a staff node on a wire to the first leader.
func TestSpeechInACompany(t *testing.T) {
	if os.Getenv(radioEnv) == "" {
		t.Parallel()
		t.Log(radioProcess(t, t.Name(), "company"))
		return
	}
	withSpeechUnit(t, 7, 1, func(u *speechUnit) {
		first, second, across := []int{0, 1, 2}, []int{3, 4, 5}, []int{1, 4, 5, 6}
		rooms := []string{u.room(first), u.room(second), u.room(across)}
		platoon := exercise.Radio{Bps: 256_000, Loss: .05}
		command := &speechNet{Radio: exercise.Radio{Bps: 32_000, Loss: .05}, nodes: []int{0, 3}}
		u.deploy([]*speechNet{{Radio: platoon, nodes: first}, {Radio: platoon, nodes: second}, command}, [2]int{0, 6})
		a, b := u.listen(rooms[0], first), u.listen(rooms[1], second)
		u.meet(slices.Concat(a, b), 3)
		time.Sleep(15 * time.Second)

		before := u.channel(0).AirtimeS["speech"]
		for i, platoon := range [][]*exercise.Talker{a, a, b} {
			s := platoon[i].Speak(u.ctx, turnLength)
			time.Sleep(turnLength)
			u.checkSpurt(s, platoon, time.Second)
		}
		if got := u.channel(0).AirtimeS["speech"] - before; got > .2 {
			u.t.Errorf("talk within the platoons takes %.1f s of the command net, want none", got)
		}

		all := u.listen(rooms[2], across)
		fmt.Println("the company listens after", u.meet(all, len(all)))
		for _, p := range all {
			s := p.Speak(u.ctx, turnLength)
			time.Sleep(turnLength)
			u.checkSpurt(s, all, 2*time.Second)
		}
	})
}
