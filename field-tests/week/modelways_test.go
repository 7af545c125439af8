package week

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"outrider/field-tests/exercise"
	"outrider/field-tests/modems"
	"outrider/mesh/cla/memcla"
	"outrider/mesh/cla/pipe"
	simair "outrider/mesh/sim/air"
	"outrider/node"
	"outrider/node/config"
	"outrider/offline/carry"
)

// A way joins nodes of different sites. The step "core A CD" puts A, C and D on that way.
// The sites themselves are LANs, which the step "split" makes.
type way string

const (
	byLink    way = "link"    // direct links
	byChannel way = "channel" // a shared IP radio channel
	byPacket  way = "packet"  // KISS modems
	byCore    way = "core"    // backhauls to a core
	byUSB     way = "usb"     // a courier who visits the nodes in turn
)

var ways = []way{byLink, byChannel, byPacket, byCore, byUSB}

// An access is how one node can use one way.
type access int

const (
	absent   access = iota
	cut             // nothing passes
	sendOnly        // the node is heard, but receives nothing
	working
)

var (
	channelRadio = exercise.Radio{Bps: 32_000, Loss: .05}
	packetBps    = 9600
)

// The free space, in bytes, at which a node takes messages but no files, and at which it takes neither.
const (
	nearlyFull = 17 << 20
	underFloor = 8 << 20
)

func (h *host) full() bool       { return h.free.Load() >= 0 }
func (h *host) belowFloor() bool { return h.free.Load() == underFloor }

// A geography is the ways of a script, and the faults that they have now.
type geography struct {
	channel *exercise.Channel
	packet  *modems.Air
	modems  []*modems.Device // by node
	core    *core            // nil if the script has none
	rand    *rand.Rand

	coreFull  bool
	everFull  bool // a disk or the core
	corrupted bool // anything

	mu     sync.Mutex // guards what nodes read while they run
	access map[way]map[*host]access
	deaf   map[*host]bool // to multicast on the channel
}

// wayOperations are the faults of ways and disks. Their argument is a way, unless noted.
var wayOperations = map[string]operation{
	"cut":      func(m *model, u *user, w string) error { return m.impair(u.host, way(w), cut) },
	"oneway":   func(m *model, u *user, w string) error { return m.impair(u.host, way(w), sendOnly) },
	"deaf":     (*model).deafen, // with "all", nobody hears multicast
	"fill":     (*model).fillUp, // "core"; or the node's disk: "-" stops files, and "floor" messages too
	"snapshot": (*model).snapshot,
	"rollback": (*model).rollBack,
	"wipe":     (*model).wipe,
	"corrupt":  (*model).corrupt, // "core", "usb", or "-" for the files on the node's disk
	"mend":     func(m *model, _ *user, _ string) error { m.mend(); return nil },
	"carry":    onHost((*model).visit),
}

func init() {
	maps.Copy(operations, wayOperations)
	maps.Copy(operations, checkOperations)
	for _, w := range ways {
		operations[string(w)] = func(m *model, u *user, others string) error { return m.join(w, u, others) }
	}
}

// needsRelay tells whether a step needs the node E, which otherwise stays off.
func (s step) needsRelay() bool { return slices.Contains(ways, way(s.op)) }

// members are the nodes that a step puts on a way.
func (m *model) members(u *user, others string) []*host {
	out := []*host{u.host}
	for letter := range strings.SplitSeq(strings.Trim(others, "-"), "") {
		out = append(out, m.named(letter).host)
	}
	return out
}

// survey prepares the nodes and ways that a script uses, before any node starts.
func (m *model) survey(r modelRig, sc script) {
	g := &geography{
		channel: exercise.NewChannel(len(m.hosts), 1), rand: rand.New(rand.NewPCG(1, 0)),
		access: map[way]map[*host]access{}, deaf: map[*host]bool{},
	}
	m.geo = g
	for _, w := range ways {
		g.access[w] = map[*host]access{}
	}
	g.channel.Block(func(_, to int, dst netip.Addr) bool {
		g.mu.Lock()
		defer g.mu.Unlock()
		return dst.IsMulticast() && g.deaf[m.hosts[to]]
	})
	g.packet = modems.NewAir(r.t, simair.Config{Seed: 1, Loss: .05, Level: func(from, to int) (int, bool) {
		return 0, g.hears(byPacket, m.hosts[to], m.hosts[from])
	}})
	for _, s := range sc {
		m.prepare(s)
	}
	if sc.setting(string(byCore)) != "" {
		var err error
		g.core, err = newCore(r.template, filepath.Join(r.dir, coreFolder), m.log.With("board", "core"))
		r.must(err)
	}
	for i, h := range m.hosts {
		g.modems = append(g.modems, g.packet.KISS(packetBps))
		h.adjustOptions = func(o *node.Options, l *nodeRun) {
			h.equip(o, l)
			g.equip(i, h, o)
		}
	}
}

// prepare notes the equipment that a step needs.
func (m *model) prepare(s step) {
	u := m.users[s.who]
	switch s.op {
	case "fill":
		u.fills = true
	case "tak":
		u.bridge = true
	case "silent":
		m.network.linkTimeout = 2 * time.Minute
	case "rate":
		path := memcla.Options{Delay: 50 * time.Millisecond}
		_, err := fmt.Sscan(s.arg, &path.RateBps)
		m.must(err)
		m.network.net = memcla.NewNetwork(1, path)
	case "ntp":
		for _, h := range m.hosts {
			h.ntp = s.arg == "-" || slices.Contains(m.members(u, s.arg), h)
		}
	case "nobattery":
		for _, h := range m.members(u, s.arg) {
			h.stops = true
		}
	case string(byCore):
		for _, h := range m.members(u, s.arg) {
			h.gateway = true
		}
	}
}

func (h *host) equip(o *node.Options, l *nodeRun) {
	l.socket.api.Rooms = true
	o.Around.Synced = func() bool { return h.forged.Load() || (h.ntp && !h.stops && h.clockError.Load() == 0) }
	if !h.fills {
		o.Around.Disk = nil // the real one is faster
	}
	o.Config.ATAK.Enabled = h.bridge
	l.tak = newMemSocket()
	o.Around.ListenTAK = func(addr string) (net.Listener, error) {
		if strings.HasSuffix(addr, ":8089") {
			return l.tak, nil
		}
		return newMemSocket(), nil
	}
}

func (g *geography) equip(i int, h *host, o *node.Options) {
	o.Config.Mesh = config.Default().Mesh
	if h.gateway {
		o.Config.Core = g.core.settings(h.name)
	}
	o.Around.Interfaces = func() []node.Interface {
		if g.accessOf(byChannel, h) == absent {
			return nil
		}
		open := func() (node.Socket, error) { return g.channel.Open(i), nil }
		return []node.Interface{{Name: "air", Addr: netip.PrefixFrom(exercise.Addr(i), 24), MTU: 1500, Open: open}}
	}
	o.Around.Radio = func(ctx context.Context, _ string) (io.ReadWriteCloser, error) { return g.modems[i].Open(ctx) }
	o.Around.DialCore = func(context.Context, string) (net.Conn, error) {
		if g.accessOf(byCore, h) != working { // a handshake needs both directions
			return nil, syscall.ENETUNREACH
		}
		return g.core.dial(h, satellite)
	}
	o.Around.StreamPair = func() (pipe.Conn, pipe.Conn, error) {
		a, b := newDuplex()
		return a, b, nil
	}
}

func (g *geography) accessOf(w way, h *host) access {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.access[w][h]
}

func (g *geography) hears(w way, receiver, sender *host) bool {
	return g.accessOf(w, receiver) == working && g.accessOf(w, sender) >= sendOnly
}

// joins tells whether a way works in both directions between two nodes.
func (g *geography) joins(w way, a, b *host) bool { return g.hears(w, a, b) && g.hears(w, b, a) }

func (m *model) setAccess(w way, h *host, a access) {
	g := m.geo
	g.mu.Lock()
	before := g.access[w][h]
	g.access[w][h] = a
	g.mu.Unlock()
	if w == byCore && a != before {
		g.core.interrupt(h, a == sendOnly)
	}
	g.channel.Tune(channelRadio, func(a, b int) bool { return g.hears(byChannel, m.hosts[a], m.hosts[b]) })
	m.connect()
}

// setAllAccess changes each way that a node is on.
func (m *model) setAllAccess(h *host, a access) {
	for _, w := range ways {
		if m.geo.accessOf(w, h) != absent {
			m.setAccess(w, h, a)
		}
	}
	m.connect()
}

func (m *model) join(w way, u *user, others string) error {
	for _, o := range m.members(u, others) {
		if w == byPacket && m.geo.accessOf(w, o) == absent {
			m.must(o.operate("POST /v1/radios", object{"kind": "kiss", "device": "/dev/simulated", "air_bps": packetBps}, nil))
		}
		m.setAccess(w, o, working)
	}
	return nil
}

func (m *model) impair(h *host, w way, a access) error {
	if m.geo.accessOf(w, h) != working {
		return errImpossible
	}
	m.setAccess(w, h, a)
	return nil
}

func (m *model) deafen(u *user, who string) error {
	m.geo.mu.Lock()
	defer m.geo.mu.Unlock()
	for _, o := range m.hosts {
		if o == u.host || who == "all" {
			m.geo.deaf[o] = true
		}
	}
	return nil
}

func (m *model) fillUp(u *user, what string) error {
	g := m.geo
	switch {
	case way(what) != byCore && !u.fills: // the person has moved to another node
		return errImpossible
	case what == "floor":
		m.watch()
		u.free.Store(underFloor)
	case way(what) != byCore:
		u.free.Store(nearlyFull)
	case g.core == nil:
		return errImpossible
	default:
		if err := g.core.fill(); err != nil {
			return err
		}
		g.coreFull = true
	}
	g.everFull = true
	return nil
}

// mend ends the faults that last. What a fault has destroyed stays lost.
func (m *model) mend() {
	g := m.geo
	for _, h := range m.hosts {
		h.free.Store(-1)
		m.setAllAccess(h, working)
	}
	g.mu.Lock()
	clear(g.deaf)
	g.mu.Unlock()
	if g.coreFull {
		m.must(errors.Join(g.core.stopService(), g.core.startService()))
		g.coreFull = false
	}
}

// visit is the courier's stop at a node. A node that only sends is always brought an empty drive.
func (m *model) visit(h *host) error {
	a := m.geo.accessOf(byUSB, h)
	if a < sendOnly || h.running() == nil {
		return errImpossible
	}
	if a == sendOnly {
		m.must(os.RemoveAll(m.driveDir))
	}
	_, err := m.syncDrive(h.running())
	if errors.Is(err, carry.ErrNotMedium) { // the command says to start afresh
		m.must(os.RemoveAll(m.driveDir))
	}
	return err
}

// tour takes the drive to each of its nodes once.
func (m *model) tour() {
	for _, h := range m.hosts {
		if err := m.visit(h); err != nil && !errors.Is(err, errImpossible) {
			m.trace("the drive at %s: %v", h.name, err)
		}
	}
}

// onDisk changes the directory of the core or the drive while nothing uses it.
func (m *model) onDisk(w way, change func(dir string) error) error {
	c := m.geo.core
	switch {
	case w == byUSB:
		return change(m.driveDir)
	case w != byCore || c == nil:
		return errImpossible
	}
	m.must(c.stop())
	err := change(c.data())
	m.must(c.start())
	m.geo.coreFull = false
	return err
}

func (m *model) snapshot(_ *user, w string) error {
	return m.onDisk(way(w), func(dir string) error {
		return errors.Join(os.MkdirAll(dir, 0o700), os.RemoveAll(dir+".snapshot"), copyFolder(dir, dir+".snapshot"))
	})
}

func (m *model) rollBack(_ *user, w string) error {
	return m.onDisk(way(w), func(dir string) error {
		if _, err := os.Stat(dir + ".snapshot"); err != nil {
			return errImpossible
		}
		return errors.Join(os.RemoveAll(dir), copyFolder(dir+".snapshot", dir))
	})
}

// wipe loses all that the drive or the core has acknowledged. Of the core, only the server restarts.
func (m *model) wipe(_ *user, w string) error {
	if c := m.geo.core; way(w) == byCore && c != nil {
		m.must(c.restartServer(func() error { return os.RemoveAll(c.data()) }))
		return nil
	}
	return m.onDisk(way(w), os.RemoveAll)
}

// corrupt flips a bit in each file that holds mail at the core or on the drive, or a message's file on a node.
func (m *model) corrupt(u *user, where string) error {
	m.geo.corrupted = true
	switch way(where) {
	case byCore:
		return m.onDisk(byCore, func(dir string) error { return corruptStreams(dir, m.geo.rand) })
	case byUSB:
		return m.onDisk(byUSB, func(dir string) error { return m.flipBits(dir, "") })
	}
	for _, l := range m.mail {
		for _, o := range m.residents(u.host) {
			l.damaged[o] = l.large()
		}
	}
	return m.restart(u.host, func() error { return m.flipBits(filepath.Join(u.dir(), "db"), ".leaves") })
}

func (m *model) flipBits(dir, suffix string) error {
	err := filepath.WalkDir(dir, func(path string, e os.DirEntry, err error) error {
		if err != nil || !e.Type().IsRegular() || !strings.HasSuffix(path, suffix) {
			return err
		}
		what, err := corruptFile(path, false, m.geo.rand)
		m.trace("%s %s", strings.TrimPrefix(path, dir), what)
		return err
	})
	if errors.Is(err, os.ErrNotExist) {
		return fmt.Errorf("%w: it is empty", errImpossible)
	}
	return err
}
