package rtc

import (
	"context"
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"net"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"outrider/field-tests/wait"
	"outrider/media"
	"outrider/media/rtc/rtctest"
	"outrider/mesh/identity"
)

// A guest is a member of a conference that talks and shows by itself, and keeps
// what it gets. Every frame names its sender and its track.
type guest struct {
	*rtctest.Member
	user  identity.UserID
	id    byte
	level atomic.Uint32
	sizes [4]atomic.Int32 // bytes in a frame, by track; zero stops a track of video
	stop  func()

	mu  sync.Mutex
	got []arrival
}

// An arrival is a packet without its bulk.
type arrival struct {
	rtctest.Packet
	from  byte
	track rtctest.Track
	key   bool // it is of a key frame
	first bool // of its frame
}

func userOf(id byte) identity.UserID { return identity.UserID{0xee, id} }

func newGuest(t testing.TB, id byte, o rtctest.MemberOptions) *guest {
	t.Helper()
	g := &guest{user: userOf(id), id: id, stop: func() {}}
	g.level.Store(rtctest.Silent)
	g.sizes[rtctest.Low].Store(int32(300 * min(o.Layers, 1)))
	g.sizes[rtctest.High].Store(int32(2200 * (o.Layers / 2)))
	o.Got = func(p rtctest.Packet) {
		b := p.Payload
		p.Payload = nil
		g.mu.Lock()
		defer g.mu.Unlock()
		g.got = append(g.got, arrival{p, b[1], rtctest.Track(b[2]), b[0]&1 == 0, b[3] == 0})
	}
	var err error
	if g.Member, err = rtctest.NewMember(o); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		g.stop()
		if err := g.Close(); err != nil {
			t.Error(err)
		}
	})
	return g
}

// frame has a head of four bytes for each packet that it makes.
func (g *guest) frame(t rtctest.Track, size int, key bool) []byte {
	b := make([]byte, size)
	for at := 0; at+4 <= size; at += 1100 {
		copy(b[at:], []byte{byte(boolInt(!key)), g.id, byte(t), byte(at / 1100)})
	}
	return b
}

// play sends until the guest is stopped. Key frames come only when asked for.
func (g *guest) play(speaks bool) {
	ctx, cancel := context.WithCancel(context.Background())
	var wg sync.WaitGroup
	g.stop = func() { cancel(); wg.Wait() }
	wg.Go(func() {
		tick := time.NewTicker(20 * time.Millisecond)
		defer tick.Stop()
		var served [4]int64
		for n := 0; ; n++ {
			select {
			case <-tick.C:
			case <-ctx.Done():
				return
			}
			if speaks {
				_ = g.Say(g.frame(rtctest.Voice, 80, false), uint8(g.level.Load())) // it may have been put out
			}
			for t := rtctest.Low; t <= rtctest.Screen && n%2 == 0; t++ {
				if size := int(g.sizes[t].Load()); size > 0 {
					asked := g.KeysAsked(t)
					_ = g.Show(t, g.frame(t, size, asked > served[t]))
					served[t] = asked
				}
			}
		}
	})
}

func (g *guest) arrivals() []arrival {
	g.mu.Lock()
	defer g.mu.Unlock()
	return slices.Clone(g.got)
}

// longestRun is the most packets of a track whose numbers have no gap, in whatever order they came.
func longestRun(list []arrival, t rtctest.Track) (longest int) {
	have := map[uint16]bool{}
	for _, a := range list {
		if a.track == t {
			have[a.Seq] = true
		}
	}
	for first := range have {
		for n := 0; !have[first-1] && have[first+uint16(n)]; n++ {
			longest = max(longest, n+1)
		}
	}
	return longest
}

// count counts the packets of one track of another guest.
func (g *guest) count(from *guest, t rtctest.Track) (n int) {
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, a := range g.got {
		n += boolInt(a.from == from.id && a.track == t)
	}
	return n
}

// gets waits for ten more packets of a track.
func (g *guest) gets(t *testing.T, from *guest, track rtctest.Track) {
	t.Helper()
	before := g.count(from, track)
	wait.Until(t, fmt.Sprintf("track %d of guest %d at guest %d", track, from.id, g.id), func() bool { return g.count(from, track) >= before+10 })
}

// lacks holds that a track comes to an end while another's voice goes on. On a busy
// machine much of it may still be under way: each track has a queue of its own.
func (g *guest) lacks(t *testing.T, from *guest, track rtctest.Track, clock *guest) {
	t.Helper()
	wait.Until(t, fmt.Sprintf("the end of track %d of guest %d at guest %d", track, from.id, g.id), func() bool {
		before := g.count(from, track)
		for range 3 {
			g.gets(t, clock, rtctest.Voice)
		}
		return g.count(from, track) == before
	})
}

// decodable holds that on each slot of video every change of track comes with a
// key frame, and that no number is left out or used twice.
func (g *guest) decodable(t *testing.T) {
	t.Helper()
	last := map[int]arrival{}
	for _, a := range g.arrivals() {
		if !a.Video {
			continue
		}
		b, begun := last[a.Slot]
		if (!begun || a.from != b.from || a.track != b.track) && (!a.key || !a.first) {
			t.Errorf("slot %d goes from %+v to %+v without a key frame", a.Slot, b, a)
		}
		if begun && (a.Seq != b.Seq+1 || int32(a.Stamp-b.Stamp) < 0) {
			t.Errorf("slot %d: %+v follows %+v", a.Slot, a, b)
		}
		last[a.Slot] = a
	}
}

// enter takes a new guest into the conference, by the way if one is given.
func (p *place) enter(id byte, o rtctest.MemberOptions, by ...func(answer string) string) *guest {
	p.t.Helper()
	g, answer := p.admit(id, o)
	for _, f := range by {
		answer = f(answer)
	}
	g.accept(p.t, answer)
	g.play(!o.NoVoice)
	return g
}

func (p *place) admit(id byte, o rtctest.MemberOptions) (*guest, string) {
	p.t.Helper()
	g := newGuest(p.t, id, o)
	offer, err := g.Offer()
	if err != nil {
		p.t.Fatal(err)
	}
	answer, err := p.Enter(p.t.Context(), theCall, g.user, media.Offer{SDP: offer, Loopback: true}, Rights{})
	if err != nil {
		p.t.Fatal(err)
	}
	return g, answer.SDP
}

func (g *guest) accept(t *testing.T, answer string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	if err := g.Accept(ctx, answer); err != nil {
		t.Errorf("%v\n%s", err, answer)
	}
}

// untapped is for places where too much passes to be kept.
func untapped(c *Config) {
	c.Tap, c.Gone = nil, nil
}

var candidateLine = regexp.MustCompile(`a=candidate:\S+ \d (udp|tcp) \d+ (\S+) (\d+) .*\r\n`)

// detour makes an answer name one way only, to another port of loopback.
func detour(answer, network string, port func(node string) int) string {
	return candidateLine.ReplaceAllStringFunc(answer, func(line string) string {
		m := candidateLine.FindStringSubmatch(line)
		if m[1] != network || m[2] != "127.0.0.1" || strings.Fields(line)[1] != "1" { // the library names each way twice, once for RTCP
			return ""
		}
		return fmt.Sprintf("a=candidate:1 1 %s 100 127.0.0.1 %d typ host%s\r\n", network, port(m[2]+":"+m[3]), map[string]string{"tcp": " tcptype passive"}[network])
	})
}

// A radio is the UDP way between one client and its node.
type radio struct {
	t    *testing.T
	loss atomic.Int32 // per cent, both ways
	rate atomic.Int64 // bit/s towards the client; what exceeds it is dropped

	near *net.UDPConn
	node string
	wg   sync.WaitGroup

	mu     sync.Mutex
	far    net.Conn
	client net.Addr
	lose   func(seq uint16) int // how often a packet of video is lost before it passes; may be nil
	lost   map[uint16]int
}

// plan sets which packets of video are lost from now on.
func (r *radio) plan(lose func(seq uint16) int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.lose, r.lost = lose, map[uint16]int{}
}

// losses counts the packets that the plan has lost at least once.
func (r *radio) losses() int {
	r.mu.Lock()
	defer r.mu.Unlock()
	return len(r.lost)
}

// passes decides the fate of a datagram. SRTP leaves the header readable. r.mu is held.
func (r *radio) passes(b []byte) bool {
	const rtpVersion, videoType = 2, 96
	if r.lose != nil && len(b) >= 12 && b[0]>>6 == rtpVersion && b[1]&0x7f == videoType {
		if seq := binary.BigEndian.Uint16(b[2:]); r.lost[seq] < r.lose(seq) {
			r.lost[seq]++
			return false
		}
	}
	return rand.Int32N(100) >= r.loss.Load()
}

func (r *radio) way(answer string) string {
	return detour(answer, "udp", func(node string) int {
		var err error
		if r.near, err = net.ListenUDP("udp", &net.UDPAddr{IP: net.IPv4(127, 0, 0, 1)}); err != nil {
			r.t.Fatal(err)
		}
		r.node = node
		r.move()
		r.t.Cleanup(func() { r.near.Close(); r.far.Close(); r.wg.Wait() })
		r.wg.Go(func() {
			for buf := make([]byte, 2000); ; {
				n, from, err := r.near.ReadFrom(buf)
				if err != nil {
					return
				}
				r.mu.Lock()
				if r.client = from; r.passes(buf[:n]) {
					_, _ = r.far.Write(buf[:n])
				}
				r.mu.Unlock()
			}
		})
		return r.near.LocalAddr().(*net.UDPAddr).Port
	})
}

// move gives the client another address, as the node sees it.
func (r *radio) move() {
	far, err := net.Dial("udp", r.node)
	if err != nil {
		r.t.Fatal(err)
	}
	r.mu.Lock()
	if r.far != nil {
		r.far.Close()
	}
	r.far = far
	r.mu.Unlock()
	r.wg.Go(func() {
		var free time.Time // when all that was taken has been sent
		for buf := make([]byte, 2000); ; {
			n, err := far.Read(buf)
			if err != nil {
				return
			}
			if rate, now := r.rate.Load(), time.Now(); rate > 0 {
				if free.Sub(now) > 200*time.Millisecond {
					continue
				}
				free = now.Add(max(free.Sub(now), 0) + time.Duration(int64(n+28)*8*int64(time.Second)/rate))
			}
			r.mu.Lock()
			if r.passes(buf[:n]) {
				_, _ = r.near.WriteTo(buf[:n], r.client)
			}
			r.mu.Unlock()
		}
	})
}
