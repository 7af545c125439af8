package week

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"net"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"outrider/field-tests/exercise"
	"outrider/field-tests/modems"
	"outrider/field-tests/takclient"
	"outrider/mesh/airtime"
	simair "outrider/mesh/sim/air"
	"outrider/node"
	"outrider/node/api/wire"
	"outrider/node/config"
	"outrider/node/home"
)

const (
	positionEvery = 10 * time.Second // as the share and the TAK bridge are set
	fixEvery      = 2 * time.Second  // from the phone and the TAK client
	positionBytes = 750              // as the ledger charges one

	// The limits hold on a LAN without any radio, which each seed checks first.
	oldestOnLAN   = positionEvery + 3*fixEvery
	slowestTick   = 4 * time.Second
	slowestListed = 11 * time.Minute // lists on a fast path are 10 minutes apart
)

// A pathLayout says which radios a LAN of four nodes gets. A fifth node may leave it as a patrol.
type pathLayout struct {
	packet bool // serial radios rather than IP radios
	bps    int
	gate   int // the only node on the LAN with a radio; -1 if all have one
	patrol bool
}

const patrolNode = 4

func drawPathLayout(seed uint64) pathLayout {
	r := rand.New(rand.NewPCG(seed, 0))
	l := pathLayout{packet: seed%2 == 0, bps: 4800, gate: -1, patrol: r.IntN(2) == 0}
	if l.packet {
		l.bps = 1200 << r.IntN(3)
	}
	if seed%4 >= 2 {
		l.gate, l.patrol = r.IntN(patrolNode), true
	}
	return l
}

func (l pathLayout) hasRadio(node int) bool {
	return l.gate < 0 || node == l.gate || node == patrolNode
}

// TestPathSeeds has two people on a LAN exchange positions, TAK positions and texts, which a third
// node archives. A spare radio or a radio to a patrol must slow none of that. If the LAN then
// fails, positions keep to their share of the radio from the start.
func TestPathSeeds(t *testing.T) {
	eachSeed(t, "PATH", 4, 0, func(t *testing.T, seed uint64) {
		layout := drawPathLayout(seed)
		fmt.Printf("seed %d: %+v\n", seed, layout)
		home.SealAtFloor()
		dir, pool := scratch(t), newRealTimePool()
		defer pool.close()
		synctest.Test(t, func(t *testing.T) {
			time.Sleep(time.Until(began))
			s := newPathSite(t, seed, layout, dir, pool)
			for _, b := range s.boards {
				defer s.halt(b)
				s.must(b.up())
			}
			s.nameArchive()
			s.startSharing()
			defer func() { s.tak.Close() }()
			s.checkLAN("without a radio")
			s.addRadios()
			s.checkLAN("with the radio")
			s.checkLists()
			if layout.gate < 0 {
				s.checkFailover()
				s.joinLAN()
				time.Sleep(2 * time.Minute)
				s.checkLAN("after the LAN has returned")
			}
		})
	})
}

// A pathSite is the nodes of a pathLayout. The sender shares a live position with the recipient,
// whose TAK client reports to the sender.
type pathSite struct {
	*twoSites
	layout pathLayout
	ip     *exercise.Channel
	fitted bool // the IP radios are there from the next start on

	takIdentity takclient.Identity
	tak         *takclient.Client
}

func newPathSite(t *testing.T, seed uint64, layout pathLayout, dir string, pool realTimePool) *pathSite {
	r := &radioUnit{t: t, channel: modems.NewAir(t, simair.Config{Seed: seed})}
	u, err := newUnit(t.Context(), filepath.Join(dir, "unit"), names[:patrolNode+1])
	r.must(err)
	r.world, err = newWorld(Config{Seed: seed}, u, dir, pool, slog.New(slog.DiscardHandler))
	r.must(err)
	r.begin = time.Now()
	p := r.people
	s := &pathSite{layout: layout, ip: exercise.NewChannel(len(p), seed)}
	s.twoSites = &twoSites{radioUnit: r, borderA: p[0], keeper: p[1], sender: p[2], recipient: p[3], records: map[string]int{}, files: map[string][]byte{}}
	s.ip.Tune(exercise.Radio{Bps: layout.bps}, func(int, int) bool { return true })
	for i, b := range r.boards {
		s.equip(i, b)
	}
	return s
}

func (s *pathSite) equip(i int, b *board) {
	serial := s.channel.Serial(s.layout.bps)
	b.adjustOptions = func(o *node.Options, l *nodeRun) {
		o.Config.Mesh = config.Default().Mesh
		o.Config.ATAK.Enabled = b == s.recipient.board
		o.Config.ATAK.ShareWith = []string{s.sender.name + " " + surname}
		o.Config.ATAK.IntervalS = int(positionEvery / time.Second)
		var interfaces []node.Interface
		if s.fitted && s.layout.hasRadio(i) {
			interfaces = append(interfaces, radioOn(s.ip, "air", i))
		}
		o.Around.Interfaces = func() []node.Interface { return interfaces }
		o.Around.Radio = func(ctx context.Context, _ string) (io.ReadWriteCloser, error) { return serial.Open(ctx) }
		l.tak = newMemSocket()
		o.Around.ListenTAK = func(addr string) (net.Listener, error) {
			if strings.HasSuffix(addr, ":8089") {
				return l.tak, nil
			}
			return newMemSocket(), nil
		}
	}
}

func (s *pathSite) startSharing() {
	var pkg []byte
	s.post(s.recipient, "atak/clients", object{"name": s.recipient.name + " " + surname, "password": userPassword, "host": "127.0.0.1"}, &pkg)
	var err error
	s.takIdentity, err = takclient.Import(pkg)
	s.must(err)
	s.connectTAK()
	s.move()
	s.post(s.sender, "locations/live", object{"to": s.recipient.id.String(), "for_s": 8 * 3600, "every_s": positionEvery / time.Second, "source": "device"}, nil)
}

// connectTAK replaces the connection, which the node closes when the client is silent.
func (s *pathSite) connectTAK() {
	if s.tak != nil {
		s.tak.Close()
	}
	var err error
	s.tak, err = takclient.Dial(s.t.Context(), takclient.Options{
		Identity: s.takIdentity, Stream: "127.0.0.1:8089", UID: "ANDROID-0123456789abcdef", Callsign: s.recipient.name, Proto: true,
		Dial: func(ctx context.Context, _, _ string) (net.Conn, error) {
			return s.recipient.board.running().tak.dial(ctx)
		},
	})
	s.must(err)
}

func (s *pathSite) move() {
	lat := latitude + time.Since(s.begin).Hours()/10
	s.must(s.sender.request(apiCall{method: "PUT", path: "/v1/locations/live/position", body: object{"lat": lat, "lon": longitude, "accuracy_m": 8}}, nil))
	s.must(s.tak.Position(lat, longitude))
}

func (s *pathSite) joinLAN() {
	groups := make([]int, len(s.boards))
	if s.layout.patrol {
		groups[patrolNode] = 1
	}
	s.partition(groups)
}

// addRadios returns when the radios hear each other, and the nodes have had time to learn the nets.
func (s *pathSite) addRadios() {
	radios := 0
	s.fitted = !s.layout.packet
	for i, b := range s.boards {
		if !s.layout.hasRadio(i) {
			continue
		}
		radios++
		if s.layout.packet {
			s.must(b.running().socket.request(s.t.Context(), apiCall{method: "POST", path: "/v1/radios", body: object{"kind": "serial", "device": "/dev/simulated", "baud": s.layout.bps}}, nil))
			continue
		}
		s.must(b.down())
		s.must(b.up())
		s.must(b.owner.login(b.running()))
	}
	s.joinLAN()
	for i, b := range s.boards {
		if s.layout.hasRadio(i) && !s.await(10*time.Second, func() bool { return s.radioNeighbours(b) == radios-1 }) {
			s.t.Fatalf("%s hears %d nodes on its radio, want %d", b.name, s.radioNeighbours(b), radios-1)
		}
	}
	time.Sleep(2 * time.Minute)
}

func (s *pathSite) radioNeighbours(b *board) (n int) {
	var st wire.Status
	s.must(b.running().socket.request(s.t.Context(), apiCall{method: "GET", path: "/v1/status"}, &st))
	for _, c := range st.Channels {
		n += c.Neighbours
	}
	for _, r := range st.Radios {
		n += r.Neighbours
	}
	return n
}

// newestFix returns the time of the newest position of an author on somebody's map.
func (s *pathSite) newestFix(at, author *person) (newest time.Time) {
	var list struct{ Messages []wire.Message }
	s.must(at.request(apiCall{method: "GET", path: "/v1/locations"}, &list))
	for _, m := range list.Messages {
		if m.Location != nil && m.From.ID == author.id.String() && m.Location.Time.After(newest) {
			newest = m.Location.Time.Time
		}
	}
	return newest
}

// watch keeps both people moving, and returns the greatest age of each one's position on the other's map.
func (s *pathSite) watch(span time.Duration) (oldest map[string]time.Duration) {
	oldest = map[string]time.Duration{}
	for end := time.Now().Add(span); time.Now().Before(end); {
		s.move()
		time.Sleep(fixEvery)
		oldest["live"] = max(oldest["live"], time.Since(s.newestFix(s.recipient, s.sender)))
		oldest["TAK"] = max(oldest["TAK"], time.Since(s.newestFix(s.sender, s.recipient)))
	}
	return oldest
}

func (s *pathSite) checkLAN(when string) {
	s.connectTAK()
	s.watch(2 * positionEvery)
	for name, age := range s.watch(90 * time.Second) {
		fmt.Printf("%s: %s position at most %v old\n", when, name, age)
		if age > oldestOnLAN {
			s.t.Errorf("%s: the %s position was %v old, want at most %v", when, name, age, oldestOnLAN)
		}
	}
	for _, pair := range [][2]*person{{s.sender, s.recipient}, {s.recipient, s.sender}, {s.sender, s.recipient}, {s.recipient, s.sender}} {
		if took := s.readTick(pair[0], pair[1]); took > slowestTick {
			s.t.Errorf("%s: %s saw \"read\" after %v, want at most %v", when, pair[0].name, took, slowestTick)
		}
	}
}

// readTick returns the time from the reading of a new text until its author sees that.
func (s *pathSite) readTick(author, reader *person) time.Duration {
	var m wire.Message
	text := fmt.Sprint("report at ", time.Since(s.begin))
	s.post(author, "messages", object{"to": reader.id.String(), "text": text}, &m)
	if !s.await(time.Second, func() bool { return len(s.inbox(reader, true)[text]) > 0 }) {
		s.t.Fatalf("the text of %s does not arrive", author.name)
	}
	read := time.Now()
	s.await(time.Second, func() bool {
		s.must(author.request(apiCall{method: "GET", path: "/v1/messages/" + m.ID}, &m))
		return m.State == "read"
	})
	return time.Since(read)
}

// checkLists sends more texts than the burst of lists covers, each after the last is proven.
func (s *pathSite) checkLists() {
	for i := range 3 {
		s.deliver(object{"text": fmt.Sprint("for the archive ", i)})
		s.await(20*time.Second, func() bool {
			s.archive()
			return !s.proof(s.sender).Until().Before(s.lastSent)
		})
		took := time.Since(s.lastSent)
		fmt.Printf("text %d proven after %v\n", i, took)
		if took > slowestListed {
			s.t.Errorf("text %d was proven after %v, want at most %v", i, took, slowestListed)
		}
	}
}

// submitted returns how many bundles a person's node has made.
func (s *pathSite) submitted(p *person) int {
	var h wire.Health
	s.must(p.board.running().socket.request(s.t.Context(), apiCall{method: "GET", path: "/v1/health"}, &h))
	return int(h.Counters.Submitted)
}

// checkFailover cuts the LAN while positions flow. From then on, the two nodes must never be ahead
// of their share by more than a few bundles.
func (s *pathSite) checkFailover() {
	const (
		pauses = 10
		others = 3 // the position that is due at the cut, a list for the archive, and an announcement of nets
	)
	s.connectTAK()
	s.watch(2 * positionEvery)
	bits := positionBytes * 8 * len(s.boards) * 100 / airtime.Positions
	pause := time.Duration(bits) * time.Second / time.Duration(s.layout.bps)
	before := map[*person]int{s.sender: s.submitted(s.sender), s.recipient: s.submitted(s.recipient)}
	s.cutWire()
	cut := time.Now()
	for i := 1; i <= pauses; i++ {
		s.watch(pause)
		most := others + i*5/4 // the nodes go by the rate that they measure
		for p, n := range before {
			made := s.submitted(p) - n
			if made > most {
				s.t.Errorf("%v after the cut, %s has made %d bundles, want at most %d", time.Since(cut), p.name, made, most)
			}
			if i == pauses {
				fmt.Printf("without the LAN: %s made %d bundles in %v\n", p.name, made, time.Since(cut))
			}
		}
	}
	for name, age := range s.watch(fixEvery) {
		if age >= time.Since(cut) {
			s.t.Errorf("no %s position has crossed the radio in %v", name, time.Since(cut))
		}
	}
}
