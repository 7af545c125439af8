package cascade_test

import (
	"fmt"
	"sync"
	"testing"
	"time"

	"outrider/media/cascade"
)

// Video that is too much for a link must cost no speech, wherever its frames
// fall between those of the voice. No two frames are sent at the same instant,
// so the order of goroutines does not matter.
func TestVideoLeavesRoomForVoice(t *testing.T) {
	const (
		duration    = 21 * time.Second // includes a probe of the link's rate
		voiceFrames = int(duration / (60 * ms))
		videoFrames = int(duration / (40 * ms))
	)
	for _, c := range []struct{ rate, videoBytes int }{
		{24_000, 300}, {28_000, 600}, {32_000, 300}, {32_000, 600}, {40_000, 900}, {48_000, 1200}, {64_000, 1200}, {128_000, 1200},
	} {
		for _, voiceLag := range []time.Duration{ms, 15 * ms, 30 * ms, 45 * ms} {
			t.Run(fmt.Sprintf("%d bps, %d B, voice %v later", c.rate, c.videoBytes, voiceLag), func(t *testing.T) {
				inWorld(t, 2, func(t *testing.T, w *world) {
					w.chain(shape{Rate: c.rate, Delay: 50 * ms}, 0, 1)
					a, b := w.join(0), w.join(1)
					if err := b.Want(a.id, cascade.VideoLow, 0, true); err != nil {
						t.Fatal(err)
					}
					pass(5 * time.Second)
					var video sync.WaitGroup
					video.Go(func() { a.say(cascade.VideoLow, 0, c.videoBytes, videoFrames, 40*ms) })
					time.Sleep(voiceLag)
					a.talk(0, duration)
					video.Wait()
					pass(time.Second)
					voice := b.of(cascade.Voice, 0)
					if got := len(voice); got != voiceFrames {
						t.Errorf("%d voice frames arrived, want %d", got, voiceFrames)
					}
					if got, limit := slowest(voice), 400*ms; got > limit {
						t.Errorf("the slowest voice frame took %v, want at most %v", got, limit)
					}
					t.Logf("voice after %v at most; %d of %d video frames", slowest(voice), len(b.of(cascade.VideoLow, 0)), videoFrames)
				})
			})
		}
	}
}
