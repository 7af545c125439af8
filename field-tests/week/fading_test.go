package week

import (
	"fmt"
	"math"
	"math/rand/v2"
	"net/netip"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"outrider/field-tests/exercise"
)

const (
	columnNodes = 6
	liveWithin  = 2 * time.Second // speech that takes longer is not live
	// untilGraded is how long the grades need to follow the stretch. At a beacon a second, a link that
	// delivers half its frames is still graded good after 45 s in one case of ten, and after 90 s in one of 750.
	untilGraded = 90 * time.Second
	// nominalRange is the distance, in metres, at which the mean power is just enough for a receiver.
	// It is that of 802.11b at 20 dBm, with 40 dB of loss in the first metre and a threshold of -92 dBm.
	nominalRange = 251
)

// A column is nodes in a line, on one radio channel that fades.
type column struct {
	gap    float64 // metres between two nodes
	louder float64 // dB by which every second node sends with more power
	sharp  bool    // no frame crosses more than one gap
}

var columns = map[string]column{
	"lucky":      {gap: 160},              // 96 % of the frames cross one gap, and 5 % two
	"control":    {gap: 160, sharp: true}, // the same without the lucky frames
	"half":       {gap: 120},              // 99 % and 51 %
	"stretched":  {gap: 190},              // 86 % and 0.2 %
	"asymmetric": {gap: 160, louder: 6},   // three gaps: 10 % from a loud node, and nothing back
}

// delivery returns the chance that a frame arrives. Power falls with the third power of the
// distance, and fades as in Nakagami's model with m = 3.
func (c column) delivery(from, to int) float64 {
	if c.sharp && max(from-to, to-from) > 1 {
		return 0
	}
	distance := c.gap * math.Abs(float64(from-to))
	gain := math.Pow(10, c.louder*float64(from%2)/10)
	x := 3 * math.Pow(distance/nominalRange, 3) / gain
	return math.Exp(-x) * (1 + x + x*x/2)
}

// stretch moves the nodes of a net to their places. Each senses the carriers within three gaps.
func (c column) stretch(n *speechNet, seed uint64) {
	fade := rand.New(rand.NewPCG(seed, 3))
	n.reach = 3
	n.tune()
	n.channel.Block(func(from, to int, _ netip.Addr) bool { return fade.Float64() >= c.delivery(from, to) })
}

// TestSpeechAlongAFadingColumn has the two ends of a column speak in turn, over five hops. It plays
// each column with SPEECH_SEEDS seeds, or one.
func TestSpeechAlongAFadingColumn(t *testing.T) {
	if kind := os.Getenv(radioEnv); kind != "" {
		var name string
		var seed uint64
		if _, err := fmt.Sscan(kind, &name, &seed); err != nil {
			t.Fatalf("case %q: %v", kind, err)
		}
		playColumn(t, columns[name], seed)
		return
	}
	t.Parallel()
	seeds := uint64(1)
	if os.Getenv("SPEECH_SEEDS") != "" {
		seeds = number(t, "SPEECH_SEEDS")
	}
	for name := range columns {
		if testing.Short() && name != "lucky" {
			continue
		}
		for seed := range seeds {
			kind := fmt.Sprint(name, " ", seed+1)
			t.Run(kind, func(t *testing.T) {
				t.Parallel()
				t.Log(radioProcess(t, "TestSpeechAlongAFadingColumn", kind))
			})
		}
	}
}

func playColumn(t *testing.T, c column, seed uint64) {
	withSpeechUnit(t, columnNodes, seed, func(u *speechUnit) {
		net := &speechNet{Radio: exercise.Radio{Bps: 1_000_000, Collisions: true}, nodes: upTo(columnNodes)}
		room := u.room(net.nodes)
		u.deploy([]*speechNet{net})
		pages := u.listen(room, net.nodes)
		u.meet(pages, len(pages))
		c.stretch(net, seed)
		time.Sleep(untilGraded)

		var spurts []exercise.Spurt
		load := u.load(func() {
			for i := range 12 {
				spurts = append(spurts, pages[i%2*(columnNodes-1)].Speak(u.ctx, turnLength))
				time.Sleep(turnLength)
			}
		})
		var all exercise.Delays
		for _, s := range spurts {
			all = append(all, s.Delays(pages)...)
			fmt.Printf("  live by node:%s; confirmed by %d %s\n", liveByNode(s, pages), s.Confirmations(), s.Refusal)
			if s.Refusal != "" {
				u.t.Errorf("the speaker is told %q, want to stay on the air", s.Refusal)
			}
		}
		slices.Sort(all)
		fmt.Printf("%.1f %% live; p95 %v; airtime %.1f %%\n", percentLive(all), all.Percentile(95), load[0])
		if got := percentLive(all); got < 99 {
			u.t.Errorf("%.1f %% of the speech is heard within %v, want 99 %%", got, liveWithin)
		}
	})
}

// percentLive is 0 if nothing was spoken.
func percentLive(sorted exercise.Delays) float64 {
	live, _ := slices.BinarySearch(sorted, liveWithin+1)
	return 100 * float64(live) / float64(max(len(sorted), 1))
}

func liveByNode(s exercise.Spurt, pages []*exercise.Talker) string {
	var text strings.Builder
	for i := range pages {
		if delays := s.Delays(pages[i : i+1]); len(delays) > 0 {
			fmt.Fprintf(&text, " %3.0f", percentLive(delays))
		} else {
			text.WriteString("   -") // the speaker
		}
	}
	return text.String()
}
