package broadcast

import (
	"testing"
	"time"
)

// The frames of this test carry 1,280 bytes of a file in 1,431 on the air, which is 89 %.
func TestAFileBetweenTwoNodesFillsTheChannel(t *testing.T) {
	const size, wantPercent = 1_000_000, 82
	for name, r := range map[string]radio{
		"radio":     {nodes: 2, bps: 64_000},
		"satellite": {nodes: 2, bps: 256_000, delay: 300 * time.Millisecond},
	} {
		for seed := range uint64(3) {
			w := newWorld(t, r, seed)
			w.run(time.Minute)
			took := w.await(5*time.Minute, w.all[0].share(size)...)
			got := 100 * 8 * size / took.Seconds() / float64(r.bps)
			if got < wantPercent {
				t.Errorf("%s, seed %d: the file has %.1f %% of the rate, want %d %%", name, seed, got, wantPercent)
			}
			if w.longestWait > sec {
				t.Errorf("%s, seed %d: a frame has waited %v in the radio, want a second at most", name, seed, w.longestWait)
			}
		}
	}
}

func TestOneHearerEchoesAFile(t *testing.T) {
	const size, echoSize = 400_000, 9
	for name, deaf := range map[string]bool{"all hear": false, "the lowest name is deaf": true} {
		w := newWorld(t, radio{nodes: 8, bps: 64_000}, 1)
		w.run(time.Minute)
		sender, first := w.all[0], w.all[0].near.all[0].name
		w.deaf = func(from, to int) bool { return deaf && from == 0 && w.all[to].cfg.Self == first }
		before := w.bytes[kindEcho]
		sender.share(size)
		for range 45 {
			w.run(sec)
			if sender.pacer.stalls > 0 {
				t.Fatalf("%s: the sender has stalled at %v", name, w.now)
			}
		}
		if got, most := (w.bytes[kindEcho]-before)/echoSize, size/echoEvery; !deaf && got > most {
			t.Errorf("%s: %d echoes, want %d at most", name, got, most)
		}
	}
}

func TestLateTimersDoNotSlowAFileBetweenTwoNodes(t *testing.T) {
	const frames, air = 100, 40 * time.Millisecond
	p, now := pacer{share: twoNodeShare}, Time(0)
	for range frames {
		p.sent(now, air, 1)
		now = p.own + air/4
	}
	if most := frames*air*100/twoNodeShare + air/4; now > most {
		t.Errorf("%d frames take %v, want %v at most", frames, now, most)
	}
}
