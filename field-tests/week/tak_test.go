package week

import (
	"context"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"outrider/atak/cot"
	"outrider/atak/tak"
	"outrider/field-tests/takclient"
	"outrider/node"
	"outrider/node/home"
)

// TestTAKWeek plays a week of 12 TAK devices on four whole nodes, with absences, partitions
// and restarts. Each device must get each text, file, marker and receipt exactly once, counted
// on the wire. Packages go to teams and to the server, where some are withdrawn. Every device, and
// two users who join during the week, can download the others. WEEK_SEED chooses another week.
func TestTAKWeek(t *testing.T) {
	seed := uint64(1)
	if os.Getenv("WEEK_SEED") != "" {
		seed = number(t, "WEEK_SEED")
	}
	playTAK(t, seed, func(w *takWeek) {
		w.enrol()
		w.gather()
		for day := range 7 {
			for range 4 {
				w.round()
			}
			w.night()
			time.Sleep(time.Until(w.begin.Add(time.Duration(day+1) * 24 * time.Hour)))
			var joined []*person
			if day == 2 || day == 5 {
				joined = w.hostUsers(fmt.Sprint("Newcomer ", day))
			}
			for _, b := range w.boards {
				w.must(b.up())
			}
			for _, p := range joined {
				w.newcomers = append(w.newcomers, w.newDevice(p, 0))
			}
			if day == 3 || day == 6 { // before anything expires
				w.gather()
				w.checkServerPackages()
			}
		}
		w.reconnectAll()
		w.compare()
	})
}

// playTAK runs a test in virtual time, with four nodes that have not started yet.
func playTAK(t *testing.T, seed uint64, play func(*takWeek)) {
	dir, pool := scratch(t), newRealTimePool()
	defer pool.close()
	synctest.Test(t, func(t *testing.T) {
		time.Sleep(time.Until(began))
		w := newTAKWeek(t, seed, dir, pool)
		defer time.Sleep(6 * time.Second) // if both ends of a pipe close TLS at once, each blocks for its timeout of 5 s
		defer w.night()
		play(w)
	})
}

func newTAKWeek(t testing.TB, seed uint64, dir string, pool realTimePool) *takWeek {
	home.SealAtFloor()
	w := &takWeek{t: t, rand: rand.New(rand.NewPCG(seed, 0)), files: map[*board]*memSocket{}}
	u, err := newUnit(t.Context(), filepath.Join(dir, "unit"), names[:4])
	w.must(err)
	w.world, err = newWorld(Config{Seed: seed}, u, dir, pool, slog.New(slog.DiscardHandler))
	w.must(err)
	w.begin = time.Now()
	return w
}

type takWeek struct {
	*world
	t       testing.TB
	rand    *rand.Rand
	devices []*takDevice
	files   map[*board]*memSocket
	acts    int

	newcomers    []*takDevice // they connect only when all gather
	packages     []*serverPackage
	teamPackages int
}

type takDevice struct {
	*takclient.Client // nil while it is away
	board             *board
	options           takclient.Options
	handled           int // events of this connection
	got, want         map[string]int
	bytes             atomic.Int64 // in both directions, with TLS
}

type countedConn struct {
	net.Conn
	bytes *atomic.Int64
}

func (c countedConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	c.bytes.Add(int64(n))
	return n, err
}

func (c countedConn) Write(b []byte) (int, error) {
	c.bytes.Add(int64(len(b)))
	return c.Conn.Write(b)
}

func (w *takWeek) must(err error) {
	w.t.Helper()
	if err != nil {
		w.t.Fatal(err)
	}
}

func (w *takWeek) startBridges() {
	for _, b := range w.boards {
		b.adjustOptions = func(o *node.Options, l *nodeRun) {
			files := newMemSocket()
			o.Config.ATAK.Enabled, l.tak, w.files[b] = true, newMemSocket(), files
			o.Around.ListenTAK = func(addr string) (net.Listener, error) {
				if strings.HasSuffix(addr, ":8089") {
					return l.tak, nil
				}
				return files, nil
			}
		}
		w.must(b.up())
	}
}

func (w *takWeek) enrol() {
	w.startBridges()
	w.gather()
	for _, b := range w.boards {
		for i := range 3 {
			w.devices = append(w.devices, w.newDevice(b.owner, i))
		}
	}
}

// newDevice enrols a user's device number i.
func (w *takWeek) newDevice(p *person, i int) *takDevice {
	const stream = "127.0.0.1:8089"
	b := p.board
	var pkg []byte
	request := map[string]string{"name": p.name + " " + surname, "password": userPassword, "host": "127.0.0.1"}
	w.must(p.request(apiCall{method: "POST", path: "/v1/atak/clients", body: request}, &pkg))
	id, err := takclient.Import(pkg)
	w.must(err)
	d := &takDevice{board: b, got: map[string]int{}, want: map[string]int{}}
	d.options = takclient.Options{
		Identity: id, Stream: stream, HTTPS: "127.0.0.1:8443", UID: fmt.Sprintf("ANDROID-%016x", w.rand.Uint64()), Callsign: fmt.Sprint(p.name, "-", i), Proto: i < 2,
		Dial: func(ctx context.Context, _, addr string) (net.Conn, error) {
			if addr != stream {
				return w.files[b].dial(ctx)
			}
			conn, err := b.running().tak.dial(ctx)
			return countedConn{conn, &d.bytes}, err
		},
	}
	return d
}

func (w *takWeek) connect(d *takDevice) {
	if d.Client == nil {
		c, err := takclient.Dial(w.t.Context(), d.options)
		w.must(err)
		d.Client, d.handled = c, 0
		w.must(d.Position(48+w.rand.Float64(), 11))
	}
}

func (d *takDevice) disconnect() {
	if d.Client != nil {
		d.Close()
		d.Client = nil
	}
}

// pass lets time pass, and then the devices handle all that they were sent.
func (w *takWeek) pass(span time.Duration) {
	time.Sleep(span)
	for busy := true; busy; {
		synctest.Wait()
		busy = false
		for _, d := range w.devices {
			if d.Client == nil {
				continue
			}
			for _, e := range d.All(func(takclient.Received) bool { return true })[d.handled:] {
				d.handled, busy = d.handled+1, true
				w.handle(d, e)
			}
		}
	}
}

func (w *takWeek) handle(d *takDevice, e takclient.Received) {
	switch e.Type {
	case "b-t-f":
		text := lateMark.ReplaceAllString(e.Find("remarks").Text, "")
		if e.Find("link").Attr("uid") == "OUTRIDER.node" && (strings.HasPrefix(text, "Your file “") || strings.HasPrefix(text, "In “")) {
			text += e.UID
			d.want[text] = 1
		}
		d.got[text]++
	case "b-t-f-d":
		d.got["tick "+e.UID]++
	case "a-h-G":
		d.got[e.UID]++
	case "b-f-t-a":
		d.got["ack "+e.Find("ackresponse").Attr("success")+" "+e.Find("ackresponse").Attr("tag")]++
	case "b-f-t-r":
		share := e.Find("fileshare")
		d.got[share.Attr("filename")]++
		share.Set("senderUrl", strings.Replace(share.Attr("senderUrl"), "//:/", "//"+d.options.HTTPS+"/", 1)) // a pipe has no address
		_, err := d.Fetch(w.t.Context(), e)
		w.must(err)
	}
}

// gather brings all nodes and devices together.
func (w *takWeek) gather() {
	w.partition(make([]int, len(w.boards)))
	for _, d := range slices.Concat(w.devices, w.newcomers) {
		w.connect(d)
	}
	for range 4 {
		w.pass(15 * time.Second)
	}
}

func (w *takWeek) stop(b *board) {
	w.must(b.down())
	for _, d := range slices.Concat(w.devices, w.newcomers) {
		if d.board == b && d.Client != nil {
			d.disconnect()
		}
	}
}

func (w *takWeek) night() {
	for _, d := range slices.Concat(w.devices, w.newcomers) {
		d.disconnect()
	}
	for _, b := range w.boards {
		w.stop(b)
	}
}

func (w *takWeek) round() {
	if w.rand.IntN(3) == 0 {
		b := w.boards[w.rand.IntN(len(w.boards))]
		w.stop(b)
		w.must(b.up())
	}
	w.partition([]int{0, w.rand.IntN(2), w.rand.IntN(2), w.rand.IntN(2)})
	for _, d := range w.devices {
		if w.pass(0); w.rand.IntN(2) == 0 {
			d.disconnect()
		} else if w.connect(d); w.rand.IntN(4) > 0 {
			w.act(d)
		}
	}
	w.pass(time.Duration(w.rand.IntN(20_000)) * time.Millisecond)
}

func (w *takWeek) act(d *takDevice) {
	w.acts++
	name, id := fmt.Sprint("act-", w.acts), fmt.Sprintf("00000000-0000-4000-8000-%012x", w.acts)
	peer := w.devices[w.rand.IntN(len(w.devices))]
	user := takclient.Somebody{UID: "OUTRIDER-" + peer.board.owner.id.String(), Callsign: peer.board.name + " " + surname}
	gets := func(o *takDevice) bool { return o.board == peer.board }
	switch kind := w.rand.IntN(6); {
	case kind == 4:
		name += ".zip"
		gets = w.sendToTeam(d, name)
	case kind == 5:
		w.changeServerPackages(d, name+".zip")
		gets = func(*takDevice) bool { return false }
	case kind == 0 || peer == d:
		w.must(d.Chat(takclient.Somebody{UID: "All Chat Rooms", Callsign: "All Chat Rooms"}, id, name))
		d.want["tick "+id], gets = 1, func(o *takDevice) bool { return o.board != d.board }
	case kind == 1:
		w.must(d.Send(takclient.Event(name, "a-h-G", "h-g-i-g-o", time.Hour, cot.E("archive"))))
		gets = func(o *takDevice) bool { return o != d }
	case peer.board == d.board:
		w.must(d.Chat(takclient.Somebody{UID: peer.options.UID, Callsign: peer.options.Callsign}, id, name))
		gets = func(o *takDevice) bool { return o == peer }
	case kind == 2:
		w.must(d.Chat(user, id, name))
		d.want["tick "+id] = 1
	default:
		name += ".zip"
		_, err := d.Share(w.t.Context(), name, w.dataPackage(10), user.Callsign)
		w.must(err)
		d.want["ack true "+name] = 1
	}
	w.must(d.Ping(w.t.Context()))
	for _, o := range w.devices {
		if gets(o) {
			o.want[name] = 1
		}
	}
}

// reconnectAll measures a connection that brings nothing new.
func (w *takWeek) reconnectAll() {
	events, total := map[bool]int{}, map[bool]int64{}
	for _, d := range w.devices {
		d.disconnect()
		w.pass(time.Second)
		d.bytes.Store(0)
		w.connect(d)
		w.pass(3 * time.Second)
		size := 0
		for _, e := range d.All(func(takclient.Received) bool { return true }) {
			if e.Proto {
				size += len(tak.AppendFrame(nil, e.Event.Proto()))
			} else {
				size += len(tak.AppendDocument(nil, e.XML()))
			}
		}
		proto := d.options.Proto
		events[proto], total[proto] = max(events[proto], size), max(total[proto], d.bytes.Load())
	}
	for proto, size := range events {
		if w.t.Logf("a reconnection, protobuf %t: %d B of events; %d B in both directions with the TLS handshake", proto, size, total[proto]); size > 10_000 {
			w.t.Error("the events take more than 10 kB")
		}
	}
}

func (w *takWeek) compare() {
	total := 0
	for _, d := range w.devices {
		for what := range d.got {
			d.want[what] += 0
		}
		for what, n := range d.want {
			if total += n; d.got[what] != n {
				w.t.Errorf("%s got %q %d times, want %d", d.options.Callsign, what, d.got[what], n)
			}
		}
	}
	w.t.Logf("%d acts, %d deliveries, %d team packages", w.acts, total, w.teamPackages)
}

// lateMark is what the bridge puts before a text that a device gets late.
var lateMark = regexp.MustCompile(`^\[written [^]]+ ago\] `)
