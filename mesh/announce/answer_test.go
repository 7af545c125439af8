package announce

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"outrider/mesh/here"
	"outrider/mesh/identity"
)

// A lan is running Announcers on a Medium, in virtual time.
type lan struct {
	t *testing.T

	mu    sync.Mutex
	hosts []*host
}

// A host is one node of a lan. The lan's lock guards its fields.
type host struct {
	id    identity.NodeID
	addr  netip.Addr
	inbox chan heardPacket

	place  int // hosts hear those at the same place
	deaf   bool
	known  map[identity.NodeID]bool
	missed []identity.NodeID
	search time.Duration
	skew   time.Duration
	thin   bool
	quiet  bool

	found map[identity.NodeID]bool
	sent  [][]byte
}

type heardPacket struct {
	data []byte
	from netip.Addr
}

// never is a pace at which no regular announcement follows the first ones.
const never = 1000 * time.Hour

func locked[T any](l *lan, get func() T) T {
	l.mu.Lock()
	defer l.mu.Unlock()
	return get()
}

func (l *lan) change(do func()) {
	l.mu.Lock()
	defer l.mu.Unlock()
	do()
}

// group starts n hosts that are in contact with each other, at a place of their own.
func (l *lan) group(n int, pace time.Duration) (group []*host) {
	l.change(func() {
		place := len(l.hosts)
		for i := place; i < place+n; i++ {
			group = append(group, &host{
				id: identity.NodeID{byte(i), 1}, addr: netip.AddrFrom4([4]byte{192, 0, 2, byte(i + 1)}), inbox: make(chan heardPacket, 1024),
				place: place, known: map[identity.NodeID]bool{}, found: map[identity.NodeID]bool{},
			})
		}
		l.hosts = append(l.hosts, group...)
		for _, h := range group {
			for _, o := range group {
				if o != h {
					h.known[o.id] = true
				}
			}
		}
	})
	for _, h := range group {
		l.run(h, pace)
	}
	return group
}

func (l *lan) run(h *host, pace time.Duration) {
	a, err := Open(Config{
		Self: h.id, MeshPort: 7411, Pace: pace, Log: slog.New(slog.DiscardHandler),
		On:     func(here.Addr) bool { return true },
		Keys:   func() [][]byte { return [][]byte{secret(1)} },
		Known:  func(id identity.NodeID) bool { return locked(l, func() bool { return h.known[id] }) },
		Around: func() int { return locked(l, func() int { return len(h.known) }) },
		Missed: func() []identity.NodeID { return locked(l, func() []identity.NodeID { return h.missed }) },
		Search: func() time.Duration { return locked(l, func() time.Duration { return h.search }) },
		Clock:  func() time.Time { return locked(l, func() time.Time { return time.Now().Add(h.skew) }) },
		Thin:   func(string) bool { return locked(l, func() bool { return h.thin }) },
		Quiet:  func(string) bool { return locked(l, func() bool { return h.quiet }) },
		Found:  func(f Found) { l.change(func() { h.found[f.Node] = true }) },
		Medium: &Medium{Iface: "air", Addr: netip.PrefixFrom(h.addr, 24), Recv: h.recv, Send: func(b []byte) error {
			l.change(func() { l.send(h, b) })
			return nil
		}},
	})
	if err != nil {
		l.t.Fatal(err)
	}
	go func() { _ = a.Run(l.t.Context()) }()
}

func (l *lan) send(from *host, packet []byte) {
	from.sent = append(from.sent, packet)
	for _, h := range l.hosts {
		if h != from && h.place == from.place && !h.deaf {
			h.inbox <- heardPacket{packet, from.addr}
		}
	}
}

func (h *host) recv(ctx context.Context) ([]byte, netip.Addr, error) {
	select {
	case p := <-h.inbox:
		return p.data, p.from, nil
	case <-ctx.Done():
		return nil, netip.Addr{}, ctx.Err()
	}
}

// settle lets the first announcements pass, and the time for which they are echoed.
func (l *lan) settle() { time.Sleep(2 * numberLife) }

// count returns how many packets some hosts send in a period.
func (l *lan) count(period time.Duration, hosts ...*host) int {
	total := func() (n int) {
		for _, h := range hosts {
			n += len(h.sent)
		}
		return n
	}
	before := locked(l, total)
	time.Sleep(period)
	return locked(l, total) - before
}

func onLAN(t *testing.T, play func(*testing.T, *lan)) {
	synctest.Test(t, func(t *testing.T) { play(t, &lan{t: t}) })
}

func TestASearchIsAnsweredOnceByAGroup(t *testing.T) {
	for _, size := range []int{1, 3, 30} {
		t.Run(fmt.Sprint(size), func(t *testing.T) {
			onLAN(t, func(t *testing.T, l *lan) {
				post, vehicle := l.group(size, never), l.group(1, never)[0]
				l.settle()
				l.change(func() { vehicle.place, vehicle.search = post[0].place, time.Minute })
				if answers := l.count(lookTime+maxAnswerWait, post...); answers != 1 {
					t.Errorf("got %d answers, want 1", answers)
				}
				if found := locked(l, func() int { return len(vehicle.found) }); found != 1 {
					t.Errorf("the vehicle has found %d nodes, want 1", found)
				}
			})
		})
	}
}

func TestANodeThatHasNotNoticedTheAbsenceAnswersACall(t *testing.T) {
	onLAN(t, func(t *testing.T, l *lan) {
		pair := l.group(2, never)
		post, vehicle := pair[0], pair[1]
		l.settle()
		l.change(func() { vehicle.search = time.Second })
		if answers := l.count(time.Minute, post); answers != 0 {
			t.Errorf("a node in contact got %d answers, want 0", answers)
		}
		l.change(func() {
			vehicle.known = map[identity.NodeID]bool{{9}: true} // it is not alone, which would restart its announcements
			vehicle.missed = []identity.NodeID{post.id}
		})
		time.Sleep(2 * time.Second)
		if !locked(l, func() bool { return vehicle.found[post.id] }) {
			t.Error("the called node is not found within 2 s")
		}
	})
}

func TestOnlyACurrentAnnouncementIsAnswered(t *testing.T) {
	for name, c := range map[string]struct {
		age, skew time.Duration
		want      int
	}{
		"current":           {0, 0, 1},
		"a slow clock":      {0, -20 * time.Second, 1},
		"a wrong clock":     {0, time.Hour, 0},
		"a recording":       {dateTolerance + time.Second, 0, 0},
		"an old recording":  {30 * 24 * time.Hour, 0, 0},
		"a clock behind it": {0, -time.Minute, 0},
	} {
		t.Run(name, func(t *testing.T) {
			onLAN(t, func(t *testing.T, l *lan) {
				post := l.group(1, never)[0]
				l.settle()
				packet, err := seal(secret(1), announcement{node: identity.NodeID{7}, mesh: 7411, date: dateOf(time.Now().Add(-c.age))})
				if err != nil {
					t.Fatal(err)
				}
				l.change(func() { post.skew = c.skew })
				for _, want := range []int{c.want, 0} { // the second copy is a replay
					post.inbox <- heardPacket{packet, netip.MustParseAddr("192.0.2.99")}
					if got := l.count(time.Second, post); got != want {
						t.Errorf("got %d answers, want %d", got, want)
					}
				}
				if found := locked(l, func() int { return len(post.found) }); found != 0 {
					t.Errorf("found %d nodes without an echo, want 0", found)
				}
			})
		})
	}
}

func TestNodesWithWrongClocksStillMeet(t *testing.T) {
	onLAN(t, func(t *testing.T, l *lan) {
		post, vehicle := l.group(1, never)[0], l.group(1, never)[0]
		l.settle()
		l.change(func() {
			vehicle.place, vehicle.skew, vehicle.search, post.search = post.place, time.Hour, time.Second, time.Second
		})
		time.Sleep(lookTime + 3*time.Second)
		if !locked(l, func() bool { return vehicle.found[post.id] && post.found[vehicle.id] }) {
			t.Error("two nodes that search have not found each other")
		}
	})
}

func TestAnEchoIsAnsweredWhateverItsDate(t *testing.T) {
	now, peer := start(), identity.NodeID{7}
	post := newTalker(Config{
		Self: identity.NodeID{1}, Pace: never, Keys: func() [][]byte { return [][]byte{secret(1)} },
		Known: func(identity.NodeID) bool { return true }, Around: func() int { return 1 },
	})
	own, err := post.nextPacket(now, secret(1))
	if err != nil {
		t.Fatal(err)
	}
	for echo, want := range map[number]int{callTo(post.self): 0, numberOf(own): 1} {
		packet, err := seal(secret(1), announcement{node: peer, mesh: 7411, echoes: [maxEchoes]number{echo}, date: dateOf(now.Add(time.Hour))})
		if err != nil {
			t.Fatal(err)
		}
		post.hear(now, "air", packet)
		if got := len(post.dueAnswers(now.Add(maxAnswerWait))); got != want {
			t.Errorf("the echo %x gets %d answers, want %d", echo, got, want)
		}
	}
}

func TestANodeThatHearsNoAnswerGetsFew(t *testing.T) {
	onLAN(t, func(t *testing.T, l *lan) {
		const pace, period = 10 * time.Second, 10 * time.Minute
		post, vehicle := l.group(1, pace)[0], l.group(1, never)[0]
		l.settle()
		l.change(func() { vehicle.place, vehicle.deaf, vehicle.search = post.place, true, time.Second })
		time.Sleep(period)
		answers := 0
		for _, packet := range locked(l, func() [][]byte { return post.sent }) {
			if said, _, _ := open([][]byte{secret(1)}, packet); said.date == 0 {
				answers++
			}
		}
		if most := answerBurst + int(period/pace); answers < answerBurst || answers > most {
			t.Errorf("got %d answers, want %d to %d", answers, answerBurst, most)
		}
	})
}

func TestInventedNodesGetFewAnswers(t *testing.T) {
	onLAN(t, func(t *testing.T, l *lan) {
		post := l.group(1, never)[0]
		l.settle()
		const seconds, perSecond = 60, 8
		answers := 0
		for i := range seconds * perSecond {
			packet, err := seal(secret(1), announcement{node: identity.NodeID{7, byte(i >> 8), byte(i)}, mesh: 7411, date: dateOf(time.Now())})
			if err != nil {
				t.Fatal(err)
			}
			post.inbox <- heardPacket{packet, netip.MustParseAddr("192.0.2.99")}
			answers += l.count(time.Second/perSecond, post)
		}
		if most := allAnswersBurst + seconds; answers < seconds/2 || answers > most {
			t.Errorf("got %d answers, want %d to %d", answers, seconds/2, most)
		}
	})
}

func TestThinAndQuietInterfacesGetNoSearchAndNoAnswer(t *testing.T) {
	for name, restrict := range map[string]func(*host){"thin": func(h *host) { h.thin = true }, "quiet": func(h *host) { h.quiet = true }} {
		t.Run(name, func(t *testing.T) {
			onLAN(t, func(t *testing.T, l *lan) {
				post, vehicle := l.group(1, never)[0], l.group(1, never)[0]
				l.settle()
				l.change(func() {
					restrict(post)
					vehicle.place, vehicle.search, post.search = post.place, time.Second, time.Second
				})
				if sent := l.count(time.Minute, post); sent != 0 {
					t.Errorf("sent %d packets, want 0", sent)
				}
			})
		})
	}
}

func TestALargeGroupSharesItsSearch(t *testing.T) {
	onLAN(t, func(t *testing.T, l *lan) {
		all := l.group(50, never)
		l.settle()
		l.change(func() {
			for _, h := range all {
				h.search = time.Second
			}
		})
		time.Sleep(10 * time.Second) // all begin in the same instant
		const seconds = 60
		// Within a pause, the others' packets that a node has heard, and its own.
		if sent, most := l.count(seconds*time.Second, all...), seconds*(enoughSearchers+1); sent < seconds || sent > most {
			t.Errorf("50 nodes sent %d packets in a minute, want %d to %d", sent, seconds, most)
		}
		l.change(func() {
			for _, h := range all {
				h.search = 0
			}
		})
		if sent := l.count(time.Minute, all...); sent != 0 {
			t.Errorf("sent %d packets after the end of the search, want 0", sent)
		}
	})
}

func TestNeighboursOnAnotherInterfaceDoNotCoverASearch(t *testing.T) {
	var s searcher
	now := start()
	s.due(now, time.Second, func() time.Duration { return 0 })
	for i := range enoughSearchers {
		s.overhear(now, "eth0", identity.NodeID{byte(i)})
	}
	if lan, radio := s.covered("eth0"), s.covered("radio0"); !lan || radio {
		t.Errorf("covered: the LAN %v and the radio %v, want true and false", lan, radio)
	}
}

func TestAGroupThatGetsTheSameMailDoesNotSearchAtOnce(t *testing.T) {
	const size = 50
	now, moments := start(), map[time.Time]bool{}
	for range size {
		c := Config{
			Pace: never, Keys: func() [][]byte { return [][]byte{secret(1)} },
			Around: func() int { return size - 1 }, Search: func() time.Duration { return time.Second },
		}
		a := &Announcer{c: c, talk: newTalker(c)}
		a.talk.next = now.Add(never)
		a.announceIfDue(now)
		if wait := a.search.next.Sub(now); wait > maxAnswerWait {
			t.Fatalf("the next search is in %v, want the first within %v", wait, maxAnswerWait)
		}
		moments[a.search.next] = true
	}
	if len(moments) < size/2 {
		t.Errorf("%d nodes begin to search at %d moments, want at least %d", size, len(moments), size/2)
	}
}

// asking returns a current announcement of a made-up node.
func asking(t *testing.T, node int, now time.Time) []byte {
	t.Helper()
	packet, err := seal(secret(1), announcement{node: identity.NodeID{7, byte(node >> 8), byte(node)}, mesh: 7411, date: dateOf(now)})
	if err != nil {
		t.Fatal(err)
	}
	return packet
}

func TestAnAnswerWaitsLongerAmongManyStrangers(t *testing.T) {
	const strangers = 30
	var longest time.Duration
	for range 20 {
		p := &party{now: start()}
		g := p.add(1, secret(1))
		for i := range strangers {
			p.play(asking(t, i, p.now.Add(-time.Hour)), nil) // heard, but not answered
		}
		p.play(asking(t, strangers, p.now), nil)
		longest = max(longest, g.answers.due.Sub(p.now))
	}
	if longest < maxAnswerWait/4 || longest > maxAnswerWait {
		t.Errorf("the longest wait is %v, want %v to %v", longest, maxAnswerWait/4, maxAnswerWait)
	}
}

func TestStrangersThatStartTogetherShareTheirAnswers(t *testing.T) {
	onLAN(t, func(t *testing.T, l *lan) {
		const size = 40
		for range size {
			h := l.group(1, never)[0]
			l.change(func() { h.place = 0 })
		}
		time.Sleep(3 * time.Second)
		asks, answers := 0, 0
		for _, h := range l.hosts {
			for _, packet := range locked(l, func() [][]byte { return h.sent }) {
				if said, _, _ := open([][]byte{secret(1)}, packet); said.date == 0 {
					answers++
				} else {
					asks++
				}
			}
		}
		if answers == 0 || answers > asks {
			t.Errorf("%d announcements got %d answers, want some, and at most one each", asks, answers)
		}
	})
}

func TestACrowdDoesNotRenewTheAnswersOfANode(t *testing.T) {
	p := &party{now: start()}
	g := p.add(1, secret(1))
	answers := 0
	for range 2 * answerBurst { // within one pace
		p.play(asking(t, 0, p.now), nil)
		p.now = p.now.Add(maxAnswerWait)
		answers += len(g.dueAnswers(p.now))
		for i := range maxHeard {
			p.play(asking(t, 1+i, p.now.Add(-time.Hour)), nil)
		}
	}
	if answers != answerBurst {
		t.Errorf("got %d answers, want %d", answers, answerBurst)
	}
}

func TestAllNodesThatAskTogetherAreAnswered(t *testing.T) {
	p := &party{now: start()}
	g := p.add(1, secret(1))
	waiting := map[number]bool{}
	for i := range 2*maxEchoes + 1 {
		packet := asking(t, i, p.now)
		waiting[numberOf(packet)] = true
		p.play(packet, nil)
	}
	for _, a := range g.dueAnswers(p.now.Add(maxAnswerWait)) {
		for _, n := range a.echoes {
			delete(waiting, n)
		}
	}
	if len(waiting) != 0 {
		t.Errorf("%d nodes got no answer, want 0", len(waiting))
	}
}

func TestAnAnswerGoesOnlyToTheInterfaceThatAsked(t *testing.T) {
	for from, want := range map[string][]int{"192.0.2.9": {1}, "198.51.100.9": {2}, "203.0.113.9": {1, 2}} {
		var got []int
		w := &groupSocket{
			group: group4,
			write: func(_ []byte, index int, _ net.Addr) error { got = append(got, index); return nil },
			on: []here.Addr{
				{IP: netip.MustParseAddr("192.0.2.1"), Bits: 24, Iface: "eth0", Index: 1},
				{IP: netip.MustParseAddr("198.51.100.1"), Bits: 24, Iface: "wlan0", Index: 2},
			},
		}
		c := Config{
			Pace: never, Keys: func() [][]byte { return [][]byte{secret(1)} },
			Known: func(identity.NodeID) bool { return false }, Around: func() int { return 1 },
		}
		a := &Announcer{c: c, talk: newTalker(c), sockets: []*groupSocket{w}}
		a.talk.next = time.Now().Add(never)
		a.hear(w, netip.MustParseAddr(from), asking(t, 0, time.Now()))
		a.announceIfDue(time.Now().Add(maxAnswerWait))
		if !slices.Equal(got, want) {
			t.Errorf("%s is answered on the interfaces %v, want %v", from, got, want)
		}
	}
}

func TestARecordingThatTheCacheHasForgottenFindsNobody(t *testing.T) {
	p := &party{now: start()}
	g := p.add(1, secret(1))
	peer := identity.NodeID{2, 1}
	exchange := func() []byte {
		p.now = p.now.Add(time.Second)
		own, err := g.nextPacket(p.now, secret(1))
		if err != nil {
			t.Fatal(err)
		}
		echo, err := seal(secret(1), announcement{node: peer, mesh: 7411, echoes: [maxEchoes]number{numberOf(own)}})
		if err != nil {
			t.Fatal(err)
		}
		p.play(echo, nil)
		if g.found[peer].IsZero() {
			t.Fatal("a new echo finds nobody, want its sender")
		}
		clear(g.found)
		return echo
	}
	recording := exchange()
	for range maxPast {
		p.play(asking(t, 0, p.now), nil)
	}
	p.play(recording, nil)
	if len(g.found) != 0 {
		t.Errorf("the recording finds %d nodes, want 0", len(g.found))
	}
	exchange()
}
